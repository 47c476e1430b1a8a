package keyowner

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// This file copies buckets to their next owners before a planned change of the members, as in the live migration of a virtual
// machine. The present owner goes on answering, so the round has only the last few changes to move.

// manyKeys is the number of keys from which a round would keep requests waiting. Tests lower it.
var manyKeys = 4096

const (
	// Each round restarts the copy, so a gateway waits for it only so long. A slow one causes rounds until it is on standby.
	longestCopy       = 30 * time.Second
	longestCopyIfSlow = 3 * time.Second
	// uncopiedRound is about how long a round takes for a million keys that have not been copied.
	uncopiedRound = 2 * time.Second
)

// copies is the state of that work.
type copies struct {
	isNeeded   bool      // whether this gateway has manyKeys
	isOutdated bool      // whether the plans or the members have changed since the heirs were chosen
	isRunning  bool      // whether a scan is copying
	until      mono.Time // end of the wait for the copies
	isActive   bool      // whether some slot has heirs
}

// plansToJoin reports whether a peer waits for copies before it takes keys.
func (l *Link) plansToJoin() bool {
	s := &l.status
	return l.live() && (s.role == joining || (s.role == standby && s.plansChange))
}

// plan says which role this gateway wants. It takes it once the copies have been made, or at the given time.
func (r *rounds) plan(next role, until mono.Time) {
	if r.next != next {
		r.next = next
		r.copies.until = until
		r.copies.isOutdated = true
		r.countKeys()
		signal(r.node.wake)
	}
}

// countKeys notes whether this gateway's keys are worth copying.
func (r *rounds) countKeys() {
	keys := 0
	for _, t := range r.node.tables {
		keys += t.buckets()
	}
	if isNeeded := keys >= manyKeys; isNeeded != r.copies.isNeeded {
		r.copies.isNeeded = isNeeded
		r.copies.isOutdated = true
		r.unannounced = true
	}
}

// owesCopies reports whether a peer must wait for this gateway before it takes keys.
func (r *rounds) owesCopies(l *Link) bool {
	return r.copies.isNeeded && r.own.role == serving && !l.isMember() && !l.hasCopies
}

// followPlan changes this gateway's role if the keys that will move have been copied.
func (r *rounds) followPlan(now mono.Time) {
	if r.own.role != r.next && r.mayChangeRole(now) {
		wasJoining := r.own.role == joining
		r.own.role = r.next
		if wasJoining {
			r.expected = nil
			r.countKeys()
		}
		if wasJoining || r.next == leaving {
			r.begin(r.own.round+1, now)
		} else {
			r.noteChange(now)
		}
	}
	if plansChange := r.own.role != r.next && r.own.role != joining; plansChange != r.own.plansChange {
		r.own.plansChange = plansChange
		r.unannounced = true
	}
}

func (r *rounds) mayChangeRole(now mono.Time) bool {
	isOverdue := now >= r.copies.until
	if r.next == serving {
		isOwed := slices.ContainsFunc(r.node.links, func(l *Link) bool { return l.isMember() && l.status.owesCopies })
		return (!isOwed || isOverdue) && (r.own.role != joining || !r.lacksExpected(now))
	}
	isCopied := !r.copies.isOutdated && !r.copies.isRunning
	return r.own.role != serving || !r.copies.isNeeded || isCopied || isOverdue
}

// advanceCopies runs between rounds, while there is no scan. It ends the last copy, and begins one for the heirs that lack theirs.
func (r *rounds) advanceCopies() {
	c := &r.copies
	if !c.isRunning && !c.isOutdated {
		return
	}
	if c.isNeeded || c.isActive {
		r.chooseHeirs()
	}
	c.isOutdated = false
	if c.isRunning {
		r.scanAll(r.copyToNewHeirs)
		signal(r.node.wake)
		return
	}
	for _, l := range r.node.links {
		if hasCopies := c.isNeeded && l.plansToJoin(); hasCopies != l.hasCopies {
			l.hasCopies = hasCopies
			r.unannounced = true
		}
	}
}

// chooseHeirs gives each of this gateway's slots the peers that may own it next.
func (r *rounds) chooseHeirs() {
	c := &r.copies
	hasScanned := c.isRunning
	c.isRunning, c.isActive = false, false
	for i := range r.slots.all {
		s := &r.slots.all[i]
		if hasScanned {
			s.copiedTo = s.heirs
		}
		s.heirs = nil
		if s.owner == r.node.self && c.isNeeded {
			s.heirs = r.possibleOwners(i)
		}
		s.copiedTo = slices.DeleteFunc(s.copiedTo, func(l *Link) bool { return !slices.Contains(s.heirs, l) })
		c.isActive = c.isActive || len(s.heirs) > 0
		c.isRunning = c.isRunning || len(s.copiedTo) < len(s.heirs)
	}
}

// possibleOwners returns the peers that would own a slot after some of the planned changes, which may happen in any order.
func (r *rounds) possibleOwners(slot int) (heirs []*Link) {
	var bar uint64 // highest rank of the members that stay
	if r.next == serving {
		bar = r.node.self.rank(slot)
	}
	for _, l := range r.node.links {
		if l.isMember() && !l.status.plansChange {
			bar = max(bar, l.rank(slot))
		}
	}
	someStay := bar > 0
	for _, l := range r.node.links {
		mayOwn := l.plansToJoin() || (someStay && l.isMember())
		if mayOwn && l.rank(slot) >= bar {
			heirs = append(heirs, l)
		}
	}
	return heirs
}

func (r *rounds) copyToNewHeirs(t *Table, k Key, terms Terms, now mono.Time) {
	s := r.slots.of(k)
	for _, l := range s.heirs {
		if !slices.Contains(s.copiedTo, l) {
			r.sendFromScan(l, t.owner.news(k, terms, now), now)
		}
	}
}

// noteChanged notes that the heirs' copies of a bucket may be out of date.
func (t *Table) noteChanged(k Key, terms Terms) {
	if t.ledger != nil && len(t.node.rounds.slots.of(k).heirs) > 0 {
		t.changed[k] = terms
	}
}

// refreshCopies sends the buckets that have changed to their heirs.
func (r *rounds) refreshCopies(now mono.Time) {
	if r.own.phase < recalling {
		return
	}
	for _, t := range r.node.tables {
		for k, terms := range t.changed {
			for _, l := range r.slots.of(k).heirs {
				r.node.send(l, new(t.owner.news(k, terms, now)), batched, now)
			}
		}
		clear(t.changed)
	}
}

// handOverChanges completes the copies in a round. They lack the latest changes, and all open charges.
func (r *rounds) handOverChanges(now mono.Time) {
	if !r.copies.isActive {
		return
	}
	for _, c := range r.node.claims {
		c.account.owner.table.noteChanged(c.account.key, c.account.terms)
	}
	for _, t := range r.node.tables {
		for k, terms := range t.changed {
			r.handOver(t, k, terms, now)
		}
	}
}

// keepCopies follows a peer's handover. This gateway must pass the buckets on if a further round takes its new slots away.
func (r *rounds) keepCopies() {
	for i := range r.slots.all {
		if s := &r.slots.all[i]; s.owner == r.node.self {
			s.duty = max(s.duty, mustMerge)
		}
	}
}
