package config

import (
	"fmt"
	"strings"
	"time"
)

// Price says what some usage costs. Amounts stay text, so that no float ever holds them.
type Price struct {
	Name           string          `yaml:"name" json:"name,omitempty" required:"true" doc:"unique; shown on the invoice"`
	When           string          `yaml:"when" json:"when,omitempty" doc:"for whom: CEL over the dimensions of usage.by; default every customer"`
	Routes         []string        `yaml:"routes" json:"routes,omitempty" doc:"the routes that it prices; default all"`
	Policy         string          `yaml:"policy" json:"policy,omitempty" doc:"prices what this policy counted, instead of the totals"`
	FormerRoutes   []string        `yaml:"former_routes" json:"former_routes,omitempty" sparse:"hash" doc:"routes that were renamed or removed; it prices their usage too. Without routes, it prices only these"`
	FormerPolicies []string        `yaml:"former_policies" json:"former_policies,omitempty" sparse:"hash" doc:"earlier names of policy; it prices what they counted too. Without policy, it prices only these"`
	Measure        string          `yaml:"measure" json:"measure,omitempty" default:"units" enum:"units,requests,successes,bytes_in,bytes_out" doc:"what is priced; successes are requests less errors"`
	Currency       string          `yaml:"currency" json:"currency,omitempty" required:"true" doc:"ISO 4217 code, such as EUR"`
	Included       int64           `yaml:"included" json:"included,omitempty" min:"0" doc:"free each month, for each customer"`
	Price          string          `yaml:"price" json:"price,omitempty" doc:"a decimal such as 0.002; or use tiers"`
	Per            int64           `yaml:"per" json:"per,omitempty" default:"1" min:"1" doc:"the quantity that prices are quoted for; a part of it costs its share"`
	Tiers          []Tier          `yaml:"tiers" json:"tiers,omitempty" doc:"graduated prices, instead of price"`
	Overrides      []PriceOverride `yaml:"overrides" json:"overrides,omitempty" doc:"other terms for some customers or times. The first match that sets included decides it, and likewise the price or tiers"`

	// [Config.AllPrices] sets these from the price's plan.
	Plan           string `json:"plan,omitempty"`
	WholeAllowance bool   `json:"whole_allowance,omitempty"`
}

// Tier is the price of a part of a month's quantity.
type Tier struct {
	UpTo  int64  `yaml:"up_to" json:"up_to,omitempty" min:"0" doc:"the month's quantity at which the tier ends, counting what is included; the last tier has none"`
	Price string `yaml:"price" json:"price,omitempty" required:"true" doc:"a decimal such as 0.002"`
}

// PriceOverride replaces the terms of a price.
type PriceOverride struct {
	When     string `yaml:"when" json:"when,omitempty" doc:"for whom; default every customer of the price"`
	From     string `yaml:"from" json:"from,omitempty" doc:"when it begins, in usage.timezone: 2026-12-15, or a full hour such as 2026-12-15T09:00"`
	Until    string `yaml:"until" json:"until,omitempty" doc:"the first day or hour without it"`
	Included *int64 `yaml:"included" json:"included,omitempty" min:"0" doc:"instead of the price's"`
	Price    string `yaml:"price" json:"price,omitempty" doc:"instead of the price's own price or tiers"`
	Tiers    []Tier `yaml:"tiers" json:"tiers,omitempty" doc:"instead of the price's own price or tiers"`
}

// Fee is what a plan costs each month.
type Fee struct {
	Amount   string `yaml:"amount" json:"amount" required:"true" doc:"a decimal such as 49 or 9.90"`
	Currency string `yaml:"currency" json:"currency" required:"true" doc:"ISO 4217 code, such as EUR"`

	Overrides []FeeOverride `yaml:"overrides" json:"overrides,omitempty" doc:"another amount for some customers or days; the first match wins"`
}

// FeeOverride replaces the amount of a fee.
type FeeOverride struct {
	When   string `yaml:"when" json:"when,omitempty" doc:"for whom: CEL over customer; default every customer of the plan"`
	From   string `yaml:"from" json:"from,omitempty" doc:"its first day, in usage.timezone, such as 2027-02-01"`
	Until  string `yaml:"until" json:"until,omitempty" doc:"the first day without it"`
	Amount string `yaml:"amount" json:"amount" required:"true" doc:"instead of the fee's"`
}

// Invoices is what an invoice says besides its amounts.
type Invoices struct {
	Seller  string `yaml:"seller" doc:"your name, address and tax number, on as many lines as you like; at most 4 KiB"`
	Footer  string `yaml:"footer" doc:"text below the total, such as terms of payment; at most 4 KiB"`
	DueDays int    `yaml:"due_days" sparse:"view" default:"30" min:"0" max:"365" doc:"an invoice is due this many days after its month is closed"`
}

// MinorUnits returns how many decimals the amounts of a currency have (ISO 4217).
func MinorUnits(currency string) int {
	switch currency {
	case "BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW", "PYG", "RWF", "UGX", "UYI", "VND", "VUV", "XAF", "XOF", "XPF":
		return 0
	case "BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND":
		return 3
	case "CLF", "UYW":
		return 4
	}
	return 2
}

// ParseTime reads a month, a day or a time of day in zone, or a time with its own offset.
// If the clocks repeat the time, it returns the first. If they skip it, it returns the moment at which they do.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.In(zone), nil
		}
	}
	for _, layout := range []string{"2006-01", time.DateOnly, "2006-01-02T15", "2006-01-02T15:04", "2006-01-02T15:04:05"} {
		wall, err := time.Parse(layout, strings.Replace(text, " ", "T", 1))
		if err != nil {
			continue
		}
		for t := wall.Add(-15 * time.Hour).In(zone); ; t = t.Add(15 * time.Minute) { // offsets are quarters of an hour, up to +14:00
			if _, offset := t.Zone(); t.Unix()+int64(offset) >= wall.Unix() {
				return t, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("%s is not a time: write 2026-12-15, 2026-12-15T09:00 or 2026-12-15T09:00:00Z", quote(text))
}
