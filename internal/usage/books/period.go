// Package books holds the rules that all stores of usage share: how time is cut, which sums answer a query, and which records are new.
//
// A store adds each record to its hour and to its day, so folding a day only deletes its hours. Each period is stored with
// both of its ends. Periods that were cut in different time zones may therefore overlap, and still no request is in two days.
package books

import (
	"cmp"
	"sort"
	"time"
)

// Options are the settings of a store.
type Options struct {
	Zone      *time.Location // cuts hours and days; nil is UTC
	KeepHours time.Duration  // how long after its end a day keeps its hours; 0 is for ever
	KeepDays  time.Duration  // how long after its end a day is kept; 0 is for ever
}

// Location returns the zone.
func (o Options) Location() *time.Location { return cmp.Or(o.Zone, time.UTC) }

// Due reports whether a day's hours are to be deleted, and whether the day is too.
func (o Options) Due(day Span, now time.Time) (fold, expire bool) {
	age := now.Sub(time.Unix(day.End, 0))
	expire = o.KeepDays > 0 && age >= o.KeepDays
	return expire || o.KeepHours > 0 && age >= o.KeepHours, expire
}

// Span is a stretch of time in Unix seconds. End is excluded.
type Span struct{ Start, End int64 }

// Period is an hour or a day that has sums.
type Period struct {
	Day Span
	Span
}

// WholeDay returns the day that p is a part of.
func (p Period) WholeDay() Period { return Period{p.Day, p.Day} }

// IsDay reports whether p is a day.
func (p Period) IsDay() bool { return p.Span == p.Day }

// HourOf returns the hour on the zone's clocks that holds t. A change of the clocks ends an hour.
func HourOf(t time.Time, zone *time.Location) Span {
	t = t.In(zone)
	_, offset := t.Zone()
	return around(t, 3600, func(u time.Time) bool {
		_, other := u.Zone()
		return u.Hour() == t.Hour() && other == offset
	})
}

// DayOf returns the day in the zone's calendar that holds t. It also works where summer time skips or repeats midnight.
func DayOf(t time.Time, zone *time.Location) Span {
	t = t.In(zone)
	return around(t, 48*3600, func(u time.Time) bool { return u.Day() == t.Day() })
}

// around returns the span around t in which same holds, up to reach seconds either way.
func around(t time.Time, reach int, same func(time.Time) bool) Span {
	distance := func(step time.Duration) int64 {
		return int64(sort.Search(reach, func(i int) bool { return !same(t.Add(time.Duration(i) * step)) }))
	}
	return Span{t.Unix() - distance(-time.Second) + 1, t.Unix() + distance(time.Second)}
}
