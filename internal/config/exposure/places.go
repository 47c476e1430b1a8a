package exposure

import (
	"maps"
	"slices"
	"strings"

	"weir/internal/config/routeset"
)

// This file names the places where a protected application may run.

// judgedPlace stands for the routes with judge: new_path. A route that only refuses closes its path to them on any server.
const judgedPlace = "judged rewrites"

// placesOf returns the servers of route i, followed by other texts under which a protection may know it.
func placesOf(c *routeset.Set, i int) []string {
	r, servers := &c.Routes[i], c.Servers()[i]
	if len(servers) == 0 {
		return nil
	}
	places := slices.Concat(servers, hostPlaces(r))
	if r.Rewrite.Judge == routeset.JudgeNewPath {
		places = append(places, judgedPlace)
	}
	return places
}

func hostPlaces(r *routeset.Route) (all []string) {
	if r.Match.Hosts == nil {
		return []string{"any host"}
	}
	for _, host := range r.Match.Hosts {
		all = append(all, "the host "+strings.ToLower(host))
	}
	return all
}

// serversByApplication returns the names and servers of the pools that share an application, as in a canary. Its keys and values
// are texts of [routeset.Set.Servers].
func serversByApplication(c *routeset.Set) map[string][]string {
	all := map[string][]string{}
	for _, pool := range slices.Sorted(maps.Keys(c.Applications())) {
		leader := routeset.PoolText + c.Applications()[pool]
		all[leader] = slices.Concat(all[leader], []string{routeset.PoolText + pool}, c.Pools[pool])
	}
	return all
}

// withApplication returns a route's servers, followed by the others that run its application.
func withApplication(servers []string, byApplication map[string][]string) []string {
	if len(servers) == 0 {
		return nil
	}
	return slices.Concat(servers, byApplication[servers[0]])
}
