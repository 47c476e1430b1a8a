package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/base/credential"
	"weir/internal/match/expr"
)

// This file finds where a configuration lets in more than it seems to. Working setups may depend on each of these, so they load.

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
			warnOfScopes(r, path, warn)
			warnOfKeysBesideClaims(r, path, warn)
			c.warnOfRouteIssuers(r, path, warn)
			c.warnOfCallersWithoutPlan(r, path, warn)
		}
	}
	c.warnOfCustomersWithoutPlan(warn)
	c.warnOfSharedNames(warn)
	c.warnOfExposures(warn)
	c.warnOfOldPaths(warn)
	c.warnOfUnlistedValues(warn)
	c.warnOfUnknownNames(warn)
	c.warnOfMissingWeights(warn)
	c.warnOfLiteralParameters(warn)
	c.warnOfUnstrippedPrefixes(warn)
	c.warnOfNegatedFields(warn)
	c.warnOfDirectoryPaths(warn)
	c.warnOfTrustingEveryone(warn)
	c.warnOfForeignSyntax(warn)
	c.warnOfUnspecifiedAddresses(warn)
	c.warnOfQuotasByPath(warn)
	c.warnOfEarlyPlans(warn)
	c.warnOfChosenDimensions(warn)
	for i, text := range c.idlePolicies() {
		if !c.Policies[i].api {
			warn(fmt.Sprintf("policies[%d].dimensions", i), "%s", text)
		}
	}
}

// warnOfQuotasByPath finds the quotas that a client can renew by spelling a path differently.
func (c *Config) warnOfQuotasByPath(warn warnFunc) {
	for i := range c.Policies {
		p := &c.Policies[i]
		isByPath := p.Algorithm == "quota" && slices.Contains(p.Dimensions, "path")
		if isByPath && p.PathSpellings == "auto" && p.Mode != "off" {
			warn(fmt.Sprintf("policies[%d].dimensions", i), "the quota %s counts /a, /A and /a/ separately, so clients "+
				"can multiply their allowance; set `path_spellings: together`, or `path_spellings: apart` if "+
				"your application treats them as different paths", p.Name)
		}
	}
}

// warnOfScopes finds the credentials that pass a route's scopes because they have none.
func warnOfScopes(r *Route, path string, warn warnFunc) {
	unscoped := slices.DeleteFunc(slices.Clone(r.Auth.Require), func(proof string) bool { return proof == "key" || proof == "jwt" })
	if len(r.Auth.Scopes) > 0 && len(unscoped) > 0 && r.Auth.WithoutScopes == "" {
		warn(path+".scopes", "only API keys and JWTs have scopes, so clients using %s bypass the scope check on the "+
			"route %s; set `without_scopes: deny`, or `without_scopes: allow` if that is intended", strings.Join(unscoped, " or "), r.Name)
	}
}

// warnOfKeysBesideClaims finds a route that admits only some JWTs, but every API key.
func warnOfKeysBesideClaims(r *Route, path string, warn warnFunc) {
	a := r.Auth
	restrictsTokens := a.Accepts("jwt") && slices.ContainsFunc(a.JWT.Claims, func(c Claim) bool { return len(c.Values) > 0 })
	if restrictsTokens && a.Accepts("key") && len(a.Scopes) == 0 {
		warn(path+".require", "only JWTs have claims, so any API key bypasses the claims of the route %s; require `scopes` too, "+
			"or give API keys a route of their own", r.Name)
	}
}

// warnOfRouteIssuers finds a route whose claims or scopes any of several issuers can grant.
func (c *Config) warnOfRouteIssuers(r *Route, path string, warn warnFunc) {
	a := r.Auth
	needsClaims := slices.ContainsFunc(a.JWT.Claims, func(claim Claim) bool { return claim.Name != "exp" }) // An expiry grants nothing.
	if !a.Accepts("jwt") || len(a.JWT.Issuers) > 0 || !needsClaims && len(a.Scopes) == 0 {
		return
	}
	issuers := c.tokenIssuers()
	if !slices.ContainsFunc(issuers, func(s Issuer) bool { return s.Issuer != issuers[0].Issuer }) {
		return
	}
	granted := "claims"
	if !needsClaims {
		granted = "scopes"
	}
	names := namesOf(issuers, func(s *Issuer) string { return s.Name })
	warn(path, "any issuer (%s) can grant the %s required by the route %s; list the issuers you trust, as in `jwt: {issuers: [%s]}`",
		firstFew(names.list), granted, r.Name, names.list[0])
}

// warnOfSharedNames finds issuers whose tokens can name the same customer. An issuer without a prefix beside others that have one
// is the operator's own, which may name any customer.
func (c *Config) warnOfSharedNames(warn warnFunc) {
	listed := len(c.AuthSettings().Issuers)
	issuers := c.tokenIssuers()
	inUse := make([]bool, len(issuers))
	for i, s := range issuers {
		if i == listed {
			s.Name = ""
		}
		inUse[i] = slices.ContainsFunc(c.Routes, func(r Route) bool { return c.AcceptsIssuer(r.Auth, s.Name) })
	}
	for i := range listed {
		for j := range issuers {
			comesFirst := j < i || j == listed // the top-level section has no prefix to write
			if s, other := &issuers[i], &issuers[j]; comesFirst && inUse[i] && inUse[j] && s.sharesNamesWith(other) {
				warn(fmt.Sprintf("auth.issuers[%d]", i), "a token from the issuer %s can impersonate a customer of the "+
					"issuer %s and use that customer's plan and usage; set `prefix: %q`, or `shares_customers: true` if that is intended", s.Name, other.Name, s.Name+"/")
				break
			}
		}
	}
}

// sharesNamesWith reports whether two providers can name the same customer, and the file does not say that they may.
func (i *Issuer) sharesNamesWith(other *Issuer) bool {
	if i.Issuer == other.Issuer || i.SharesCustomers || other.SharesCustomers || (i.Prefix == "") != (other.Prefix == "") {
		return false
	}
	return strings.HasPrefix(i.Prefix, other.Prefix) || strings.HasPrefix(other.Prefix, i.Prefix)
}

// planWithout returns the name of a plan that does not include a route, or "".
func (c *Config) planWithout(r *Route) string {
	if r.Auth == nil || r.Usage {
		return ""
	}
	for i := range c.Plans {
		if p := &c.Plans[i]; len(p.Routes) > 0 && !slices.Contains(p.Routes, r.Name) {
			return p.Name
		}
	}
	return ""
}

// warnOfCallersWithoutPlan finds unknown and anonymous clients that may use a route which some plan excludes.
func (c *Config) warnOfCallersWithoutPlan(r *Route, path string, warn warnFunc) {
	plan := c.planWithout(r)
	if plan == "" {
		return
	}
	if r.Auth.admitsUnknown() && r.Auth.DefaultPlan == "" {
		warn(path, "users who are not customers have no plan, so they may use the route %s, which the plan %s "+
			"excludes; set `default_plan: %s`, or `unknown_customer: deny`, to refuse them, or set `default_plan` to a plan that "+
			"lists the route to admit them", r.Name, plan, plan)
	}
	if r.Auth.admitsAnonymous() && r.Auth.AnonymousPlan == "" {
		warn(path, "anonymous clients have no plan, so they may use the route %s, which the plan %s excludes; set "+
			"`anonymous_plan: %s` to refuse them, or set it to a plan that lists the route to admit them", r.Name, plan, plan)
	}
}

func (c *Config) warnOfCustomersWithoutPlan(warn warnFunc) {
	if i := slices.IndexFunc(c.Customers, func(one Customer) bool { return one.Plan == "" }); i >= 0 {
		if text := c.WithoutPlanWarning(); text != "" {
			warn(fmt.Sprintf("customers[%d]", i), "%s", text)
		}
	}
}

// WithoutPlanWarning returns the warning that applies if some customer has no plan. It is "" if such a customer can use no
// route that a plan excludes.
func (c *Config) WithoutPlanWarning() string {
	var open []string
	for i := range c.Routes {
		if r := &c.Routes[i]; c.planWithout(r) != "" && r.Auth.DefaultPlan == "" {
			open = append(open, r.Name)
		}
	}
	if len(open) == 0 {
		return ""
	}
	return fmt.Sprintf("customers without a plan may use routes that plans exclude (%s): give each customer a plan, or "+
		"use default_plan in the `auth` section of those routes", firstFew(open))
}

// warnOfChosenDimensions finds dimensions that say who calls or pays, and that a client can set as it likes.
func (c *Config) warnOfChosenDimensions(warn warnFunc) {
	const advice = "or set `trusted: true` if a proxy in trusted_proxies sets the value"
	if !slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Auth != nil }) { // the file proves nobody, so the value is meant to be believed
		return
	}
	var chosen []string
	for i := range c.Dimensions {
		d, path := &c.Dimensions[i], fmt.Sprintf("dimensions[%d].from", i)
		if !c.isChosenByClient(d, chosen) {
			continue
		}
		isOfCaller := slices.Contains(callerDimensions, d.Name)
		var open []string
		for j := range c.Routes {
			if r := &c.Routes[j]; isOfCaller && !r.Auth.settles(d.Name) {
				open = append(open, r.Name)
			}
		}
		switch {
		case isOfCaller && len(open) == 0:
			continue
		case isOfCaller:
			warn(path, "a client can choose its own %s on routes where no API key determines the value (%s): remove the "+
				"dimension and add `auth` to those routes, %s", d.Name, firstFew(open), advice)
		case c.Usage.Enabled && slices.Contains(c.Usage.By, d.Name):
			warn(path, "usage.by includes %s, so a client can choose which account is billed: bill by customer on routes with `auth`, %s", d.Name, advice)
		}
		chosen = append(chosen, d.Name)
	}
}

// settles reports whether each request that passes has an API key that overrules the file's own dimension. a may be nil.
func (a *RouteAuth) settles(dimension string) bool {
	return dimension == "customer" && a.Accepts("key") && len(a.Require) == 1 && !a.admitsAnonymous()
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
