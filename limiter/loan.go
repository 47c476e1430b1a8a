package limiter

import "weir/internal/mono"

// This file lets a burst exceed its node's share before the shares have followed it. See Bursts in the package comment.

// lends reports whether f units that exceed this node's share may pass as a loan. lim is what used may reach without one.
func (c *cell) lends(f, lim float64, now mono.Time) bool {
	m := c.of
	if m.kind == kindFixed || c.level < f || !c.connected() {
		return false
	}
	told := c.told.on(now)
	if c.used+f > max(lim, told)+m.size/float64(m.n) {
		return false // all unreported loans together stay below the size
	}
	level := c.levelAt(now) - (told - c.self.on(now))                              // as the peers see it, with this node's last report
	return f <= c.left(now) && c.used+f <= told+level/float64(c.spenders(now))+0.5 // rounded to a whole unit
}

// spenders returns the number of nodes among which a loan splits the level.
func (c *cell) spenders(now mono.Time) int {
	if len(c.gains) == 0 || now < c.gains[0].from.Add(-minGap) {
		return c.of.n // the reports of peers that were asked at the same time may still be on their way
	}
	busy := 1 // this node
	for i := range c.peers {
		q := &c.peers[i]
		if q.d*lookAhead >= 1 || q.growth > 0 && sec(now.Sub(q.t)) < lookAhead {
			busy++
		}
	}
	return max(2, busy) // a peer's report may be late
}
