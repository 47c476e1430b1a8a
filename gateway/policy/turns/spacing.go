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

// Lateness says which requests a request must keep its distance from.
type Lateness uint8

// The degrees of lateness.
const (
	OnTime Lateness = iota // It waits only behind late requests.
	Late                   // It has missed its turn, and keeps its distance from all requests before it.
	// LateAgain has also missed its slot, and keeps its distance only from others like it. If it took another slot, a busy pool
	// would make each request use several, and the line would fall behind traffic that is well within the rate.
	LateAgain
)

// Space returns when a request of so many units may go. If that would be after latest, it books nothing and returns false.
func (ls *Lines) Space(k Key, terms Terms, units int64, lateness Lateness, latest mono.Time) (slot mono.Time, ok bool) {
	ok = true
	book := func(l *line, now mono.Time) { slot, ok = l.space(units, lateness, latest, now) }
	if lateness == OnTime {
		ls.visit(k, book)
	} else {
		ls.open(k, terms, book)
	}
	return slot, ok
}

func (l *line) space(units int64, lateness Lateness, latest, now mono.Time) (slot mono.Time, ok bool) {
	s := &l.slots
	if lateness == LateAgain {
		s = &l.secondSlots
	}
	gap, early := l.terms.refill(float64(units)), jitter
	if !l.terms.Paced {
		early += l.terms.refill(float64(max(0, l.terms.Rate.Burst-units)))
	}
	if lateness == OnTime && s.lastSlot <= now {
		s.spacedUntil = min(max(s.spacedUntil, now), now.Add(early)).Add(gap)
		return now, true
	}
	slot = max(now, s.spacedUntil.Add(-early))
	if slot > max(now, latest) {
		return slot, false
	}
	s.spacedUntil = max(s.spacedUntil, now).Add(gap)
	s.lastSlot = slot
	return slot, true
}
