package api

import "weir/internal/config"

// ListPlans shows what is on sale.
var ListPlans = endpoint[None, PlanList](Spec{
	Pattern: "GET /api/v1/plans",
	Role:    Viewer,
	Summary: "List the plans with their fees, prices, limits and customer counts",
})

// PlanList has the plans in the order of the file.
type PlanList struct {
	Plans []Plan `json:"plans" doc:"The plans, in the order they appear in the configuration file."`
}

// Plan is a plan's general terms. Conditions and overrides are left out, because they may hold secret values.
type Plan struct {
	Name         string           `json:"name" doc:"The plan's name."`
	Customers    int              `json:"customers" doc:"The number of customers on the plan."`
	Fee          *config.Fee      `json:"fee,omitempty" doc:"The plan's monthly fee, if any."`
	Prices       []config.Price   `json:"prices,omitempty" doc:"The plan's usage prices, without their conditions and overrides."`
	Limits       map[string]int64 `json:"limits,omitempty" doc:"The plan's limits in units, by policy. -1 means unlimited."`
	Routes       []string         `json:"routes,omitempty" doc:"The routes that the plan allows. Omitted if it allows all routes."`
	SpecialTerms bool             `json:"special_terms,omitempty" doc:"Whether the plan's fee or prices are overridden for some customers or dates."`

	LatencyTargetMS float64 `json:"latency_target_ms,omitempty" doc:"The plan's latency target in milliseconds, if any."`
}
