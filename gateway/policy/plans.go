package policy

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/config"
)

// plan is a compiled config.Plan.
type plan struct {
	limits   map[string]config.Numbers // by policy
	routes   map[string]bool           // nil: all
	priority request.Priority
	weight   uint16 // 0: the queue's default
	refusal  string // on another route

	latencyTarget time.Duration // 0: the route's
}

func (s *Set) compilePlans() {
	s.plans = make(map[string]*plan, len(s.conf.Plans))
	for i := range s.conf.Plans {
		c := &s.conf.Plans[i]
		p := &plan{
			limits:   make(map[string]config.Numbers, len(c.Limits)),
			priority: request.ParsePriority(c.Priority),
			refusal:  "the plan " + c.Name + " does not include this route",

			latencyTarget: c.LatencyTarget,
		}
		for policy, limit := range c.Limits {
			p.limits[policy] = limit.Numbers()
		}
		if len(c.Routes) > 0 {
			p.routes = map[string]bool{}
		}
		for _, route := range c.Routes {
			p.routes[route] = true
		}
		if c.Weight != nil {
			p.weight = uint16(*c.Weight)
		}
		s.plans[c.Name] = p
	}
	s.customerDim = -1
	if slices.Contains(s.conf.CallerDimensions(), "customer") || s.rules.TrustsCustomer() {
		s.customerDim = s.rules.Index("customer")
	}
}

// ApplyPlan refuses a request whose plan does not include its route, and otherwise gives it the plan's priority, weight and
// latency target. Every plan includes the routes that show a caller's usage, and one that the configuration lacks includes no others. route is nil if
// none asks for proof.
func (s *Set) ApplyPlan(r *request.Request, route *config.Route) verdict.Verdict {
	if r.Caller.Plan == "" {
		return verdict.Verdict{}
	}
	p, showsUsage := s.plans[r.Caller.Plan], route != nil && route.Usage
	switch {
	case p == nil && showsUsage:
		return verdict.Verdict{}
	case p == nil:
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: "the customer's plan no longer exists"}
	case p.routes != nil && route != nil && !p.routes[route.Name] && !showsUsage:
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: p.refusal}
	}
	if p.priority != request.Unspecified {
		r.Priority = p.priority
	}
	r.Weight = p.weight
	r.LatencyTarget = cmp.Or(p.latencyTarget, r.LatencyTarget)
	return verdict.Verdict{}
}

// MissingPlans returns how many customers have each plan that the configuration lacks. They are refused.
func (s *Set) MissingPlans() map[string]int {
	missing := s.registry.Customers.Plans()
	maps.DeleteFunc(missing, func(name string, n int) bool { return name == "" || n == 0 || s.plans[name] != nil })
	return missing
}

// IdleLimit is a plan's limit for a policy that does not exist.
type IdleLimit struct{ Plan, Policy string }

// IdleLimits returns the limits of plans that name no policy of the file or the control store, sorted.
func (s *Set) IdleLimits() (all []IdleLimit) {
	for name, p := range s.plans {
		for policy := range p.limits {
			if s.byName[policy] == nil {
				all = append(all, IdleLimit{Plan: name, Policy: policy})
			}
		}
	}
	slices.SortFunc(all, func(a, b IdleLimit) int { return cmp.Or(cmp.Compare(a.Plan, b.Plan), cmp.Compare(a.Policy, b.Policy)) })
	return all
}
