package policy

import (
	"slices"

	"weir/gateway/request"
	"weir/internal/mono"
)

// Left is what a caller has left of a limit.
type Left struct {
	Policy    string `json:"policy"`
	Limit     int64  `json:"limit"`
	Window    string `json:"window,omitempty"`
	Remaining int64  `json:"remaining"`
	ResetMS   int64  `json:"reset_after_ms"` // -1: when other requests end; -2: never
}

// Left returns the enforced limits of r's sender on all routes, and spends nothing.
// It omits limits that all callers share, those with a bucket for each route, path or method, and those that the
// sender is exempt from.
func (s *Set) Left(r *request.Request) []Left {
	all := []Left{}
	for _, p := range s.policies {
		if p.soft || len(p.dims) == 0 && p.when == nil || slices.ContainsFunc(p.dims, s.perRequest) {
			continue
		}
		uses := p.apply(nil, r, nil)
		s.entitle(uses, r)
		for _, u := range uses {
			if u.v.exempt {
				continue
			}
			d := s.peek(u, 0, mono.Now())
			if p.when != nil && !holds(p.when, r, true) {
				// The condition may hold for the caller's other requests. Its bucket shows that it has.
				_, _, used := u.v.limiter.Counts(u.key)
				if p.Scope == "strict" || p.Scope == "cluster" && p.Counts() { // all gateways must agree
					used = d.Left < u.v.Burst
				}
				if !used || len(p.dims) == 0 || !p.when.ReadsRequest() && !slices.ContainsFunc(p.when.Uses(), s.perRequest) {
					continue
				}
			}
			all = append(all, Left{p.Name, u.v.Limit, p.window, max(0, d.Left), Millis(d.Reset)})
		}
	}
	return all
}

// Named returns only the policies that name the route.
func (r *Route) Named() *Route {
	named := *r
	named.everywhere = index{}
	return &named
}
