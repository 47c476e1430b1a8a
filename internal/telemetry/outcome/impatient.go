package outcome

import (
	"cmp"
	"slices"

	"weir/internal/telemetry/pathgroup"
)

// This file finds the one client of a route that keeps giving up on paths where other clients get responses. Its timeout is
// too short, so its departures say nothing about the route.

// maxLeaverNames bounds the names of one place in one step. A client that has most of the departures is among the first.
const maxLeaverNames = 32

// leavers is the clients that have left without a response, after floorWait or once it was overdue.
type leavers struct {
	byGroup map[pathgroup.Group]*clients // by caller
	names   map[uint32]string
}

func (l *leavers) add(e *Event) {
	group := *e.Group
	if len(l.byGroup) >= maxGroups && l.byGroup[group] == nil {
		group = *pathgroup.Other
	}
	entry(&l.byGroup, group).add(e.Caller, e.Weight)
	if l.names == nil {
		l.names = map[uint32]string{}
	}
	if len(l.names) < maxLeaverNames {
		l.names[e.Caller] = e.CallerName
	}
}

// twoCallers is the first two different callers of a set, which show whether it has any but a given one.
type twoCallers struct {
	ids [2]uint32
	n   int
}

func (c *twoCallers) add(id uint32) {
	if c.n == 0 || (c.n == 1 && c.ids[0] != id) {
		c.ids[c.n] = id
		c.n++
	}
}

func (c *twoCallers) hasOtherThan(id uint32) bool { return c.n == 2 || (c.n == 1 && c.ids[0] != id) }

// impatient is the evidence that only one client gives up.
type impatient struct {
	id         uint32
	name       string
	departures int
	steps      window            // those with its departures
	groups     []pathgroup.Group // those on which it gives up, the worst first
	isLasting  bool              // whether it keeps giving up on too many of its requests
}

// is reports whether a caller is the impatient one. c may be nil.
func (c *impatient) is(id uint32) bool { return c != nil && c.id == id }

// impatienceWatch follows the departures of a route, or of one pool of its split.
type impatienceWatch struct{ window window }

// step takes the next record. It returns nil unless one client has been alone in giving up during the last minute.
func (w *impatienceWatch) step(r *record, tolerated float64) *impatient {
	w.window = appendLatest(w.window, r, minute)
	byGroup, all := w.window.leavers()
	if all.requests < few {
		return nil
	}
	top := slices.MaxFunc(slices.Concat(all.sample, all.big), func(a, b client) int { return cmp.Compare(a.requests, b.requests) })
	c := w.window.departuresOf(top.id)
	if c.departures < few {
		return nil
	}

	// Responses from before its first departure don't show that the path still works.
	later := w.window.since(c.steps[0].step + 1)
	unexplained := 0
	for group, left := range byGroup {
		if n := int(left.requestsOf(c.id)); n > 0 && later.answersOtherThan(c.id, group) {
			c.groups = append(c.groups, group)
		} else {
			unexplained += n
		}
	}
	if len(c.groups) == 0 || unexplained >= few {
		return nil
	}

	sum := w.window.counts()
	ownAnswers := int(sum.worked.requestsOf(c.id))
	otherAnswers := sum.worked.requests - ownAnswers
	otherDepartures := all.requests - c.departures
	areStrays := otherDepartures < min(few, otherAnswers) || float64(otherDepartures) <= tolerated*float64(otherAnswers)
	if !areStrays || sum.failed.requestsOf(c.id) >= few {
		return nil
	}
	slices.SortFunc(c.groups, func(a, b pathgroup.Group) int {
		return cmp.Or(cmp.Compare(byGroup[b].requestsOf(c.id), byGroup[a].requestsOf(c.id)), cmp.Compare(a.Name, b.Name))
	})
	isFrequent := float64(c.departures) > tolerated*float64(c.departures+ownAnswers)
	c.isLasting = isFrequent && len(c.steps) >= lastingSteps && goesOn(c.steps, r.step)
	return c
}

// leavers returns the clients that have left, by group and in all.
func (w window) leavers() (byGroup map[pathgroup.Group]*clients, all clients) {
	for t := range w.tallies {
		for group, left := range t.leavers.byGroup {
			entry(&byGroup, group).merge(*left)
		}
	}
	for _, left := range byGroup {
		all.merge(*left)
	}
	return byGroup, all
}

// departuresOf returns a caller's name, and when it has left.
func (w window) departuresOf(id uint32) *impatient {
	c := &impatient{id: id}
	for _, r := range w {
		before := c.departures
		for _, t := range r.parts {
			c.name = cmp.Or(t.leavers.names[id], c.name)
			for _, left := range t.leavers.byGroup {
				c.departures += int(left.requestsOf(id))
			}
		}
		if c.departures > before {
			c.steps = append(c.steps, r)
		}
	}
	return c
}

// answersOtherThan reports whether the application has answered another caller on a group.
func (w window) answersOtherThan(id uint32, group pathgroup.Group) bool {
	for t := range w.tallies {
		if g := t.groups[group]; g != nil && g.answered.hasOtherThan(id) {
			return true
		}
	}
	return false
}
