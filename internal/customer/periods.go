package customer

import (
	"slices"
	"time"
)

// Periods returns the customer's plans over time, including those to come. Without a History, it has always had its plan.
func (c *Customer) Periods() []Period {
	if len(c.History) == 0 {
		return []Period{{Plan: c.Plan}}
	}
	return append(slices.Clip(c.History), c.Ahead...)
}

// At returns the customer after the changes of plan that are due by now.
func (c *Customer) At(now time.Time) *Customer {
	for len(c.Ahead) > 0 && !c.Ahead[0].From.After(now) {
		next := *c
		next.Plan = c.Ahead[0].Plan
		next.History = append(slices.Clip(c.History), c.Ahead[0])
		next.Ahead = c.Ahead[1:]
		c = &next
	}
	return c
}

// WithChange returns a copy of periods that ends with a further one. It notes a change back to the previous plan.
func WithChange(periods []Period, next Period) []Period {
	n := len(periods)
	periods = append(slices.Clone(periods), next)
	if n > 1 && periods[n-2].Plan == next.Plan {
		periods[n-1].SetBack = next.From.Unix()
	}
	return periods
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
