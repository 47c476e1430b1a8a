package turns

import (
	"time"

	"weir/internal/base/mono"
)

// This file keeps requests apart that have missed their turns, because they had to wait elsewhere too.

// jitter is by how much a request may be early. Shorter sleeps would cost more than they smooth.
const jitter = 20 * time.Millisecond

// spacing is a bucket with the policy's rate, for the times at which requests really leave this gateway.
type spacing struct {
	spacedUntil mono.Time // when the units of the requests so far have refilled
	lastSlot    mono.Time // time of the last request that was delayed
}

// Space returns when a request of so many units may go. A late one keeps its distance from those before it. One that is on time
// waits only behind late ones. If that would be after latest, Space books nothing and returns false.
func (ls *Lines) Space(k Key, terms Terms, units int64, isLate bool, latest mono.Time) (slot mono.Time, ok bool) {
	ok = true
	book := func(l *line, now mono.Time) { slot, ok = l.space(units, isLate, latest, now) }
	if isLate {
		ls.open(k, terms, book)
	} else {
		ls.visit(k, book)
	}
	return slot, ok
}

func (l *line) space(units int64, isLate bool, latest, now mono.Time) (slot mono.Time, ok bool) {
	gap, early := l.terms.refill(float64(units)), jitter
	if !l.terms.Paced {
		early += l.terms.refill(float64(max(0, l.terms.Rate.Burst-units)))
	}
	if !isLate && l.lastSlot <= now {
		l.spacedUntil = min(max(l.spacedUntil, now), now.Add(early)).Add(gap)
		return now, true
	}
	slot = max(now, l.spacedUntil.Add(-early))
	if slot > max(now, latest) {
		return slot, false
	}
	l.spacedUntil = max(l.spacedUntil, now).Add(gap)
	l.lastSlot = slot
	return slot, true
}
