package customer

import (
	"slices"
	"time"
)

const (
	// AbandonAfter is the age at which an open tally counts as that of a lost gateway.
	AbandonAfter = time.Minute
	// keepTallies is how long a checkpoint keeps a closed tally to recognize repeats.
	keepTallies = 7 * 24 * time.Hour
	// A checkpoint with manyTallies keeps them only for keepManyTallies, which is longer than a running gateway uses one.
	manyTallies     = 50
	keepManyTallies = 2 * time.Hour
)

// LateCost is the cost of a request that began under a higher limit, and was still running at the checkpoint of a lower one.
type LateCost struct {
	Customer, Policy string
	Until            time.Time // This is the end of the credit's period.
	Base, Units      int64     // Units is negative for a refund.
}

// LateTally adds up a customer's late costs at one gateway. It holds totals, so its versions may arrive twice and in any order.
type LateTally struct {
	ID      string    `json:"id"`
	Updated time.Time `json:"updated"`
	Base    int64     `json:"base"`              // This is the higher limit.
	Settled int64     `json:"settled,omitempty"` // This is the cost of the requests that have ended.
	Open    int64     `json:"open,omitempty"`    // These are the estimates of those that are still running.
	Covered int64     `json:"covered,omitempty"` // The higher limit had room for this part of Settled. Cover sets it.
	Running bool      `json:"running,omitempty"` // More costs may follow, even if there are no estimates.

	Refunded int64 `json:"refunded,omitempty"` // These units were charged before, and have been given back.
	Lost     bool  `json:"lost,omitempty"`     // The gateway never closed the tally, so it may have settled more.
}

// Cover returns the checkpoint as if a tally's settled costs and refunds had come before it.
func (p Checkpoint) Cover(tally LateTally) Checkpoint {
	isSame := func(t LateTally) bool { return t.ID == tally.ID }
	var known LateTally
	if i := slices.IndexFunc(p.Late, isSame); i >= 0 {
		known = p.Late[i]
	}
	if !tally.Updated.After(known.Updated) {
		return p
	}
	tally.Covered = known.Covered
	p.Number++
	p.Late = withTally(p.Late, tally)
	p.removeRefund(tally.Refunded-known.Refunded, tally.Base)
	for i := range slices.Backward(p.Late) { // A refund or a correction may leave room for the costs of other tallies.
		p.coverSettled(&p.Late[i])
	}
	return p
}

// coverSettled moves a tally's settled costs into the checkpoint, as far as its higher limit has room.
func (p *Checkpoint) coverSettled(t *LateTally) {
	room := max(t.Base-p.Covered, 0)
	units := min(t.Settled-t.Covered, room) // It is negative if a gateway that seemed lost has corrected its estimates.
	units = max(units, -p.Covered)
	t.Covered += units
	p.Spent += units
	p.Covered += units
}

// removeRefund takes refunded units out of the checkpoint. If the limit base was used up, they return to the top-ups first.
func (p *Checkpoint) removeRefund(units, base int64) {
	units = max(min(units, p.Spent), 0)
	p.Spent -= units
	if p.Covered < base {
		p.Covered = max(p.Covered-units, 0)
	}
	p.Covered = min(p.Covered, p.Spent)
}

// withTally returns a copy of the tallies with a new version of one, and without those that were closed long before it.
func withTally(tallies []LateTally, tally LateTally) []LateTally {
	keep := keepTallies
	if len(tallies) >= manyTallies {
		keep = keepManyTallies
	}
	others := slices.DeleteFunc(slices.Clone(tallies), func(t LateTally) bool {
		return t.ID == tally.ID || !t.isOpen() && tally.Updated.Sub(t.Updated) > keep
	})
	return append(others, tally)
}

// Including returns a first checkpoint, or one that has lowered the limit, with tallies whose settled costs are part of its count.
// Cover then adds only what they settle later. The zero value stays as it is.
func (p Checkpoint) Including(tallies []LateTally) Checkpoint {
	if p.Number == 0 {
		return p
	}
	for _, t := range tallies {
		t.Base = max(t.Base, p.LoweredFrom)
		t.Covered = t.Settled
		p.Late = withTally(p.Late, t)
	}
	return p
}

func (t LateTally) isOpen() bool { return t.Running || t.Open > 0 }

func (t LateTally) isAbandoned(now time.Time) bool {
	return t.isOpen() && now.Sub(t.Updated) >= AbandonAfter
}

// HasAbandoned reports whether a lost gateway has left a tally open.
func (p Checkpoint) HasAbandoned(now time.Time) bool {
	return slices.ContainsFunc(p.Late, func(t LateTally) bool { return t.isAbandoned(now) })
}

// AwaitsLateCosts reports whether requests that began under a higher limit are still running, or were lost with their gateway.
func (p Checkpoint) AwaitsLateCosts() bool { return slices.ContainsFunc(p.Late, LateTally.isOpen) }

// writtenOff returns a copy of the tallies with all settled costs marked as covered, because a reset clears those costs.
func writtenOff(tallies []LateTally) []LateTally {
	tallies = slices.Clone(tallies)
	for i := range tallies {
		tallies[i].Covered = tallies[i].Settled
	}
	return tallies
}

// Abandoned returns a final version of each tally that a lost gateway has left open. Its requests cost their estimates, but
// at most what the count has grown by since the checkpoint. That is less if the gateway had lowered or refunded an estimate.
func (p Checkpoint) Abandoned(now time.Time, count int64) (closed []LateTally) {
	grown := count - p.Spent
	if grown < 0 { // The count is stale, so it is no bound.
		grown = MaxLimit
	}
	for _, t := range p.Late {
		if !t.isAbandoned(now) {
			continue
		}
		cost := min(t.Open, grown)
		grown -= cost
		t.Settled += cost
		t.Open = 0
		t.Running = false
		t.Lost = true
		t.Updated = t.Updated.Add(time.Nanosecond) // Any later version from the gateway itself still wins.
		closed = append(closed, t)
	}
	return closed
}

// Doubted returns the last time when a lost gateway may have made the top-ups pay for a running request. It is usually zero.
func (p Checkpoint) Doubted() time.Time {
	last := p.BlindRaiseAt
	for _, t := range p.Late {
		if t.Lost && t.Updated.After(last) {
			last = t.Updated
		}
	}
	return last
}
