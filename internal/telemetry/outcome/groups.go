package outcome

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/telemetry/latency"
	"weir/internal/telemetry/pathgroup"
)

const (
	reportSteps = minute / 2
	maxLearned  = 2048                     // groups with a usual wait
	usualFade   = 1 - 1/float64(30*minute) // share of the usual waits that is kept in each step with answers
)

// GroupReport is a path group's requests of the last 30 seconds. Gateways exchange it as a gob. Like Outcome, it is an alias.
type GroupReport = struct {
	Route, Name               string
	Requests, Failed, Refused int
	Waits                     latency.Counts
}

// usualWaits learns how long each group takes.
type usualWaits struct {
	byGroup  map[uint32]*usualWait
	familiar map[string]bool // names of the groups that have had answers, unless they are any path
}

type usualWait struct {
	name    string
	answers latency.Counts
	seen    int // latest step with a request
}

// learn takes a step's events, and returns the 90th percentile of each group that has had some answers.
func (u *usualWaits) learn(step int, tallies map[Place]*tally) map[uint32]time.Duration {
	for _, t := range tallies {
		for group, g := range t.groups {
			if group == *pathgroup.Other || (len(g.answers) == 0 && u.byGroup[group.ID] == nil) {
				continue
			}
			w := entry(&u.byGroup, group.ID)
			w.seen = step
			w.name = group.Name
			isIncident := g.failed.requests > 0 && w.answers.Total() >= 2*few // Its late answers must not excuse the missing ones.
			if len(g.answers) > 0 && !isIncident {
				w.answers = g.answers.Plus(w.answers, usualFade)
			}
		}
	}
	if extra := len(u.byGroup) - maxLearned; extra > 0 {
		byAge := slices.SortedFunc(maps.Keys(u.byGroup), func(a, b uint32) int { return cmp.Compare(u.byGroup[a].seen, u.byGroup[b].seen) })
		for _, id := range byAge[:extra] {
			delete(u.byGroup, id)
		}
	}
	tails := make(map[uint32]time.Duration, len(u.byGroup))
	u.familiar = map[string]bool{pathgroup.Other.Name: true}
	for id, w := range u.byGroup {
		if w.answers.Total() > several {
			tails[id] = w.answers.Quantile(0.9)
			u.familiar[w.name] = !strings.HasSuffix(w.name, " /*")
		}
	}
	return tails
}

// Groups returns the path groups that have had requests in the last 30 seconds.
func (j *Judge) Groups() (all []GroupReport) {
	byRoute := map[string][]*tally{}
	for _, tallies := range j.latest.Load().steps {
		for place, t := range tallies {
			byRoute[place.Route] = append(byRoute[place.Route], t)
		}
	}
	delete(byRoute, "")
	for route, parts := range byRoute {
		for group, g := range (window{{parts: parts}}).groups() {
			all = append(all, GroupReport{
				Route:    route,
				Name:     group.Name,
				Requests: g.served.requests + g.failed.requests + g.refused.requests,
				Failed:   g.failed.requests,
				Refused:  g.refused.requests,
				Waits:    g.answers,
			})
		}
	}
	return all
}
