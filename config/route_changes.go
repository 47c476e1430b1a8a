package config

import (
	"cmp"
	"math"
	"reflect"
	"slices"
)

// routeChanges says which routes an edit has touched, so that the others need no comparison.
type routeChanges struct {
	predecessors []int  // For each current route, this has the previous one that took its requests, or -1.
	isKept       []bool // It says for each previous route that a current one takes the same requests to the same servers.
	isAffected   []bool // It says for each current route that it has changed, or may get requests from one that has.
}

func (c *Config) routeChangesSince(previous *Config) routeChanges {
	changes := routeChanges{
		predecessors: c.predecessorsIn(previous),
		isKept:       make([]bool, len(previous.Routes)),
		isAffected:   make([]bool, len(c.Routes)),
	}
	isReordered := reordered(changes.predecessors)
	for j, i := range changes.predecessors {
		isSame := i >= 0 && !isReordered[j] && previous.Routes[i].routesLike(&c.Routes[j]) &&
			slices.Equal(previous.ServersByRoute()[i], c.ServersByRoute()[j])
		if isSame {
			changes.isKept[i] = true
		}
		changes.isAffected[j] = !isSame
	}
	if vacated := previous.indexOfChanged(changes.isKept); vacated != nil {
		for j := range c.Routes {
			changes.isAffected[j] = changes.isAffected[j] || vacated.findMatch(&c.Routes[j].Match) != nil
		}
	}
	return changes
}

// indexOfChanged returns an index with one route that isn't kept for each path and selector, or nil if there is none.
func (c *Config) indexOfChanged(isKept []bool) (index *routeIndex) {
	type place struct {
		path string
		selector
	}
	seen := map[place]bool{}
	for i := range c.Routes {
		if isKept[i] {
			continue
		}
		index = cmp.Or(index, new(routeIndex))
		m := &c.Routes[i].Match
		for _, sel := range m.selectors() {
			if at := (place{m.Path, sel}); !seen[at] {
				seen[at] = true
				index.add(m.Path, sel, i)
			}
		}
	}
	return index
}

// routesLike reports whether r takes and forwards the same requests as another route, and has the same kinds of guards.
func (r *Route) routesLike(other *Route) bool {
	kind := func(r *Route) [7]bool {
		return [...]bool{r.letsThrough(), r.OnlyRefuses(), r.Redirect == nil, r.admitsAnyone(), r.Auth == nil, r.Allow == nil, r.Deny == nil}
	}
	return r.Name == other.Name && kind(r) == kind(other) &&
		reflect.DeepEqual(&r.Match, &other.Match) && reflect.DeepEqual(&r.Rewrite, &other.Rewrite)
}

// reordered marks at least one route of each pair that has swapped places. positions has the previous ones, or -1.
func reordered(positions []int) map[int]bool {
	fellBack, movedUp := map[int]bool{}, map[int]bool{}
	highest, lowest := -1, math.MaxInt
	for j, at := range positions {
		if at >= 0 && at < highest {
			fellBack[j] = true
		}
		highest = max(highest, at)
	}
	for j, at := range slices.Backward(positions) {
		if at > lowest {
			movedUp[j] = true
		} else if at >= 0 {
			lowest = at
		}
	}
	if len(movedUp) < len(fellBack) {
		return movedUp
	}
	return fellBack
}
