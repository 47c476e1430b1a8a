package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/expr"
)

// warnOfUnlistedValues finds limits and prices for a value that a dimension turns into its default.
func (c *Config) warnOfUnlistedValues(warn warnFunc) {
	for i := range c.Dimensions {
		d := &c.Dimensions[i]
		if d.Values == nil {
			continue
		}
		check := func(owner, source string, kind expr.Kind) {
			if value, found := c.unlistedValue(d, source, kind); found {
				warn(fmt.Sprintf("dimensions[%d].values", i), "the %s compares %s with %q, which never matches: add this value to the dimension's `values` list",
					owner, d.Name, value)
			}
		}
		for j := range c.Policies {
			p := &c.Policies[j]
			check("policy "+p.Name, p.When, expr.Bool)
			check("policy "+p.Name, p.Cost, expr.Int)
			for _, o := range p.Overrides {
				check("policy "+p.Name, o.When, expr.Bool)
			}
		}
		for _, p := range c.AllPrices() {
			check("price "+p.Name, p.When, expr.Bool)
		}
	}
}

// unlistedValue returns a string that an expression compares d with, and that d never has.
func (c *Config) unlistedValue(d *Dimension, source string, kind expr.Kind) (value string, found bool) {
	env := c.known.exprs.env
	if env == nil || !strings.Contains(source, d.Name) {
		return "", false
	}
	program, err := env.Compile(source, kind)
	if err != nil {
		return "", false
	}
	literals, _ := program.Compared(d.Name)
	for _, literal := range literals {
		if literal != d.Default && !slices.Contains(*d.Values, literal) {
			return literal, true
		}
	}
	return "", false
}
