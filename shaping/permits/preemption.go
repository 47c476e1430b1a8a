package permits

import (
	"cmp"
	"slices"

	"weir/internal/base/mono"
	"weir/shaping"
)

// preemption is the part of a ledger that has running requests cancelled for more important ones.
type preemption struct {
	claims       []*ticket // called ahead of the queue; each of them may still cancel one request
	contendedAt  mono.Time // when the pool became contended; valid while wasContended
	wasContended bool
}

// notePreemptible takes the preemptible requests from a load that has just arrived.
func (h *holder) notePreemptible(now mono.Time) {
	for b, reported := range h.load.Preemptible {
		h.preemptible[b] = preemptibleAt{requests: max(0, reported.Requests), newest: now.Add(-reported.Age)}
	}
}

// preemptibleBelow returns how many preemptible requests have a lower priority than b, less those that are claimed.
func (led *ledger) preemptibleBelow(b shaping.Band) int {
	n := -len(led.claims)
	for _, h := range led.holders {
		if !h.session.reachable() {
			continue
		}
		for _, lower := range h.preemptible[b+1:] {
			n += lower.requests
		}
	}
	return n
}

// claim calls t at once if it outranks a preemptible request, and reports whether it did. The queue might refuse t before
// a permit is free, or give that permit to an aged request.
func (led *ledger) claim(t *ticket, now mono.Time) bool {
	if led.preemptibleBelow(t.class.Band) <= 0 {
		return false
	}
	led.queue.Remove(&t.Ticket, now)
	t.preempts = true
	led.callTicket(t)
	led.claims = append(led.claims, t)
	return true
}

// claimQueued makes claims for the requests that were queued before the members reported a request that they outrank.
func (led *ledger) claimQueued(now mono.Time) {
	for b := range shaping.Band(shaping.Bands) {
		if led.preemptibleBelow(b) <= 0 {
			return
		}
		if led.queue.Gate.Stats().Depth[b] == 0 {
			continue
		}
		for _, t := range led.queued(b, now) {
			if !led.claim(t, now) {
				return
			}
		}
	}
}

// queued returns the tickets of band b that wait in the queue, the most urgent first.
func (led *ledger) queued(b shaping.Band, now mono.Time) (tickets []*ticket) {
	for _, h := range led.holders {
		if !h.session.reachable() {
			continue
		}
		for _, t := range h.tickets {
			if t.class.Band == b && t.call == 0 && t.deadline > now {
				tickets = append(tickets, t)
			}
		}
	}
	slices.SortStableFunc(tickets, func(a, b *ticket) int {
		return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.number, b.number))
	})
	return tickets
}

// preempt ends a step. It has one request cancelled for each claim that gets no permit otherwise.
func (led *ledger) preempt(now mono.Time) {
	justContended := led.contended && !led.wasContended
	led.wasContended = led.contended
	if justContended {
		led.contendedAt = now
	}
	led.claims = slices.DeleteFunc(led.claims, func(t *ticket) bool { return !t.lacksPermit() })
	if !led.contended {
		return
	}
	led.claimQueued(now)
	if len(led.claims) == 0 {
		return
	}

	// The reports of a calm pool are old, so permits may be idle until every member has confirmed that the pool is contended.
	if justContended || slices.ContainsFunc(led.holders, led.isUnconfirmed) {
		led.touch(now) // a confirmation alone would not lead to a step
		return
	}

	// With fewer running requests, a permit is on its way. With more permits than the limit, a cancellation would free none.
	if limit := led.queue.Limit(); led.running < limit || led.held > limit {
		return
	}
	for _, t := range led.claims {
		led.cancelBelow(t.class.Band)
	}
	led.claims = nil
}

// lacksPermit reports whether a called request still waits, and has no permit at its member or on its way there.
func (t *ticket) lacksPermit() bool {
	h := t.holder
	return h.session.reachable() && !h.isFull() && slices.Index(h.calls, t) >= h.idle()
}

// isUnconfirmed reports whether a member has yet to confirm the order that made the pool contended.
func (led *ledger) isUnconfirmed(h *holder) bool {
	if !h.session.reachable() {
		return false
	}
	sentAt := h.session.link.sentAt
	return len(sentAt) > 0 && sentAt[0] <= led.contendedAt
}

// cancelBelow tells the member with the newest request of the lowest priority to cancel it, if that priority is lower than b.
func (led *ledger) cancelBelow(b shaping.Band) {
	for lower := shaping.Band(shaping.Bands - 1); lower > b; lower-- {
		h := led.newestPreemptible(lower)
		if h == nil {
			continue
		}
		h.preemptible[lower].requests--
		h.next.refusals = append(h.next.refusals, refusal{firstCancellation + uint64(b), shaping.Displaced})
		h.tell(shaping.Now)
		return
	}
}

// newestPreemptible returns the member that has the newest preemptible request of band b, or nil.
func (led *ledger) newestPreemptible(b shaping.Band) (newest *holder) {
	for _, h := range led.holders {
		if h.preemptible[b].requests == 0 || !h.session.reachable() {
			continue
		}
		if newest == nil || h.preemptible[b].newest > newest.preemptible[b].newest {
			newest = h
		}
	}
	return newest
}
