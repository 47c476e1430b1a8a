package limiter

import "weir/internal/base/mono"

// This file lets a burst exceed its node's share before the shares have followed it. See Bursts in the package comment.

// loan is a request for units beyond this node's share of a cell.
type loan struct {
	cell  *cell
	units float64
	limit float64 // what the cell's count may reach without a loan
}

// granted reports whether the units may pass.
func (l loan) granted(now mono.Time) bool {
	c, f := l.cell, l.units
	m := c.of
	if m.kind == kindFixed || c.level < f || !c.connected() {
		return false
	}
	if 2*m.fleet.view().delay > minGap {
		return false // each report would renew the loan before the peers had heard of the last one
	}
	told := c.told.on(now)
	if c.used+f > max(l.limit, told)+m.size/float64(m.n) {
		return false // all unreported loans together stay below the size
	}
	level := c.levelAt(now) - (told - c.self.on(now))                              // as the peers see it, with this node's last report
	return f <= c.left(now) && c.used+f <= told+level/float64(l.spenders(now))+0.5 // rounded to a whole unit
}

// spenders returns the number of nodes among which the loan splits the level.
func (l loan) spenders(now mono.Time) int {
	c := l.cell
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
