package gateway

import (
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// shortDelay is the longest that a request waits for its distance while it holds a permit.
const shortDelay = 50 * time.Millisecond

// keepApart follows TakeSeat for a request that a bucket paces. A pool's queue would otherwise release such requests in a clump.
// A longer delay frees the permit for other clients, and then needs a new one.
func (x *exchange) keepApart() verdict.Verdict {
	visit := &x.visit
	for isLate := visit.Queued > 0; ; isLate = true {
		hasSeat, waited := true, x.bill.Waited()
		v := x.bill.KeepApart(isLate, visit.Due, x.client, func(delay time.Duration) {
			if delay > shortDelay {
				hasSeat = false
				visit.ReturnUnusedSeat()
			}
		})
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
