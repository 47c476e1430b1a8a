package pool

import (
	"errors"
	"fmt"

	"weir/balancer"
	"weir/gateway/pool/load"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/net/orca"
	"weir/shaping"
)

// This file turns the endpoints' ORCA reports into the pool's load signal.

// observeHead notes the load report in a response head. A gRPC call normally reports in its trailers, so a head without a
// report says nothing yet.
func (v *Visit) observeHead(h *http1.Head) {
	if v.Result.Code != grpc.Awaited || orca.HasReport(h) {
		v.observeReport(h, v.HeadAt)
	}
}

// observeReport notes the load report in the head or the trailers of the current attempt's response.
func (v *Visit) observeReport(h *http1.Head, now mono.Time) {
	if e := v.lease.Endpoint(); e != nil {
		e.Value.(*endpoint).reports.Observe(h, now)
	}
}

// utilizationSource returns what the pool's load reads its endpoints signal from, or nil if that signal is off.
func (p *Pool) utilizationSource() func(mono.Time) shaping.Reading {
	if !p.readsLoad {
		return nil
	}
	return p.utilization
}

// utilization returns the mean utilization of the pool's endpoints. Calls must not overlap.
func (p *Pool) utilization(now mono.Time) shaping.Reading {
	var statuses map[uint64]orca.Status // by the balancer's id; it holds only endpoints with a value or a problem
	p.mu.Lock()
	for id, e := range p.endpoints {
		if s := e.reports.Read(p.Conf.LoadMetric, now); s.Fresh || s.Problem != nil {
			if statuses == nil {
				statuses = map[uint64]orca.Status{}
			}
			statuses[id] = s
		}
	}
	p.mu.Unlock()
	if statuses == nil {
		return shaping.Unread(load.ErrNoReports)
	}
	return p.meanUtilization(p.balancer.Stats(), statuses)
}

// meanUtilization averages the fresh reports by the endpoints' weights. Each counts as at most 1, so that one hot endpoint
// can't outweigh the others.
//
// An endpoint that could get requests but has been quiet counts too, or a single busy endpoint would stand for the whole
// pool. Its utilization is estimated from its requests in flight, and is 0 without any.
func (p *Pool) meanUtilization(stats balancer.PoolStats, statuses map[uint64]orca.Status) shaping.Reading {
	var sum, weight, inFlight float64
	var problem error
	tierOf := p.tiers()
	inUse := map[tier]bool{}
	usesUnhealthy := stats.Panic || stats.Healthy == 0
	for i := range stats.Endpoints {
		e := &stats.Endpoints[i]
		switch s := statuses[e.ID]; {
		case !e.Healthy && !usesUnhealthy:
		case s.Fresh:
			sum += float64(e.Weight) * min(1, s.Utilization)
			weight += float64(e.Weight)
			inFlight += float64(e.InFlight)
			inUse[tierOf(e)] = true
		case s.Problem != nil && problem == nil:
			problem = fmt.Errorf("endpoint %s: %w", e.Address, s.Problem)
		}
	}
	if weight == 0 && problem != nil {
		return shaping.Unread(problem)
	}
	if weight == 0 {
		return shaping.Unread(load.ErrNoReports)
	}

	mean := sum / weight
	usualInFlight := inFlight / weight
	for i := range stats.Endpoints {
		e := &stats.Endpoints[i]
		switch s, listed := statuses[e.ID]; {
		case e.Reason != "" || !inUse[tierOf(e)]: // it gets no requests
		case errors.Is(s.Problem, orca.ErrZeroOrMissing): // the others report the metric, so it is 0
			weight += float64(e.Weight)
		case !listed || s.Quiet:
			busy := min(1, float64(e.InFlight)/max(1, usualInFlight*float64(e.Weight)))
			sum += float64(e.Weight) * mean * busy
			weight += float64(e.Weight)
		}
	}
	return shaping.Reading{Value: sum / weight}
}

// tier is a group of endpoints that the balancer uses together. A standby tier is idle however busy the pool is.
type tier struct {
	priority int
	remote   bool // the endpoints are outside the gateway's zone
}

// tiers returns a function that gives an endpoint's tier.
func (p *Pool) tiers() func(*balancer.EndpointStats) tier {
	priorities := p.standbyPriorities()
	return func(e *balancer.EndpointStats) tier {
		return tier{priority: priorities[e.Address], remote: p.balance.Zone != "" && e.Zone != p.balance.Zone}
	}
}

// standbyPriorities returns the priorities other than 0, by address. Only discovery gives endpoints a priority.
func (p *Pool) standbyPriorities() map[string]int {
	if p.watcher == nil {
		return nil
	}
	priorities := map[string]int{}
	for _, e := range p.watcher.State().Endpoints {
		if e.Priority != 0 {
			priorities[e.Address.String()] = e.Priority
		}
	}
	return priorities
}
