package config

import (
	"slices"
	"strings"
)

// IsFromGateway reports whether the priority is the one that another weir has sent. Only trusted proxies may give that.
func (p *Priority) IsFromGateway() bool { return strings.EqualFold(p.From, "header:weir-priority") }

// MayHaveLatencyTarget reports whether a request on r can have a latency target, from the route or from a plan.
func (c *Config) MayHaveLatencyTarget(r *Route) bool {
	return r.LatencyTarget > 0 || slices.ContainsFunc(c.Plans, func(p Plan) bool { return p.LatencyTarget > 0 })
}
