package permits

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"weir/internal/base/mono"
	"weir/shaping"
)

// holder is one member's share in a ledger.
type holder struct {
	ledger   *ledger
	session  *session
	number   uint64 // the member's number for the pool
	settings Settings
	load     *Load // nil until it is reported

	preemptible [shaping.Bands]preemptibleAt // as in load, less the cancellations since then

	held    int // at least what the member holds, because it returns permits before the coordinator hears of it
	keep    int // what it should hold; at most held
	running int
	history history // recent values of running, if the limit is adaptive
	demand  float64 // the most permits that it has needed lately
	flows   map[shaping.Class]int

	critical int // critical requests in flows and calls

	endpoints map[uint64]int  // its requests at each
	moved     map[uint64]bool // those where the other members' requests have changed since its last order

	tickets map[uint64]*ticket
	calls   []*ticket // in the order of the calls

	next    order // what to tell it
	pending bool  // it is in session.pending
	urge    shaping.Urgency
}

// ticket is a request that waits at a member.
type ticket struct {
	shaping.Ticket
	holder   *holder
	number   uint64
	class    shaping.Class
	arrived  mono.Time
	deadline mono.Time
	call     uint64 // its place among all calls of the pool; 0 until it is called
	preempts bool   // it was called ahead of the queue; see ledger.claim
}

// gaveUp reports whether a request that waits no more has probably left without a permit. A member doesn't say so. But it starts
// a request without a call only until it learns that the pool is contended, so such a request has waited only briefly.
func (t *ticket) gaveUp(now mono.Time) bool {
	longEnough := min(tickEvery, t.deadline.Sub(t.arrived)/2)
	return t.call == 0 && now.Sub(t.arrived) >= longEnough
}

// take applies a report.
func (h *holder) take(r *report, now mono.Time) error {
	led := h.ledger
	if r.returned > h.held-h.next.given {
		return errMalformed
	}
	if len(r.load) > 0 {
		load := new(Load)
		if err := json.Unmarshal(r.load, load); err != nil {
			return err
		}
		led.countShed(h.load, load)
		usableChanged := h.load == nil || h.load.Usable != load.Usable || h.load.Stranded != load.Stranded
		h.load = load
		h.notePreemptible(now)
		if usableChanged {
			led.chooseSettings(now)
		}
	}
	h.setRunning(r.running, now)
	led.collect(h, r.samples, now)

	h.addHeld(-r.returned)
	led.started += r.started
	for _, f := range r.flows {
		led.queue.Hold(f.class, f.running-h.flows[f.class], now)
		h.countCritical(f.class, f.running-h.flows[f.class])
		setCount(h.flows, f.class, f.running)
	}
	for _, e := range r.placed {
		led.place(h, e, now)
	}
	for _, number := range r.ended {
		t := h.tickets[number]
		if t != nil && t.gaveUp(now) {
			led.queue.Miss(t.class.Band)
		}
		h.end(t, now)
	}
	for _, a := range r.arrived {
		if h.tickets[a.Number] != nil {
			return errMalformed
		}
		t := &ticket{holder: h, number: a.Number, class: a.Class, arrived: now, deadline: now.Add(a.Wait)}
		t.Owner = t
		t.Begun = a.Begun
		h.tickets[a.Number] = t
		if !h.session.late {
			led.enqueue(t, now)
		}
	}
	h.demand = max(h.demand, float64(h.running+len(h.tickets)))
	led.touch(now)
	return nil
}

func (h *holder) countCritical(c shaping.Class, n int) {
	if c.Band == shaping.Critical {
		h.critical += n
	}
}

func (h *holder) addHeld(n int) {
	h.held += n
	h.keep = min(h.keep+max(n, 0), h.held)
	h.ledger.held += n
	h.ledger.returned -= n
}

// give adds permits to the next order.
func (h *holder) give(n int) {
	h.addHeld(n)
	h.next.given += n
	h.tell(shaping.Unchanged)
}

// fundCall gives a free permit for a call. The fleet is within its limit then, so the permits in use are no longer recalled.
func (h *holder) fundCall() {
	h.keep = max(h.keep, min(h.running, h.held))
	h.give(1)
}

// recall asks the member to return what it holds beyond keep.
func (h *holder) recall(keep int) {
	h.keep = keep
	h.tell(shaping.Now)
}

// idle returns how many permits the member has, or will get, beyond its running requests.
func (h *holder) idle() int { return max(0, h.keep-h.running) }

// isFull reports whether the member holds all that its own limit allows, which an edit has made lower than the fleet's.
func (h *holder) isFull() bool {
	return h.keep >= h.settings.Limit && h.settings.Limit < h.ledger.settings.Limit
}

// unfunded returns the oldest call that has no permit at the member or on its way there, or nil.
func (h *holder) unfunded() *ticket {
	if h.idle() >= len(h.calls) || !h.session.reachable() || h.isFull() {
		return nil
	}
	return h.calls[h.idle()]
}

func (h *holder) refuse(t *ticket, reason shaping.Refusal) {
	delete(h.tickets, t.number)
	h.ledger.queue.Miss(t.class.Band)
	h.next.refusals = append(h.next.refusals, refusal{t.number, reason})
	h.tell(shaping.Soon)
}

// end forgets a ticket, which may be nil.
func (h *holder) end(t *ticket, now mono.Time) {
	if t == nil {
		return
	}
	delete(h.tickets, t.number)
	if t.call == 0 {
		h.ledger.queue.Remove(&t.Ticket, now)
		return
	}
	i := slices.Index(h.calls, t)
	h.calls = slices.Delete(h.calls, i, i+1)
	h.ledger.calls--
	h.countCritical(t.class, -1)
	if !t.preempts {
		h.ledger.queue.EndCall(t.class, now)
	}
}

// setLate takes the requests of a late member out of the queue, so that permits don't drain to it. They return when it answers.
func (h *holder) setLate(late bool, now mono.Time) {
	if late {
		h.addHeld(-h.next.given)
		h.next.given = 0
	}
	for _, t := range h.sortedTickets() {
		h.ledger.queue.Remove(&t.Ticket, now)
		if !late && t.call == 0 {
			h.ledger.enqueue(t, now)
		}
	}
	h.ledger.touch(now)
}

// withdraw forgets everything but the member's permits.
func (h *holder) withdraw(now mono.Time) {
	h.setLate(true, now)
	for _, t := range h.sortedTickets() {
		h.end(t, now)
	}
	for class, running := range h.flows {
		h.ledger.queue.Hold(class, -running, now)
	}
	clear(h.flows)
	h.critical = 0
}

func (h *holder) sortedTickets() []*ticket {
	return slices.SortedFunc(maps.Values(h.tickets), func(a, b *ticket) int { return cmp.Compare(a.number, b.number) })
}

// tell schedules the next order.
func (h *holder) tell(u shaping.Urgency) {
	h.urge = max(h.urge, u)
	if !h.pending {
		h.pending = true
		h.session.pending = append(h.session.pending, h)
	}
}

func (h *holder) urgency(canGive bool) shaping.Urgency {
	if canGive && h.next.given > 0 {
		return shaping.Now
	}
	return h.urge
}

// takeOrder returns the next order. Permits that can't be given yet stay pending.
func (h *holder) takeOrder(canGive bool) order {
	o := h.next
	h.next = order{}
	if !canGive {
		h.next.given = o.given
		o.given = 0
	}
	h.pending = h.next.given > 0
	h.urge = shaping.Unchanged
	o.pool = h.number
	o.keep = h.keep
	o.ordered = h.ledger.contended
	o.prompt = h.ledger.prompt
	o.placing = h.ledger.placing
	o.elsewhere = h.takeElsewhere()
	return o
}
