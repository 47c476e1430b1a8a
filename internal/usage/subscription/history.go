package subscription

import (
	"slices"
	"time"

	"weir/internal/customer"
)

// History is one customer's plans over time, wherever it was kept: the file's while that lists it, and otherwise the control store's.
//
// An entry's dates say when its plans began. An edit that leaves the dates alone counts from its own time, unless it corrects
// an entry on the day on which that was written.
type History struct {
	Periods []customer.Period
	stored  []customer.Period
	entry   []customer.Period // This is from the last file that had the customer.
	listed  bool
	added   time.Time // An edit brought the customer at this time, and it had no past.
	dated   time.Time // An edit set the entry's dates at this time.
}

// NewHistory begins with what the control store has, which may be nothing.
func NewHistory(stored []customer.Period) *History { return &History{Periods: stored, stored: stored} }

// Listed reports whether the latest file has the customer.
func (h *History) Listed() bool { return h.listed }

// Begin takes the customer's entry in the earliest file that is known, which is not an edit.
func (h *History) Begin(entry []customer.Period) {
	h.Periods = slices.Concat(h.until(entry[0].From), entry)
	h.entry = entry
	h.listed = true
}

// Follow takes the customer's entry in a file that became active at a time, which is in the zone of the invoices.
// Calls must be in order of time. An entry without dates is one period without From, and nil means that the file lacks the customer.
func (h *History) Follow(entry []customer.Period, at time.Time) {
	today := DayStart(at)
	wasListed := h.listed
	h.listed = entry != nil
	switch {
	case entry == nil && !wasListed, wasListed && slices.EqualFunc(h.entry, entry, samePeriod):
	case entry == nil && !h.added.Before(today) && h.stored == nil:
		h.Periods = nil
	case entry == nil:
		h.returnToStore(at)
	case len(h.Periods) == 0, !h.added.Before(today):
		h.Periods = entry
		h.added = at
	case entry[0].From.IsZero(), onlyPlanDiffers(h.entry, entry) && last(entry).From.Before(today) && h.dated.Before(today):
		h.change(last(entry).Plan, at)
	default:
		h.redate(entry, wasListed)
		h.dated = at
	}
	if entry != nil {
		h.entry = entry
	}
}

func last(periods []customer.Period) customer.Period { return periods[len(periods)-1] }

func samePeriod(a, b customer.Period) bool { return a.Plan == b.Plan && a.From.Equal(b.From) }

// onlyPlanDiffers reports whether an edit has changed at most the last plan, and has left its date alone.
func onlyPlanDiffers(before, after []customer.Period) bool {
	n := len(after) - 1
	return len(before) == len(after) && before[n].From.Equal(after[n].From) && slices.EqualFunc(before[:n], after[:n], samePeriod)
}

// until returns the periods that begin before a time.
func (h *History) until(t time.Time) []customer.Period {
	periods := slices.Clone(customer.During(h.Periods, time.Time{}, t))
	if n := len(periods); n > 0 { // what ended the last one is cut off
		periods[n-1] = customer.Period{From: periods[n-1].From, Plan: periods[n-1].Plan}
	}
	return periods
}

// change gives the customer a plan from a time on.
func (h *History) change(plan string, at time.Time) {
	h.Periods = h.until(at)
	if len(h.Periods) == 0 || last(h.Periods).Plan != plan {
		h.Periods = customer.WithChange(h.Periods, customer.Period{From: at, Plan: plan})
	}
}

// redate takes an entry's dates. What the customer had before the first of them stays, unless the edit has only postponed that date.
func (h *History) redate(entry []customer.Period, wasListed bool) {
	earlier := h.until(entry[0].From)
	if len(earlier) > 0 && wasListed && last(earlier).Plan == entry[0].Plan {
		earlier = earlier[:len(earlier)-1]
	}
	h.Periods = slices.Concat(earlier, entry)
}

func (h *History) returnToStore(at time.Time) {
	plan := ""
	later := h.stored
	for len(later) > 0 && !later[0].From.After(at) {
		plan = later[0].Plan
		later = later[1:]
	}
	h.change(plan, at)
	for _, p := range later {
		h.Periods = customer.WithChange(h.Periods, p)
	}
}
