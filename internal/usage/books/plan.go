package books

import (
	"context"
	"fmt"
	"slices"
	"time"

	"weir/internal/usage"
)

// RangeError says that the books cannot answer a query exactly, and what to ask instead.
type RangeError struct {
	Reason string
	Folded bool // the query needs the hours of a folded day
}

func (e *RangeError) Error() string { return e.Reason }

// MaxSums bounds an answer, and so the memory that a query takes.
const MaxSums = 250_000

// ErrTooMany refuses an answer of more than MaxSums.
var ErrTooMany error = &RangeError{Reason: fmt.Sprintf("the result has more than %d rows: shorten the time range, add a filter, "+
	"or group by fewer dimensions", MaxSums)}

// Scanner is books that answer a query of any size in bounded memory.
type Scanner interface {
	// Scan is like Query, but it passes the sums to visit, and may pass one in many parts.
	// After an error, what was visited is not the whole answer.
	Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error
}

// Index says which sums a store has.
type Index struct {
	Periods       []Period
	Folded        map[Span]bool // days whose hours are incomplete or gone
	DeletedBefore int64         // the end of the newest deleted day, or 0
}

// Plan returns the fewest periods whose sums answer q, grouped by the Start that the sums get. Its errors are of type *RangeError.
func (x Index) Plan(q usage.Query, zone *time.Location) (map[time.Time][]Period, error) {
	show := func(t int64) string { return time.Unix(t, 0).In(zone).Format(time.RFC3339) }
	asked := Span{q.From.Unix(), q.To.Unix()}
	if x.DeletedBefore != 0 && asked.Start < x.DeletedBefore {
		return nil, &RangeError{Reason: fmt.Sprintf("usage before %s has been deleted (usage.keep.days): start the query at that time or later", show(x.DeletedBefore))}
	}
	// place returns the line of the answer in which s begins, and whether all of s belongs there.
	place := func(s Span) (start time.Time, fits bool) {
		var line Span
		switch {
		case slices.Contains(q.By, usage.ByHour):
			line = HourOf(time.Unix(s.Start, 0), zone)
		case slices.Contains(q.By, usage.ByDay):
			line = DayOf(time.Unix(s.Start, 0), zone)
		default:
			return time.Time{}, asked.holds(s)
		}
		return time.Unix(line.Start, 0).UTC(), asked.holds(s) && line.holds(s)
	}
	plan := map[time.Time][]Period{}
	for _, p := range x.Periods {
		if max(p.Start, asked.Start) >= min(p.End, asked.End) {
			continue
		}
		if start, fits := place(p.Day); fits {
			if p.IsDay() {
				plan[start] = append(plan[start], p)
			}
			continue
		}
		start, fits := place(p.Span)
		reason, whole := "usage from %s to %s is stored as an hourly total: query whole hours", p.Span
		switch {
		case x.Folded[p.Day]:
			reason, whole = "usage from %s to %s has been rolled up into a daily total (usage.keep.hours, or a handover): "+
				"query whole days, and don't group by hour", p.Day
		case p.IsDay():
			continue
		case fits:
			plan[start] = append(plan[start], p)
			continue
		}
		if DayOf(time.Unix(p.Start, 0), zone) != p.Day {
			reason = "usage from %s to %s was stored as a single total under a different usage.timezone: " +
				"query a range that includes all or none of that period, and don't group by hour or day"
		}
		return nil, &RangeError{fmt.Sprintf(reason, show(whole.Start), show(whole.End)), x.Folded[p.Day]}
	}
	return plan, nil
}

func (s Span) holds(inner Span) bool { return s.Start <= inner.Start && inner.End <= s.End }

// Names reports whether q groups or filters by name.
func Names(q usage.Query, name string) bool {
	_, filters := q.Where[name]
	return filters || slices.Contains(q.By, name)
}

// Sums are counts by key.
type Sums map[usage.Key]*usage.Counts

// At returns the counts of a key, which it adds if necessary.
func (s Sums) At(key usage.Key) *usage.Counts {
	c := s[key]
	if c == nil {
		c = new(usage.Counts)
		s[key] = c
	}
	return c
}

// AppendTo adds the sums to an answer.
func (s Sums) AppendTo(answer []usage.Sum, start time.Time) []usage.Sum {
	for key, counts := range s {
		answer = append(answer, usage.Sum{Key: key, Start: start, Counts: *counts})
	}
	return answer
}

// Rows returns the sums in no particular order.
func (s Sums) Rows() []usage.Row {
	rows := make([]usage.Row, 0, len(s))
	for key, counts := range s {
		rows = append(rows, usage.Row{Key: key, Counts: *counts})
	}
	return rows
}
