package customer

import (
	"maps"
	"slices"
	"time"
)

// schedule is the accounts whose customers have a change of plan ahead.
type schedule struct {
	now     time.Time // Customers are shown as they are at this time.
	next    time.Time // No change is due before this time. It is zero if none is ahead.
	waiting map[*account]bool
}

// place returns an account's customer as it is now, and remembers when that changes. c may be nil.
func (s *schedule) place(a *account, c *Customer) *Customer {
	delete(s.waiting, a)
	if c == nil {
		return nil
	}
	c = c.At(s.now)
	if len(c.Ahead) == 0 {
		return c
	}
	if s.waiting == nil {
		s.waiting = map[*account]bool{}
	}
	s.waiting[a] = true
	if from := c.Ahead[0].From; s.next.IsZero() || from.Before(s.next) {
		s.next = from
	}
	return c
}

// Advance applies the changes of plan that are due by now. It returns when the next one may be due, or zero.
func (d *Directory) Advance(now time.Time) (next time.Time) {
	d.writing.Lock()
	defer d.writing.Unlock()
	s := &d.schedule
	s.now = now
	if !now.Before(s.next) {
		s.next = time.Time{}
		for _, a := range slices.Collect(maps.Keys(s.waiting)) {
			d.activateLocked(a)
		}
	}
	return s.next
}

// Scheduled returns the customers that have a change of plan ahead, in no order.
func (d *Directory) Scheduled() (all []*Customer) {
	d.writing.Lock()
	defer d.writing.Unlock()
	for a := range d.schedule.waiting {
		all = append(all, a.active.Load())
	}
	return all
}
