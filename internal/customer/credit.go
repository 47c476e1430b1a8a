package customer

import "time"

// MaxLimit is the highest limit that gateways can count together.
const MaxLimit = 1 << 46

// Credit is the sum of a customer's top-ups for one period of one quota.
type Credit struct {
	Policy string
	Window string    // The credit applies only while the quota has this window.
	Until  time.Time // It is zero for a quota that never renews.
	Units  int64

	// Floor is the lowest limit that Units are added to. It covers what the customer had spent of a limit that was lowered
	// later, so that those units never count against a top-up.
	Floor int64
	// Spent is what the customer had spent at the latest top-up.
	Spent int64
}

// Plus returns c together with another credit of the same period.
func (c Credit) Plus(other Credit) Credit {
	c.Units = min(c.Units+other.Units, MaxLimit)
	c.Floor = max(c.Floor, other.Floor)
	c.Spent = max(c.Spent, other.Spent)
	return c
}

// Raise returns a limit with the credit added.
func (c Credit) Raise(limit int64) int64 { return max(limit, c.Floor) + c.Units }

// EndedBy reports whether the credit's period is over.
func (c Credit) EndedBy(now time.Time) bool { return !c.Until.IsZero() && !now.Before(c.Until) }

// SetCredits replaces the credits under a name. They apply to the customer of that name, in the file or in the store.
func (d *Directory) SetCredits(name string, credits []Credit) {
	d.writing.Lock()
	defer d.writing.Unlock()
	a := d.accountLocked(name)
	a.credits = credits
	d.activateLocked(a)
}

// withCredits returns c with the account's credits. c may be nil.
func (a *account) withCredits(c *Customer) *Customer {
	if c == nil || len(a.credits) == 0 {
		return c
	}
	credited := *c
	credited.Credits = a.credits
	return &credited
}
