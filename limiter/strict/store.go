package strict

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"weir/internal/remote/outbound"
)

// Config configures a Store.
type Config struct {
	// Addresses lists host:port of one server, some cluster nodes, or sentinels. The mode is detected.
	Addresses []string
	// Username and Password of the servers, and of sentinels that ask for a login. Both may be empty.
	Username, Password string
	// SavedPassword is Password before it was trimmed. If it is not empty, it is tried when Password is refused.
	SavedPassword string
	// PreviousPassword is tried last, for a rotation that has not reached the servers yet. It may be empty.
	PreviousPassword string
	// TLS applies to every connection; nil is cleartext. ServerName defaults to each address's host.
	TLS *tls.Config
	// Timeout limits a Take, including queueing; 0 means 50 ms. Longer misses fewer replies, shorter makes outages cheaper.
	Timeout time.Duration
	// Prefix starts every key, and gateways with the same prefix share limits. It defaults to "weir" and must not contain braces.
	Prefix string
	// Master is the Sentinel master name. It may be empty if there is only one.
	Master string
	// Lease is how long a seat lasts without renewal; 0 means a minute. Shorter frees a crashed gateway's seats sooner, but writes more
	// and survives only shorter outages.
	Lease time.Duration
}

const (
	defaultTimeout = 50 * time.Millisecond
	defaultLease   = time.Minute
	defaultPrefix  = "weir"
)

// processID is in front of the names of this process's seats.
var processID = func() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return hex.EncodeToString(b[:]) + "-"
}()

// Store makes limit decisions in Redis. Safe for concurrent use.
type Store struct {
	config  Config
	log     *slog.Logger
	stats   counters
	held    heldSeats
	losses  losses
	failing failingCalls
	clock   func() int64 // tests: the server's clock, in microseconds

	password   *outbound.Credential
	savedWorks atomic.Bool // SavedPassword was accepted

	view    atomic.Pointer[view]
	trouble atomic.Pointer[string] // why there is no view
	stale   atomic.Bool            // somebody was sent elsewhere
	sharded atomic.Bool            // whether a server that calls itself standalone has refused keys in several slots
	kinds   atomic.Pointer[string] // of the policies in force, for probes
	lasting atomic.Bool            // one of them counts for long enough that a loss of data matters
	outages outageLog              // while there is no view

	mu     sync.Mutex
	closed bool
	nodes  map[string]*node // by address; those that are in the view, and those that somebody was sent to

	kicks chan struct{}
	stop  chan struct{}
	wg    sync.WaitGroup
}

// view is what is known of the servers.
type view struct {
	mode  string // standalone | sentinel | cluster
	nodes []*node
	owner *[slots]*node // of a cluster
}

func (v *view) cluster() bool { return v.owner != nil }

// Open starts a store, which connects in the background. An unreachable Redis is not an error; see Up.
func Open(c Config, log *slog.Logger) (*Store, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	return open(c, log, nil), nil
}

// open starts a store with a complete configuration.
func open(c Config, log *slog.Logger, clock func() int64) *Store {
	s := &Store{config: c, log: log, clock: clock, nodes: map[string]*node{}, kicks: make(chan struct{}, 1), stop: make(chan struct{})}
	s.password = outbound.NewCredential(c.Password, c.PreviousPassword)
	s.held.seats = map[uint64]holder{}
	s.Expect(nil)
	redis.SetLogger(discardLogger{}) // go-redis would write to stderr; Trouble and our log have what matters
	s.wg.Go(s.keep)
	return s
}

// complete fills in what was left out.
func (c *Config) complete() error {
	if len(c.Addresses) == 0 {
		return errors.New("redis: no address is configured")
	}
	for _, a := range c.Addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return fmt.Errorf("redis: address %q is not host:port: %w", a, err)
		}
	}
	c.Timeout = cmp.Or(c.Timeout, defaultTimeout)
	c.Lease = cmp.Or(c.Lease, defaultLease)
	c.Prefix = cmp.Or(c.Prefix, defaultPrefix)
	switch {
	case c.Timeout < time.Millisecond || c.Timeout > time.Minute:
		return fmt.Errorf("redis: the timeout (%v) must be between 1ms and 1m", c.Timeout)
	case c.Lease < 10*c.Timeout || c.Lease > time.Hour:
		return fmt.Errorf("redis: the lease duration (%v) must be between 10 times the timeout and 1h", c.Lease)
	case strings.ContainsAny(c.Prefix, "{}"):
		return fmt.Errorf("redis: prefix %q must not contain braces, which select the cluster slot", c.Prefix)
	}
	return nil
}

// options of a client for one server. It never sends anything twice: who gets no answer does not know whether it was spent.
func (s *Store) options(addr string) *redis.Options {
	c := &s.config
	o := &redis.Options{
		Addr: addr, Protocol: 2, Username: c.Username, Password: c.Password,
		MaxRetries: -1, DialerRetries: 1, DialTimeout: s.patience(), ReadTimeout: c.Timeout, WriteTimeout: c.Timeout, PoolTimeout: c.Timeout,
		ContextTimeoutEnabled: true, PoolSize: senders + maxOverdue + 2, DisableIdentity: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	// With one pool, a probe gets a new connection only once the silent ones are gone.
	o.PipelinePoolSize = -1
	o.Dialer = dialer(s.dial)
	if c.hasAlternatives() {
		o.Username, o.Password = "", ""
		o.OnConnect = s.login
	}
	return o
}

// patience is how long what happens in the background may take: a connection with TLS is several round trips.
func (s *Store) patience() time.Duration {
	longest := 2 * max(time.Second, s.config.Timeout) // A dead address must not hold up a failover.
	return min(max(5*s.config.Timeout, 250*time.Millisecond), longest)
}

// at is what the script takes for its clock: its own, but in tests.
func (s *Store) at() any {
	if s.clock != nil {
		return s.clock()
	}
	return ""
}

// splitsBySlot reports whether the keys of a command must be in one slot.
func (s *Store) splitsBySlot() bool {
	v := s.view.Load()
	return v == nil || v.cluster() || s.sharded.Load()
}

func (s *Store) noteSharded(addr string) {
	if !s.sharded.Swap(true) {
		s.log.Info("redis is sharded behind one address; calls are now split by hash slot", "address", addr)
	}
}

// nodeOf is the server of a key, or nil.
func (s *Store) nodeOf(v *view, key string) *node {
	if v.owner != nil {
		return v.owner[slotOf(key)]
	}
	return v.nodes[0]
}

// Up reports whether every server that is needed can serve every policy.
func (s *Store) Up() bool {
	v := s.view.Load()
	return v != nil && !slices.ContainsFunc(v.nodes, func(n *node) bool { return !n.up() })
}

// Wait blocks until the store is Up. If ctx ends first, the error gives the cause.
func (s *Store) Wait(ctx context.Context) error {
	for !s.Up() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("redis: %s", s.Trouble())
		case <-s.stop:
			return errClosed
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// Trouble says why the store is not Up, in Redis's words; empty if it is.
func (s *Store) Trouble() string {
	v := s.view.Load()
	if v == nil {
		if t := s.trouble.Load(); t != nil {
			return *t
		}
		return "no response yet"
	}
	for _, n := range v.nodes {
		if !n.up() {
			if t := n.trouble.Load(); t != nil {
				return n.addr + ": " + *t
			}
			return n.addr + ": no response yet"
		}
	}
	return ""
}

// Close flushes pending corrections until ctx ends, and shuts down. Take fails afterwards.
func (s *Store) Close(ctx context.Context) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	close(s.stop)
	s.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.wg.Wait()
		s.view.Store(nil)
		s.mu.Lock()
		nodes := s.nodes
		s.nodes = nil
		s.mu.Unlock()
		var wg sync.WaitGroup
		for _, n := range nodes {
			wg.Go(n.close)
		}
		wg.Wait()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("redis: closing: %w", ctx.Err())
	}
}

// dialer has dial make a connection always: one that failed says why when it is written to or read.
//
// The pool of go-redis keeps its own count of dials that failed, and when it is full makes none for a second. This package has a
// breaker already, and its probe is to notice the return at once.
func dialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if err != nil {
			return failedConn{err}, nil
		}
		return c, nil
	}
}

// failedConn is a connection that there is not.
type failedConn struct{ err error }

func (s failedConn) Read([]byte) (int, error)         { return 0, s.err }
func (s failedConn) Write([]byte) (int, error)        { return 0, s.err }
func (s failedConn) Close() error                     { return nil }
func (s failedConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (s failedConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (s failedConn) SetDeadline(time.Time) error      { return nil }
func (s failedConn) SetReadDeadline(time.Time) error  { return nil }
func (s failedConn) SetWriteDeadline(time.Time) error { return nil }
