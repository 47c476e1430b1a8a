package turns

import (
	"cmp"
	"slices"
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
	vacant      []booking // slots whose clients have left, the earliest first
}

type booking struct {
	at    mono.Time
	units int64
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

// Vacate offers a slot from Space to later requests. Otherwise a backlog that outlasts its clients' patience would serve nobody,
// and would never shrink while requests keep coming at the full rate.
func (ls *Lines) Vacate(k Key, units int64, lateness Lateness, slot mono.Time) {
	ls.visit(k, func(l *line, _ mono.Time) {
		s := l.spacingOf(lateness)
		i, _ := slices.BinarySearchFunc(s.vacant, slot, func(b booking, at mono.Time) int { return cmp.Compare(b.at, at) })
		s.vacant = slices.Insert(s.vacant, i, booking{slot, units})
	})
}

func (l *line) spacingOf(lateness Lateness) *spacing {
	if lateness == LateAgain {
		return &l.secondSlots
	}
	return &l.slots
}

// takeVacant books the earliest vacant slot that is large enough, unless it comes after latest.
func (s *spacing) takeVacant(units int64, latest, now mono.Time) (slot mono.Time, ok bool) {
	for len(s.vacant) > 0 && s.vacant[0].at < now {
		s.vacant = s.vacant[1:]
	}
	i := slices.IndexFunc(s.vacant, func(b booking) bool { return b.units >= units })
	if i < 0 || s.vacant[i].at > latest {
		return 0, false
	}
	slot = s.vacant[i].at
	s.vacant = slices.Delete(s.vacant, i, i+1)
	return slot, true
}

func (l *line) space(units int64, lateness Lateness, latest, now mono.Time) (slot mono.Time, ok bool) {
	s := l.spacingOf(lateness)
	if slot, ok = s.takeVacant(units, latest, now); ok {
		return slot, true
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
