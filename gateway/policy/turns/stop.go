package turns

import (
	"math"
	"slices"

	"weir/internal/base/mono"
)

// This file displaces the waiters that can't be called before a shutdown ends.

// StopAt says that no request can be called from that time on. The waiters that would need longer are displaced at once, and so
// are such newcomers. Call it once.
func (ls *Lines) StopAt(at mono.Time) {
	ls.stopsAt.Store(int64(at))
	for i := range ls.shards {
		s := &ls.shards[i]
		s.mu.Lock()
		for _, l := range s.lines {
			l.runLocked(func(l *line, now mono.Time) { l.stopAt(at, now) })
		}
		s.mu.Unlock()
	}
}

// StopsAt returns the time that StopAt has set, or 0.
func (ls *Lines) StopsAt() mono.Time { return mono.Time(ls.stopsAt.Load()) }

func (l *line) stopAt(at, now mono.Time) {
	l.stopsAt = at
	for _, t := range slices.Clone(l.turns.items) {
		if l.isTooLate(t.at) {
			l.turns.remove(t)
			l.held -= t.units
			t.isVoid = true
		}
	}
	l.lastAt = min(l.lastAt, at)
	l.dismissLate(now)
}

func (l *line) isTooLate(at mono.Time) bool { return l.stopsAt != 0 && at >= l.stopsAt }

// dismissLate displaces the waiters for which no units come before the line stops.
func (l *line) dismissLate(now mono.Time) {
	if l.stopsAt == 0 {
		return
	}
	coming := l.unitsBeforeStop(now)
	for l.order.length > 0 && float64(l.order.units) > coming {
		if l.terms.Fair {
			l.displace(l.order.worst())
		} else {
			l.displace(waiterAt(l.order.bands[l.order.highest()].waiters.Back()))
		}
	}
}

// unitsBeforeStop returns the most units that the waiters can still get.
func (l *line) unitsBeforeStop(now mono.Time) float64 {
	if !l.isAsked {
		return float64(l.held)
	}
	if l.terms.Rate.Per <= 0 { // A permit may come back at any time.
		return math.Inf(1)
	}
	open := l.stopsAt.Sub(max(now, l.opensAt))
	units := math.Ceil(float64(open)/float64(l.terms.Rate.Per)) * float64(l.terms.Rate.N)
	if l.sleeper != nil {
		units -= float64(l.sleeper.Units)
	}
	return units
}
