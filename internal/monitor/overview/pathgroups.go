package overview

import (
	"cmp"
	"slices"

	"weir/gateway/explain"
	"weir/internal/telemetry/outcome"
)

// listedGroups is how many of a route's groups are listed for their failures, and how many more for their waits.
const listedGroups = 5

// PathGroups returns the most failing and the slowest path groups of each route, in the fleet's last 30 seconds.
func (b *Board) PathGroups() map[string][]explain.PathGroup {
	all := b.groups.gather().current
	all[b.from.Node] = new(b.ownGroups())
	return worstGroups(all)
}

// groups is what a gateway tells its peers about its path groups.
type groups struct{ All []outcome.GroupReport }

func (b *Board) ownGroups() groups {
	if b.from.PathGroups == nil {
		return groups{}
	}
	return groups{b.from.PathGroups()}
}

func worstGroups(byGateway map[string]*groups) map[string][]explain.PathGroup {
	sums := map[[2]string]outcome.GroupReport{}
	for _, theirs := range byGateway {
		for _, g := range theirs.All {
			key := [2]string{g.Route, g.Name}
			g.Requests += sums[key].Requests
			g.Failed += sums[key].Failed
			g.Refused += sums[key].Refused
			g.Waits = g.Waits.Plus(sums[key].Waits, 1)
			sums[key] = g
		}
	}
	byRoute := map[string][]explain.PathGroup{}
	for _, g := range sums {
		byRoute[g.Route] = append(byRoute[g.Route], explain.PathGroup{
			Name:     g.Name,
			Requests: g.Requests,
			Failed:   g.Failed,
			Refused:  g.Refused,
			P50:      round(1000 * g.Waits.Quantile(0.5).Seconds()),
			P99:      round(1000 * g.Waits.Quantile(0.99).Seconds()),
		})
	}
	slowestFirst := func(a, b explain.PathGroup) int {
		return cmp.Or(cmp.Compare(b.P50, a.P50), cmp.Compare(a.Name, b.Name))
	}
	for route, all := range byRoute {
		slices.SortFunc(all, func(a, b explain.PathGroup) int { return cmp.Or(b.Failed-a.Failed, slowestFirst(a, b)) })
		failing := 0
		for failing < min(len(all), listedGroups) && all[failing].Failed > 0 {
			failing++
		}
		slices.SortFunc(all[failing:], slowestFirst)
		byRoute[route] = all[:min(len(all), failing+listedGroups)]
	}
	return byRoute
}
