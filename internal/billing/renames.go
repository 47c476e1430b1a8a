package billing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/usage"
)

// naming is the way in which prices name routes, or policies.
type naming struct {
	by     string // usage.ByRoute or usage.ByPolicy
	key    string // of a price, for the names that are gone
	named  func(*config.Price) []string
	exists map[string]bool // in the active configuration
}

func routesOf(p *config.Price) []string { return slices.Concat(p.Routes, p.FormerRoutes) }

func policiesOf(p *config.Price) []string {
	if p.Policy == "" {
		return p.FormerPolicies
	}
	return append([]string{p.Policy}, p.FormerPolicies...)
}

// dropped returns the names that are gone from the configuration and from the price that had them, each with that price.
func (n naming) dropped(history []version) map[string]string {
	current := history[len(history)-1].Prices
	byPrice := map[string][]string{}
	byAny := map[string]bool{}
	for i := range current {
		byPrice[current[i].Name] = n.named(&current[i])
		for _, name := range n.named(&current[i]) {
			byAny[name] = true
		}
	}
	dropped := map[string]string{}
	for _, v := range history[:len(history)-1] {
		for i := range v.Prices {
			p := &v.Prices[i]
			now, remains := byPrice[p.Name]
			for _, name := range n.named(p) {
				takesAll := n.by == usage.ByRoute && len(now) == 0
				kept := remains && (takesAll || slices.Contains(now, name)) || !remains && byAny[name]
				if !kept && !n.exists[name] {
					dropped[name] = p.Name
				}
			}
		}
	}
	return dropped
}

// requestsBy returns the requests of q's period by route, or by policy.
func requestsBy(ctx context.Context, view Usage, q usage.Query, by string) (map[string]int64, error) {
	requests := map[string]int64{}
	q.By = []string{by}
	err := view.Scan(ctx, q, func(s usage.Sum) { requests[cmp.Or(s.Policy, s.Route)] += s.Requests })
	return requests, err
}

// lostPrices finds usage that lost its price because a route or a policy was renamed or removed.
// It calls survey only if the history gives a reason.
func (m *basis) lostPrices(ctx context.Context, survey func() (Usage, error), q usage.Query) ([]finding, error) {
	history := m.history
	conf := m.conf
	routes := naming{by: usage.ByRoute, key: "former_routes", named: routesOf, exists: map[string]bool{}}
	for i := range conf.Routes {
		routes.exists[conf.Routes[i].Name] = true
	}
	policies := naming{by: usage.ByPolicy, key: "former_policies", named: policiesOf, exists: map[string]bool{}}
	for i := range conf.Policies {
		policies.exists[conf.Policies[i].Name] = true
	}
	if m.frozen { // what has gone since then was still there in that month
		for _, name := range m.terms().Routes {
			routes.exists[name] = true
		}
		for name := range m.terms().Policies {
			policies.exists[name] = true
		}
	}
	findings := missingPolicies(history, policies.exists, q)
	for _, n := range []naming{routes, policies} {
		dropped := n.dropped(history)
		if len(dropped) == 0 {
			continue
		}
		view, err := survey()
		if err != nil {
			return nil, err
		}
		requests, err := requestsBy(ctx, view, q, n.by)
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(dropped)) {
			if requests[name] > 0 {
				findings = append(findings, n.lostPrice(history, name, dropped[name], requests[name]))
			}
		}
	}
	return findings, nil
}

// lostPrice says that a name with usage has no price here. If the fleet's last edit prices it, this gateway lags behind that edit.
func (n naming) lostPrice(history []version, name, price string, requests int64) finding {
	last := len(history) - 1
	names := func(p config.Price) bool { return slices.Contains(n.named(&p), name) }
	if history[last].since.IsZero() && slices.ContainsFunc(history[last-1].Prices, names) {
		return wrongSum(kindRenamed, "give all gateways the same configuration",
			"the %s %s is configured on another gateway but not on this one, so its %s not billed at the price %s",
			n.by, name, printable.Clause(requests, "request is", "requests are"), price)
	}
	return wrongSum(kindRenamed, fmt.Sprintf("set %s to [%s] on that price", n.key, name),
		"the %s %s no longer exists, so its %s not billed at the price %s",
		n.by, name, printable.Clause(requests, "request is", "requests are"), price)
}

// followRenames returns a version's prices as if the renames that the current prices declare had always been declared.
func followRenames(v *version, current []config.Price) []config.Price {
	byName := map[string]*config.Price{}
	byFormerRoute := map[string]*config.Price{}
	for i := range current {
		byName[current[i].Name] = &current[i]
		for _, route := range current[i].FormerRoutes {
			byFormerRoute[route] = &current[i]
		}
	}
	prices := slices.Clone(v.Prices)
	for i := range prices {
		p := &prices[i]
		now := byName[p.Name]
		for _, route := range p.Routes { // the price may have been renamed with its route
			now = cmp.Or(now, byFormerRoute[route])
		}
		if now == nil {
			continue
		}
		if len(now.FormerRoutes) > 0 && len(p.Routes) > 0 {
			// A route that the version had, and did not give this price, was no other name of its routes.
			otherNames := slices.DeleteFunc(routesOf(now), func(route string) bool { return slices.Contains(v.Routes, route) })
			p.Routes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(routesOf(p), otherNames))))
			p.FormerRoutes = nil
		}
		if now.Policy != "" && len(now.FormerPolicies) > 0 && slices.Contains(policiesOf(now), p.Policy) {
			p.Policy = now.Policy
			p.FormerPolicies = now.FormerPolicies
		}
	}
	return prices
}

// missingPolicies finds prices whose policy no longer counts. The sum is wrong if the policy went during the month.
func missingPolicies(history []version, exists map[string]bool, q usage.Query) (findings []finding) {
	said := map[string]bool{"": true}
	for _, p := range history[len(history)-1].Prices {
		if exists[p.Policy] || said[p.Policy] {
			continue
		}
		said[p.Policy] = true
		f := notice(kindRenamed, "there is no policy %s, so the price %s does not apply to new requests", p.Policy, p.Name)
		f.fix = "set former_policies to [" + p.Policy + "] on that price, and either update or remove the price's `policy` setting"
		endedLater := false
		for i := 1; i < len(history); i++ {
			if history[i-1].Policies[p.Policy] != "" && history[i].Policies[p.Policy] == "" {
				endedLater = !history[i].start().Before(q.To)
				f.wrongSum = true
			}
		}
		if !endedLater {
			findings = append(findings, f)
		}
	}
	return findings
}

// unknownRoutes names the routes with usage that no recorded configuration had, such as one that was renamed with an upgrade.
func unknownRoutes(ctx context.Context, view Usage, history []version, q usage.Query) ([]finding, error) {
	known := map[string]bool{"": true}
	for _, v := range history {
		for _, route := range v.Routes {
			known[route] = true
		}
	}
	matters := false
	for _, p := range history[len(history)-1].Prices {
		for _, route := range routesOf(&p) {
			known[route] = true
			matters = true
		}
	}
	if !matters {
		return nil, nil
	}
	requests, err := requestsBy(ctx, view, q, usage.ByRoute)
	maps.DeleteFunc(requests, func(route string, n int64) bool { return known[route] || n == 0 })
	if err != nil || len(requests) == 0 {
		return nil, err
	}
	return []finding{notice(kindRenamed, "there is usage on routes that are not in the configuration: %s. If a route had its own price, "+
		"list the route in that price's former_routes", some(slices.Sorted(maps.Keys(requests))))}, nil
}
