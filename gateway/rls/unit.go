package rls

import (
	"math"
	"time"
)

// Unit is a unit of time, by its number on the wire.
type Unit int32

// The units. A month has 30 days, and a year 365.
const (
	NoUnit Unit = iota
	Second
	Minute
	Hour
	Day
	Month
	Year
	Week
)

const day = 24 * time.Hour

var lengths = [...]time.Duration{
	Second: time.Second,
	Minute: time.Minute,
	Hour:   time.Hour,
	Day:    day,
	Week:   7 * day,
	Month:  30 * day,
	Year:   365 * day,
}

// Length returns how long the unit is, or 0 if it is unknown.
func (u Unit) Length() time.Duration {
	if u < 0 || int(u) >= len(lengths) {
		return 0
	}
	return lengths[u]
}

// inUnits states a limit per window as one per so many units. A window that is no whole number of seconds is scaled to one.
func inUnits(limit int64, window time.Duration) (scaled int64, unit Unit, times int64) {
	if window == 0 {
		return limit, NoUnit, 1
	}
	for _, u := range [...]Unit{Year, Month, Week, Day, Hour, Minute, Second} {
		if window >= lengths[u] && window%lengths[u] == 0 {
			return limit, u, int64(window / lengths[u])
		}
	}
	return int64(min(float64(limit)/window.Seconds(), math.MaxUint32)), Second, 1
}
