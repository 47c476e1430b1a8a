package gateway

import (
	"time"

	"weir/gateway/policy"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// shortDelay is the longest that a request waits for its distance while it holds a permit.
const shortDelay = 50 * time.Millisecond

// keepApart follows TakeSeat for a request that a bucket paces. A pool's queue would otherwise release such requests in a clump.
// A longer delay frees the permit for other clients, and then needs a new one.
func (x *exchange) keepApart() verdict.Verdict {
	visit := &x.visit
	began := mono.Now()
	s := policy.Spacing{IsLate: visit.Queued > 0, Due: visit.Due}
	s.PoolDue = func() mono.Time { return began.Add(visit.MaxWait(mono.Now())) }
	var hasSeat bool
	s.BeforeWait = func(delay time.Duration) {
		if delay > shortDelay {
			hasSeat = false
			visit.ReturnUnusedSeat()
		}
	}
	for ; ; s.HadSlot = true {
		hasSeat = true
		waited := x.bill.Waited()
		v := x.bill.KeepApart(s, x.client)
		if x.bill.Waited() > waited {
			visit.Begun = mono.Now()
		}
		if v.Refuses() || hasSeat {
			return v
		}
		queued := visit.Queued
		if v = visit.TakeSeat(); v.Refuses() || visit.Queued-queued <= shortDelay {
			return v
		}
	}
}
