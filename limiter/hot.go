package limiter

import (
	"slices"
	"time"
	"unsafe"

	"weir/internal/base/mono"
)

// cells are the hot keys of a shard. A cell has a number from 0.
type cells struct {
	all  []*cell
	idle []int32
}

func (l *cells) get(i int) *cell { return l.all[i] }

func (l *cells) add(c *cell) int {
	if last := len(l.idle) - 1; last >= 0 {
		i := l.idle[last]
		l.idle = l.idle[:last]
		l.all[i] = c
		return int(i)
	}
	l.all = append(l.all, c)
	return len(l.all) - 1
}

func (l *cells) remove(i int) {
	l.all[i] = nil
	l.idle = append(l.idle, int32(i))
}

// cellBytes is what a cell and its place take with so many peers.
func (m *shares) cellBytes() int64 {
	n := int64(unsafe.Sizeof(cell{})) + int64(m.n-1)*int64(unsafe.Sizeof(peerLine{})) + 24
	if m.kind == kindSliding {
		n += int64(m.spec.Parts+1) * int64(unsafe.Sizeof(subWindow{}))
	}
	return n
}

// takeShared is take of a limit that a fleet shares. The shard is locked, and e is k's entry or nil.
func (s *shard) takeShared(m *shares, e *entry, k Key, h uint64, n int64, now mono.Time, d *Decision, sp *spending) {
	b := &s.unknown
	if e != nil {
		b = &e.bucket
	}
	if b.last == hot {
		s.takeHot(s.cells.get(int(b.x)), e, n, now, d, sp)
		return
	}
	*d = m.cold.decide(&s.rings, b, n, now)
	if !d.OK && m.n > 1 {
		if e == nil {
			e = s.enterLocked(k, h, now)
		}
		if e != nil {
			b = &e.bucket
			if c := s.heatLocked(m, e, now); c != nil {
				s.takeHot(c, e, n, now, d, sp)
				return
			}
		}
	}
	maybe := d.Left < m.enough // it may be time to make the key hot
	d.Left += m.others
	if !d.OK {
		if e != nil {
			e.count(&e.refused)
		}
		return
	}
	if e == nil {
		e = s.enterLocked(k, h, now)
	}
	shared := e == nil
	if shared {
		s.overflow++
	} else {
		b = &e.bucket
		e.count(&e.allowed)
	}
	mark := m.cold.spend(&s.rings, b, n, now)
	if maybe && e != nil && !m.cool(&s.rings, b, 0, now) {
		s.heatLocked(m, e, now)
	}
	if sp != nil {
		mark.from = max(mark.from, now)
		*sp = spending{mark: mark, gen: s.gen, shared: shared}
	}
}

// takeHot is take of a key that has a cell.
func (s *shard) takeHot(c *cell, e *entry, n int64, now mono.Time, d *Decision, sp *spending) {
	if c.win.end != 0 && now >= c.win.end {
		c.draw(now) // what it may spend ends with the window
	}
	c.decide(n, now, d)
	if !d.OK {
		c.note(false, n, now)
		e.count(&e.refused)
		return
	}
	e.count(&e.allowed)
	f, lim := float64(n), c.limit(now)
	beyond := c.used + f - lim
	retried := beyond > 0 && c.shortfall(f, now) <= 0
	lent := beyond > 0 && loan{c, f, lim}.granted(now)
	if lent {
		raise(&c.limiter.loan, beyond)
	}
	mark := c.spend(n, now)
	c.note(true, n, now)
	if retried || lent { // it took units from the shares of the others
		c.owe = true
		c.call()
	}
	if sp != nil {
		*sp = spending{mark: mark, gen: s.gen}
	}
}

// debitShared is debit for a key with an entry, of a limit that a fleet shares. The shard is locked.
func (s *shard) debitShared(m *shares, e *entry, n int64, now mono.Time) mark {
	c := s.cell(&e.bucket)
	if c == nil && !m.cool(&s.rings, &e.bucket, float64(n), now) {
		c = s.heatLocked(m, e, now)
	}
	if c == nil {
		return m.spend(&s.rings, &e.bucket, n, now)
	}
	return c.debit(n, now)
}

// heatLocked gives e a cell, or returns nil if there is no room for one: its share then is all that e gets.
func (s *shard) heatLocked(m *shares, e *entry, now mono.Time) *cell {
	bytes := m.cellBytes()
	if !s.roomFor(bytes) {
		return nil
	}
	c := &cell{bytes: bytes, key: e.key, shard: s, of: m, limiter: s.owner, life: uint16(m.fleet.life.Add(1)), patience: 1}
	c.level, c.at, c.born, c.counted, c.full = m.size, now, now, now, now
	c.self.t, c.told.t = now, now
	c.sent, c.looked, c.upset = now.Add(-time.Second), longAgo, longAgo
	c.startWindow(now)
	c.used = m.owed(&s.rings, &e.bucket, now)
	c.mark = c.used
	if cold, ok := m.cold.(*sliding); ok {
		c.recall(cold, &s.rings, &e.bucket, now)
	}
	m.cold.drop(&s.rings, &e.bucket)
	e.bucket = bucket{last: hot, x: int64(s.cells.add(c))}
	c.draw(now)
	c.call()
	return c
}

// startWindow has c count in the window that now is in.
func (c *cell) startWindow(now mono.Time) {
	if c.of.kind != kindSliding && c.of.kind != kindFixed {
		return
	}
	w := &c.win
	w.number, w.start, w.end = c.of.window(now)
	if c.of.kind == kindSliding {
		w.ring = make([]subWindow, c.of.spec.Parts+1)
		w.cur, w.refill, w.soon, w.mine, w.again = 0, 0, 0, 0, 0
		if spent := c.of.size - c.level; spent > 0 { // all of it counts as spent now
			w.cur = spent
		}
	}
}

// coolLocked makes a key cold again of which there is nothing to tell. Its cell must be listed nowhere any more.
func (s *shard) coolLocked(c *cell) {
	m := c.of
	if e := s.findLocked(c.key, mix(c.key)); e != nil && s.cell(&e.bucket) == c {
		s.cells.remove(int(e.x))
		e.bucket = m.fresh()
	}
	c.gone = true
	c.account(0)
}

// account has the shard count so many bytes for c.
func (c *cell) account(bytes int64) {
	s := c.shard
	s.bytes += bytes - c.bytes
	s.budget.give(c.bytes - bytes)
	c.bytes = bytes
}

// peer returns what the peer of that number said of c.
func (c *cell) peer(i int) *peerLine {
	if i >= len(c.peers) {
		c.peers = slices.Grow(c.peers, i+1-len(c.peers))[:i+1]
	}
	return &c.peers[i]
}

// heat makes those cold keys hot that which says so of, by what they owe.
func (s *shard) heat(now mono.Time, which func(owed float64, m *shares) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.common == nil {
		return
	}
	for slot := range s.used {
		e := s.at(slot)
		if m := s.meterOf(e).(*shares); e.last != hot && which(m.owed(&s.rings, &e.bucket, now), m) {
			s.heatLocked(m, e, now)
		}
	}
}

// cell returns the cell that b stands for, or nil if the key is cold.
func (s *shard) cell(b *bucket) *cell {
	if s.common == nil || b.last != hot {
		return nil
	}
	return s.cells.get(int(b.x))
}

// convert switches c to the limits of m.
func (c *cell) convert(m *shares, now mono.Time) {
	old := c.of
	c.advance(now)
	c.of = m
	c.account(m.cellBytes())
	if old.spec != m.spec {
		level := c.level + m.size - old.size
		if m.kind == kindBucket { // a lower burst adds little debt, and forgives none
			level = max(level, min(c.level, m.least()))
		}
		c.level = min(level, m.size)
		if renumbered(old.whole, m.whole) {
			c.startWindow(now)
			for i := range c.peers {
				c.peers[i].window = m.epoch(c)
			}
		}
	}
	c.draw(now)
}

// Cold reports whether the limit is shared, but k is too far from it for the nodes to tell each other. Peek then shows only what
// was spent through this node.
func (l *Limiter) Cold(k Key) bool {
	if l.count != nil || l.HasOwners() {
		return false
	}
	s, h := l.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(k, h)
	return l.Shared() && (e == nil || s.cell(&e.bucket) == nil)
}
