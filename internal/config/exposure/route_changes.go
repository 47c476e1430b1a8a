package exposure

import (
	"math"
	"reflect"
	"slices"

	"weir/internal/config/routeset"
)

// routeChanges says which routes an edit has touched, so that the others need no comparison.
type routeChanges struct {
	predecessors []int  // For each current route, this has the previous one that took its requests, or -1.
	isKept       []bool // It says for each previous route that a current one takes the same requests to the same servers.
	isAffected   []bool // It says for each current route that it has changed, or may get requests from one that has.
}

func routeChangesOf(was, now *routeset.Set) routeChanges {
	changes := routeChanges{
		predecessors: predecessorsOf(was, now),
		isKept:       make([]bool, len(was.Routes)),
		isAffected:   make([]bool, len(now.Routes)),
	}
	isReordered := reordered(changes.predecessors)
	for j, i := range changes.predecessors {
		isSame := i >= 0 && !isReordered[j] && routeAlike(&was.Routes[i], &now.Routes[j]) &&
			slices.Equal(was.Servers()[i], now.Servers()[j])
		if isSame {
			changes.isKept[i] = true
		}
		changes.isAffected[j] = !isSame
	}
	vacated := indexOfChanged(was, changes.isKept)
	for j := range now.Routes {
		changes.isAffected[j] = changes.isAffected[j] || vacated.FindMatch(&now.Routes[j].Match) != nil
	}
	return changes
}

// indexOfChanged returns an index of the routes that aren't kept. It has one route for equal paths, hosts and headers.
func indexOfChanged(was *routeset.Set, isKept []bool) *routeset.Index {
	index := new(routeset.Index)
	for i := range was.Routes {
		if !isKept[i] {
			index.AddFirstMatch(&was.Routes[i].Match, i)
		}
	}
	return index
}

// routeAlike reports whether r takes and forwards the same requests as another route, and has the same kinds of guards.
func routeAlike(r, other *routeset.Route) bool {
	kind := func(r *routeset.Route) [7]bool {
		return [...]bool{r.LetsThrough(), r.OnlyRefuses(), r.Redirects, r.AdmitsAnyone(), r.Auth == nil, r.Allow == nil, r.Deny == nil}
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
