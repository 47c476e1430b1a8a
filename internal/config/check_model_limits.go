package config

import (
	"fmt"
	"slices"

	"weir/internal/match/expr"
)

// This file refuses a limit for each model that a call can skip by naming no model. Servers such as vLLM then use their own
// default model. Only the operator knows which one that is.

const modelSource = "json:model"

func (k *checker) checkModelLimits() {
	for i := range k.c.Dimensions {
		d := &k.c.Dimensions[i]
		if d.Default != "" || !slices.Contains(d.Sources(), modelSource) {
			continue
		}
		if p := k.c.policySkippedWithout(d.Name); p != nil {
			k.fault(fmt.Sprintf("dimensions[%d]", i), "a call that names no model skips the policy %s, and servers such as vLLM still "+
				"serve it; add `default: other` to the dimension, or your server's default model in place of other, "+
				"which resets the counts of its policies. If skipping is intended, add `when: %s != \"\"` to the policy", p.Name, d.Name)
		}
	}
}

// policySkippedWithout returns an enforced policy that a model call skips if it lacks a dimension, or nil.
// A policy whose condition asks for the dimension doesn't count.
func (c *Config) policySkippedWithout(dimension string) *Policy {
	for i := range c.Policies {
		p := &c.Policies[i]
		if !p.MayEnforce() || p.ByDescriptor() || !slices.Contains(p.Dimensions, dimension) {
			continue
		}
		isSkippedOn := func(r Route) bool {
			isCovered := len(p.Routes) == 0 || slices.Contains(p.Routes, r.Name)
			return isCovered && r.API != "" && r.servesWithout(dimension)
		}
		if slices.ContainsFunc(c.Routes, isSkippedOn) && !expr.RequiresValue(c.known.exprs.env, p.When, dimension) {
			return p
		}
	}
	return nil
}

// servesWithout reports whether the route has a pool for a request that lacks a dimension.
func (r *Route) servesWithout(dimension string) bool {
	isCatchAll := func(s Split) bool { return s.For == nil }
	return r.PoolBy != dimension || slices.ContainsFunc(r.Split, isCatchAll)
}
