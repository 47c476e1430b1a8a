package reloader

import (
	"context"
	"sync"
	"time"

	"weir/internal/base/backoff"
)

// This file lets a call name a policy that was just created at another gateway.

const (
	catchUpGap     = 100 * time.Millisecond // between two reads of the store, however many calls name unknown policies
	catchUpTimeout = 500 * time.Millisecond // for one read
	catchUpPause   = 2 * time.Second        // without reads, after one has failed
)

// catchUps lets concurrent calls share one read of the store. Each call gets a read that begins after it has arrived.
type catchUps struct {
	mu          sync.Mutex
	next        *catchUp // the read that has not begun yet; nil if no call waits for one
	latest      *catchUp // the same, or the read before it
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
	if r.Active() == nil || r.Conf().Control.Backend() == "file" {
		return
	}
	if r.options.Gateway.Snapshot().Policies.CheckNames(names) == nil {
		return
	}
	if _, err := r.options.Store.Confirmed(); err != nil {
		return
	}
	r.catchUps.await(r.process.Stopping, func() bool {
		ctx, cancel := context.WithTimeout(r.process.Stopping, catchUpTimeout)
		defer cancel()
		_, err := r.options.Store.Sync(ctx)
		if r.options.Store.State() != r.Active().State {
			r.ApplyStore()
		}
		return err == nil
	})
}
