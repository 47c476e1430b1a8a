package robustness

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// invariants judge each call. One returns what is wrong with the call, or "".
var invariants = []struct {
	name  string
	check func(h *history, c call) string
}{
	{"no unit beyond the limit", noUnitBeyondTheLimit},
	{"no seat beyond the limit", noSeatBeyondTheLimit},
	{"no refusal while units are left", noRefusalWhileUnitsAreLeft},
	{"no client within its limit is told to retry", noRetryWithinTheLimit},
	{"every gateway says what is left", saysWhatIsLeft},
	{"a running gateway answers", runningGatewayAnswers},
}

// judge returns the first violation of each invariant by each counter.
func judge(h *history) (violations []string) {
	for _, invariant := range invariants {
		for _, calls := range h.calls {
			for _, c := range calls {
				if wrong := invariant.check(h, c); wrong != "" {
					violations = append(violations, fmt.Sprintf("%v\n\tbreaks %q: %s", c, invariant.name, wrong))
					break
				}
			}
		}
	}
	slices.Sort(violations)
	return violations
}

func isSeats(c call) bool { return firstPlan().find(c.policy).seats }

// Of the grants that had ended when c did, one was charged last, during c, and had to fit on top of all the others.
func noUnitBeyondTheLimit(h *history, c call) string {
	if c.outcome != granted || isSeats(c) {
		return ""
	}
	_, limit := h.limits(c)
	if spent := h.atLeast(c, c.to, h.horizon(c, c.to, apart)); spent > limit+h.regained(c)+h.grantedLate(c) {
		return fmt.Sprintf("clients have got %d of %d", spent, limit)
	}
	// Even a late grant must fit on top of what its gateway knows. Of a bucket, it may know only its own grants.
	known := h.horizon(c, c.from-newsTime, apart, stalled)
	if firstPlan().find(c.policy).bucket {
		known = -1
	}
	if spent := h.atLeast(c, c.to, known); spent > limit+h.regained(c) {
		return fmt.Sprintf("the gateway knew that clients have got %d of %d", spent, limit)
	}
	return ""
}

// The upstream is the witness: a request holds its seat at least while the upstream works on it.
func noSeatBeyondTheLimit(h *history, c call) string {
	if c.outcome != granted || !isSeats(c) {
		return ""
	}
	together := h.horizon(c, c.to, apart) == c.to
	var seats int64
	for _, o := range h.calls[c.counter] {
		holds := o.outcome == granted && o.held.from <= c.held.from && c.held.from < o.held.to
		isKnown := o.gateway == c.gateway || (together && !h.excusesLateness(c) && !h.excusesLateness(o))
		if holds && isKnown && !h.forgiven(o, killLoses) && !h.wasPaused(o) {
			seats++
		}
	}
	_, limit := h.limits(c)
	if seats > limit {
		return fmt.Sprintf("the upstream had %d requests at once, of %d", seats, limit)
	}
	return ""
}

// A refused seat always comes with Retry-After: 1, so fillSeats checks that seats come free.
func noRefusalWhileUnitsAreLeft(h *history, c call) string {
	if c.outcome != refused || isSeats(c) {
		return ""
	}
	limit, _ := h.limits(c)
	if spent := h.atMost(c, h.horizon(c, c.from-settleTime, apart)); spent+c.cost <= limit {
		return fmt.Sprintf("clients have got at most %d of %d", spent, limit)
	}
	return ""
}

// Only a strict policy may refuse because another gateway is late. The others may if more requests wait than fit.
func noRetryWithinTheLimit(h *history, c call) string {
	if c.outcome != retry || firstPlan().find(c.policy).strict {
		return ""
	}
	known := h.horizon(c, c.from-newsTime, apart, stalled)
	needed := h.atMost(c, known) + c.cost + h.competing(c)
	if isSeats(c) {
		needed = 1
		for _, o := range h.calls[c.counter] {
			isReserved := h.forgiven(o, settleTime+killLoses) && o.to >= known-deadAfter
			if (o.outcome == granted || o.outcome == unknown) && o.from <= c.to && (o.to >= known || isReserved) {
				needed++
			}
		}
	}
	if limit, _ := h.limits(c); needed <= limit {
		return fmt.Sprintf("clients need at most %d of %d", needed, limit)
	}
	return ""
}

func saysWhatIsLeft(h *history, c call) string {
	if (c.remaining < 0 && c.outcome != unheard) || isSeats(c) {
		return ""
	}
	low, high := h.limits(c)
	known := h.horizon(c, c.from-newsTime, apart, stalled)
	least := max(0, low-h.atMost(c, known-settleTime))
	most := max(0, high+h.regained(c)-h.atLeast(c, c.from, known))
	if c.outcome == granted && firstPlan().find(c.policy).bucket {
		most++ // The owner tells the other gateways of every second unit.
	}
	if c.outcome == unheard {
		c.remaining = high
	}
	if c.remaining < least || c.remaining > most {
		return fmt.Sprintf("%d to %d are left", least, most)
	}
	return ""
}

// Without this, a fleet that fails every request would pass.
func runningGatewayAnswers(h *history, c call) string {
	ends := slices.Concat(h.during(stopped, c.span), h.during(killed, c.span))
	if c.outcome != unknown || slices.ContainsFunc(ends, func(e *event) bool { return e.gateway == c.gateway }) {
		return ""
	}
	return "it was neither stopped nor killed"
}

// TestJudge shows that each invariant can fail, and that the exceptions reach no further than they should.
func TestJudge(t *testing.T) {
	at := func(ms int) span {
		from := time.Duration(ms) * time.Millisecond
		return span{from, from + 10*time.Millisecond}
	}
	units := func(ms int, gateway string, cost int64, o outcome) call { // of 600
		return call{span: at(ms), counter: counter{policy: "tokens", tenant: "t0"}, gateway: gateway,
			cost: cost, used: cost, outcome: o, remaining: -1}
	}
	refunded := units(0, "a", 600, granted)
	refunded.used = 100
	says := func(ms int, remaining int64) call {
		c := units(ms, "b", 0, looked)
		c.remaining = remaining
		return c
	}
	seat := func(ms int) call { // of 2
		c := units(ms, "a", 1, granted)
		c.policy, c.held = "seats", c.span
		return c
	}
	drop := func(ms int, cost int64) call { // of 12
		c := units(ms, "b", cost, granted)
		c.policy = "bucket"
		return c
	}
	late := func(c call) call {
		c.to += maxWait
		return c
	}
	under := func(policy string, c call) call {
		c.policy = policy
		return c
	}
	kill := event{kind: killed, gateway: "a", span: at(500)}
	spent := units(0, "a", 600, granted)
	nearly := units(0, "a", 599, granted)
	turnedAway := late(units(100, "b", 1, retry))
	for _, c := range []struct {
		name   string
		calls  []call
		event  event
		broken bool
	}{
		{name: "exact", calls: []call{units(0, "a", 599, granted), units(20, "b", 1, granted), units(40, "a", 1, refused)}},
		{name: "one over, at once", calls: []call{spent, units(1, "b", 1, granted)}, broken: true},
		{name: "one short", calls: []call{units(0, "a", 599, granted), units(20, "b", 1, refused)}, broken: true},
		{name: "told to retry", calls: []call{units(0, "b", 1, retry)}, broken: true},
		{name: "told to retry by a strict policy", calls: []call{under("quota", units(0, "b", 1, retry))}},
		{name: "told to retry beside a reservation", calls: []call{refunded, units(5, "b", 1, retry)}},
		{name: "two wait for the last unit", calls: []call{nearly, turnedAway, late(units(110, "c", 1, retry))}},
		{name: "a larger request waits for it too", calls: []call{nearly, turnedAway, late(units(110, "c", 2, refused))}},
		{name: "two wait, and both fit", calls: []call{units(0, "a", 598, granted), turnedAway, late(units(110, "c", 1, retry))}, broken: true},
		{name: "two wait in turn", calls: []call{nearly, turnedAway, late(units(900, "c", 1, retry))}, broken: true},
		{name: "a larger request is refused at once", calls: []call{nearly, turnedAway, units(110, "c", 2, refused)}, broken: true},
		{name: "two are told to retry at once", calls: []call{nearly, units(100, "b", 1, retry), units(100, "c", 1, retry)}, broken: true},
		{name: "a free seat is refused", calls: []call{seat(0), under("seats", units(5, "b", 1, retry))}, broken: true},
		{name: "one over, late", calls: []call{spent, late(units(1, "b", 1, granted))}},
		{name: "one over, late, at one gateway", calls: []call{spent, late(units(1, "a", 1, granted))}, broken: true},
		{name: "late, but known to be used up", calls: []call{spent, late(units(1100, "b", 1, granted))}, broken: true},
		{name: "late and strict", calls: []call{under("quota", spent), under("quota", late(units(1, "b", 901, granted)))}, broken: true},
		{name: "refund on its way", calls: []call{refunded, units(100, "b", 500, refused)}},
		{name: "refund lost", calls: []call{refunded, units(300, "b", 500, refused)}, broken: true},
		{name: "forgiven", calls: []call{spent, units(900, "b", 1, granted)}, event: event{kind: killed, gateway: "a", span: at(200)}},
		{name: "killed later", calls: []call{spent, units(900, "b", 1, granted)},
			event: event{kind: killed, gateway: "a", span: at(300)}, broken: true},
		{name: "another was killed", calls: []call{spent, units(900, "b", 1, granted)},
			event: event{kind: killed, gateway: "c", span: at(100)}, broken: true},
		{name: "apart", calls: []call{spent, units(900, "b", 1, granted)}, event: event{kind: apart, span: at(0)}},
		{name: "healed", calls: []call{spent, units(1100, "b", 1, granted)}, event: event{kind: apart, span: at(0)}, broken: true},
		{name: "late news", calls: []call{spent, says(900, 600), says(1100, 0)}},
		{name: "no news", calls: []call{spent, says(1100, 1)}, broken: true},
		{name: "never heard of the key", calls: []call{spent, units(1100, "b", 0, unheard)}, broken: true},
		{name: "says too little", calls: []call{says(0, 599)}, broken: true},
		{name: "seats in turn", calls: []call{seat(0), seat(5), seat(10)}},
		{name: "three seats", calls: []call{seat(0), seat(5), seat(9)}, broken: true},
		{name: "a bucket one over", calls: []call{drop(0, 12), drop(100, 1)}, event: kill, broken: true},
		{name: "a burst after a kill", calls: []call{drop(0, 12), drop(900, 12)}, event: kill},
		{name: "more than a burst after a kill", calls: []call{drop(0, 12), drop(900, 13)}, event: kill, broken: true},
		{name: "no answer", calls: []call{units(0, "a", 1, unknown)}, broken: true},
	} {
		h := newHistory()
		h.events = []*event{{kind: mayApply, span: span{0, forever}, plan: firstPlan()}, &c.event}
		for _, call := range c.calls {
			h.add(call)
		}
		if violations := judge(h); (len(violations) > 0) != c.broken {
			t.Errorf("%s: violations are %q", c.name, violations)
		}
	}
}
