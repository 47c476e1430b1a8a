package dashboard

import (
	"slices"
	"sync"

	"weir/gateway/explain"
	"weir/internal/config"
)

// routes returns the routes, with the fleet's recent waits and the share of its requests that met their latency target.
func (d *Dashboard) routes() []explain.RouteView {
	s := d.from.Gateway.Snapshot()
	views := explain.Routes(s)
	var groups map[string][]explain.PathGroup
	var asking sync.WaitGroup
	asking.Go(func() { groups = d.board.PathGroups() })
	samples := d.board.RecentByRoute()
	asking.Wait()
	for i := range views {
		views[i].Recent = samples[views[i].Name].View()
		views[i].PathGroups = groups[views[i].Name]
	}
	hasTarget := func(r config.Route) bool { return s.Conf.MayHaveLatencyTarget(&r) }
	if !slices.ContainsFunc(s.Conf.Routes, hasTarget) { // There is no need to ask the other gateways again.
		return views
	}
	recent := d.board.Targets()
	for i := range views {
		if c, ok := recent[views[i].Name]; ok {
			views[i].Target1m = &explain.TargetShare{Requests: c.Requests, Met: c.Met}
		}
	}
	return views
}
