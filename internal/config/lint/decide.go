package lint

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/config"
)

// This file names what can't apply when weir only decides. It then sees neither bodies nor responses.

// proxyOnlyKeys are the keys of a route that need the request to pass through weir.
var proxyOnlyKeys = []string{
	"pool", "split", "usage", "priority", "timeout", "rewrite", "request", "response", "cache", "compress", "mirror", "fallback",
	"hold", "stream", "upgrades", "body", "body_min_rate", "body_grace", "body_timeout", "via", "latency_target", "preemptible",
	"retry", "attempt_timeout", "mirrors",
}

// needsRoutes reports whether some listener answers 404 without a route.
func (c linter) needsRoutes() bool { return c.Decides("") || c.HasForwardAuth() }

// warnOfDeciding finds what deciding listeners can't apply, and rules that nothing uses.
func (c linter) warnOfDeciding(warn warnFunc) {
	if c.HasForwardAuth() {
		c.warnOfForwardAuth(warn)
	}
	if len(c.RLS) > 0 {
		c.warnOfRLS(warn)
	}
}

// warnOfForwardAuth looks at the routes that only another proxy uses. Beside a listener that proxies, those have no target.
func (c linter) warnOfForwardAuth(warn warnFunc) {
	onlyDecides := !c.Decides("")
	var decided nameSet
	for i := range c.Routes {
		if r := &c.Routes[i]; onlyDecides || r.OnlyDecides() {
			decided.add(r.Name)
			c.warnOfDecidedRoute(r, fmt.Sprintf("routes[%d]", i), warn)
		}
	}
	// A setting for all routes is sound if the gateway proxies some of them.
	covers := func(routes []string) bool { return onlyDecides || slices.ContainsFunc(routes, decided.has) }
	for i := range c.Policies {
		if p := &c.Policies[i]; !p.FromAPI() && p.Mode != "off" && !p.ByDescriptor() && covers(p.Routes) {
			warnOfUnseenEnd(p, fmt.Sprintf("policies[%d]", i), "forward auth", warn)
		}
	}
	for i := range c.Shaping {
		if covers(c.Shaping[i].Routes) {
			warn(fmt.Sprintf("shaping[%d]", i), "forward auth does not see bodies, so this rule cannot limit their bandwidth: limit bandwidth in the proxy")
		}
	}
	warnOfPrices := func(list string, prices []config.Price) {
		for i, p := range prices {
			if p.Measure != "units" && p.Measure != "requests" && !p.CountsTokens() && covers(p.Routes) {
				warn(fmt.Sprintf("%s[%d].measure", list, i), "forward auth does not see bodies or responses, so it records 0 bytes and counts every request as a success: price by units or requests")
			}
		}
	}
	warnOfPrices("prices", c.Prices)
	for i := range c.Plans {
		warnOfPrices(fmt.Sprintf("plans[%d].prices", i), c.Plans[i].Prices)
	}
	for i, d := range c.Dimensions {
		if onlyDecides && strings.HasPrefix(d.From, "cert:") {
			warn(fmt.Sprintf("dimensions[%d].from", i), "forward auth does not see client certificates: configure the proxy to send the certificate name in a header")
		}
	}
}

func (c linter) warnOfDecidedRoute(r *config.Route, path string, warn warnFunc) {
	var idle []string
	for _, key := range proxyOnlyKeys {
		if _, given := c.Locate(path + "." + key); given && r.HasValue(key) {
			idle = append(idle, key)
		}
	}
	if r.Respond != nil && r.Respond.Status < 300 {
		idle = append(idle, "respond with a status of 2xx")
	}
	if len(idle) > 0 {
		warn(path, "forward auth can only allow or deny a request, so the route %s can't apply %s: configure the proxy to do this instead", r.Name, strings.Join(idle, ", "))
	}
	if r.Auth.Accepts("mtls") {
		warn(path+".auth", "forward auth does not see client certificates, so `mtls` cannot authenticate anyone: require another credential")
	}
}

// warnOfUnseenEnd finds what a policy needs the end of a request for.
func warnOfUnseenEnd(p *config.Policy, path, asker string, warn warnFunc) {
	switch {
	case p.Algorithm == "concurrency":
		warn(path+".algorithm", "%s does not report when a request ends, so the policy %s cannot limit concurrent requests: use a rate limit instead", asker, p.Name)
	case p.Settle != "":
		warn(path+".settle", "%s does not report responses, so the policy %s charges only the initial cost: remove `settle`", asker, p.Name)
	case p.ResetWhen != "":
		warn(path+".reset_when", "%s does not report responses, so the policy %s never resets a key: remove `reset_when`", asker, p.Name)
	}
}

func (c linter) warnOfRLS(warn warnFunc) {
	if !c.Decides(config.DecideRLS) {
		warn("rls", "no listener serves these rules; set `decide: rls` on a listener")
	}
	billed := len(c.Prices) > 0 || slices.ContainsFunc(c.Plans, func(p config.Plan) bool { return len(p.Prices) > 0 })
	var charged nameSet
	for i := range c.RLS {
		for j, r := range c.RLS[i].Rules {
			charged.add(r.Policy)
			isOther := func(other config.RLSRule) bool { return other.Policy != "" && other.Policy != r.Policy }
			if r.AfterResponse && c.billsTotalUnits() && slices.ContainsFunc(c.RLS[i].Rules, isOther) {
				warn(fmt.Sprintf("rls[%d].rules[%d].after_response", i, j), "the billed units combine this rule's cost with the request counts of the domain's other policies; set `usage.units: %s`, or give each price a policy", r.Policy)
			}
			if r.Overdraw && !r.AfterResponse && billed {
				warn(fmt.Sprintf("rls[%d].rules[%d].overdraw", i, j), "a rejected call counts against the policy %s, but is not billed; set `after_response: true` if Envoy reports this cost after the response, or else remove `overdraw`", r.Policy)
			}
		}
	}
	parents := namesOf(c.Policies, func(p *config.Policy) string { return p.Parent })
	for i := range c.Policies {
		p, path := &c.Policies[i], fmt.Sprintf("policies[%d]", i)
		switch {
		case p.FromAPI() || p.Mode == "off":
		case charged.has(p.Name):
			warnOfUnseenEnd(p, path, "Envoy", warn)
			if p.Action == "queue" {
				warn(path+".action", "Envoy calls cannot be queued, so the policy %s rejects them immediately; set `action: reject`", p.Name)
			}
		case p.ByDescriptor() && !p.CountsRequestLimits() && !parents.has(p.Name):
			warn(path, "the policy %s has no effect, because it is keyed by `descriptor` and no `rls` rule references it", p.Name)
		}
	}
}

// billsTotalUnits reports whether some price goes by the units that no named policy sets.
func (c linter) billsTotalUnits() bool {
	for _, p := range c.AllPrices() {
		if p.Measure == "units" && p.Policy == "" {
			return c.Usage.Units == ""
		}
	}
	return false
}
