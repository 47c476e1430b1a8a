package servicecall

import "sync/atomic"

// This file notices when services don't pass the member on.

// minOrphans is the fewest calls without a valid member that a period must have. Health checks alone stay below it.
const minOrphans = 20

// Counts is a number of calls for each source.
type Counts [Sources]uint64

// Orphans is the calls of one period that have inherited nothing.
type Orphans struct {
	Count, Calls uint64 // those calls, and all calls
	Source       Source // the most frequent reason
}

// Inheritance follows how many calls inherit a context. The zero value is ready.
type Inheritance struct {
	totals  Counts
	usual   uint64 // orphans in the last period in which nearly all calls have inherited
	orphans atomic.Pointer[Orphans]
}

// Step takes the totals at the end of a period. Calls of Step must not overlap.
func (in *Inheritance) Step(totals Counts) {
	var period Counts
	o := Orphans{Source: Missing}
	for source := Inherited; source < Sources; source++ {
		period[source] = totals[source] - in.totals[source]
		o.Calls += period[source]
		if source != Inherited && period[source] > period[o.Source] {
			o.Source = source
		}
	}
	in.totals = totals
	o.Count = o.Calls - period[Inherited]
	if period[Inherited] > 3*o.Count {
		in.usual = o.Count
	}

	// Scheduled jobs have no member, and at night they may be all that is left.
	isUnusual := o.Count >= max(minOrphans, 2*in.usual)
	if isUnusual && o.Count > period[Inherited] {
		in.orphans.Store(&o)
	} else {
		in.orphans.Store(nil)
	}
}

// Orphans returns nil unless most calls of the last period have inherited nothing.
func (in *Inheritance) Orphans() *Orphans { return in.orphans.Load() }
