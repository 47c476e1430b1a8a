package limiter

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/escrow"
)

// windows are the fixed windows and quotas: at most limit units in each period. A bucket's x is the number of the period it has
// counted in last, and y what was spent in it; last is free for the shard's use.
type windows struct {
	noRings
	limit   int64
	periods periods
}

func (w *windows) fresh() bucket { return bucket{x: math.MinInt64} }

// at returns the period that counts for now and what b has spent in it. An instant before b's period counts as in that.
func (w *windows) at(b *bucket, now mono.Time) (p period, used int64) {
	p = w.periods.at(now)
	switch {
	case b.x == p.id:
		used = int64(b.y)
	case b.x > p.id:
		p, used = w.periods.of(b.x), int64(b.y)
	}
	return p, used
}

func (w *windows) decide(_ *rings, b *bucket, n int64, now mono.Time) Decision {
	p, used := w.at(b, now)
	end := p.end.Sub(now)
	if p.endless {
		end = Never
	}
	d := Decision{OK: n <= w.limit-used || n == 0, Left: max(0, w.limit-used)}
	if used > 0 {
		d.Reset = end
	}
	switch {
	case d.OK && n > 0:
		d.Left -= n
		d.Reset = end
	case n > w.limit:
		d.Retry = Never
	case !d.OK:
		d.Retry = end
	}
	return d
}

func (w *windows) spend(_ *rings, b *bucket, n int64, now mono.Time) mark {
	p, used := w.at(b, now)
	b.x, b.y = p.id, uint64(saturate(used, n))
	return mark{at: p.id}
}

func (w *windows) give(_ *rings, b *bucket, n int64, of *mark, _ mono.Time) bool {
	if b.x == of.at {
		b.y -= min(b.y, uint64(n))
	}
	return false
}

func (w *windows) idle(b *bucket, now mono.Time) bool {
	return b.y == 0 || b.x < w.periods.at(now).id
}

func (w *windows) forward(_ *rings, b *bucket, now mono.Time) {
	if p := w.periods.at(now); b.x < p.id {
		b.x, b.y = p.id, 0
	}
}

// convert keeps what was spent, in the window in progress. Windows of another length have other numbers. A now before b's window
// counts as its beginning.
func (w *windows) convert(_ *rings, from meter, b *bucket, now mono.Time) {
	old := from.(*windows)
	if old.periods == w.periods || b.x == math.MinInt64 {
		return
	}
	p, used := old.at(b, now)
	b.x, b.y = w.periods.at(max(now, p.start)).id, uint64(used)
}

// seats are what may be in use at once. A bucket's x is how much is.
type seats struct {
	noRings
	limit int64
}

func (s seats) fresh() bucket { return bucket{} }

func (s seats) decide(_ *rings, b *bucket, n int64, _ mono.Time) Decision {
	d := Decision{OK: n <= s.limit-b.x || n == 0, Left: max(0, s.limit-b.x)}
	switch {
	case d.OK:
		d.Left -= n
	case n > s.limit:
		d.Retry = Never
	default:
		d.Retry = Unknown
	}
	if b.x > 0 || d.OK && n > 0 {
		d.Reset = Unknown
	}
	return d
}

func (s seats) spend(_ *rings, b *bucket, n int64, _ mono.Time) mark {
	b.x = saturate(b.x, n)
	return mark{}
}

func (s seats) give(_ *rings, b *bucket, n int64, _ *mark, _ mono.Time) bool {
	b.x -= min(b.x, n)
	return false
}

func (s seats) idle(b *bucket, _ mono.Time) bool          { return b.x == 0 }
func (s seats) forward(*rings, *bucket, mono.Time)        {}
func (s seats) convert(*rings, meter, *bucket, mono.Time) {}

// Calendar defines a quota's periods in a time zone. Weeks start on Monday. Daylight saving makes a day 23 or 25 hours long; an
// hour stays 60 minutes.
type Calendar struct {
	Period   string         // hour | day | week | month | year | never
	Location *time.Location // nil is UTC
}

// Renews reports whether the calendar has more than one period. If it has not, decisions have Never in place of the period's end.
func (c Calendar) Renews() bool { return c.Period != "never" }

func (c Calendar) validate() error {
	switch c.Period {
	case "hour", "day", "week", "month", "year", "never":
		return nil
	}
	return fmt.Errorf("period %q must be hour, day, week, month, year or never", c.Period)
}

// Around returns the period [start, end) that contains t. If a clock change repeats a period's start, the first occurrence counts.
// If it skips the start, the next instant does. A calendar that never renews has one period, from 1970 to 2200.
func (c Calendar) Around(t time.Time) (start, end time.Time) {
	if !c.Renews() {
		return time.Unix(0, 0).UTC(), time.Unix(0, int64(escrow.Endless)).UTC()
	}
	loc := c.Location
	if loc == nil {
		loc = time.UTC
	}
	t = t.In(loc)
	if c.Period == "hour" {
		return hour(t)
	}
	y, m, d := t.Date()
	months, days := time.Month(0), 1
	switch c.Period {
	case "week":
		d -= (int(t.Weekday()) + 6) % 7
		days = 7
	case "month":
		d, months, days = 1, 1, 0
	case "year":
		m, d = time.January, 1
		months, days = 12, 0
	}
	for start = midnight(y, m, d, loc); ; start = end {
		m, d = m+months, d+days
		if end = midnight(y, m, d, loc); t.Before(end) {
			return start, end
		}
	}
}

// NearestEnd returns the end of a period that is nearest to t. It maps a period of another time zone to the one that it overlaps most.
func (c Calendar) NearestEnd(t time.Time) time.Time {
	start, end := c.Around(t)
	_, end = c.Around(t.Add(-end.Sub(start) / 2))
	return end
}

// hour is the hour of the clock that t is in. Where the clock is moved by a part of an hour, one is shorter.
func hour(t time.Time) (start, end time.Time) {
	_, offset := t.Zone()
	into := (t.Unix() + int64(offset)) % 3600
	if into < 0 {
		into += 3600
	}
	start = t.Add(-time.Duration(into)*time.Second - time.Duration(t.Nanosecond()))
	end = start.Add(time.Hour)
	from, to := t.ZoneBounds()
	if !from.IsZero() && start.Before(from) {
		start = from
	}
	if !to.IsZero() && to.Before(end) {
		end = to
	}
	return start, end
}

// midnight is the first instant at which a clock in loc shows 0 o'clock of that day, or later: it may be moved at midnight.
func midnight(y int, m time.Month, d int, loc *time.Location) time.Time {
	shown := time.Date(y, m, d, 0, 0, 0, 0, time.UTC)
	for t := shown.Add(-48 * time.Hour).In(loc); ; {
		_, offset := t.Zone()
		from, to := t.ZoneBounds()
		at := shown.Add(-time.Duration(offset) * time.Second)
		if at.Before(from) {
			at = from
		}
		if to.IsZero() || at.Before(to) {
			return at.In(loc)
		}
		t = to
	}
}

// period is a window with a number: the windows of a policy have ascending ones.
type period struct {
	id         int64
	start, end mono.Time
	endless    bool
}

// periods tells the windows of a policy.
type periods interface {
	// at returns the window of an instant.
	at(now mono.Time) period
	// of returns the window of that number.
	of(id int64) period
	// same reports whether the other's numbers mean the same windows.
	same(other periods) bool
}

// fixedPeriods are windows of equal length, counted from 1970.
type fixedPeriods struct{ per, epoch int64 }

func (f fixedPeriods) at(now mono.Time) period {
	return f.of(floorDiv(saturate(int64(now), f.epoch), f.per))
}

func (f fixedPeriods) of(id int64) period {
	start := id*f.per - f.epoch
	return period{id: id, start: mono.Time(start), end: mono.Time(saturate(start, f.per))}
}

func (f fixedPeriods) same(other periods) bool { return f == other }

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}

// saturate is a+b, b ≥ 0, at most MaxInt64.
func saturate(a, b int64) int64 {
	if s := a + b; s >= a {
		return s
	}
	return math.MaxInt64
}

// calendarPeriods are those of a calendar. Their numbers are the seconds since 1970 of their start. The one in progress is worked
// out once; the wall clock is read from the monotonic one, so that setting it moves no window of a running process.
type calendarPeriods struct {
	calendar Calendar
	epoch    int64
	current  atomic.Pointer[period]
}

func (c *calendarPeriods) at(now mono.Time) period {
	if p := c.current.Load(); p != nil && p.start <= now && now < p.end {
		return *p
	}
	p := c.around(time.Unix(0, saturate(int64(now), c.epoch)))
	c.current.Store(&p)
	return p
}

func (c *calendarPeriods) of(id int64) period {
	if p := c.current.Load(); p != nil && p.id == id {
		return *p
	}
	return c.around(time.Unix(id, 0))
}

func (c *calendarPeriods) around(t time.Time) period {
	start, end := c.calendar.Around(t)
	return period{
		id:      start.Unix(),
		start:   mono.Time(start.UnixNano() - c.epoch),
		end:     mono.Time(end.UnixNano() - c.epoch),
		endless: !c.calendar.Renews(),
	}
}

func (c *calendarPeriods) same(other periods) bool {
	o, ok := other.(*calendarPeriods)
	return ok && o.calendar.Period == c.calendar.Period && o.calendar.Location.String() == c.calendar.Location.String()
}
