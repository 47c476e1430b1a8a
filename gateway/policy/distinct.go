package policy

import (
	"cmp"
	"encoding/binary"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
	"weir/limiter/escrow"
)

// This file counts different values, for policies with `distinct`. Such a policy has two ordinary counts. One counts the values of
// each key against the limit. The other has a limit of 1 for each pair of key and value, and marks the values that are counted.
//
// A request whose value is marked costs nothing. Any other reserves a unit, and then tries to mark its value. Only one request
// succeeds in the whole fleet, and the others return their units. So a value is never marked unless it has been paid for.

// askAgainEvery is how often a request asks again while other requests are marking their values.
const askAgainEvery = 2 * time.Millisecond

// distinctRule is what a policy needs to count different values.
type distinctRule struct {
	dim   int
	marks *variant
}

// compileMarks gives p the count that marks its values. It follows the compilation of p's own state.
func (s *Set) compileMarks(p *policy, old *Set) error {
	c := *p.Policy
	c.Dimensions = append([]string{p.Distinct}, p.Dimensions...)
	c.Limit = config.Amount{Units: 1}
	c.Overrides = nil
	marks := &policy{Policy: &c, tag: p.tag, modes: p.modes, window: p.window}
	if err := marks.compileTable(); err != nil {
		return err
	}
	p.distinct.marks = marks.table[0]
	return s.compileState(marks, old)
}

// valueOf returns r's value. A nil rule gives "".
func (d *distinctRule) valueOf(r *request.Request) string {
	if d == nil {
		return ""
	}
	value, _ := r.Dimension(d.dim)
	return value
}

// markOf returns the use that marks the value of u.
func (d *distinctRule) markOf(u *use) use {
	var room [128]byte
	pair := binary.BigEndian.AppendUint64(room[:0], u.key.Hi)
	pair = binary.BigEndian.AppendUint64(pair, u.key.Lo)
	pair = append(pair, d.valueOf(u.call)...)
	return use{p: d.marks.policy, v: d.marks.inMode(u.v.shadow), key: u.p.hasher.Sum(pair), n: 1}
}

// isMarked reports whether the decision for a mark shows that it has been set. When memory is full, new marks share a count, and
// that says nothing about this value.
func isMarked(mark *use, d limiter.Decision) bool {
	if d.OK || d.Left > 0 {
		return false
	}
	_, _, hasOwnCount := mark.v.limiter.Counts(mark.key)
	return hasOwnCount || mark.v.inStore()
}

// isCounted reports whether the value of u is counted already, as far as this gateway or the store knows.
func (s *Set) isCounted(u, mark *use, now, storeDeadline mono.Time) bool {
	if u.v.Limit == 0 {
		return false
	}
	if d, isAnswered := s.askStore(&delay{storeDeadline: storeDeadline}, mark, 1); isAnswered {
		return isMarked(mark, d)
	}

	// A peer may report that the count is full before it reports the mark. But it claims the mark earlier, and only after paying for
	// the value, so the claim counts as the mark.
	period := mark.v.limiter.Period(now)
	period.Key = escrow.Key(mark.key)
	return escrow.IsTaken(mark.v.counter.Table, &period)
}

// values is the part of a bill that counts different values.
type values struct {
	list    []value
	granted bool // The new values hold their units.
}

// value is the value of one use.
type value struct {
	at   int // This is the use's index in the bill.
	mark use
	open bool // The value may be new, so it needs a unit.

	marking *Bill            // bill of the mark between beginMark and setMark, or nil
	before  limiter.Decision // This is what readCounts has found.
}

// add notes the use that is being added to a bill at that index.
func (vs *values) add(u *use, at int) {
	vs.list = append(vs.list, value{at: at, mark: u.p.distinct.markOf(u), open: u.needs() > 0})
}

func (vs *values) reset() {
	clear(vs.list)
	*vs = values{list: vs.list[:0]}
}

// takeDistinct is takeSteps with no cost for the values that are counted. It takes one attempt, unless other requests have reserved
// the last units.
func (b *Bill) takeDistinct(began mono.Time) (refused int) {
	refused, isContested := b.takeValues(began)
	for isContested && b.awaitMarks(refused, began) {
		refused, isContested = b.takeValues(mono.Now())
	}
	return refused
}

// takeValues is one attempt of takeDistinct. isContested says that a new value has lost its unit to other requests.
func (b *Bill) takeValues(now mono.Time) (refused int, isContested bool) {
	// The counts are read before the marks, because a value is marked before its unit becomes final.
	b.readCounts(now)
	b.freeCounted(now)
	if at, d := b.findFull(now); at >= 0 {
		b.uses[at].v.limiter.Count(b.uses[at].key, false, now)
		return b.refuseUnasked(at, d), false
	}
	refused = b.takeSteps(now)
	b.values.granted = refused < 0
	v := b.values.find(refused)
	return refused, v != nil && v.open && !b.failedClosed()
}

// awaitMarks reports whether a refused value deserves another attempt. Another request may have counted the same value meanwhile,
// or may be about to return its unit.
func (b *Bill) awaitMarks(refused int, began mono.Time) (tryAgain bool) {
	u := &b.uses[refused]
	if b.set.isCounted(u, &b.values.find(refused).mark, mono.Now(), b.storeDeadline) {
		return true
	}

	// If a peer is late, the other requests mark their values only at their deadlines, so this wait must last longer.
	b.deadline = cmp.Or(b.deadline, began.Add(b.set.conf.Cluster.MaxWait))
	until := b.deadline.Add(b.deadline.Sub(began) / 2)

	// With Redis, the other request needs two more calls: one marks its value, and one settles its unit. Envoy can't wait for them.
	if isHit := b.req == nil; b.usesStore() && !isHit {
		until = until.Add(2 * b.set.redis.Timeout)
	}
	if b.decisions()[refused].Retry != limiter.Soon || u.p.settle != nil || mono.Now() >= until {
		return false
	}

	// A unit that looks free is being claimed at another gateway. After the deadline, another attempt would take it without asking.
	if now := mono.Now(); now >= b.deadline && !u.v.inStore() && u.v.peek(u.key, 1, now).OK {
		return false
	}
	b.turn.yield()
	time.Sleep(askAgainEvery) //nolint:forbidigo // the other request may be at another gateway, which announces nothing
	b.waited += askAgainEvery
	b.delayedBy = u.p.Name
	return true
}

// readCounts notes what the keys of new values have left, where this gateway has their counts.
func (b *Bill) readCounts(now mono.Time) {
	for i := range b.values.list {
		v := &b.values.list[i]
		if u := &b.uses[v.at]; v.open && !u.v.soft && !u.v.inStore() {
			v.before = u.v.peek(u.key, 1, now)
		}
	}
}

// freeCounted takes the cost off the values that are counted.
func (b *Bill) freeCounted(now mono.Time) {
	changed := false
	for i := range b.values.list {
		v := &b.values.list[i]
		if u := &b.uses[v.at]; v.open && b.set.isCounted(u, &v.mark, now, b.storeDeadline) {
			v.open = false
			u.n = 0
			u.probes = false
			changed = true
		}
	}
	if changed {
		b.planAgain()
	}
}

// findFull returns the use of a new value that is sure to be refused, or -1. That spares the other policies a key for each name
// that a client makes up.
func (b *Bill) findFull(now mono.Time) (at int, d limiter.Decision) {
	type bucket struct {
		count uint64
		key   limiter.Key
	}
	var inBatch map[bucket]int64
	for i := range b.values.list {
		v := &b.values.list[i]
		u := &b.uses[v.at]
		if !v.open || u.v.soft {
			continue
		}
		if isFinal(v.before) {
			return v.at, v.before
		}
		if b.calls != nil && inBatch == nil {
			inBatch = map[bucket]int64{}
		}
		if inBatch != nil {
			inBatch[bucket{u.v.count, u.key}]++
		}
	}

	// The new values of a batch must fit together. Otherwise the last would wait for the reservations of the others.
	for i := 0; i < len(b.values.list) && inBatch != nil; i++ {
		u := &b.uses[b.values.list[i].at]
		if own := (bucket{u.v.count, u.key}); b.values.list[i].open && inBatch[own] > 1 {
			if d = b.set.peek(*u, inBatch[own], now); isFinal(d) {
				return b.values.list[i].at, d
			}
			delete(inBatch, own)
		}
	}
	return -1, d
}

// isFinal reports whether d is a refusal that no refund can change.
func isFinal(d limiter.Decision) bool { return d.Retry != 0 && d.Retry != limiter.Soon }

// planAgain plans the bill's steps with their present costs. Nothing may be charged.
func (b *Bill) planAgain() {
	b.local.Again()
	b.local.Reset()
	if b.usesStore() {
		b.remote.reset()
	}
	for i := range b.uses {
		b.planStep(&b.uses[i])
	}
}

func (vs *values) find(at int) *value {
	for i := range vs.list {
		if vs.list[i].at == at {
			return &vs.list[i]
		}
	}
	return nil
}

// markValues marks the new values of an admitted request. Unless final is set, it leaves out those that wait for their response.
func (b *Bill) markValues(final bool) {
	if b.values.granted { // Few requests have any, so this test is inlined.
		b.markGrantedValues(final)
	}
}

func (b *Bill) markGrantedValues(final bool) {
	vs := &b.values
	isDue := func(v *value) bool { return final || b.uses[v.at].p.settle == nil }

	// All marks are asked for before the first wait, so they share a round trip.
	for i := range vs.list {
		if v := &vs.list[i]; isDue(v) && v.open && b.uses[v.at].n > 0 && b.decisions()[v.at].OK {
			b.beginMark(v)
		}
	}
	for i := range vs.list {
		if v := &vs.list[i]; isDue(v) {
			b.concludeValue(v.at, b.uses[v.at].n > 0)
		}
	}
}

// concludeValue makes a new value's unit final and marks the value. It returns the unit if the value does not count after all, or if
// another request has marked it first.
func (b *Bill) concludeValue(at int, counts bool) {
	v, u := b.values.find(at), &b.uses[at]
	if !v.open || !b.values.granted {
		return
	}
	v.open = false
	if !b.decisions()[at].OK { // The use is soft, and has no unit.
		return
	}
	u.n = 0
	if counts && b.setMark(v) {
		u.n = 1
	}
	b.correctStep(at, u.n, mono.Now())

	// Other requests with this value may pass from now on, so the unit must outlast a refund.
	b.local.Keep(at)
	if b.usesStore() {
		b.remote.keep(at)
	}
}

// beginMark plans the value's mark, and asks the other gateways for it without waiting.
func (b *Bill) beginMark(v *value) {
	own := bills.Get().(*Bill)
	own.set = b.set
	own.uses = append(own.uses, v.mark)
	own.add(&own.uses[0])
	if !own.usesStore() {
		own.local.Take(mono.Now())
	}
	v.marking = own
}

// setMark marks the value. It is false if the value was marked before.
func (b *Bill) setMark(v *value) (isNew bool) {
	if v.marking == nil {
		b.beginMark(v)
	}
	own := v.marking
	v.marking = nil
	defer bills.Put(own)
	defer own.Reset()
	own.delay = b.delay
	if own.usesStore() {
		own.take(mono.Now())
	} else {
		own.awaitCharge(&own.local, 0)
	}
	own.Settle(mono.Now())
	b.delay = own.delay
	return own.failedClosed() || !isMarked(&v.mark, own.decisions()[0])
}
