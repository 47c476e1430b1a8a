package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Price says what some usage costs. Amounts stay text, so that no float ever holds them.
type Price struct {
	Name      string          `yaml:"name" required:"true" doc:"unique; shown on the invoice"`
	When      string          `yaml:"when" doc:"for whom: CEL over the dimensions of usage.by; default every payer"`
	Routes    []string        `yaml:"routes" doc:"the routes that it prices; default all"`
	Policy    string          `yaml:"policy" doc:"prices what this policy counted, instead of the totals"`
	Measure   string          `yaml:"measure" default:"units" enum:"units,requests,successes,bytes_in,bytes_out" doc:"what is priced; successes are requests less errors"`
	Currency  string          `yaml:"currency" required:"true" doc:"ISO 4217 code, such as EUR"`
	Included  int64           `yaml:"included" min:"0" doc:"free each month, for each payer"`
	Price     string          `yaml:"price" doc:"a decimal such as 0.002; or use tiers"`
	Per       int64           `yaml:"per" default:"1" min:"1" doc:"the quantity that prices are quoted for; a part of it costs its share"`
	Tiers     []Tier          `yaml:"tiers" doc:"graduated prices, instead of price"`
	Overrides []PriceOverride `yaml:"overrides" doc:"other terms for some payers or times. The first match that sets included decides it, and likewise the price or tiers"`
}

// Tier is the price of a part of a month's quantity.
type Tier struct {
	UpTo  int64  `yaml:"up_to" min:"0" doc:"the month's quantity at which the tier ends, counting what is included; the last tier has none"`
	Price string `yaml:"price" required:"true" doc:"a decimal such as 0.002"`
}

// PriceOverride replaces the terms of a price.
type PriceOverride struct {
	When     string `yaml:"when" doc:"for whom; default every payer of the price"`
	From     string `yaml:"from" doc:"when it begins, in usage.timezone: 2026-12-15, or a full hour such as 2026-12-15T09:00"`
	Until    string `yaml:"until" doc:"the first day or hour without it"`
	Included *int64 `yaml:"included" min:"0" doc:"instead of the price's"`
	Price    string `yaml:"price" doc:"instead of the price's own price or tiers"`
	Tiers    []Tier `yaml:"tiers" doc:"instead of the price's own price or tiers"`
}

// MinorUnits returns how many decimals the amounts of a currency have (ISO 4217).
func MinorUnits(currency string) int {
	for decimals, codes := range map[int]string{
		0: "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
		3: "BHD IQD JOD KWD LYD OMR TND",
		4: "CLF UYW",
	} {
		if slices.Contains(strings.Fields(codes), currency) {
			return decimals
		}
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
