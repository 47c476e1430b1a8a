package gateway

import (
	"weir/gateway/jsoncall"
	"weir/internal/config"
)

// A request may stay at a pool for days, while reloads replace the configuration many times. So each snapshot and each route has
// a lean copy, whose size doesn't depend on the other routes, pools and policies. A request switches to these copies before it
// asks a pool. The response would be too late: a gRPC stream may never get one, and its upload reads the request concurrently.
//
// A stream's access doesn't depend on the copies, because judgeStream uses the active snapshot.

// compileLean makes the lean copies. s must be complete.
func (s *Snapshot) compileLean() {
	conf := &config.Config{Headers: s.Conf.Headers, ErrorPages: s.Conf.ErrorPages}
	conf.Telemetry.Tracing = s.Conf.Telemetry.Tracing
	rules := s.Rules.Lean()
	s.lean = &Snapshot{
		Conf:         conf,
		Rules:        rules,
		Policies:     s.Policies.Lean(rules),
		logFields:    s.logFields,
		secretCaller: s.secretCaller,
		cache:        s.cache,
		noRoute:      s.noRoute,
	}
	for _, r := range s.Routes {
		r.compileLean()
		for _, own := range r.byCall {
			own.compileLean()
		}
	}
}

// compileLean copies r without the parts that match, admit and charge a request.
func (r *Route) compileLean() {
	if r.Targets == nil {
		return
	}
	lean := *r
	lean.Auth = nil
	lean.Switches = nil
	lean.routing = nil
	lean.limits = nil
	lean.ranges = nil
	lean.guardsOf = nil
	lean.newPathGuard = nil
	lean.policies = nil
	lean.byCall = nil
	if r.body != nil {
		lean.body = &jsoncall.Rules{AtSettle: r.body.AtSettle}
	}
	r.lean = &lean

	// A request keeps its cache, so the cache must not refer to r.
	for _, t := range r.Targets {
		if t.Cache != nil && r.Conf.Sticky != "" {
			t.Cache.Pool = lean.certainPool
		}
	}
}

// fullConfig is the snapshot and the route that admitted a request.
type fullConfig struct {
	snapshot *Snapshot
	route    *Route
}

// releaseConfig switches a charged request to the lean copies. If a pause may have it charged again, x.full keeps the originals.
func (x *exchange) releaseConfig() {
	if x.Route.mayRecharge {
		x.full = fullConfig{x.snapshot, x.Route}
	}
	x.useConfig(x.snapshot.lean, x.Route.lean)
}

// useConfig switches the request between the full and the lean form of its configuration. No attempt may be running.
func (x *exchange) useConfig(s *Snapshot, route *Route) {
	x.snapshot = s
	x.Match = Match{Route: route}
	x.bill.Use(s.Policies)
	x.request.Rules = s.Rules
	for _, call := range x.request.Batch() {
		call.Rules = s.Rules
	}
}
