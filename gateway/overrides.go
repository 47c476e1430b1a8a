package gateway

import (
	"net/http"
	"slices"

	"weir/gateway/internal/auth"
	"weir/gateway/request"
	"weir/gateway/verdict"
)

// This file keeps a POST with X-HTTP-Method-Override: DELETE from bypassing the route for DELETE. Rails, Laravel and others
// treat it as a DELETE. Other applications ignore the override, so the request keeps its own route too.

// guardOverride adds the guards of r's route to m. r is a copy of m's request that uses the overriding method.
func (s *Snapshot) guardOverride(r *request.Request, by auth.Entrance, m *Match) verdict.Verdict {
	var overridden Match
	by.NoPreflights = true
	v := s.matchMethod(r, by, &overridden)
	if overridden.Internal != nil || v.Refuses() && v.HTTPStatus() == http.StatusForbidden {
		return overrideRejected
	}
	if overridden.Route == nil && m.Route.Conf.Match.ExactSpelling {
		return verdict.Verdict{}
	}
	if overridden.Route == nil {
		return overrideRejected
	}
	isEvaded := func(limit int) bool { return !slices.Contains(m.Route.limits, limit) }
	for _, other := range append(overridden.others(), overridden.Route) {
		switch {
		case other == m.Route || other.Conf.Match.ExactSpelling:
		case other.onlyRefuses() || s.Blocks.BlocksRoute(other.Conf.Name):
			return overrideRejected
		case s.choosesPool(r, by) && !m.Route.sharesEndpoints(other):
		case slices.ContainsFunc(other.limits, isEvaded):
			return overrideUnlimited
		case other.Conf.IsGuarded():
			m.addGuards(other)
		}
	}
	return verdict.Verdict{}
}

var (
	overrideRejected = verdict.Verdict{
		Reason: verdict.Forbidden,
		Detail: "the request overrides its method with one that is not allowed for this path",
	}
	overrideUnlimited = verdict.Verdict{
		Reason: verdict.Forbidden,
		Detail: "the request overrides its method with one that has its own limits: send that method instead of an override",
	}
)
