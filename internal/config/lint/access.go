package lint

import (
	"fmt"
	"maps"
	"slices"

	"weir/internal/config"
	"weir/internal/config/faulttext"
)

// This file finds where a configuration lets in more than it seems to, although no guard is skipped.

// AccessWarnings returns those of [Warnings] that say where more requests pass than the configuration suggests, or
// where requests go to the wrong place.
func AccessWarnings(conf *config.Config) config.Faults {
	c := linter{conf}
	hidden := c.WarningCache().Get(func() config.Faults {
		return append(c.CollectWarnings(c.warnOfHiddenRoutes), c.CollectWarnings(c.warnOfShadowedFiles)...)
	})
	all := append(c.CollectWarnings(c.warnOfAccess), hidden...)
	for i, text := range c.idlePolicies() {
		if p := &c.Policies[i]; p.FromAPI() {
			all = append(all, config.Fault{File: "policy " + p.Name, Message: text})
		}
	}
	return append(all, DrainWarnings(c.Config)...)
}

func (c linter) warnOfAccess(warn warnFunc) {
	for _, path := range slices.Sorted(maps.Keys(c.Notes().EmptyGuards)) {
		warn(path, "%s", c.Notes().EmptyGuards[path])
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		c.warnOfPoolPlans(r, fmt.Sprintf("routes[%d]", i), warn)
		if r.Auth != nil {
			path := fmt.Sprintf("routes[%d].auth", i)
			c.warnOfRouteIssuers(r, path, warn)
			if r.Auth.Optional {
				c.FindCallersWithoutRights(r, path, warn)
			}
		}
	}
	c.warnOfSkippedLimits(warn)
	c.warnOfOldPaths(warn)
	c.warnOfUnlistedValues(warn)
	c.warnOfUnknownNames(warn)
	c.warnOfMissingWeights(warn)
	c.warnOfLiteralParameters(warn)
	c.warnOfUnstrippedPrefixes(warn)
	c.warnOfDirectoryPaths(warn)
	c.warnOfTrustingEveryone(warn)
	c.warnOfForeignSyntax(warn)
	c.warnOfUnspecifiedAddresses(warn)
	c.warnOfEarlyPlans(warn)
	c.warnOfChosenDimensions(warn)
	for i, text := range c.idlePolicies() {
		if !c.Policies[i].FromAPI() {
			warn(fmt.Sprintf("policies[%d].dimensions", i), "%s", text)
		}
	}
}

// warnOfRouteIssuers finds a route that needs a claim with any value, which any of several issuers can grant.
func (c linter) warnOfRouteIssuers(r *config.Route, path string, warn warnFunc) {
	grantsAccess := func(claim config.Claim) bool { return claim.Name != "exp" }
	if slices.ContainsFunc(r.Auth.JWT.Claims, grantsAccess) {
		c.FindUnlistedIssuers(r, path, "claims", warn)
	}
}

// warnOfChosenDimensions finds dimensions that say who calls or pays, and that a client can set as it likes.
func (c linter) warnOfChosenDimensions(warn warnFunc) {
	const advice = "or set `trusted: true` if a proxy in trusted_proxies sets the value"
	if !slices.ContainsFunc(c.Routes, func(r config.Route) bool { return r.Auth != nil }) { // the file proves nobody, so the value is meant to be believed
		return
	}
	chosen := c.ChosenDimensions()
	for i := range c.Dimensions {
		d, path := &c.Dimensions[i], fmt.Sprintf("dimensions[%d].from", i)
		isOfCaller := slices.Contains(config.CallerDimensions, d.Name)
		isPayer := c.Usage.Enabled && slices.Contains(c.Usage.By, d.Name)
		if !slices.Contains(chosen, d.Name) || (!isOfCaller && !isPayer) {
			continue
		}
		if _, isDeclared := c.Locate(fmt.Sprintf("dimensions[%d].trusted", i)); isDeclared {
			continue
		}
		if isOfCaller {
			warn(path, "a client can choose its own %s on routes where no API key determines the value (%s): remove the "+
				"dimension and add `auth` to those routes, %s", d.Name, faulttext.FirstFew(c.RoutesThatBelieve(d.Name)), advice)
		} else {
			warn(path, "usage.by includes %s, so a client can choose which account is billed: bill by customer on routes with `auth`, %s", d.Name, advice)
		}
	}
}
