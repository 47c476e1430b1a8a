package policy

import (
	"time"

	"weir/internal/mono"
	"weir/limiter"
)

// This file has a request's waits: for the other gateways, and in a policy's queue.

const (
	askStoreEvery = 25 * time.Millisecond  // for a free seat, which the store does not announce
	goneEvery     = 100 * time.Millisecond // how often a waiting request checks that its client is still there
)

// delay is the part of a bill that tracks its waits.
type delay struct {
	deadline  mono.Time // of a wait for the other gateways; 0: cluster.max_wait
	waited    time.Duration
	delayedBy string
	gone      bool // whether the client left while it waited
}

// takeFrom runs c.Take, and waits for the other gateways if a shared limit needs that. It returns the step that refused, or -1.
func (b *Bill) takeFrom(c *limiter.Charge, now mono.Time) (refused int) {
	refused = c.Take(now)
	if c.Waiting() == nil {
		return refused
	}
	began := mono.Now()
	longest := b.set.conf.Cluster.MaxWait
	if b.deadline != 0 {
		longest = b.deadline.Sub(began)
	}
	timeout := time.NewTimer(longest)
	defer timeout.Stop()
	for late := false; c.Waiting() != nil; refused = c.Resume(mono.Now()) {
		l, _, _ := c.Step(refused)
		b.delayedBy = l.Name()
		if !late {
			select {
			case <-c.Waiting():
			case <-timeout.C:
				late = true
			}
		}
	}
	b.waited += mono.Now().Sub(began)
	return refused
}

// retry waits and asks again for as long as the refusing policy allows. It returns the last result of take.
func (b *Bill) retry(refused int, c Client) int {
	for began := mono.Now(); refused >= 0; {
		u, retry := &b.uses[refused], b.decisions()[refused].Retry
		switch left := u.p.retriesFor - mono.Now().Sub(began); {
		case b.failedClosed(), b.penalties.refused, left <= 0:
			return refused
		case retry == limiter.Soon:
			b.queue(min(left, askStoreEvery), nil, c)
		case retry > left, retry == limiter.Never:
			return refused
		case retry != limiter.Unknown:
			b.queue(retry, nil, c)
		case u.v.strict != nil:
			b.queue(min(left, askStoreEvery), nil, c)
		default:
			// Ask once more after joining the queue: a seat may have been freed just before.
			freed, leave := u.v.limiter.Await(u.key)
			if next := b.take(mono.Now()); next != refused {
				leave()
				refused = next
				continue
			}
			b.queue(left, freed, c)
			leave()
		}
		if b.gone {
			break
		}
		if refused = b.take(mono.Now()); refused < 0 && c.Gone() {
			b.gone = true
			b.Refund(mono.Now()) // for the next in the queue
		}
	}
	return refused
}

// queue waits like pause, but lets checkpoints proceed while the request waits.
func (b *Bill) queue(d time.Duration, signal <-chan struct{}, c Client) {
	b.leaveCount()
	b.pause(d, signal, c)
	b.onLeave, _ = b.set.registry.enterCount(b.req)
}

// pause waits for d or for a signal. If the client leaves first, it sets b.gone and returns false.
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
		t.Reset(min(left, goneEvery))
	}
}

// Waited returns how long Charge waited.
func (b *Bill) Waited() time.Duration { return b.waited }

// DelayedBy returns the policy that Charge waited for last, or "".
func (b *Bill) DelayedBy() string {
	if b.waited == 0 {
		return ""
	}
	return b.delayedBy
}
