package translate

import (
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/weirconf"
	"weir/internal/config/bundle"
)

// Besides the size of a Secret, these limits bound the time and the memory that a reload takes.
const (
	maxRoutes = 20_000
	maxText   = 16 << 20
)

// A pod rejects a configuration whose empty limits would take half of node.limiter_memory, and validation can't see that. On a
// node with many cores, the default memory holds about 1,400 limits. The rest is left for the owner's plans.
const maxLimits = 1200

// size returns how many limits weir makes of a Policy at most. Each override is one, and a share of a parent is one for each
// of the parent's.
func (p *policy) size() (total int) {
	byName := map[any]weirconf.Limit{}
	for _, limit := range p.limits {
		byName[limit["name"]] = limit
	}
	for _, limit := range p.limits {
		variants := 1
		// Counting the steps ends a cycle of parents.
		for steps := 0; limit != nil && steps < len(p.limits); steps++ {
			overrides, _ := limit["overrides"].([]any)
			variants = min(variants*(1+len(overrides)), maxLimits+1)
			limit = byName[limit["parent"]]
		}
		total += variants
	}
	return total
}

// boundLimits breaks the newest Policies of the namespace with the most limits, until the Gateway's limits fit.
func (g *gateway) boundLimits() {
	policies := map[string][]*policy{}
	sizes := map[string]int{}
	total := 0
	for _, p := range oldestFirst(slices.Collect(maps.Keys(g.usedPolicies()))) {
		if size := p.size(); size > 0 && g.problemOf(p) == nil {
			policies[p.Namespace] = append(policies[p.Namespace], p)
			sizes[p.Namespace] += size
			total += size
		}
	}
	namespaces := slices.Sorted(maps.Keys(sizes))
	for total > maxLimits {
		largest := slices.MaxFunc(namespaces, func(a, b string) int { return sizes[a] - sizes[b] })
		last := len(policies[largest]) - 1
		newest := policies[largest][last]
		policies[largest] = policies[largest][:last]
		sizes[largest] -= newest.size()
		total -= newest.size()
		g.breakPolicy(newest, fmt.Sprintf("a Gateway can have %d limits and overrides, and this namespace has the most: remove some", maxLimits))
	}
}

// valuesPerRoute is how many keys and values count as one route. weir copies a Policy's own keys into each route, up to four million values.
const valuesPerRoute = 150

// weight returns how much of maxRoutes an entry takes.
func (e *entry) weight() int {
	if e.layers == nil {
		return 1
	}
	count := 0
	for _, p := range e.policies() {
		allow, _ := p.routeKeys["allow"].([]any)
		deny, _ := p.routeKeys["deny"].([]any)
		count += 4*len(p.routeKeys) + len(allow) + len(deny) // A key comes with its value and its mappings.
	}
	return 1 + count/valuesPerRoute
}

func (d *draft) weight() int {
	total := len(d.Routes) - len(d.entries)
	for i := range d.entries {
		total += d.entries[i].weight()
	}
	return total
}

// load returns the share of a Gateway's capacity that some files and routes take. Above 1, they don't fit.
func load(files bundle.Files, routes int) float64 {
	size := 0
	for _, content := range files {
		size += len(content)
	}
	return max(float64(routes)/maxRoutes, float64(size)/maxText, float64(len(files.Pack()))/bundle.MaxPacked)
}

// tenant is what one namespace has put into a configuration.
type tenant struct {
	files  bundle.Files
	routes int
	items  []evictable
}

// evictable is a route or a listener.
type evictable struct {
	client.Object
	refuse func(*problem)
}

// evict takes the newest objects of the namespace that uses the most room out of the configuration. So a team that fills the
// Gateway loses its own objects, and not another team's. It reports false if nothing is left to take out.
func (d *draft) evict() bool {
	tenants := d.tenants()
	var largest *tenant
	var largestLoad float64
	for _, namespace := range slices.Sorted(maps.Keys(tenants)) {
		t := tenants[namespace]
		if share := load(t.files, t.routes); len(t.items) > 0 && share > largestLoad {
			largest = t
			largestLoad = share
		}
	}
	if largest == nil {
		return false
	}
	// Taking out one object in each round could take thousands of rounds.
	count := 1 + len(largest.items)/50
	if largestLoad > 1 {
		count = max(count, int(float64(len(largest.items))*(1-1/largestLoad)/2))
	}
	items := slices.Clone(largest.items)
	slices.SortStableFunc(items, byAge)
	for _, item := range items[len(items)-count:] {
		item.refuse(problemf(gatewayv1.RouteReasonUnsupportedValue, "the Gateway's configuration is full, and this namespace uses "+
			"the most of it: remove routes or certificates, or move some to another Gateway"))
	}
	return true
}

func (d *draft) tenants() map[string]*tenant {
	tenants := map[string]*tenant{}
	tenantOf := func(object client.Object) *tenant {
		namespace := object.GetNamespace()
		if tenants[namespace] == nil {
			tenants[namespace] = &tenant{files: bundle.Files{}}
		}
		return tenants[namespace]
	}
	for _, l := range d.gateway.listeners {
		if !l.serves() || !l.isHTTPS() {
			continue
		}
		t := tenantOf(l.owner)
		t.items = append(t.items, evictable{Object: l.owner, refuse: func(p *problem) { l.refusal = p }})
		for _, pair := range l.certificates {
			t.files[pair.cert.name] = pair.cert.content
			t.files[pair.key.name] = pair.key.content
		}
	}
	isCounted := map[*binding]bool{}
	isWritten := map[*policy]bool{}
	for i, e := range d.entries {
		b := e.binding
		if b == nil {
			continue
		}
		t := tenantOf(b)
		t.routes += e.weight()
		t.addText(&d.Routes[i])
		for _, l := range e.layers {
			isWritten[l.policy] = true
		}
		if isCounted[b] {
			continue
		}
		isCounted[b] = true
		t.items = append(t.items, evictable{Object: b, refuse: func(p *problem) { b.tooLarge = p }})
		for p := range b.pools() {
			t.addPool(p)
		}
	}
	for _, p := range oldestFirst(slices.Collect(maps.Keys(isWritten))) {
		tenantOf(p).addText(p.routeKeys)
	}
	for i, owner := range d.limits {
		tenantOf(owner.policy).addText(d.Limits[i])
	}
	return tenants
}

func (t *tenant) addText(item any) {
	t.files[bundle.Main] = append(t.files[bundle.Main], weirconf.Literal(item)...)
}

func (t *tenant) addPool(p *pool) {
	t.addText(p.Pool)
	for _, policy := range p.policies {
		t.addText(policy.poolKeys)
	}
	if len(p.tlsPolicies) > 0 {
		tls := p.tlsPolicies[0]
		t.addText(tls.settings)
		t.files[tls.ca.name] = tls.ca.content
	}
}
