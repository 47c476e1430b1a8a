package stored

import (
	"slices"
	"strings"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

// At returns the customer after its scheduled change of plan, if that is due by now.
func (c Customer) At(now time.Time) Customer {
	if c.Next == nil || c.Next.From.After(now) {
		return c
	}
	if c.Next.Plan != c.Plan() {
		c.History = c.historyWith(c.Next.Plan, c.Next.From)
	}
	c.Next = nil
	return c
}

// WithNext returns the customer with a plan from a later time on, in place of the change that was scheduled.
func (c Customer) WithNext(plan string, from time.Time) Customer {
	c.Next = nil
	if plan != c.Plan() {
		c.Next = &customer.Period{From: from.UTC(), Plan: plan}
	}
	return c
}

func (c Customer) ahead() []customer.Period {
	if c.Next == nil {
		return nil
	}
	return []customer.Period{*c.Next}
}

// markUndone returns c with a mark on the periods that an undo to wanted ends or passes over.
func (c Customer) markUndone(wanted Customer, now time.Time) Customer {
	wanted = wanted.At(now)
	c = c.At(now)
	c.History = slices.Clone(c.History)
	for i := range c.History {
		p := &c.History[i]
		isRecent := p.From.After(wanted.latest().From) && now.Sub(p.From) < longestDay
		if isRecent && p.Plan != wanted.Plan() && p.Undone == 0 {
			p.Undone = now.Unix()
		}
	}
	return c
}

// longestDay bounds the age of a change that can be undone on its day.
const longestDay = 26 * time.Hour

// ScheduleAction is the action of a commit that writes what DueChanges returns.
const ScheduleAction = "apply scheduled plans"

// unschedule takes the scheduled changes out of customers' values. Otherwise they would apply again as soon as they are undone.
func unschedule(values map[string]string) {
	for key, value := range values {
		c, _ := DecodeCustomer(value) // DueChanges has read it
		c.Next = nil
		values[key] = c.Encode()
	}
}

// DueChanges returns the values that move up to most scheduled changes of plan into their customers' histories.
// It also returns when the earliest of the others is due, or zero.
func DueChanges(state *control.State, now time.Time, most int) (values map[string]string, next time.Time) {
	values = map[string]string{}
	for e := range state.Entries(CustomerPrefix) {
		if !strings.Contains(e.Value, `"next":`) {
			continue
		}
		switch c, _ := DecodeCustomer(e.Value); { // a damaged entry is no customer
		case c.Next == nil:
		case !c.Next.From.After(now) && len(values) < most:
			values[e.Key] = c.At(now).Encode()
		case next.IsZero() || c.Next.From.Before(next):
			next = c.Next.From
		}
	}
	return values, next
}
