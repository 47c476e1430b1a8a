// Package billtest is a plain model of one customer's month, with which tests compare invoices. It shares no code with them.
// Its days are those of UTC, and its amounts are cents.
package billtest

import (
	"slices"
	"time"
)

// Plan has a fee and, unless Price is 0, a price for calls with two tiers.
type Plan struct {
	Fee      int64
	Included int64
	UpTo     int64 // The first tier ends here.
	Price    int64
	Beyond   int64 // This is the price of the second tier.
}

// Change is the moment at which the customer got a plan.
type Change struct {
	At   time.Time
	Plan string
	// Undone says that an undo took the change back on its day.
	Undone bool
}

// Month is what happened to a customer.
type Month struct {
	Start   time.Time
	Changes []Change
	Calls   map[string]int64 // They are counted by the plan under which they were made.
}

func sameDay(a, b time.Time) bool {
	return a.Truncate(24 * time.Hour).Equal(b.Truncate(24 * time.Hour))
}

// counts reports whether change i was not taken back on its day.
func (m Month) counts(i int) bool {
	c := m.Changes[i]
	hasNeighbours := i > 0 && i+1 < len(m.Changes)
	setBack := hasNeighbours && m.Changes[i-1].Plan == m.Changes[i+1].Plan && sameDay(c.At, m.Changes[i+1].At)
	return !c.Undone && (!setBack || m.Calls[c.Plan] > 0)
}

// days returns the plan whose fee is due on each day: the most expensive one of that day.
func (m Month) days(plans map[string]Plan) (days []string) {
	rank := func(name string) int64 {
		if name == "" {
			return -1
		}
		return 2*plans[name].Fee + min(plans[name].Price, 1)
	}
	for day := m.Start; day.Month() == m.Start.Month(); day = day.AddDate(0, 0, 1) {
		best := ""
		for i, c := range m.Changes {
			if m.counts(i) && (!c.At.After(day) || sameDay(c.At, day) && rank(c.Plan) >= rank(best)) {
				best = c.Plan
			}
		}
		days = append(days, best)
	}
	return days
}

// Fees returns the sum of the fees. Each run of days with one plan is rounded by itself.
func (m Month) Fees(plans map[string]Plan) (sum int64) {
	days := m.days(plans)
	n := int64(len(days))
	run := int64(0)
	for i, plan := range days {
		run++
		if i+1 == len(days) || days[i+1] != plan {
			sum += (2*plans[plan].Fee*run + n) / (2 * n)
			run = 0
		}
	}
	return sum
}

// allowance returns where the included calls and the first tier end for the calls under a plan.
func (m Month) allowance(plans map[string]Plan, name string, undone bool) (included, upTo int64) {
	own := plans[name]
	got := m.Changes[slices.IndexFunc(m.Changes, func(c Change) bool { return c.Plan == name })].At
	days := m.days(plans)
	for i, plan := range days {
		day := plans[plan]
		isUpgrade := plan != "" && day.Fee >= own.Fee
		if (isUpgrade || undone) && got.Before(m.Start.AddDate(0, 0, i+1)) { // neither takes anything away
			if day.Price == 0 {
				day = own
			}
			day.Included = max(day.Included, own.Included)
		}
		included += day.Included
		upTo += day.UpTo
	}
	n := int64(len(days))
	return (included + n - 1) / n, (upTo + n - 1) / n
}

// Total prices the month, call by call. Plans that the customer never kept come last, in the order of their names.
func (m Month) Total(plans map[string]Plan) int64 {
	var kept, others []string
	for i, c := range m.Changes {
		if m.counts(i) {
			kept = append(kept, c.Plan)
		} else {
			others = append(others, c.Plan)
		}
	}
	slices.Sort(others)
	order := slices.Concat(kept, others)
	total := m.Fees(plans)
	number := int64(0)
	for i, name := range order {
		if plans[name].Price == 0 || slices.Contains(order[:i], name) {
			continue
		}
		included, upTo := m.allowance(plans, name, i >= len(kept))
		for range m.Calls[name] {
			number++
			switch {
			case number <= included:
			case number <= upTo:
				total += plans[name].Price
			default:
				total += plans[name].Beyond
			}
		}
	}
	return total
}
