// Package refusals remembers whom the policies have refused, for 14 days.
//
// A request only raises a counter in a buffer. [Store.Collect] moves those counters into the table of the current hour, and
// [Store.Save] writes each hour to a file of its own. So a flood can't push out the rows of another hour. Within an hour, the most
// refused keys keep their rows, and the others are added up in one row for each policy. Totals are always exact.
package refusals

import (
	"cmp"
	"time"
)

// Minute is a number of minutes since the Unix epoch.
type Minute int64

// MinuteOf returns the minute that contains t.
func MinuteOf(t time.Time) Minute { return Minute(t.Unix() / 60) }

// Time returns the start of m.
func (m Minute) Time() time.Time { return time.Unix(int64(m)*60, 0).UTC() }

// hour returns the first minute of m's hour.
func (m Minute) hour() Minute { return m - m%60 }

// Why a policy has refused.
const (
	OverLimit        = "limited"
	BadRequest       = "bad_request"
	StoreUnavailable = "store_unavailable"
	StreamPaused     = "stream_paused"
	StreamClosed     = "stream_closed"
)

// Cause is a policy with the limit that it had for a key.
type Cause struct {
	Policy   string
	IsShadow bool
	IsRest   bool // whether the row adds up the keys that have none of their own; the fields below are then empty

	Reason       string
	Source       string
	Limit, Burst int64
	Window       string
	Currency     string
}

// rest returns the cause of the row that takes what c's rows lose.
func (c *Cause) rest() Cause { return Cause{Policy: c.Policy, IsShadow: c.IsShadow, IsRest: true} }

// Subject is who was refused, and why.
type Subject struct {
	Key      string
	Customer string
	Cause
}

// Span is a number of refusals between two minutes, inclusive.
type Span struct {
	First, Last Minute
	Count       uint64
	Adapted     int64 // lowest limit that an adaptive policy had, or 0
}

// join returns the span that has the refusals of both.
func (s Span) join(other Span) Span {
	return Span{
		First:   min(s.First, other.First),
		Last:    max(s.Last, other.Last),
		Count:   s.Count + other.Count,
		Adapted: min(cmp.Or(s.Adapted, other.Adapted), cmp.Or(other.Adapted, s.Adapted)),
	}
}

// Row is the refusals of one subject in one span.
type Row struct {
	Subject
	Span
}
