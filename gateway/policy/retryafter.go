package policy

import (
	"time"

	"weir/limiter"
)

// This file finds when a refused request can succeed. It asks neither the store nor another gateway.

// longestRetry returns the longest wait among the use that has refused and those that would refuse too.
// mayQueue says that the request would wait at a policy with action: queue.
func (b *Bill) longestRetry(ds []limiter.Decision, refused int, mayQueue bool) time.Duration {
	longest := ds[refused].Retry
	for i := range ds {
		u := &b.uses[i]
		if i == refused || u.v.soft {
			continue
		}
		d := ds[i]
		if d.Left == notAsked {
			d = b.knownDecision(u)
		}
		if !d.OK && u.awaitsLateCosts(b.req, b.decided) {
			d.Retry = limiter.Soon
		}
		queues := mayQueue && d.Retry <= u.p.retriesFor
		if !d.OK && !queues {
			longest = max(longest, d.Retry)
		}
	}
	return longest
}

// knownDecision returns what this gateway knows of a use that was skipped after the refusal.
func (b *Bill) knownDecision(u *use) limiter.Decision {
	unknown := limiter.Decision{OK: true}
	switch {
	case u.v.exempt, u.p.distinct != nil: // A value that is counted already costs nothing.
		return unknown
	case !u.v.inStore():
		return u.v.peek(u.key, u.needs(), b.decided)
	}
	request, applies := u.asUsedUp(u.needs())
	if !applies {
		return unknown
	}

	// A grant of the last unit doesn't say when a sliding window has room again, or how much of an estimate comes back.
	usedUp := &b.set.registry.usedUp
	needsRefusal := u.v.spec.Algorithm == limiter.SlidingWindow || u.p.settle != nil
	if needsRefusal && !usedUp.WasRefused(request.Key) {
		return unknown
	}
	if d, isRefused := usedUp.StillUsedUp(&request, b.decided); isRefused {
		return d
	}
	return unknown
}

// longestRetry is Bill.longestRetry for a hit. A hit can't queue, so a bucket's wait counts too.
func (h *Hit) longestRetry() time.Duration {
	retry := h.bill.longestRetry(h.decisions, h.refused, false)
	if wait, _ := h.bill.longestWait(h.decisions); wait > 0 { // 0 would hide limiter.Unknown.
		return max(retry, wait)
	}
	return retry
}
