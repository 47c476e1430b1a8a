package limiter

import "weir/internal/base/mono"

// Credit gives k back up to n units that earlier requests spent, for callers that no longer have their Charge. The key never ends up
// with more than its limit. A rate that is shared by gossip returns only what was spent through this node. Seats are ignored.
func (l *Limiter) Credit(k Key, n int64, now mono.Time) {
	checkUnits(n)
	if n == 0 {
		return
	}
	if o := l.owned.Load(); o != nil {
		o.credit(k, n, now)
		return
	}
	if l.count != nil {
		l.count.table.Credit(new(l.count.request(k, nil, n, now)))
		return
	}
	s, h := l.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(k, h)
	if e == nil || s.seats {
		return
	}
	if c := s.cell(&e.bucket); c != nil {
		c.advance(now)
		spent := min(c.used, c.of.size-c.left(now))
		c.give(min(n, int64(spent)), &mark{at: c.win.number, from: now}, now)
		return
	}
	m := s.meterOf(e)
	if shared, ok := m.(*shares); ok {
		m = shared.cold
	}
	if s.creditLocked(m, &e.bucket, n, now) {
		s.gen++
	}
}

// creditLocked makes up the marks under which the units can be given back. Its result is that of meter.give.
func (s *shard) creditLocked(m meter, b *bucket, n int64, now mono.Time) (void bool) {
	switch m := m.(type) {
	case *gcra: // the last place of the debt
		tat := m.tat(b)
		return m.give(&s.rings, b, n, &mark{at: tat.ns, frac: tat.frac, given: b.y >> m.bits, from: now, left: n}, now)
	case *windows:
		return m.give(&s.rings, b, n, &mark{at: m.periods.at(now).id}, now)
	case *sliding: // each round takes from the oldest sub-window that has units
		m.advance(&s.rings, b, max(m.part(now), int64(b.last)))
		for range m.parts + 1 {
			before := total(b)
			if n == 0 || before == 0 {
				break
			}
			m.give(&s.rings, b, n, &mark{at: int64(b.last) - m.parts}, now)
			n -= before - total(b)
		}
	}
	return false
}
