package robustness

import (
	"fmt"
	"slices"
	"strings"
)

// policy is a limit per tenant. It guards the route that has its name.
type policy struct {
	name      string
	algorithm string // YAML fields
	limit     int64
	local     bool
	wording   int      // each value spells the same conditions differently
	members   []string // tenants with a higher limit, by an override on the policy's own dimension
	gold      bool     // goldTenant has a higher limit, by an override on another dimension
	zone      string   // of a quota; each spelling of UTC is another table
	byAPI     bool
	settles   bool
	strict    bool // on_lost_gateway: wait
	seats     bool
	bucket    bool // It refills too slowly to matter in a run, so it is judged like a count.
}

// plan is the policies at one time. An edit makes a new plan.
type plan []policy

const goldTenant = "t1"

func firstPlan() plan {
	const quota = "algorithm: quota, window: month"
	return plan{
		{name: "quota", algorithm: quota, limit: 1000, members: []string{"t0", "t3"}, strict: true},
		{name: "plans", algorithm: quota, limit: 1000, gold: true, byAPI: true},
		{name: "tokens", algorithm: quota, limit: 600, settles: true},
		{name: "fixed", algorithm: "algorithm: fixed_window, window: 24h", limit: 800, members: []string{"t2"}},
		{name: "sliding", algorithm: "algorithm: sliding_window, window: 1h", limit: 800, members: []string{"t4"}},
		{name: "seats", algorithm: "algorithm: concurrency", limit: 2, members: []string{"t1"}, seats: true},
		{name: "bucket", algorithm: "window: 8760h", limit: 12, bucket: true},
	}
}

func (p plan) find(name string) policy {
	return p[slices.IndexFunc(p, func(q policy) bool { return q.name == name })]
}

// with returns the plan in which edited replaces the policy of its name.
func (p plan) with(edited policy) plan {
	next := slices.Clone(p)
	for i := range next {
		if next[i].name == edited.name {
			next[i] = edited
		}
	}
	return next
}

func (p policy) higherLimit() int64 { return p.limit + (p.limit+1)/2 }

func (p policy) limitOf(tenant string) int64 {
	if slices.Contains(p.members, tenant) || p.gold && tenant == goldTenant {
		return p.higherLimit()
	}
	return p.limit
}

// yaml is the policy in flow style.
func (p policy) yaml() string {
	scope := "cluster"
	if p.local {
		scope = "local"
	}
	reword := func(condition string) string { return "'" + condition + strings.Repeat(" && true", p.wording) + "'" }
	fields := []string{
		fmt.Sprintf("name: %s, routes: [%[1]s], dimensions: [tenant], %s, limit: %d, scope: %s", p.name, p.algorithm, p.limit, scope),
		"when: " + reword(`tenant != "nobody"`),
	}
	if !p.seats {
		fields = append(fields, `cost: 'int(request.headers["x-cost"])'`)
	}
	if p.zone != "" {
		fields = append(fields, "timezone: "+p.zone)
	}
	if p.strict {
		fields = append(fields, "on_lost_gateway: wait")
	}
	if p.settles {
		fields = append(fields, `settle: 'response.headers["x-used"]'`)
	}
	var overrides []string
	if len(p.members) > 0 {
		when := reword(`tenant in ["` + strings.Join(p.members, `", "`) + `"]`)
		overrides = append(overrides, fmt.Sprintf("{when: %s, limit: %d}", when, p.higherLimit()))
	}
	if p.gold {
		when := reword(`plan == "gold"`)
		overrides = append(overrides, fmt.Sprintf("{when: %s, limit: %d, name: gold}", when, p.higherLimit()))
	}
	fields = append(fields, "overrides: ["+strings.Join(overrides, ", ")+"]")
	return "{" + strings.Join(fields, ", ") + "}"
}

// file is the part of a configuration file that the plan decides.
func (p plan) file() string {
	var routes, policies strings.Builder
	for _, q := range p {
		fmt.Fprintf(&routes, "  - {name: %s, match: {path: /%[1]s}, pool: app}\n", q.name)
		if !q.byAPI {
			fmt.Fprintf(&policies, "  - %s\n", q.yaml())
		}
	}
	return "routes:\n" + routes.String() + "policies:\n" + policies.String()
}
