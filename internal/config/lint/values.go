package lint

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/match/caseless"
	"weir/internal/match/expr"
)

// warnOfUnlistedValues finds limits and prices for a value that a dimension turns into its default.
func (c linter) warnOfUnlistedValues(warn warnFunc) {
	for i := range c.Dimensions {
		d := &c.Dimensions[i]
		if d.Values == nil && !d.Normalize {
			continue
		}
		check := func(owner, source string, kind expr.Kind) {
			isRespelled := func(literal string) bool { return literal != caseless.Normalize(literal) }
			if d.Normalize && slices.ContainsFunc(c.comparedWith(d.Name, source, kind), isRespelled) {
				warn(fmt.Sprintf("dimensions[%d].normalize", i), "the %s compares %s with a value that is not normalized, which never matches: "+
					"write the value in lower case, without spaces around it", owner, d.Name)
				return
			}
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
		for j := range c.Shaping {
			for _, o := range c.Shaping[j].Overrides {
				check("shaping rule "+c.Shaping[j].Name, o.When, expr.Bool)
			}
		}
		for _, p := range c.AllPrices() {
			check("price "+p.Name, p.When, expr.Bool)
		}
	}
}

// unlistedValue returns a string that an expression compares d with, and that d never has.
func (c linter) unlistedValue(d *config.Dimension, source string, kind expr.Kind) (value string, found bool) {
	for _, literal := range c.comparedWith(d.Name, source, kind) {
		if d.Values != nil && literal != d.Default && !slices.Contains(*d.Values, literal) {
			return literal, true
		}
	}
	return "", false
}

// warnOfUnknownNames finds the conditions that name a route or a plan that doesn't exist, as they do after a rename.
func (c linter) warnOfUnknownNames(warn warnFunc) {
	known := map[string]nameSet{}
	if !c.Decides(config.DecideRLS) { // Envoy's calls have routes of their own.
		known["route"] = namesOf(c.Routes, func(r *config.Route) string { return r.Name })
	}
	if slices.Contains(c.CallerDimensions(), "plan") && len(c.Plans) > 0 {
		known["plan"] = namesOf(c.Plans, func(p *config.Plan) string { return p.Name })
	}
	for i := range c.Shaping {
		for j, o := range c.Shaping[i].Overrides {
			for _, kind := range slices.Sorted(maps.Keys(known)) {
				if name := c.unknownName(kind, known[kind], []string{o.When}); name != "" {
					warn(fmt.Sprintf("shaping[%d].overrides[%d].when", i, j), "there is no %s %q, so this never matches: check the name", kind, name)
				}
			}
		}
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		conditions := []string{p.When}
		for _, o := range p.Overrides {
			conditions = append(conditions, o.When)
		}
		for _, kind := range slices.Sorted(maps.Keys(known)) {
			if name := c.unknownName(kind, known[kind], conditions); name != "" && p.Mode != "off" && !p.FromAPI() {
				warn(fmt.Sprintf("policies[%d]", i), "the policy %s compares %s with %q, but there is no such %[2]s: if it was renamed, "+
					"use the new name", p.Name, kind, name)
			}
		}
	}
}

func (c linter) unknownName(dimension string, known nameSet, conditions []string) string {
	for _, source := range conditions {
		for _, name := range c.comparedWith(dimension, source, expr.Bool) {
			if name != "" && !known.has(name) {
				return name
			}
		}
	}
	return ""
}

// comparedWith returns the strings that an expression compares a dimension with.
func (c linter) comparedWith(dimension, source string, kind expr.Kind) []string {
	env := c.ExprEnv()
	if env == nil || !strings.Contains(source, dimension) {
		return nil
	}
	program, err := env.Compile(source, kind)
	if err != nil {
		return nil
	}
	literals, _ := program.Compared(dimension)
	return literals
}
