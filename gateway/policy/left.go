package policy

import (
	"slices"

	"weir/gateway/request"
	"weir/internal/base/mono"
)

// Left is what a caller has left of a limit.
type Left struct {
	Policy    string `json:"policy"`
	For       string `json:"for,omitempty"` // such as model=large, if the limit counts by a value of the body
	Limit     int64  `json:"limit"`
	Window    string `json:"window,omitempty"`
	Remaining int64  `json:"remaining"`
	ResetMS   int64  `json:"reset_after_ms"`     // -1: when other requests end; -2: never
	Currency  string `json:"currency,omitempty"` // If it is set, the units are millionths of it.
}

// Left returns the enforced limits of r's sender on all routes, and spends nothing.
// It omits limits that all callers share, those with a bucket for each route, path or method, and those that the
// sender is exempt from. A limit by a dimension of the body is shown for each value that the dimension lists.
func (s *Set) Left(r *request.Request) []Left {
	all := []Left{}
	for _, p := range s.policies {
		varying := slices.DeleteFunc(slices.Clone(p.dims), func(d int) bool { return !s.perRequest(d) })
		switch {
		case p.soft, len(p.dims) == 0 && p.when == nil:
		case len(varying) == 0:
			all = s.appendLeft(all, p, r, "")
		case len(varying) == 1 && len(p.dims) > 1 && !s.rules.Dimensions[varying[0]].Secret:
			d := &s.rules.Dimensions[varying[0]]
			for _, value := range d.Values() {
				call := *r
				call.SetDimension(varying[0], value)
				all = s.appendLeft(all, p, &call, d.Name+"="+value)
			}
		}
	}
	return all
}

// appendLeft appends what r's sender has left of p, if p limits it.
func (s *Set) appendLeft(all []Left, p *policy, r *request.Request, label string) []Left {
	if p.readsTokens { // The route that shows usage has no tokens, but the sender's other requests do.
		anyRoute := *r
		anyRoute.Route = ""
		r = &anyRoute
	}
	uses := p.apply(nil, r, nil)
	s.entitle(uses, r)
	s.keepSentKeys(uses, r)
	for _, u := range uses {
		if u.v.soft {
			continue
		}
		d := s.peek(u, 0, mono.Now())
		if refusal, isActive := u.penalized(mono.Now()); isActive {
			d = refusal
		}
		if p.when != nil && !holds(p.when, r, true) {
			// The condition may hold for the caller's other requests. Its bucket shows that it has.
			_, _, used := u.v.limiter.Counts(u.key)
			if p.Scope == "strict" || p.Scope == "cluster" && (p.Counts() || u.v.limiter.HasOwners()) { // all gateways must agree
				used = d.Left < u.v.Burst
			}
			if !used || len(p.dims) == 0 || !p.when.ReadsRequest() && !slices.ContainsFunc(p.when.Uses(), s.perRequest) {
				continue
			}
		}
		left := Left{Policy: p.Name, For: label, Limit: u.v.Limit, Window: p.window, Remaining: max(0, d.Left), ResetMS: Millis(d.Reset)}
		left.Currency = s.pricer.currency(p.Policy, r.Caller.Plan)
		all = append(all, left)
	}
	return all
}
