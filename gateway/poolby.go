package gateway

import (
	"slices"

	"weir/config"
	"weir/gateway/request"
	"weir/gateway/verdict"
)

// poolChoice narrows a route's pools by the value of a dimension.
type poolChoice struct {
	dimension int
	byValue   map[string][]Target
	others    []Target // for all other values; may be empty
}

// compilePoolChoice groups the targets of a route with pool_by. The shares of each group add up to 1.
func compilePoolChoice(c *config.Route, targets []Target, rules *request.Rules) *poolChoice {
	choice := &poolChoice{dimension: rules.Index(c.PoolBy), byValue: map[string][]Target{}}
	for _, t := range targets {
		part := c.Split[slices.IndexFunc(c.Split, func(s config.Split) bool { return s.Pool == t.Pool.Name })]
		if part.For == nil {
			choice.others = append(choice.others, t)
			continue
		}
		for _, value := range *part.For {
			choice.byValue[value] = append(choice.byValue[value], t)
		}
	}
	rescale(choice.others)
	for _, group := range choice.byValue {
		rescale(group)
	}
	return choice
}

func rescale(group []Target) {
	sum := 0.0
	for _, t := range group {
		sum += t.Share
	}
	for i := range group {
		group[i].Share /= sum
	}
}

// TargetsFor returns the pools that may get a request. The caller must not change them.
func (r *Route) TargetsFor(req *request.Request) []Target {
	if r.Conf.Sticky != "" {
		return r.stick(req, r.group(req))
	}
	return r.group(req)
}

// group returns the pools that pool_by leaves for a request.
func (r *Route) group(req *request.Request) []Target {
	if r.choice == nil {
		return r.Targets
	}
	value, _ := req.Dimension(r.choice.dimension)
	if group, ok := r.choice.byValue[value]; ok {
		return group
	}
	if r.choice.others == nil && req.Caller.Proof == request.Preflight { // it has neither a caller nor a body
		return r.Targets
	}
	return r.choice.others
}

// RequirePool refuses a request for which pool_by finds no pool.
func (r *Route) RequirePool(req *request.Request) verdict.Verdict {
	if r.choice == nil || len(r.group(req)) > 0 {
		return verdict.Verdict{}
	}
	return verdict.Verdict{Reason: verdict.NoRoute, Detail: "the route has no pool for this " + r.Conf.PoolBy}
}
