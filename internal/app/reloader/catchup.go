package reloader

import (
	"context"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/config"
)

// This file lets a call name a policy that was just created at another gateway.

const (
	catchUpGap     = 10 * time.Millisecond  // between two reads of the store, however many calls name unknown policies
	catchUpTimeout = 500 * time.Millisecond // for one read
	catchUpPause   = 2 * time.Second        // without reads, after one has failed
	installTimeout = 2 * time.Second        // for what was read to become active
	installPoll    = 5 * time.Millisecond
)

// catchUps lets concurrent calls share one read of the store. Each call gets a read that begins after it has arrived.
type catchUps struct {
	mu          sync.Mutex
	next        *catchUp // the read that has not begun yet; nil if no call waits for one
	latest      *catchUp // the newest read, begun or not
	pausedUntil time.Time
}

// catchUp is one read.
type catchUp struct {
	done  chan struct{}
	ended time.Time // set before done is closed
}

// await returns once read has run, unless reads are paused. read reports whether it has succeeded.
func (c *catchUps) await(ctx context.Context, read func() bool) {
	own, previous, isFirst := c.join()
	if own == nil {
		return
	}
	if !isFirst {
		<-own.done
		return
	}
	defer close(own.done)
	if previous != nil {
		<-previous.done
		backoff.Sleep(ctx, time.Until(previous.ended.Add(catchUpGap)))
	}
	if c.begin() && !read() {
		c.pause()
	}
	own.ended = time.Now()
}

// join returns the next read, or nil during a pause. The first caller must run it, after the previous one.
func (c *catchUps) join() (next, previous *catchUp, isFirst bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.pausedUntil) {
		return nil, nil, false
	}
	if c.next != nil {
		return c.next, nil, false
	}
	previous = c.latest
	c.next = &catchUp{done: make(chan struct{})}
	c.latest = c.next
	return c.next, previous, true
}

// begin makes later calls wait for another read, and reports whether this one should happen.
func (c *catchUps) begin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next = nil
	return !time.Now().Before(c.pausedUntil)
}

func (c *catchUps) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pausedUntil = time.Now().Add(catchUpPause)
}

// LearnPolicies catches up with the control store if a name is not that of an active policy. Call it before refusing a name.
func (r *Reloader) LearnPolicies(names ...string) {
	if r.Active() == nil || r.Conf().Control.Backend() == "file" || r.awaitPolicies(names) {
		return
	}
	if _, err := r.options.Store.Confirmed(); err != nil {
		return
	}
	r.catchUps.await(r.process.Stopping, func() bool {
		ctx, cancel := context.WithTimeout(r.process.Stopping, catchUpTimeout)
		defer cancel()
		_, err := r.options.Store.Sync(ctx)
		return err == nil
	})
	r.awaitPolicies(names)
}

// awaitPolicies reports whether all names are those of active policies. If they aren't, it first waits for the changes that
// this gateway has already read.
func (r *Reloader) awaitPolicies(names []string) bool {
	read, deadline := r.options.Store.State(), time.Now().Add(installTimeout)
	for {
		active := r.Active()
		if !slices.ContainsFunc(names, func(name string) bool { return !active.policyNames()[name] }) {
			return true
		}
		if active.State.Revision >= read.Revision || time.Now().After(deadline) || !backoff.Sleep(r.process.Stopping, installPoll) {
			return false
		}
	}
}

// policyNames returns the present and former names of a configuration's policies.
func policyNames(conf *config.Config) map[string]bool {
	names := make(map[string]bool, len(conf.Policies))
	for i := range conf.Policies {
		names[conf.Policies[i].Name] = true
		for _, former := range conf.Policies[i].FormerNames {
			names[former] = true
		}
	}
	return names
}
