package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/base/credential"
	"weir/internal/config/faulttext"
	"weir/internal/match/expr"
)

// This file finds where a configuration lets in more than it seems to, although no guard is skipped.

// AccessWarnings returns those of [Config.Warnings] that say where more requests pass than the configuration suggests, or
// where requests go to the wrong place.
func (c *Config) AccessWarnings() Faults {
	c.source.hiddenRoutesOnce.Do(func() {
		c.source.hiddenRoutes = append(c.collectWarnings(c.warnOfHiddenRoutes), c.collectWarnings(c.warnOfShadowedFiles)...)
	})
	all := append(c.collectWarnings(c.warnOfAccess), c.source.hiddenRoutes...)
	for i, text := range c.idlePolicies() {
		if p := &c.Policies[i]; p.api {
			all = append(all, Fault{File: "policy " + p.Name, Message: text})
		}
	}
	return append(all, c.DrainWarnings()...)
}

func (c *Config) warnOfAccess(warn warnFunc) {
	for _, path := range slices.Sorted(maps.Keys(c.source.emptyGuards)) {
		warn(path, "%s", c.source.emptyGuards[path])
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		c.warnOfPoolPlans(r, fmt.Sprintf("routes[%d]", i), warn)
		if r.Auth != nil {
			path := fmt.Sprintf("routes[%d].auth", i)
			c.warnOfRouteIssuers(r, path, warn)
			if r.Auth.Optional {
				c.findCallersWithoutRights(r, path, warn)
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
		if !c.Policies[i].api {
			warn(fmt.Sprintf("policies[%d].dimensions", i), "%s", text)
		}
	}
}

// warnOfRouteIssuers finds a route that needs a claim with any value, which any of several issuers can grant.
func (c *Config) warnOfRouteIssuers(r *Route, path string, warn warnFunc) {
	grantsAccess := func(claim Claim) bool { return claim.Name != "exp" }
	if slices.ContainsFunc(r.Auth.JWT.Claims, grantsAccess) {
		c.findUnlistedIssuers(r, path, "claims", warn)
	}
}

// warnOfChosenDimensions finds dimensions that say who calls or pays, and that a client can set as it likes.
func (c *Config) warnOfChosenDimensions(warn warnFunc) {
	const advice = "or set `trusted: true` if a proxy in trusted_proxies sets the value"
	if !slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Auth != nil }) { // the file proves nobody, so the value is meant to be believed
		return
	}
	chosen := c.chosenDimensions()
	for i := range c.Dimensions {
		d, path := &c.Dimensions[i], fmt.Sprintf("dimensions[%d].from", i)
		isOfCaller := slices.Contains(callerDimensions, d.Name)
		isPayer := c.Usage.Enabled && slices.Contains(c.Usage.By, d.Name)
		if !slices.Contains(chosen, d.Name) || (!isOfCaller && !isPayer) {
			continue
		}
		if _, isDeclared := c.source.locate(fmt.Sprintf("dimensions[%d].trusted", i)); isDeclared {
			continue
		}
		if isOfCaller {
			warn(path, "a client can choose its own %s on routes where no API key determines the value (%s): remove the "+
				"dimension and add `auth` to those routes, %s", d.Name, faulttext.FirstFew(c.routesThatBelieve(d.Name)), advice)
		} else {
			warn(path, "usage.by includes %s, so a client can choose which account is billed: bill by customer on routes with `auth`, %s", d.Name, advice)
		}
	}
}

// chosenDimensions returns the file's dimensions to which a client can give another client's value, on some route.
func (c *Config) chosenDimensions() (chosen []string) {
	for i := range c.Dimensions {
		if d := &c.Dimensions[i]; c.isChosenByClient(d, chosen) && len(c.routesThatBelieve(d.Name)) > 0 {
			chosen = append(chosen, d.Name)
		}
	}
	return chosen
}

// routesThatBelieve names the routes on which no API key overrules the file's own dimension.
func (c *Config) routesThatBelieve(dimension string) (names []string) {
	for i := range c.Routes {
		if r := &c.Routes[i]; !r.Auth.settles(dimension) {
			names = append(names, r.Name)
		}
	}
	return names
}

// settles reports whether each request that passes has an API key that overrules the file's own dimension. a may be nil.
func (a *RouteAuth) settles(dimension string) bool {
	return dimension == "customer" && a.acceptsOnlyKeys()
}

// isChosenByClient reports whether a client can give a dimension another client's value. It can't with a credential, which it
// would have to know. chosen names the earlier dimensions for which that is true.
func (c *Config) isChosenByClient(d *Dimension, chosen []string) bool {
	if sources := d.Sources(); len(sources) > 1 {
		return slices.ContainsFunc(sources, func(source string) bool {
			single := *d
			single.From = source
			return c.isChosenByClient(&single, chosen)
		})
	}
	kind, arg, _ := strings.Cut(d.From, ":")
	arg = strings.TrimSpace(arg)
	isGuessable := func(name string) bool {
		return slices.Contains(callerDimensions, d.Name) || !credential.Named(name) && !credential.Named(d.Name) || d.Public
	}
	switch {
	case d.Trusted:
	case kind == "header" || kind == "query" || kind == "cookie":
		return isGuessable(arg)
	case kind == "json" || kind == "form": // beside the customer, it only itemizes usage
		return slices.Contains(callerDimensions, d.Name) || len(c.Usage.By) == 1
	case kind == "expr":
		return slices.ContainsFunc(fieldsIn(arg), isGuessable) || c.firstRead(arg, expr.String, chosen) != ""
	}
	return false
}
