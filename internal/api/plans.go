package api

import "weir/config"

// ListPlans shows what is on sale.
var ListPlans = endpoint[None, PlanList](Spec{
	Pattern: "GET /api/v1/plans",
	Role:    Viewer,
	Summary: "List the plans with their fees, prices, limits and numbers of customers",
})

// PlanList has the plans in the order of the file.
type PlanList struct {
	Plans []Plan `json:"plans"`
}

// Plan is a plan's general terms. Conditions and overrides are left out, because they may hold secret values.
type Plan struct {
	Name         string           `json:"name"`
	Customers    int              `json:"customers"`
	Fee          *config.Fee      `json:"fee,omitempty"`
	Prices       []config.Price   `json:"prices,omitempty"`
	Limits       map[string]int64 `json:"limits,omitempty"`        // by policy; -1 is unlimited
	Routes       []string         `json:"routes,omitempty"`        // empty: all
	SpecialTerms bool             `json:"special_terms,omitempty"` // some customers or days have another fee or price
}
