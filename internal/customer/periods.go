package customer

import "time"

// Periods returns the customer's plans over time. Without a History, it has always had its plan.
func (c *Customer) Periods() []Period {
	if len(c.History) == 0 {
		return []Period{{Plan: c.Plan}}
	}
	return c.History
}

// During returns the periods that hold at some moment from one time up to another, which is excluded.
func During(periods []Period, from, to time.Time) []Period {
	for len(periods) > 1 && !periods[1].From.After(from) {
		periods = periods[1:]
	}
	for len(periods) > 0 && !periods[len(periods)-1].From.Before(to) {
		periods = periods[:len(periods)-1]
	}
	return periods
}
