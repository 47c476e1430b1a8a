package tunnel

import (
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
)

const (
	// quietAfter is how long a gRPC stream must be silent to pass for a watch, which would never end by itself.
	quietAfter = 5 * time.Second
	// lastMessageWait is how long a gRPC stream that must end has to finish its current message.
	lastMessageWait = 5 * time.Second
)

// CallRelay is the relay of a gRPC stream. A timer calls its methods, never after [Call.End]. They must not wait.
type CallRelay interface {
	// SilentSince returns when the stream last moved in either direction, or mono.Never if it is busy or paused.
	SilentSince() mono.Time
	// Stop ends the stream with UNAVAILABLE after its current message.
	Stop(why Ending)
	// Abort ends the stream at once.
	Abort()
	// MarkResumable says that a restart need not wait for the stream.
	MarkResumable()
}

// Call decides when the gateway ends a gRPC stream. Its exported methods belong to the relaying goroutine.
type Call struct {
	registry *Registry
	relay    CallRelay
	permit   *Permit

	mu         sync.Mutex
	timer      *time.Timer // nil until something is due
	notices    []notice    // at most one for each Ending
	marksQuiet bool        // see Registry.MarkQuietCalls
	abortAt    mono.Time   // 0 until the stream is stopped
	over       bool
}

// notice is one reason for a gRPC stream to end.
type notice struct {
	why       Ending
	ifQuietAt mono.Time // the earliest end of a silent stream
	latest    mono.Time // the end of a busy one
}

// StartCall starts watching a gRPC stream, whose request holds permit. A stream with a deadline ends by itself, so no shutdown
// or reload ends it early.
func (r *Registry) StartCall(p Place, relay CallRelay, permit *Permit, hasDeadline bool) *Call {
	c := &Call{registry: r, relay: relay, permit: permit}
	if !hasDeadline {
		r.add(calls, c, p)
	}
	return c
}

// LimitLifetime makes the stream end at that time.
func (c *Call) LimitLifetime(end mono.Time) { c.leaveBy(end, Lifetime) }

// End stops watching. Call it once, before the endpoint's connection is released.
func (c *Call) End() {
	c.registry.remove(calls, c)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.over = true
	if c.timer != nil {
		c.timer.Stop()
	}
}

func (c *Call) leaveBy(at mono.Time, why Ending) { c.give(notice{why: why, ifQuietAt: at, latest: at}) }

// give adds a notice, unless the stream has one for the same reason.
func (c *Call) give(n notice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.ContainsFunc(c.notices, func(old notice) bool { return old.why == n.why }) {
		c.notices = append(c.notices, n)
		c.wakeLocked()
	}
}

// withdraw takes a notice back. That comes too late for a stream that has been stopped.
func (c *Call) withdraw(why Ending) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notices = slices.DeleteFunc(c.notices, func(n notice) bool { return n.why == why })
}

func (c *Call) markOnceQuiet() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.marksQuiet = true
	c.wakeLocked()
}

func (c *Call) wakeLocked() {
	switch {
	case c.over:
	case c.timer == nil:
		c.timer = time.AfterFunc(0, c.tick)
	default:
		c.timer.Reset(0)
	}
}

// tick calls the relay under the lock on purpose: that keeps the relay from ending, and from being reused, meanwhile.
func (c *Call) tick() {
	defer c.registry.shield(func() {})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return
	}
	now := mono.Now()
	if next := c.actLocked(now); next != mono.Never {
		c.timer.Reset(next.Sub(now))
	}
}

// actLocked does what is due, and returns when to look again.
func (c *Call) actLocked(now mono.Time) (next mono.Time) {
	if c.abortAt != 0 {
		if now < c.abortAt {
			return c.abortAt
		}
		c.relay.Abort()
		return mono.Never
	}
	next = mono.Never
	quietAt := min(c.relay.SilentSince(), now).Add(quietAfter)
	switch {
	case !c.marksQuiet:
	case now >= quietAt:
		c.marksQuiet = false
		c.relay.MarkResumable()
	default:
		next = quietAt
	}
	for _, n := range c.notices {
		due := min(max(n.ifQuietAt, quietAt), n.latest)
		if now >= due {
			c.abortAt = now.Add(lastMessageWait)
			c.relay.Stop(n.why)
			return c.abortAt
		}
		next = min(next, due)
	}
	return next
}

// lastCallMargin is how long before the end of a shutdown the busy gRPC streams end, so that their status reaches the clients.
const lastCallMargin = time.Second

// DrainCalls ends the gRPC streams at a shutdown, including those that start later. Each ends once it is silent, or else just
// before the timeout.
func (r *Registry) DrainCalls(timeout time.Duration) {
	now, margin := mono.Now(), min(lastCallMargin, timeout/4)
	last := notice{why: Shutdown, ifQuietAt: now, latest: now.Add(timeout - margin)}
	r.mu.Lock()
	r.lastCall = last
	r.mu.Unlock()
	open := r.membersAt(calls, everywhere)
	for i, m := range open {
		offset := min(time.Duration(i)*time.Second/farewellRate, share(2*margin, i, len(open)))
		m.(*Call).give(notice{why: Shutdown, ifQuietAt: now.Add(offset), latest: last.latest.Add(-offset)})
	}
}

// MarkQuietCalls marks each gRPC stream as resumable once it is silent, from now on. It is for a restart during which the gateway
// keeps accepting connections. If the streams ended then, their clients would only open new ones on the same process.
func (r *Registry) MarkQuietCalls() {
	r.mu.Lock()
	wasMarking := r.marksQuiet
	r.marksQuiet = true
	r.mu.Unlock()
	if wasMarking {
		return
	}
	for _, m := range r.membersAt(calls, everywhere) {
		m.(*Call).markOnceQuiet()
	}
}
