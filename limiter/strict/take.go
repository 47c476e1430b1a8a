package strict

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"weir/limiter"
)

// maxTurns is how often one call is sent anew: behind a slot that moves, or for another period.
const maxTurns = 4

// seatCount numbers the seats of this process.
var seatCount atomic.Uint64

// Take charges every step or none, and fills in one answer per step. refusedBy is the step that rejected, or -1. After a rejection
// the other steps show their state with nothing spent.
//
// Every error is an ErrAway. Take returns by the timeout or the end of ctx, and at once while the breaker is open.
// After an error, call [Store.SettleLate].
func (s *Store) Take(ctx context.Context, asks []Ask, answers []Answer) (refusedBy int, err error) {
	return s.ask(ctx, modeTake, asks, answers)
}

// Peek returns what Take would, without charging.
func (s *Store) Peek(ctx context.Context, asks []Ask, answers []Answer) (refusedBy int, err error) {
	return s.ask(ctx, modePeek, asks, answers)
}

func (s *Store) ask(ctx context.Context, mode string, asks []Ask, answers []Answer) (int, error) {
	if len(answers) < len(asks) {
		panic("BUG: strict: fewer responses than requests")
	}
	if len(asks) == 0 {
		return -1, nil
	}
	clear(answers[:len(asks)])
	start := time.Now()
	s.stats.calls.Add(1)
	refusedBy, err := -1, errNoServer
	if v := s.view.Load(); v != nil && !v.cluster() && v.nodes[0].down.Load() {
		err = errOpen // before anything is made ready
	} else if v != nil {
		t := chainCall{s: s, v: v, ctx: ctx, deadline: start.Add(s.config.Timeout), mode: mode, answers: answers}
		refusedBy, err = t.run(asks)
		if isCrossSlot(err) { // The store splits chains from now on.
			refusedBy, err = t.run(asks)
		}
	}
	if err != nil {
		s.stats.errors.Add(1)
		if s.failing.note(err, s.stats.calls.Load(), time.Now()) {
			s.log.Warn("calls to redis keep failing; their limits fall back to the on_outage setting", "error", s.failing.cause(time.Now()))
		}
		return -1, err
	}
	s.stats.observe(time.Since(start))
	return refusedBy, nil
}

// chainCall is one chain on its way.
type chainCall struct {
	s        *Store
	v        *view
	ctx      context.Context
	deadline time.Time
	mode     string
	answers  []Answer
	buf      [4]*call
}

// run asks the groups of the chain, one a slot, in the order of their first steps. The rest of the groups is not asked where one refuses.
func (t *chainCall) run(asks []Ask) (int, error) {
	groups := t.split(asks)
	for i, c := range groups {
		got, err := t.send(c, t.s.nodeOf(t.v, c.steps[0].key))
		if err != nil {
			t.abandon(groups[:i], groups[i+1:])
			return -1, err
		}
		groups[i] = got
		if got.reply.refusedBy >= 0 {
			refused := got.index[got.reply.refusedBy]
			for _, c := range groups[:i+1] {
				t.fill(c, refused)
			}
			t.undo(groups[:i], groups[i+1:])
			for _, c := range groups[:i+1] {
				releaseCall(c)
			}
			return refused, nil
		}
	}
	for _, c := range groups {
		t.fill(c, -1)
		releaseCall(c)
	}
	return -1, nil
}

// split makes a call of the steps of each slot; of a single server all slots are one.
func (t *chainCall) split(asks []Ask) []*call {
	groups := t.buf[:0]
	bySlot := t.s.splitsBySlot()
	for i := range asks {
		a := &asks[i]
		if a.N < 0 {
			panic("BUG: strict: negative number of units")
		}
		st := step{Ask: *a, key: a.Policy.key(t.s.config.Prefix, a.Key, a.Group)}
		if estimates := a.Policy.estimates; estimates != nil {
			st.estimatesKey = estimates.key(t.s.config.Prefix, a.Key, a.Group)
		}
		if a.seatPolicy() != nil && t.mode == modeTake {
			st.mark.seat = seatCount.Add(1)
		}
		var c *call
		for _, g := range groups {
			if !bySlot || slotOf(g.steps[0].key) == slotOf(st.key) {
				c = g
				break
			}
		}
		if c == nil {
			c = acquireCall(t.mode)
			groups = append(groups, c)
		}
		c.steps, c.index = append(c.steps, st), append(c.index, i)
	}
	return groups
}

// send asks n and waits. It returns the call with its answer, or an error, and then the call is no longer the caller's.
func (t *chainCall) send(c *call, n *node) (*call, error) {
	if err := t.submit(c, n); err != nil {
		releaseCall(c)
		return nil, err
	}
	return t.await(c, n)
}

func (t *chainCall) submit(c *call, n *node) error {
	if n == nil {
		return errNoServer
	}
	c.args = command(c.args, c.mode, t.s.at(), c.steps, n.now(), t.s.config.Lease.Microseconds())
	return n.submit(c)
}

// await waits for a call that was submitted to n, and follows it where the answer is elsewhere.
func (t *chainCall) await(c *call, n *node) (*call, error) {
	for turns := 0; ; turns++ {
		err, mine := c.wait(t.ctx, t.deadline)
		again := mine && (c.moved != "" || err == nil && c.reply.refusedBy == notCurrent || c.dropInherited(err))
		switch {
		case !mine:
			return nil, err
		case err == nil && !again:
			return c, nil
		case !again || turns == maxTurns:
			releaseCall(c)
			if again {
				err = errElsewhere
			}
			return nil, err
		}
		to, asking := c.moved, c.asking
		c.again() // of a quota: the offset of the clocks is known now
		switch {
		case to != "":
			c.asking = asking
			t.s.stats.redirects.Add(1)
			n = t.s.moved(to, !asking)
		case asking:
			// Redis 6 sends a call to the slot's target if any key is missing. The count itself may still be at the source.
			n = t.s.nodeOf(t.v, c.steps[0].key)
		}
		if err := t.submit(c, n); err != nil {
			releaseCall(c)
			return nil, err
		}
	}
}

var errElsewhere error = unavailableError{errors.New("no Redis server owns the key's hash slot")}

// fill writes the answers of a call of a chain that step refused refused.
func (t *chainCall) fill(c *call, refused int) {
	for i := range c.steps {
		st, raw, a := &c.steps[i], &c.reply.raw[i], &t.answers[c.index[i]]
		a.Asked = true
		if refused >= 0 && c.index[i] != refused {
			a.Decision = st.Policy.stands(raw, st.N, c.reply.now)
			continue
		}
		a.Decision = st.Policy.decide(raw, st.N, c.reply.now)
		if a.OK && (st.N > 0 || st.Policy.kind != 'c') && c.mode == modeTake && refused < 0 {
			a.Mark = st.Policy.mark(raw, st.N, c.reply.now, st.mark.seat)
			if st.seatPolicy() != nil && st.N > 0 {
				t.s.held.add(st.holder(c.reply.now, a.Reset))
			}
		}
	}
}

// undo gives back what groups spent that were asked before the one that refused, and has those behind it say how they stand.
func (t *chainCall) undo(before, behind []*call) {
	type pending struct {
		c *call
		n *node
	}
	var list []pending
	if t.mode == modeTake {
		for _, c := range before {
			u := t.s.undoing(c)
			if len(u.steps) == 0 {
				releaseCall(u)
				continue
			}
			n := t.s.nodeOf(t.v, c.steps[0].key)
			t.s.stats.undone.Add(1)
			if err := t.submit(u, n); err != nil {
				t.s.refundLater(u)
				releaseCall(u)
				continue
			}
			list = append(list, pending{u, n})
		}
	}
	for _, c := range behind {
		c.mode = modePeek
		n := t.s.nodeOf(t.v, c.steps[0].key)
		if err := t.submit(c, n); err != nil {
			releaseCall(c)
			continue
		}
		list = append(list, pending{c, n})
	}
	for _, p := range list {
		give := p.c.mode == modeGive
		c, err := t.await(p.c, p.n)
		switch {
		case err != nil && give && !errors.Is(err, errGaveUp) && t.ctx.Err() == nil: // else it is still on its way
			t.s.stats.dropped.Add(1)
		case err == nil:
			if !give {
				for i := range c.steps {
					st, a := &c.steps[i], &t.answers[c.index[i]]
					a.Asked, a.Decision = true, st.Policy.stands(&c.reply.raw[i], st.N, c.reply.now)
				}
			}
			releaseCall(c)
		}
	}
}

// undoing returns the call that gives back what c spent.
func (s *Store) undoing(c *call) *call {
	u := acquireCall(modeGive)
	for i := range c.steps {
		st := c.steps[i]
		if st.N == 0 || !st.Policy.decide(&c.reply.raw[i], st.N, c.reply.now).OK {
			continue
		}
		st.mark = st.Policy.mark(&c.reply.raw[i], st.N, c.reply.now, st.mark.seat)
		holdsEstimate := st.Estimate && st.readsEstimates()
		st.estimatesKey = ""
		u.steps, u.index = append(u.steps, st), append(u.index, c.index[i])
		if holdsEstimate {
			u.steps = append(u.steps, s.seatStep(st.Ask, st.mark))
			u.index = append(u.index, c.index[i])
		}
	}
	return u
}

// abandon gives back what groups spent before the one that got no answer, in the background.
func (t *chainCall) abandon(before, behind []*call) {
	for _, c := range before {
		if t.mode == modeTake {
			u := t.s.undoing(c)
			t.s.refundLater(u)
			releaseCall(u)
		}
		releaseCall(c)
	}
	for _, c := range behind {
		releaseCall(c)
	}
}

// Forget deletes k's bucket for p, and those under the ids that p inherits. Seats in use reappear at their next renewal. In a
// quota with [Policy.TrackEstimates], the estimates of running requests stay charged. It blocks until Redis replies or ctx ends.
func (s *Store) Forget(ctx context.Context, p *Policy, k, group limiter.Key) error {
	v := s.view.Load()
	if v == nil {
		return errNoServer
	}
	key := p.key(s.config.Prefix, k, group)
	n := s.nodeOf(v, key)
	if n == nil || n.down.Load() {
		return errOpen
	}
	args := p.forgetCommand(key)
	if p.estimates != nil && p.spec.Algorithm == limiter.Quota {
		if err := n.client.Do(ctx, "script", "load", script).Err(); err != nil { // The documented ACL does not allow EVAL.
			return answered(err)
		}
		args = s.keepingEstimates(args, p, k, group)
	}
	if err := n.client.Do(ctx, args...).Err(); err != nil {
		return answered(err)
	}
	return nil
}
