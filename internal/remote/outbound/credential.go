package outbound

import (
	"sync"
	"time"
)

// retryLogin is the time between two attempts with a refused credential while the previous one still works.
const retryLogin = 5 * time.Second

// Credential is a password, or a connection string with one, that is replaced while weir runs. A secret's file and its
// server never change at the same moment. So the last value that the server accepted stays in use until it accepts the
// new one. A Credential is safe for concurrent use.
type Credential struct {
	mu        sync.Mutex
	current   string
	accepted  string    // the last value that worked; empty if none has
	refusedAt time.Time // when current was refused and accepted worked; zero unless that was the last outcome
}

// NewCredential returns a Credential whose value is current. accepted is the value that worked before, or empty.
func NewCredential(current, accepted string) *Credential {
	return &Credential{current: current, accepted: accepted}
}

// Set replaces the value.
func (c *Credential) Set(value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value != c.current {
		c.current = value
		c.refusedAt = time.Time{}
	}
}

// Login calls try with the current value. If isRefusal says that the server refused it, Login tries the last accepted
// value too. It returns the value that worked, or else the first error.
func (c *Credential) Login(try func(value string) error, isRefusal func(error) bool) (used string, err error) {
	c.mu.Lock()
	current, accepted := c.current, c.accepted
	c.mu.Unlock()
	err = try(current)
	switch {
	case err == nil:
		c.record(current, current)
		return current, nil
	case !isRefusal(err):
		return "", err
	case accepted != "" && accepted != current && try(accepted) == nil:
		c.record(current, accepted)
		return accepted, nil
	}
	c.record(current, "")
	return "", err
}

// record notes which value worked, if any, in a login that began with first.
func (c *Credential) record(first, worked string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if worked == first {
		c.accepted = worked
	}
	if first != c.current {
		return
	}
	c.refusedAt = time.Time{}
	if worked != first && worked != "" {
		c.refusedAt = time.Now()
	}
}

// Due reports whether a client that logged in with used should log in again, to try the current value.
func (c *Credential) Due(used string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return used != c.current && (c.refusedAt.IsZero() || time.Since(c.refusedAt) >= retryLogin)
}

// Accepted returns the last value that worked, or "".
func (c *Credential) Accepted() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.accepted
}

// UsesPrevious reports whether the server refuses the current value and accepts the previous one.
func (c *Credential) UsesPrevious() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.refusedAt.IsZero()
}
