package config

import "slices"

// Plan is what a customer may use, and what that costs.
type Plan struct {
	Name     string               `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Limits   map[string]PlanLimit `yaml:"limits" doc:"limits for this plan, keyed by policy name. Custom limits and the policy's overrides take precedence"`
	Routes   []string             `yaml:"routes" opens:"the plan includes every route" empty:"warn if written" doc:"routes that clients on this plan can use; default: all routes. Routes without 'auth' or with 'usage: true' are always available"`
	Priority string               `yaml:"priority" enum:"critical,high,normal,low" doc:"queue priority, which overrides the route's priority; a policy's priority may raise it"`
	Weight   *int                 `yaml:"weight" min:"1" max:"1000" doc:"queue weight for each customer on this plan; overrides backpressure.queue.default_weight"`

	LatencyTarget Duration `yaml:"latency_target" min:"1ms" max:"10m" sparse:"view" doc:"time within which responses to this plan should begin, which overrides the route's latency_target"`

	Fee            *Fee    `yaml:"fee" doc:"monthly fee, prorated by day"`
	Prices         []Price `yaml:"prices" doc:"usage prices for this plan, which take precedence over the top-level prices"`
	WholeAllowance bool    `yaml:"whole_allowance" sparse:"view" doc:"if true, a customer that joins mid-month gets the full included usage; the fee is still prorated"`
}

// PlanLimit is a plan's numbers for one policy.
type PlanLimit struct {
	Limit int64  `yaml:"limit" required:"true" min:"1" max:"1000000000000000" sized:"true" words:"unlimited=-1,0=-2" doc:"units allowed in each of the policy's windows; 0 refuses every request"`
	Burst *int64 `yaml:"burst" min:"1" max:"1000000000000000" sized:"true" doc:"bucket size; defaults to 'limit', or to the policy's larger burst if the plan doesn't lower the limit. Applies to token_bucket, leaky_bucket and adaptive"`
}

// The limits that are no positive number of units. They stand in PlanLimit.Limit, in the Limit of an Override, and in Numbers.
const (
	Unlimited = -1 // written unlimited
	ZeroLimit = -2 // written 0; the number 0 means that the key was left out
)

// Numbers returns the limit and the burst, which is 0 if the plan names none. See [Policy.Replaced].
func (l PlanLimit) Numbers() Numbers {
	if l.Burst == nil {
		return Numbers{Limit: l.Limit}
	}
	return Numbers{Limit: l.Limit, Burst: *l.Burst}
}

// NeedsBurst reports whether a plan's or a customer's numbers lack a burst that p has a use for.
func (p *Policy) NeedsBurst(n Numbers) bool { return n.Limit > 0 && n.Burst <= 0 && p.bursts() }

// Replaced returns what p makes of a plan's or a customer's numbers: it ignores a burst that it has no use for.
func (p *Policy) Replaced(n Numbers) Numbers {
	if n.Limit < 0 || n.Burst <= 0 || !p.bursts() {
		n.Burst = n.Limit
	}
	return n
}

// QueueBy returns the dimension whose values each get a fair share of a queue, or "". Weights in plans make it the customer.
func (c *Config) QueueBy() string {
	if c.Backpressure != nil && c.Backpressure.Queue.By != "" {
		return c.Backpressure.Queue.By
	}
	if slices.ContainsFunc(c.Plans, func(p Plan) bool { return p.Weight != nil }) {
		return "customer"
	}
	return ""
}
