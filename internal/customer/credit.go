package customer

import "time"

// MaxLimit is the highest limit that gateways can count together.
const MaxLimit = 1 << 46

// MaxZoneShift is how far a change of time zone can move the end of a period.
const MaxZoneShift = 26 * time.Hour

// Credit is the sum of a customer's top-ups for one period of one quota.
type Credit struct {
	Policy string
	Window string    // The credit applies only while the quota has this window.
	Until  time.Time // This is the period's end in the time zone of the purchase. It is zero for a quota that never renews.
	Units  int64

	Canceled int64 // These units were bought and taken back, so they are not among Units.
	Checkpoint
}

// Checkpoint divides a customer's count into what its limit has covered, and what came out of its top-ups. The limit is spent
// first, so a new checkpoint is needed only when the limit or the top-ups change. The control store holds its JSON.
type Checkpoint struct {
	Number  int64 `json:"checkpoint,omitempty"` // It grows with each checkpoint of a credit. 0 means that there is none yet.
	Base    int64 `json:"base,omitempty"`       // This is the limit without top-ups from now on. MaxLimit is unlimited.
	Spent   int64 `json:"spent,omitempty"`      // This was the count.
	Covered int64 `json:"covered,omitempty"`    // The customer's limits had covered this part of Spent.
	Retired int64 `json:"retired,omitempty"`    // These units of top-ups were spent before the count was reset.

	LoweredAt   int64 `json:"lowered_at,omitempty"` // This is the number of the last checkpoint that lowered the limit.
	LoweredFrom int64 `json:"lowered_from,omitempty"`

	// BlindRaiseAt is when the limit last rose while the count may have included a lost gateway's estimates.
	BlindRaiseAt time.Time `json:"blind_raise_at,omitzero"`

	Late []LateTally `json:"late,omitempty"` // These are the latest tallies, oldest first. The slice is never changed in place.
}

// Plus returns c together with another credit of the same period.
func (c Credit) Plus(other Credit) Credit {
	c.Units = min(c.Units+other.Units, MaxLimit)
	c.Canceled = min(c.Canceled+other.Canceled, MaxLimit)
	if other.Number > c.Number {
		c.Checkpoint = other.Checkpoint
		c.Until = other.Until
	}
	return c
}

// Added returns the units that the credit adds to the limit of the present count.
func (c Credit) Added() int64 { return max(c.Units-c.Retired, 0) }

// Raise returns a limit with the credit added. A lower limit takes effect with its checkpoint, because until then nobody knows
// how much the higher one has covered. A debt takes nothing from the limit, because only the next top-up pays it off.
func (c Credit) Raise(limit int64) int64 {
	return min(max(limit, c.Base, c.Covered)+c.Beyond(), MaxLimit)
}

// Beyond returns the units to add to the limit: the top-ups, or the units already spent beyond the limit if that is more.
func (c Credit) Beyond() int64 { return max(c.Added(), c.Spent-c.Covered) }

// Owed returns the units that the customer had spent beyond its limits and top-ups at the checkpoint.
func (c Credit) Owed() int64 { return max(c.Spent-c.Covered+c.Retired-c.Units, 0) }

// Refundable returns how much of a refund a customer with left units gets. What a former, higher limit has covered never becomes credit.
func (c Credit) Refundable(refund, left int64) int64 {
	if c.Covered <= c.Base {
		return refund
	}
	return min(refund, max(c.Added()-left, 0))
}

// Next returns the checkpoint at a count, from which on base is the limit. The units since the last checkpoint go to the
// previous limit as far as that had room, and the rest to the top-ups. Whatever was spent before the first top-up is covered.
func (c Credit) Next(spent, base int64) Checkpoint {
	spent = min(max(spent, c.Spent), MaxLimit) // A lower count is stale.
	room := max(c.Base-c.Covered, 0)
	if c.Number == 0 {
		room = MaxLimit
	}
	next := c.Checkpoint
	next.Number++
	next.Base = base
	next.Spent = spent
	next.Covered += min(spent-c.Spent, room)
	if base < c.Base {
		next.LoweredAt, next.LoweredFrom = next.Number, c.Base
	}
	return next
}

// BaseSince returns the limit that covers a request which began at an earlier checkpoint. It is the highest one known since then.
func (p Checkpoint) BaseSince(earlier Checkpoint) int64 {
	if p.LoweredAt > earlier.Number {
		return max(p.Base, earlier.Base, p.LoweredFrom)
	}
	return max(p.Base, earlier.Base)
}

// NextWithoutDebt is Next for a count that may have passed the limit through no fault of the customer. What it has spent beyond
// all that it ever bought counts as covered, unless it owed that before.
func (c Credit) NextWithoutDebt(spent, base int64) Checkpoint {
	next := c.Next(spent, base)
	chargeable := max(c.Units+c.Canceled-c.Retired, c.Spent-c.Covered)
	next.Covered = max(next.Covered, next.Spent-chargeable)
	return next
}

// Reset returns the checkpoint for a count that was set to zero right after p. Spent top-ups stay spent.
func (p Checkpoint) Reset() Checkpoint {
	return Checkpoint{
		Number:       p.Number + 1,
		Base:         p.Base,
		Retired:      p.Retired + max(p.Spent-p.Covered, 0),
		BlindRaiseAt: p.BlindRaiseAt,
		Late:         writtenOff(p.Late),
	}
}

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
