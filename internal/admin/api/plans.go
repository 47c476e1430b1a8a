package api

import (
	"time"

	"weir/internal/config"
)

// ListPlans shows what is on sale.
var ListPlans = endpoint[None, PlanList](Spec{
	Pattern: "GET /api/v1/plans",
	Role:    Viewer,
	Summary: "List the plans with their fees, prices, limits and customer counts",
})

// PlanList has the plans in the order of the file.
type PlanList struct {
	Plans []Plan `json:"plans" doc:"The plans, in the order they appear in the configuration file."`

	Currencies map[string]string `json:"currencies,omitempty" doc:"The same as a plan's currencies, for customers without a plan."`
}

// Plan is a plan's general terms today. Conditions are left out, because they may hold secret values.
type Plan struct {
	Name         string           `json:"name" doc:"The plan's name."`
	Customers    int              `json:"customers" doc:"The number of customers on the plan."`
	Fee          *config.Fee      `json:"fee,omitempty" doc:"The plan's current monthly fee, if any, with the overrides that apply to all customers."`
	Prices       []config.Price   `json:"prices,omitempty" doc:"The plan's current usage prices, with the overrides that apply to all customers. Prices with a condition are omitted."`
	Limits       map[string]int64 `json:"limits,omitempty" doc:"The plan's limits in units, by policy. -1 means unlimited."`
	Routes       []string         `json:"routes,omitempty" doc:"The routes that the plan allows. Omitted if it allows all routes."`
	SpecialTerms bool             `json:"special_terms,omitempty" doc:"Whether the plan's fee or prices are overridden for some customers or dates."`

	LatencyTargetMS float64 `json:"latency_target_ms,omitempty" doc:"The plan's latency target in milliseconds, if any."`

	NextFee    *FeeChange        `json:"next_fee,omitempty" doc:"The next change of the fee for all customers, if one is scheduled."`
	Currencies map[string]string `json:"currencies,omitempty" doc:"The currency of each quota that charges prices, by policy. Its units are millionths of that currency."`
}

// FeeChange is a fee that begins later.
type FeeChange struct {
	From   time.Time `json:"from" doc:"When the amount takes effect."`
	Amount string    `json:"amount" doc:"The monthly fee from then on, as a decimal string."`
}
