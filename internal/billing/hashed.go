package billing

import (
	"fmt"
	"slices"

	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// withHashes returns prices whose conditions name hashed payers by their hashes. A clear value may be an API key,
// so no document has one. Such prices also keep their meaning if usage.hash_key changes.
func withHashes(prices []config.Price, s report.Schema) ([]config.Price, error) {
	const probe = "probe"
	dimensions, err := invoice.Dimensions(s.By, prices)
	if err != nil {
		return nil, err
	}
	hashed := slices.DeleteFunc(slices.Clone(dimensions), func(name string) bool { return s.Stored(name, probe) == probe })
	if len(hashed) == 0 {
		return prices, nil
	}
	env, err := expr.NewEnv(dimensions)
	if err != nil {
		return nil, err
	}
	replace := func(when *string) error {
		if *when == "" {
			return nil
		}
		program, err := env.Compile(*when, expr.Bool)
		if err == nil {
			*when, err = program.ReplaceCompared(hashed, s.Stored)
		}
		return err
	}
	prices = slices.Clone(prices)
	for i := range prices {
		p := &prices[i]
		p.Overrides = slices.Clone(p.Overrides)
		err := replace(&p.When)
		for j := 0; j < len(p.Overrides) && err == nil; j++ {
			err = replace(&p.Overrides[j].When)
		}
		if err != nil {
			return nil, fmt.Errorf("hashing the billing accounts for the price %s: %w", p.Name, err)
		}
	}
	return prices, nil
}

// forStoredPrices returns the schema for prices from withHashes.
func forStoredPrices(s report.Schema) report.Schema {
	s.Stored = usage.NewScheme(s.By, nil, "").Stored
	return s
}

// hashing is equal for schemas that make the same of prices in withHashes.
func hashing(s report.Schema) (probes string) {
	for _, name := range s.By {
		probes += name + "=" + s.Stored(name, "probe") + "\t"
	}
	return probes
}
