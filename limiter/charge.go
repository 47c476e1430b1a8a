package limiter

import (
	"time"

	"weir/internal/mono"
	"weir/internal/prefetch"
)

// Charge is what one request spends at several limiters, all or nothing. Call Add for each step, then Take, then Refund or Settle.
// Reset keeps its memory for the next request. The zero value is empty. Not safe for concurrent use.
//
// No lock spans the chain: steps are charged in order, and refunded if a later one rejects. Meanwhile other requests see those
// units as spent, and one that queues behind them reduces the refund. So add the narrowest limit first: user, then tenant, then
// global.
type Charge struct {
	state     chargeState
	seated    bool // some step is of seats
	refusedBy int  // the step, if refused
	steps     []step
	decisions []Decision
}

type step struct {
	limiter *Limiter
	key     Key
	n       int64
	soft    bool // never refuses
	spent   bool
	seats   bool
	own     int64 // units of n under the spending; the rest was charged later
	more    int64 // as above, under later
	later   spending
	spending
}

type chargeState uint8

const (
	planned chargeState = iota
	refused
	charged
	refunded
	settled
)

// Add plans to spend n ≥ 0 units of k at l, with no effect yet.
func (c *Charge) Add(l *Limiter, k Key, n int64) { c.plan(l, k, n, false) }

// AddSoft plans a step that never rejects. It is counted and reported like any other, and charged if it fits.
func (c *Charge) AddSoft(l *Limiter, k Key, n int64) { c.plan(l, k, n, true) }

func (c *Charge) plan(l *Limiter, k Key, n int64, soft bool) {
	checkUnits(n)
	if c.state != planned {
		panic("BUG: limiter: Add to a charge that was taken")
	}
	c.steps = append(c.steps, step{})
	s := &c.steps[len(c.steps)-1]
	s.limiter, s.key, s.n, s.soft = l, k, n, soft
	shard, _ := l.shard(k)
	prefetch.Line(shard)
	prefetch.Line(&shard.allowed)
}

// Take charges all steps in order and returns -1. If a step rejects, it refunds the others and returns that step's index. A second
// call panics unless Again came between.
func (c *Charge) Take(now mono.Time) (refusedBy int) {
	if c.state != planned {
		panic("BUG: limiter: second Take of a charge")
	}
	c.decisions = c.decisions[:0]
	for i := range c.steps {
		p := &c.steps[i]
		s, h := p.limiter.shard(p.key)
		c.decisions = append(c.decisions, Decision{})
		d := &c.decisions[i]
		s.take(p.key, h, p.n, now, d, &p.spending)
		if !d.OK && !p.soft {
			s.count(false)
			c.back(i, now)
			c.state, c.refusedBy = refused, i
			return i
		}
		p.spent, p.seats = d.OK && p.n > 0, s.seats
		p.own, p.more, c.seated = p.n, 0, c.seated || s.seats
	}
	for i := range c.steps {
		if p := &c.steps[i]; p.n > 0 {
			s, _ := p.limiter.shard(p.key)
			s.count(p.spent)
		}
	}
	c.state = charged
	return -1
}

// back gives back what the steps before i spent, and asks all but i how they stand then: OK says whether they would take
// theirs, Left and Reset what they have with nothing spent.
func (c *Charge) back(i int, now mono.Time) {
	for j := range c.steps[:i] {
		c.steps[j].back(true, now)
	}
	for j := range c.steps {
		if j >= len(c.decisions) {
			c.decisions = append(c.decisions, Decision{})
		}
		if p := &c.steps[j]; j != i {
			s, h := p.limiter.shard(p.key)
			d := s.stands(p.key, h, p.n, now)
			if s.seats && d.OK && j > i {
				p.limiter.waiters.wake(p.key) // who was woken for seats and does not come to take them passes that on
			}
			c.decisions[j] = d
		}
	}
}

func (p *step) back(undo bool, now mono.Time) {
	if !p.spent {
		return
	}
	p.spent = false
	s := p.give(p.n, undo, now)
	switch {
	case p.seats && p.shared:
		p.limiter.waiters.wakeSharing(func(k Key) bool { other, _ := p.limiter.shard(k); return other == s })
	case p.seats:
		p.limiter.waiters.wake(p.key)
	}
}

// give gives n units of p back, those that were charged last first.
func (p *step) give(n int64, undo bool, now mono.Time) *shard {
	s, h := p.limiter.shard(p.key)
	if m := min(n, p.more); m > 0 {
		s.give(p.key, h, m, &p.later, false, now)
		p.more -= m
		n -= m
	}
	if n = min(n, p.own); n > 0 {
		s.give(p.key, h, n, &p.spending, undo, now)
		p.own -= n
	}
	return s
}

// charge charges n units more.
func (p *step) charge(n int64, now mono.Time) {
	s, h := p.limiter.shard(p.key)
	sp := s.debit(p.key, h, n, p.shared && p.spent, now)
	switch {
	case !p.spent:
		p.spending, p.own, p.more = sp, n, 0
	case p.more > 0 && sp.shared == p.later.shared && sp.gen == p.later.gen:
		p.more += n // under the older mark, which gives back less
	default:
		p.later, p.more = sp, n
	}
}

// Decline refunds a charge that was taken and records step i as having rejected it. It serves limits that are decided elsewhere.
func (c *Charge) Decline(i int, now mono.Time) {
	if c.state != charged {
		panic("BUG: limiter: Decline of a charge that was not taken")
	}
	for j := range c.steps {
		p := &c.steps[j]
		s, _ := p.limiter.shard(p.key)
		if p.spent {
			s.refunded.Add(1)
		}
		p.back(true, now)
		if j == i {
			s.count(false)
		}
	}
	c.back(i, now)
	c.state, c.refusedBy = refused, i
}

// Again allows another Take after a rejection, and removes that rejection from the counters.
func (c *Charge) Again() {
	if c.state == refused {
		c.state = planned
		p := &c.steps[c.refusedBy]
		s, h := p.limiter.shard(p.key)
		s.uncount(p.key, h)
	}
}

// Len is the number of planned steps.
func (c *Charge) Len() int { return len(c.steps) }

// Decisions returns each step's decision after Take. After a rejection the other steps show their state with nothing spent. The
// slice is valid until Reset.
func (c *Charge) Decisions() []Decision {
	if c.state == planned {
		return nil
	}
	return c.decisions
}

// Wait returns how long after Take the request may proceed: the longest wait of any step that is not soft. Limiters with a shorter
// wait do not learn of the extra delay.
func (c *Charge) Wait() (longest time.Duration) {
	if c.state == charged {
		for i := range c.decisions {
			if !c.steps[i].soft {
				longest = max(longest, c.decisions[i].Wait)
			}
		}
	}
	return longest
}

// Step returns what step i planned, 0 ≤ i < Len.
func (c *Charge) Step(i int) (l *Limiter, k Key, n int64) {
	p := &c.steps[i]
	return p.limiter, p.key, p.n
}

// Correct sets the cost of step i to n ≥ 0 units. It refunds a surplus (see Refunds in the package comment), and charges a
// shortfall even beyond the limit. It works only between a successful Take and Refund or Settle. It ignores seats, and soft steps
// that did not fit.
func (c *Charge) Correct(i int, n int64, now mono.Time) {
	checkUnits(n)
	p := &c.steps[i]
	if c.state != charged || p.seats || !p.spent && (p.soft && p.n > 0) {
		return
	}
	switch {
	case n < p.n:
		p.give(p.n-n, false, now)
	case n > p.n:
		p.charge(n-p.n, now)
	}
	p.n, p.spent = n, n > 0
}

// Refund undoes a successful Take, like Correct to 0, and updates the decisions. After Refund or Settle it does nothing.
func (c *Charge) Refund(now mono.Time) {
	if c.state != charged {
		return
	}
	c.state = refunded
	for i := range c.steps {
		if p := &c.steps[i]; p.spent {
			p.back(false, now)
			s, _ := p.limiter.shard(p.key)
			s.refunded.Add(1)
		}
	}
	for i := range c.steps {
		p, d := &c.steps[i], &c.decisions[i]
		s, h := p.limiter.shard(p.key)
		is := s.stands(p.key, h, p.n, now)
		d.Left, d.Reset = is.Left, is.Reset
	}
}

// Settle makes the charge final and releases its seats.
func (c *Charge) Settle(now mono.Time) {
	if c.state != charged {
		return
	}
	if c.state = settled; !c.seated {
		return // the steps have left the processor's cache by now
	}
	for i := range c.steps {
		if p := &c.steps[i]; p.seats {
			p.back(false, now)
		}
	}
}

// Reset empties c without refunding anything.
func (c *Charge) Reset() {
	clear(c.steps)
	c.steps, c.decisions, c.state, c.seated = c.steps[:0], c.decisions[:0], planned, false
}
