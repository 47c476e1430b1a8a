// Package subscription says whose fee a customer pays on each day of a month. It does no I/O and reads no clock.
//
// A day has one plan: of those that the customer had at some moment of it, the one with the highest fee. With equal
// fees it is one that has prices, and then the latest. So an upgrade counts from its own day, and a downgrade from the next.
// A plan that was undone on its first day does not count. Nor does one that was set back on that day, unless it was used.
package subscription

import (
	"math/big"
	"slices"
	"time"

	"weir/internal/customer"
)

// Dimension is the payer's dimension that names the customer.
const Dimension = "customer"

// List has the plans of all customers in one month. Closed months store it.
type List struct {
	Periods  map[string][]customer.Period `json:"periods"`            // by the customer's name in the usage store
	Defaults map[string]string            `json:"defaults,omitempty"` // by route: the plan of a caller that has none

	// Pooled means that usage is priced by the plan that it has recorded, and that plans share their allowances.
	// It is false in the months that an older release has closed.
	Pooled bool `json:"pooled,omitempty"`
	// Changed has the customers that changed plans after the upgrade from such a release. Their plans share their allowances
	// even if none of their usage has recorded a plan.
	Changed map[string]bool `json:"changed,omitempty"`
}

// Month is the beginnings of a month's days, and then its end.
type Month []time.Time

// MonthOf returns the calendar month in zone that begins at from, or within a day of it.
func MonthOf(from time.Time, zone *time.Location) Month {
	year, month, _ := from.Add(48 * time.Hour).In(zone).Date()
	days := time.Date(year, month+1, 0, 12, 0, 0, 0, zone).Day()
	starts := make(Month, days+1)
	for i := range starts {
		starts[i] = DayStart(time.Date(year, month, i+1, 12, 0, 0, 0, zone))
	}
	return starts
}

// DayStart returns the first moment of t's day in t's zone. Summer time may make that later than midnight.
func DayStart(t time.Time) time.Time {
	year, month, day := t.Date()
	start := time.Date(year, month, day, 0, 0, 0, 0, t.Location())
	if start.Day() != day {
		_, start = start.ZoneBounds()
	}
	return start
}

// Days returns how many days the month has.
func (m Month) Days() int { return len(m) - 1 }

// DayOf returns the day, from 0, that t falls on, or the nearest.
func (m Month) DayOf(t time.Time) int {
	next, exact := slices.BinarySearchFunc(m, t, time.Time.Compare)
	if exact {
		next++
	}
	return min(max(next-1, 0), m.Days()-1)
}

// Schedule has a customer's plan for each day of a month; "" is none.
type Schedule []string

// Cost is what a plan costs a customer on some day.
type Cost struct {
	Fee       *big.Rat
	HasPrices bool
}

func (c Cost) less(other Cost) bool {
	order := c.Fee.Cmp(other.Fee)
	return order < 0 || order == 0 && !c.HasPrices && other.HasPrices
}

// Schedule returns the plans of the days.
func (m Month) Schedule(periods []customer.Period, cost func(plan string, day time.Time) Cost) Schedule {
	plans := make(Schedule, m.Days())
	for day := range plans {
		for _, p := range customer.During(periods, m[day], m[day+1]) {
			if best := plans[day]; best == "" || p.Plan != "" && !cost(p.Plan, m[day]).less(cost(best, m[day])) {
				plans[day] = p.Plan
			}
		}
	}
	return plans
}

// Kept returns the periods without those that were taken back on their first day. used reports whether a plan has usage.
func (m Month) Kept(periods []customer.Period, used func(plan string) bool) []customer.Period {
	return slices.DeleteFunc(slices.Clone(periods), func(p customer.Period) bool {
		dayEnd := m[m.DayOf(p.From)+1].Unix()
		onItsDay := func(unix int64) bool { return unix != 0 && unix < dayEnd && !p.From.Before(m[0]) }
		return onItsDay(p.Undone) || onItsDay(p.SetBack) && !used(p.Plan)
	})
}

// Span returns how many days have a plan, and the first and the last of them.
func (s Schedule) Span(plan string) (days, first, last int) {
	for day, name := range s {
		if name != plan {
			continue
		}
		if days == 0 {
			first = day
		}
		last = day
		days++
	}
	return days, first, last
}
