package limiter

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

// Step does the work that is due. It returns frames to broadcast, which the caller owns, and the deadline for the next call.
func (f *Fleet) Step(now mono.Time) (frames [][]byte, next mono.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.admit()
	if f.started == 0 {
		f.started = now
	}
	regular := now >= f.next.Add(-f.interval/50) || f.rest > 0 && f.restFor(now) == 0
	if regular {
		f.liveness(now)
		f.rest = f.restFor(now)
		f.next = now.Add(max(f.interval, f.rest))
	}
	if f.gainAt != 0 && now >= f.gainAt {
		f.applyGains(now)
	}
	if !regular && now < f.last.Add(minGap-100*time.Microsecond) {
		return nil, f.nextStep(f.last.Add(minGap))
	}
	w := f.unsent
	f.unsent = recordBatch{}
	f.agenda.due(now, regular, func(c *cell, why reason) {
		if f.stepCell(c, now, regular, why, &w) {
			last := len(f.cells) - 1
			f.cells[c.place] = f.cells[last]
			f.cells[c.place].place = c.place
			f.cells[last] = nil
			f.cells = f.cells[:last]
			c.listed = false
		}
	})
	next = f.next
	if f.rest == 0 {
		next = f.nextStep(mono.Time(f.agenda.tick+1) * mono.Time(midGap))
	}
	if len(w.records) == 0 && !regular {
		return nil, next
	}
	f.last = now
	return f.frames(now, regular, &w), next
}

func (f *Fleet) nextStep(t mono.Time) mono.Time {
	if f.gainAt != 0 {
		t = min(t, f.gainAt)
	}
	return min(t, f.next)
}

// stepCell looks at one cell, and reports whether it is cold again.
func (f *Fleet) stepCell(c *cell, now mono.Time, regular bool, why reason, w *recordBatch) (cooled bool) {
	c.shard.mu.Lock()
	defer c.shard.mu.Unlock()
	if !f.agenda.is(c, why) {
		return false
	}
	f.looks++
	if why == forTick && c.steady(now) {
		f.agenda.planTick(c, now)
		return false
	}
	c.dirty = false
	c.urgent = false
	if c.wants(now, regular) {
		f.tell(c, now, w)
	}
	if regular {
		c.measure(now)
		if c.quiet(now) {
			c.shard.coolLocked(c)
			return true
		}
	}
	f.agenda.plan(c, f.next, now)
	return false
}

// quiet reports whether nothing is left to tell or to remember: the key is as good as one never seen.
func (c *cell) quiet(now mono.Time) bool {
	if c.slow != 0 || c.fast >= 1e-3 || c.attempts != 0 || c.toldD != 0 || c.told.s != 0 || len(c.gains) != 0 || c.frozen != 0 ||
		c.sumS > grain || c.sumD > grain || now.Sub(c.born) < time.Second {
		return false
	}
	drift := c.used - c.self.on(now)
	if math.Abs(drift) >= 0.01 && (c.of.kind != kindBucket || drift > 0) {
		return false
	}
	return c.level > c.of.size-0.01
}

// measure notes by how much the limit is exceeded, as far as this node knows.
func (c *cell) measure(now mono.Time) {
	raise(&c.limiter.peak, c.sumD+c.demand)
	if c.frozen > 0 {
		return
	}
	if over := -(c.level - max(0, c.used-c.self.on(now))) - c.sumS*sec(c.of.fleet.interval); over > 0 {
		raise(&c.limiter.over, over)
	}
}

func (f *Fleet) applyGains(now mono.Time) {
	f.gainAt = 0
	waiting := f.gaining[:0]
	for _, c := range f.gaining {
		c.shard.mu.Lock()
		if !c.gone && len(c.gains) > 0 {
			c.draw(now)
		}
		if !c.gone && len(c.gains) > 0 {
			waiting = append(waiting, c)
			if f.gainAt == 0 || c.gains[0].from < f.gainAt {
				f.gainAt = c.gains[0].from
			}
		}
		c.shard.mu.Unlock()
	}
	clear(f.gaining[len(waiting):])
	f.gaining = waiting
}

const (
	farthest = 127 // rounds and ticks ahead
	longRest = 32  // rounds for which a cell is left alone that has nothing to tell
)

// reason is why Step looks at a cell.
type reason uint8

const (
	forCall reason = iota
	forTick
	forRound
)

// due calls look for the cells to look at now: those that called, those whose foretold spending is to be checked (glance), and at a regular
// step those whose round it is. look plans them anew.
func (a *schedule) due(now mono.Time, regular bool, look func(c *cell, why reason)) {
	if regular {
		a.round++
	}
	list := a.called
	a.called = nil
	for _, c := range list {
		look(c, forCall)
	}
	until := int64(now) / int64(midGap)
	for a.tick = max(a.tick, until-farthest); a.tick < until; {
		a.tick++
		slot := &a.ticks[a.tick%int64(len(a.ticks))]
		for _, c := range *slot {
			look(c, forTick)
		}
		clear(*slot)
		*slot = (*slot)[:0]
	}
	if regular {
		slot := &a.rounds[a.round%int64(len(a.rounds))]
		for _, c := range *slot {
			look(c, forRound)
		}
		clear(*slot)
		*slot = (*slot)[:0]
	}
}

// is reports whether c is still to be looked at. c's shard is locked.
func (a *schedule) is(c *cell, why reason) bool {
	switch {
	case c.gone || !c.listed:
		return false
	case why == forTick:
		return !c.dirty && c.tick == a.tick
	case why == forRound:
		return !c.dirty && c.round == a.round
	}
	return c.dirty
}

// plan puts c, which was just looked at, down for when something will be due if nobody calls: next is the next regular step.
func (a *schedule) plan(c *cell, next, now mono.Time) {
	if r := a.round + 1 + c.restsFor(next); c.round <= a.round || c.round > r {
		c.round = r
		slot := &a.rounds[r%int64(len(a.rounds))]
		*slot = append(*slot, c)
	}
	a.planTick(c, now)
}

// planTick puts c down for when its foretold spending is to be checked.
func (a *schedule) planTick(c *cell, now mono.Time) {
	if c.told.s == 0 {
		return
	}
	// Foretold spending that does not come: when it would be worth telling if there were none from now on.
	in := (c.used - c.told.on(now) + c.unusedAt()) / c.told.s
	t := int64(now.Add(time.Duration(max(0, min(in, 10))*1e9))) / int64(midGap)
	t = min(max(t, a.tick)+1, a.tick+farthest)
	if c.tick <= a.tick || c.tick > t {
		c.tick = t
		slot := &a.ticks[t%int64(len(a.ticks))]
		*slot = append(*slot, c)
	}
}

// restsFor is how many regular steps after next c may be left alone.
func (c *cell) restsFor(next mono.Time) int64 {
	interval := c.of.fleet.interval
	switch {
	case c.of.kind == kindSliding:
		return 0
	case c.nothing(c.slow):
		wait := c.win.end.Sub(next)
		if c.of.kind == kindBucket {
			wait = time.Duration(max(0, c.of.size-c.level) / max(c.of.refill-c.sumS, c.of.refill/16) * 1e9)
		}
		rest := min(max(3, int64(wait/interval)+1), longRest)
		return rest - int64(c.key.Lo>>40)%(rest/4+1) // not all at once
	case c.active():
		wait := c.sent.Add(time.Duration(c.patience)*interval - interval/4).Sub(next)
		rest := min(max(0, int64((wait+interval-1)/interval)), farthest-1)
		if c.used-c.told.c > 0.5 { // which is to be told soon when nobody asks any more
			rest = min(rest, int64(lastWord/interval)+4)
		}
		return rest
	}
	return 3
}
