package robustness

import (
	"math"
	"slices"
	"time"
)

const (
	killLoses  = 200 * time.Millisecond // what a killed gateway did this recently may be forgotten
	settleTime = 200 * time.Millisecond // a gateway settles a request about when its client has the response
	maxWait    = 500 * time.Millisecond // default of cluster.max_wait
	deadAfter  = 10 * time.Second       // time until a killed gateway is declared dead
	newsTime   = time.Second            // every gateway knows what was spent this long ago
)

// limits returns the lowest and the highest limit that c's counter had at any gateway during c.
func (h *history) limits(c call) (low, high int64) {
	low = math.MaxInt64
	for _, e := range h.during(mayApply, c.span) {
		limit := e.plan.find(c.policy).limitOf(c.tenant)
		low, high = min(low, limit), max(high, limit)
	}
	return low, high
}

// forgiven reports whether c's gateway was killed too soon after c to have told anybody.
func (h *history) forgiven(c call, after time.Duration) bool {
	kills := h.during(killed, span{c.from, c.to + after})
	return slices.ContainsFunc(kills, func(e *event) bool { return e.gateway == c.gateway })
}

// wasPaused reports whether c's gateway was paused during c. If it owned the key, nobody else knew of the seat that c held.
func (h *history) wasPaused(c call) bool {
	return slices.ContainsFunc(h.during(stalled, c.span), func(e *event) bool { return e.gateway == c.gateway && c.from <= e.from+settleTime })
}

// horizon returns the time up to which c's gateway must know what the others did: known, or earlier if an event of one of the
// kinds keeps the news from it.
func (h *history) horizon(c call, known time.Duration, kinds ...eventKind) time.Duration {
	for _, kind := range kinds {
		for _, e := range h.during(kind, span{c.from - newsTime, c.to}) {
			if e.policy == "" || e.policy == c.policy {
				known = min(known, e.from-newsTime)
			}
		}
	}
	return known
}

// regained returns how many units c's counter may have got back by the end of c: a burst of a bucket for each gateway that failed.
func (h *history) regained(c call) (units int64) {
	p := firstPlan().find(c.policy)
	for _, kind := range []eventKind{killed, stalled, apart} {
		for _, e := range h.during(kind, span{0, c.to}) {
			if p.bucket && e.policy == "" {
				units += p.limit
			}
		}
	}
	return units
}

// isLate reports whether c took so long that its gateway may have decided it alone.
func (c call) isLate() bool {
	return c.to-c.from-(c.held.to-c.held.from) >= maxWait && !firstPlan().find(c.policy).strict
}

// grantedLate sums the late grants of c's counter that ended with c, or too shortly before it to be known everywhere.
func (h *history) grantedLate(c call) (units int64) {
	for _, o := range h.calls[c.counter] {
		if o.outcome == granted && h.excusesLateness(o) && c.from-newsTime <= o.to && o.to <= c.to {
			units += o.used
		}
	}
	return units
}

// competing sums the costs of the other requests that waited in vain beside c, if c waited until its time was up.
func (h *history) competing(c call) (units int64) {
	if !c.isLate() {
		return 0
	}
	for _, o := range h.calls[c.counter] {
		waited := o.outcome == retry || (o.outcome == refused && o.to >= c.to)
		if o != c && waited && o.overlaps(c.span) {
			units += o.cost
		}
	}
	return units
}

// atLeast sums the grants of c's counter that had ended at its gateway by own, and at the others by others.
func (h *history) atLeast(c call, own, others time.Duration) (units int64) {
	for _, o := range h.calls[c.counter] {
		known := o.to <= others || o.gateway == c.gateway && o.to <= own
		if o.outcome == granted && known && !h.forgiven(o, killLoses) {
			units += o.used
		}
	}
	return units
}

// atMost sums whatever can have been charged to c's counter by the end of c. Only grants that ended by settled count as refunded.
func (h *history) atMost(c call, settled time.Duration) (units int64) {
	for _, o := range h.calls[c.counter] {
		switch {
		case o.from > c.to || o.outcome != granted && o.outcome != unknown:
		case o.outcome == granted && o.to <= settled && !h.forgiven(o, settleTime+killLoses):
			units += o.used
		default:
			units += o.cost
		}
	}
	return units
}
