package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Price says what some usage costs. Amounts stay text, so that no float ever holds them.
type Price struct {
	Name           string          `yaml:"name" json:"name,omitempty" required:"true" doc:"unique name, shown on the invoice"`
	When           string          `yaml:"when" json:"when,omitempty" doc:"CEL condition on the usage.by dimensions that selects who gets this price; default: every customer"`
	Routes         []string        `yaml:"routes" json:"routes,omitempty" doc:"routes that the price applies to; default: all"`
	Policy         string          `yaml:"policy" json:"policy,omitempty" doc:"bills the usage counted by this policy instead of total usage"`
	FormerRoutes   []string        `yaml:"former_routes" json:"former_routes,omitempty" sparse:"hash" doc:"renamed or removed routes whose usage is also billed. If 'routes' is omitted, only these routes are billed"`
	FormerPolicies []string        `yaml:"former_policies" json:"former_policies,omitempty" sparse:"hash" doc:"previous policy names whose usage is also billed. If 'policy' is omitted, only these policies are billed"`
	Measure        string          `yaml:"measure" json:"measure,omitempty" default:"units" enum:"units,requests,successes,bytes_in,bytes_out,input_tokens,cached_tokens,cache_write_tokens,output_tokens" doc:"quantity to bill; 'successes' means requests minus errors. Tokens are counted on routes with 'api'. Cached tokens and cache writes without a price of their own are billed as input_tokens"`
	Unit           string          `yaml:"unit" json:"unit,omitempty" sparse:"view" doc:"name of the quantity on the invoice, such as calls; default: tokens for a price of tokens, and otherwise the measure"`
	Currency       string          `yaml:"currency" json:"currency,omitempty" required:"true" doc:"ISO 4217 currency code, such as EUR"`
	Included       int64           `yaml:"included" json:"included,omitempty" min:"0" doc:"free quantity per customer per month"`
	Price          string          `yaml:"price" json:"price,omitempty" doc:"amount as a decimal number, such as 0.002; an alternative to 'tiers'"`
	Per            int64           `yaml:"per" json:"per,omitempty" default:"1" min:"1" doc:"quantity that the price is quoted for; partial quantities are prorated"`
	Tiers          []Tier          `yaml:"tiers" json:"tiers,omitempty" doc:"graduated price tiers; an alternative to a single price"`
	Overrides      []PriceOverride `yaml:"overrides" json:"overrides,omitempty" doc:"different terms for specific customers or periods. The included quantity and the price (or tiers) each come from the first matching override that sets them"`

	// [Config.AllPrices] sets these from the price's plan.
	Plan           string `json:"plan,omitempty"`
	WholeAllowance bool   `json:"whole_allowance,omitempty"`
}

// The measures that count the tokens of model APIs.
const (
	InputTokens  = "input_tokens"
	CachedTokens = "cached_tokens"
	OutputTokens = "output_tokens"

	CacheWriteTokens = "cache_write_tokens"
)

// CountsTokens reports whether the price bills tokens.
func (p *Price) CountsTokens() bool {
	return slices.Contains([]string{InputTokens, CachedTokens, CacheWriteTokens, OutputTokens}, p.Measure)
}

// isFlat reports whether each unit costs the same, whatever the month's usage. It ignores overrides with a condition,
// because only a request shows whether they apply.
func (p *Price) isFlat() bool {
	for _, o := range p.Overrides {
		if o.When == "" && (len(o.Tiers) > 0 || o.Included != nil && *o.Included > 0) {
			return false
		}
	}
	return len(p.Tiers) == 0 && p.Included == 0
}

// Tier is the price of a part of a month's quantity.
type Tier struct {
	UpTo  int64  `yaml:"up_to" json:"up_to,omitempty" min:"0" doc:"monthly quantity at which the tier ends, counting included usage; omit it in the last tier"`
	Price string `yaml:"price" json:"price,omitempty" required:"true" doc:"amount as a decimal number, such as 0.002"`
}

// PriceOverride replaces the terms of a price.
type PriceOverride struct {
	When     string `yaml:"when" json:"when,omitempty" doc:"CEL condition that selects customers; default: every customer that the price applies to"`
	From     string `yaml:"from" json:"from,omitempty" doc:"when the override starts, in usage.timezone: 2026-12-15, or a full hour such as 2026-12-15T09:00"`
	Until    string `yaml:"until" json:"until,omitempty" doc:"day or hour when the override expires (exclusive)"`
	Included *int64 `yaml:"included" json:"included,omitempty" min:"0" doc:"overrides the included quantity"`
	Price    string `yaml:"price" json:"price,omitempty" doc:"price that replaces the base price or tiers"`
	Tiers    []Tier `yaml:"tiers" json:"tiers,omitempty" doc:"tiers that replace the base price or tiers"`
}

// Fee is what a plan costs each month.
type Fee struct {
	Amount   string `yaml:"amount" json:"amount" required:"true" doc:"amount as a decimal number, such as 49 or 9.90"`
	Currency string `yaml:"currency" json:"currency" required:"true" doc:"ISO 4217 currency code, such as EUR"`

	Overrides []FeeOverride `yaml:"overrides" json:"overrides,omitempty" doc:"different amounts for specific customers or dates; the first match wins"`
}

// FeeOverride replaces the amount of a fee.
type FeeOverride struct {
	When   string `yaml:"when" json:"when,omitempty" doc:"CEL condition on the 'customer' dimension; default: every customer on the plan"`
	From   string `yaml:"from" json:"from,omitempty" doc:"first day of the override, in usage.timezone, such as 2027-02-01"`
	Until  string `yaml:"until" json:"until,omitempty" doc:"day when the override expires (exclusive)"`
	Amount string `yaml:"amount" json:"amount" required:"true" doc:"overrides the fee amount"`
}

// Invoices is what an invoice says besides its amounts.
type Invoices struct {
	Seller  string `yaml:"seller" doc:"your name, address and tax number, on as many lines as you like; at most 4 KiB"`
	Footer  string `yaml:"footer" doc:"text below the total, such as payment terms; at most 4 KiB"`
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
	return time.Time{}, fmt.Errorf("%s is not a valid time: use 2026-12-15, 2026-12-15T09:00 or 2026-12-15T09:00:00Z", quote(text))
}
