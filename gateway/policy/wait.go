package policy

import (
	"cmp"
	"context"
	"time"

	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
)

// This file has a request's waits: for the other gateways, and in a policy's queue.

const (
	askStoreEvery = 25 * time.Millisecond  // for a free seat, which the store does not announce
	stallGrace    = 50 * time.Millisecond  // extra wait after a timer that has fired at least this late
	goneEvery     = 100 * time.Millisecond // how often a waiting request checks that its client is still there
)

// delay is the part of a bill that tracks its waits.
type delay struct {
	deadline      mono.Time // end of a decision's waits for the other gateways, or 0 before the first
	turn          *turn     // place in a batch, or nil
	waited        time.Duration
	storeTime     time.Duration // time in calls to Redis, which is not part of waited
	storeDeadline mono.Time     // end of those calls, or 0 to leave it to redis.timeout
	delayedBy     string
	gone          bool // whether the client left while it waited
}

// storeContext bounds a call to Redis.
func (d *delay) storeContext() (context.Context, context.CancelFunc) {
	if d.storeDeadline == 0 {
		return context.Background(), func() {}
	}
	return context.WithTimeout(context.Background(), d.storeDeadline.Sub(mono.Now()))
}

// needsPeers reports whether a policy guards money, or is set to fail closed. Other policies go by what this gateway knows when the
// other gateways are late.
func needsPeers(c *config.Policy) bool {
	return !c.Window.Renews() || c.Prepaid || c.OnOutage == "closed" || c.OnLostGateway == "wait"
}

// isStrict reports whether u is refused when the other gateways are late.
func (u *use) isStrict() bool { return (u.p.needsPeers || u.toppedUp) && !u.v.soft }

// takeFrom runs c.Take, and waits for the other gateways if a shared limit needs that. It returns the step that refused, or -1.
func (b *Bill) takeFrom(c *limiter.Charge, now mono.Time) (refused int) {
	return b.awaitCharge(c, c.Take(now))
}

// awaitCharge resumes c until it is decided. refused is the result of its Take.
func (b *Bill) awaitCharge(c *limiter.Charge, refused int) int {
	for c.Waiting() != nil {
		l, _, _ := c.Step(refused)
		b.delayedBy = l.Name()
		b.awaitPeers(c.Waiting(), b.set.conf.Cluster.MaxWait)
		refused = c.Resume(mono.Now())
	}
	return refused
}

// awaitPeers waits for a response until the deadline. The first wait of a decision sets the deadline to maxWait from now.
func (d *delay) awaitPeers(response <-chan struct{}, maxWait time.Duration) {
	select {
	case <-response:
		return
	default:
	}
	began := mono.Now()
	d.deadline = cmp.Or(d.deadline, began.Add(maxWait))
	if began >= d.deadline {
		return
	}
	d.turn.yield()
	select {
	case <-response:
	case <-time.After(d.deadline.Sub(began)):
		// If this gateway has stalled, the response is probably in its socket already.
		if mono.Now().Sub(d.deadline) >= stallGrace {
			select {
			case <-response:
			case <-time.After(stallGrace):
			}
		}
	}
	d.waited += mono.Now().Sub(began)
}

// takeAgain is take for a request that queues. Each attempt gets its own deadline.
func (b *Bill) takeAgain() int {
	b.deadline = 0
	return b.take(mono.Now())
}

// queue waits like pause, but lets checkpoints proceed while the request waits.
func (b *Bill) queue(d time.Duration, signal <-chan struct{}, c Client) {
	b.leaveCount()
	b.pause(d, signal, c)
	b.onLeave, _ = b.set.registry.enterCount(b.req)
}

// pause waits for d, for a signal, or until a shutdown begins. If the client leaves first, it sets b.gone and returns false.
func (b *Bill) pause(d time.Duration, signal <-chan struct{}, c Client) bool {
	began := mono.Now()
	defer func() { b.waited += mono.Now().Sub(began) }()
	t := time.NewTimer(min(d, goneEvery))
	defer t.Stop()
	for {
		select {
		case <-signal:
			return true
		case <-t.C:
		}
		left := d - mono.Now().Sub(began)
		if b.gone = c.Gone(); b.gone || left <= 0 {
			return !b.gone
		}
		if b.noticeShutdown() {
			return true
		}
		t.Reset(min(left, goneEvery))
	}
}

// Waited returns how long Charge waited.
func (b *Bill) Waited() time.Duration { return b.waited }

// Took returns Waited plus the time in calls to Redis.
func (b *Bill) Took() time.Duration { return b.waited + b.storeTime }

// DelayedBy returns the policy that Charge waited for last, or "".
func (b *Bill) DelayedBy() string {
	if b.waited == 0 {
		return ""
	}
	return b.delayedBy
}
