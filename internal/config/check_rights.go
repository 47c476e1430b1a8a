package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/config/faulttext"
)

// This file refuses settings under which a caller without rights gets further than one with too few.

func (k *checker) checkRights() {
	c := k.c
	for i, s := range c.AuthSettings().Issuers {
		hasPublicKeys := s.Discovers() || s.JWKSURL+s.JWKSFile != ""
		k.checkAudience(fmt.Sprintf("auth.issuers[%d]", i), s.Audience, s.AnyAudience, hasPublicKeys)
	}
	k.checkAudience("jwt", c.JWT.Audience, c.JWT.AnyAudience, c.JWT.JWKSURL+c.JWT.JWKSFile != "")
	k.checkSharedNames()
	for i := range c.Routes {
		r, path := &c.Routes[i], fmt.Sprintf("routes[%d].auth", i)
		if r.Auth == nil {
			continue
		}
		k.checkRouteIssuers(r, path)
		if !r.Auth.Optional {
			c.FindCallersWithoutRights(r, path, k.fault)
		}
	}
	k.checkCustomersHavePlans()
}

// checkAudience requires an audience with public keys, because a provider signs the tokens for all APIs with the same keys.
func (k *checker) checkAudience(path, audience string, acceptsAny, hasPublicKeys bool) {
	switch {
	case audience != "" && acceptsAny:
		k.fault(path+".any_audience", "contradicts `audience`: remove one of them")
	case audience == "" && !acceptsAny && hasPublicKeys:
		k.fault(path+".audience", "is missing, so tokens that were issued for other APIs are accepted too; set `audience` to this "+
			"API's identifier, or set `any_audience: true` if that is intended")
	}
}

// checkSharedNames refuses issuers whose tokens can name the same customer. An issuer without a prefix beside others that have
// one is the operator's own, which may name any customer.
func (k *checker) checkSharedNames() {
	c := k.c
	listed := len(c.AuthSettings().Issuers)
	issuers := c.tokenIssuers()
	inUse := make([]bool, len(issuers))
	for i, s := range issuers {
		if i == listed {
			s.Name = ""
		}
		// One team's generated route must not make the whole file invalid.
		inUse[i] = c.HasGeneratedRoutes || slices.ContainsFunc(c.Routes, func(r Route) bool { return c.AcceptsIssuer(r.Auth, s.Name) })
	}
	for i := range listed {
		for j := range issuers {
			comesFirst := j < i || j == listed // The top-level section has no prefix to write.
			if s, other := &issuers[i], &issuers[j]; comesFirst && inUse[i] && inUse[j] && s.sharesNamesWith(other) {
				k.fault(fmt.Sprintf("auth.issuers[%d]", i), "a token from the issuer %s can impersonate a customer of the issuer %s and "+
					"use that customer's plan and usage; set `prefix: %q`, or `shares_customers: true` if that is intended",
					s.Name, other.Name, s.Name+"/")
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

// checkRouteIssuers refuses a route whose scopes or claim values any of several issuers can grant.
func (k *checker) checkRouteIssuers(r *Route, path string) {
	switch {
	case r.Auth.JWT.listsValues():
		k.c.FindUnlistedIssuers(r, path+".jwt.issuers", "claims", k.fault)
	case len(r.Auth.Scopes) > 0:
		k.c.FindUnlistedIssuers(r, path+".jwt.issuers", "scopes", k.fault)
	}
}

// FindUnlistedIssuers reports a route that takes the tokens of several providers without listing them.
func (c *Config) FindUnlistedIssuers(r *Route, path, granted string, report warnFunc) {
	issuers := c.tokenIssuers()
	areSeveral := slices.ContainsFunc(issuers, func(s Issuer) bool { return s.Issuer != issuers[0].Issuer })
	if !areSeveral || !r.Auth.Accepts("jwt") || len(r.Auth.JWT.Issuers) > 0 {
		return
	}
	names := namesOf(issuers, func(s *Issuer) string { return s.Name })
	report(path, "any issuer (%s) can grant the %s required by the route %s; list each issuer that you trust, as in "+
		"`jwt: {issuers: [%s]}`",
		faulttext.FirstFew(names.list), granted, r.Name, names.list[0])
}

// listsValues reports whether some claim must have particular values.
func (t *TokenAuth) listsValues() bool {
	return slices.ContainsFunc(t.Claims, func(c Claim) bool { return len(c.Values) > 0 })
}

// FindCallersWithoutRights reports the callers that pass a route because they have no scopes, no claims or no plan at all.
func (c *Config) FindCallersWithoutRights(r *Route, path string, report warnFunc) {
	a := r.Auth
	if unscoped := a.credentialsOtherThan("key", "jwt"); unscoped != "" && len(a.Scopes) > 0 && a.WithoutScopes == "" {
		report(path+".scopes", "only API keys and JWTs have scopes, so clients using %s bypass the scope check on the route %s; "+
			"set `without_scopes: deny`, or `without_scopes: allow` if that is intended", unscoped, r.Name)
	}
	restrictsOnlyTokens := a.JWT.listsValues() && len(a.Scopes) == 0
	if others := a.credentialsOtherThan("jwt"); others != "" && restrictsOnlyTokens && a.WithoutClaims == "" {
		report(path+".require", "only JWTs have claims, so clients using %s bypass the claims of the route %s; require only jwt, "+
			"or set `without_claims: allow` if that is intended", others, r.Name)
	}

	plan := c.PlanWithout(r)
	if plan == "" {
		return
	}
	if a.admitsUnknown() && a.DefaultPlan == "" {
		report(path+".default_plan", "users who are not customers have no plan, so they may use the route %s, which the plan %s "+
			"excludes; set `default_plan: %[2]s`, or `unknown_customer: deny`, to refuse them, or set `default_plan` to a plan that "+
			"lists the route to admit them", r.Name, plan)
	}
	if a.admitsAnonymous() && a.AnonymousPlan == "" {
		report(path+".anonymous_plan", "anonymous clients have no plan, so they may use the route %s, which the plan %s excludes; "+
			"set `anonymous_plan: %[2]s` to refuse them, or set it to a plan that lists the route to admit them", r.Name, plan)
	}
}

// credentialsOtherThan names the other kinds of credentials that a route accepts, or returns "".
func (a *RouteAuth) credentialsOtherThan(kinds ...string) string {
	others := slices.DeleteFunc(slices.Clone(a.Require), func(kind string) bool { return slices.Contains(kinds, kind) })
	return strings.Join(others, " or ")
}

// PlanWithout returns the name of a plan that does not include a route, or "".
func (c *Config) PlanWithout(r *Route) string {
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

func (k *checker) checkCustomersHavePlans() {
	i := slices.IndexFunc(k.c.Customers, func(one Customer) bool { return one.Plan == "" && !one.Suspended })
	if i >= 0 {
		k.report(fmt.Sprintf("customers[%d]", i), k.c.WithoutPlanProblem())
	}
}

// WithoutPlanProblem says why each customer needs a plan. It is "" if a customer without one can use no route that a plan
// excludes, apart from those that need no credential.
func (c *Config) WithoutPlanProblem() string {
	var open []string
	for i := range c.Routes {
		if r := &c.Routes[i]; c.PlanWithout(r) != "" && r.Auth.DefaultPlan == "" && !r.Auth.Optional {
			open = append(open, r.Name)
		}
	}
	if len(open) == 0 {
		return ""
	}
	return fmt.Sprintf("customers without a plan may use routes that plans exclude (%s): give each customer a plan, or "+
		"set `default_plan` in the `auth` section of those routes", faulttext.FirstFew(open))
}
