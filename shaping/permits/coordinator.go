package permits

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/predict"
)

// absentAfter is how long a member may be without a session before the summaries name it. Joining and leaving take less.
const absentAfter = 2 * time.Second

// coordinator is the side of a node that hands out permits. It has no state while no member follows it.
type coordinator struct {
	node     *Node
	sessions []*session
	ledgers  []*ledger
	byName   map[string]*ledger
	dirty    []*ledger // those that need a step before the next tick

	learning   bool // members that are not heard yet may hold permits
	learnUntil mono.Time
	cutOff     bool // a member has lost the last coordinator to silence

	missingSince map[string]mono.Time // of the peers without a session
	absent       []string             // those that have been so for absentAfter
	ticker       ticker
}

// session is one member as the coordinator knows it.
type session struct {
	name     string
	link     *Link     // nil: it is lost, and its permits are reserved
	until    mono.Time // when that reservation ends
	late     bool
	orphaned bool     // its last coordinator is gone
	local    []string // pools that it does not share
	holders  map[uint64]*holder
	pending  []*holder // that have something to be told
}

func (s *session) reachable() bool { return s.link != nil && !s.late }

func (c *coordinator) receive(l *Link, in *message, now mono.Time) error {
	if in.flags&hello != 0 {
		c.open(l, in.flags, now)
	}
	s := l.session
	switch {
	case s == nil:
		return nil
	case in.flags&leaving != 0:
		c.remove(s, now)
		return nil
	case in.flags&bye != 0:
		c.lose(s, now)
		return nil
	}
	if len(in.local) > 0 {
		var local []string
		if err := json.Unmarshal(in.local, &local); err != nil {
			return fmt.Errorf("permits: reading the local pools of %s: %w", s.name, err)
		}
		for _, name := range slices.Concat(s.local, local) {
			if led := c.byName[name]; led != nil {
				led.touch(now)
			}
		}
		s.local = local
	}
	for i := range in.reports {
		if err := c.take(s, &in.reports[i], now); err != nil {
			return fmt.Errorf("permits: reading a report from %s: %w", s.name, err)
		}
	}
	return nil
}

// open begins a session. The first one begins a term, in which nothing from earlier terms counts.
func (c *coordinator) open(l *Link, how flags, now mono.Time) {
	for _, old := range c.sessions {
		if old.name != l.peer {
			continue
		}
		if old.link != nil && old.link != l {
			c.node.close(old.link, now)
		}
		c.lose(old, now)
	}
	if !slices.ContainsFunc(c.sessions, func(s *session) bool { return s.link != nil }) {
		*c = coordinator{node: c.node, byName: map[string]*ledger{}, learning: true, learnUntil: now.Add(reserveFor)}
	}
	l.session = &session{name: l.peer, link: l, orphaned: how&orphaned != 0, holders: map[uint64]*holder{}}
	c.sessions = append(c.sessions, l.session)
	if how&cutOff != 0 && !c.cutOff {
		c.cutOff = true
		c.learnUntil = min(c.learnUntil, now.Add(afterSilence))
		c.warnIdleMembers(now)
	}
}

// warnIdleMembers has the others test their coordinator. An idle member sends nothing, so it would not notice the silence.
func (c *coordinator) warnIdleMembers(now mono.Time) {
	for _, l := range c.node.links {
		if !l.uplink && l.session == nil {
			c.node.send(l, &message{flags: doubt}, now)
		}
	}
}

// lose ends a session, and reserves its permits: the member may still use them, or its requests may still be at the server.
func (c *coordinator) lose(s *session, now mono.Time) {
	if s.link == nil {
		return
	}
	s.until = now.Add(reserveFor)
	if s.link.silent {
		s.until = now.Add(afterSilence)
	}
	s.link.session = nil
	s.link = nil
	for _, h := range s.holders {
		h.withdraw(now)
	}
}

// remove ends a session, and frees its permits.
func (c *coordinator) remove(s *session, now mono.Time) {
	c.lose(s, now)
	for _, h := range s.holders {
		h.ledger.remove(h, now)
	}
	c.sessions = slices.DeleteFunc(c.sessions, func(other *session) bool { return other == s })
	c.touchAll(now)
}

func (c *coordinator) take(s *session, r *report, now mono.Time) error {
	if len(r.join) > 0 {
		if err := c.join(s, r, now); err != nil {
			return err
		}
	}
	h := s.holders[r.pool]
	switch {
	case h == nil: // the pool ended before it had joined
		return nil
	case r.ends:
		delete(s.holders, r.pool)
		h.withdraw(now)
		h.ledger.remove(h, now)
		return nil
	}
	return h.take(r, now)
}

func (c *coordinator) join(s *session, r *report, now mono.Time) error {
	var j join
	if err := json.Unmarshal(r.join, &j); err != nil {
		return err
	}
	if err := j.Settings.validate(); err != nil {
		return err
	}
	h := s.holders[r.pool]
	if h == nil {
		led := c.byName[j.Name]
		if led == nil {
			led = newLedger(c, &j, now)
			c.byName[j.Name] = led
			c.ledgers = append(c.ledgers, led)
		}
		h = led.add(s, r.pool, &j, now)
		s.holders[r.pool] = h
	}
	h.settings = j.Settings
	h.ledger.chooseSettings(now)
	return nil
}

func (c *coordinator) step(now mono.Time) {
	if len(c.sessions) == 0 {
		*c = coordinator{node: c.node}
		return
	}
	c.checkSessions(now)
	if c.learning && (c.node.due(c.learnUntil) || len(c.missing()) == 0) {
		c.learning = false
		c.touchAll(now)
	}
	tick := len(c.ledgers) > 0 && c.ticker.tick(now)
	if tick {
		c.findAbsent(now)
		c.dropUnused()
	}
	due := c.dirty
	c.dirty = nil
	if tick {
		due = c.ledgers
	}
	for _, led := range due {
		led.step(tick, now)
		if led.needsEachTick(now) {
			c.ticker.want(now)
		}
	}
	if len(c.ledgers) > 0 {
		c.node.due(c.ticker.next())
	}
	for _, s := range c.sessions {
		c.flush(s, now)
	}
}

func (c *coordinator) checkSessions(now mono.Time) {
	for i := len(c.sessions) - 1; i >= 0; i-- {
		s := c.sessions[i]
		if s.link == nil {
			if c.node.due(s.until) {
				c.remove(s, now)
			}
			continue
		}
		if late := c.node.due(s.link.overdueAt(lateAfter)); late != s.late {
			s.late = late
			for _, h := range s.holders {
				h.setLate(late, now)
			}
		}
	}
}

// missing returns the peers that should have a session, and don't.
func (c *coordinator) missing() (names []string) {
	heard := func(name string) bool {
		return slices.ContainsFunc(c.sessions, func(s *session) bool { return s.name == name && s.link != nil })
	}
	for _, p := range c.node.peers {
		if !p.Lost && !heard(p.Name) {
			names = append(names, p.Name)
		}
	}
	if !heard(c.node.name) {
		names = append(names, c.node.name)
	}
	return names
}

func (c *coordinator) findAbsent(now mono.Time) {
	var absent []string
	since := map[string]mono.Time{}
	for _, name := range c.missing() {
		at, known := c.missingSince[name]
		if !known {
			at = now
		}
		since[name] = at
		if now.Sub(at) >= absentAfter {
			absent = append(absent, name)
		}
	}
	c.missingSince = since
	if !slices.Equal(absent, c.absent) {
		c.absent = absent
		c.touchAll(now)
	}
}

func (c *coordinator) dropUnused() {
	c.ledgers = slices.DeleteFunc(c.ledgers, func(led *ledger) bool {
		if len(led.holders) == 0 {
			delete(c.byName, led.name)
		}
		return len(led.holders) == 0
	})
}

func (c *coordinator) touchAll(now mono.Time) {
	for _, led := range c.ledgers {
		led.changeMembers(now)
	}
}

// flush sends a member its orders, if they are due.
func (c *coordinator) flush(s *session, now mono.Time) {
	if s.link == nil {
		s.pending = nil
		return
	}
	canGive := s.link.canMove()
	urgency := shaping.Unchanged
	for _, h := range s.pending {
		urgency = max(urgency, h.urgency(canGive))
	}
	if urgency == shaping.Unchanged || urgency == shaping.Soon && !c.node.due(s.link.nextBatch()) {
		return
	}
	out := message{flags: needsAck}
	s.pending = slices.DeleteFunc(s.pending, func(h *holder) bool {
		o := h.takeOrder(canGive)
		if o.given > 0 {
			out.flags |= moves
		}
		out.orders = append(out.orders, o)
		return !h.pending
	})
	c.node.send(s.link, &out, now)
}

// Predict gives the limits that this gateway coordinates their forecasts. It also learns what the fleet needs of its own pools,
// so that it can take over. Call it a few times a second.
func (n *Node) Predict(memory *predict.Memory, now mono.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.now = max(n.now, now) // Pool.Problems needs the time in an idle fleet too.
	for _, p := range n.member.pools {
		if p.settings.Adaptive {
			memory.Learn(forecastKey(p.name), p.need)
			p.need = predict.Need{}
		}
	}
	for _, led := range n.coordinator.ledgers {
		if led.estimator != nil {
			led.predict(memory, n.clock(now))
		}
	}
}

func forecastKey(pool string) string { return "fleet pool " + pool }
