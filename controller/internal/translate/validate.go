package translate

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/weirconf"
	"weir/internal/config"
	"weir/internal/config/bundle"
)

// generate gives the Gateway a configuration that weir accepts, or else a refusal. Each round takes out at least one object.
func (g *gateway) generate(check func([]byte) config.Faults) {
	g.refusal = g.checkParameters(check)
	if g.refusal != nil {
		return
	}
	g.checkSettingNames()
	g.boundLimits()
	for {
		d := g.render(g.bindings)
		files := maps.Clone(d.files)
		files[bundle.Main] = d.Text()
		if load(files, d.weight()) > 1 {
			if !d.evict() {
				g.refusal = problemf(gatewayv1.GatewayReasonInvalidParameters, "the parameters alone are too large for a Secret")
				return
			}
			continue
		}
		// This follows eviction, so that a route's status can't decide who is evicted.
		if hasBlamed := g.recheckInvalidRoutes(check); hasBlamed {
			continue
		}
		faults := check(files[bundle.Main])
		if len(faults) == 0 {
			g.fleet.Files = files
			g.warnings = d.warnings
			g.fleet.BackendNamespaces = d.backendNamespaces()
			return
		}
		isExplained := false
		for _, fault := range faults {
			isExplained = d.blame(fault, check) || isExplained
		}
		if !isExplained {
			g.refusal = problemf(gatewayv1.GatewayReasonInvalid, "%s", faults[0].Message)
			return
		}
	}
}

func (d *draft) backendNamespaces() []string {
	var namespaces []string
	for _, p := range d.pools {
		namespaces = append(namespaces, p.Discovery.Kubernetes.Namespace)
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

// checkSettingNames breaks each Policy that names route_settings which the Gateway lacks.
func (g *gateway) checkSettingNames() {
	defined := g.routeSettings()
	for p := range g.usedPolicies() {
		for i, name := range p.Spec.Use {
			if _, exists := defined[name]; !exists {
				known := cmp.Or(strings.Join(slices.Sorted(maps.Keys(defined)), ", "), "none")
				g.breakPolicy(p, fmt.Sprintf("use[%d]: %q is not in the Gateway's route_settings, which has: %s", i, name, known))
			}
		}
	}
}

func (g *gateway) breakPolicy(p *policy, message string) {
	var parts []string
	if earlier := g.brokenPolicies[p]; earlier != nil {
		parts = earlier.parts
	}
	if !slices.Contains(parts, message) {
		parts = append(parts, message)
	}
	broken := problemf(gatewayv1.PolicyReasonInvalid, "%s", strings.Join(parts, "; "))
	broken.parts = parts
	g.brokenPolicies[p] = broken
}

// unusableSettings returns the error of each Policy whose settings don't fit one of its rules. Such a Policy still applies to its
// other rules.
func (g *gateway) unusableSettings() map[*policy]*problem {
	found := map[*policy]*problem{}
	for _, b := range g.bindings {
		for _, r := range b.rules {
			f := b.failures[r]
			for _, p := range f.culprits {
				broken := problemf(gatewayv1.PolicyReasonInvalid, "%s of the %s %s answers 500: %s", r.label, b.kind, keyOf(b), f.message)
				found[p] = cmp.Or(found[p], broken)
			}
		}
	}
	return found
}

// itemPath matches the start of a path such as routes[2].match.path.
var itemPath = regexp.MustCompile(`^(\w+)\[(\d+)\]`)

// itemOf returns the list and the index of the item that has an error. The list is "" if the error is elsewhere.
func itemOf(fault config.Fault) (list string, index int) {
	found := itemPath.FindStringSubmatch(fault.Path)
	if found == nil {
		return "", 0
	}
	index, _ = strconv.Atoi(found[2]) // The pattern permits only digits.
	return found[1], index
}

// blame takes out the object that has caused an error. It reports false if that is none of the teams' objects.
func (d *draft) blame(fault config.Fault, check func([]byte) config.Faults) bool {
	switch list, index := itemOf(fault); list {
	case "routes":
		if index < len(d.entries) {
			return d.blameRoute(index, fault, check)
		}
		if guard := index - len(d.entries); guard < len(d.guards) {
			for _, user := range d.guards[guard].users {
				user.entry.blameSettings(user.source, fault)
			}
			return true
		}
	case "pools":
		if index < len(d.pools) {
			d.blamePool(d.pools[index], fault)
			return true
		}
	case "policies":
		if limit := index - len(d.BasePolicies); limit >= 0 {
			d.blameLimit(d.limits[limit], fault)
			return true
		}
	case "listeners":
		return d.blameListener(index, fault)
	}
	return false
}

func (d *draft) blameRoute(index int, fault config.Fault, check func([]byte) config.Faults) bool {
	e, written := &d.entries[index], &d.Routes[index]
	if e.rule == nil {
		return false
	}
	if _, hasFailed := e.binding.failures[e.rule]; hasFailed {
		// If the rule's response with 500 is invalid too, the error is in the match.
		if written.Respond != nil && written.CORS == nil {
			e.binding.dropped[e.match] = true
		}
		return true
	}
	if len(written.Use) > 0 {
		own := check(withoutPolicies(*written).Text())
		if len(own) == 0 {
			e.blameSettings(e.layers, fault)
			return true
		}
		fault = own[0]
	}
	e.binding.failures[e.rule] = failure{message: forRoute(fault)}
	return true
}

// withoutPolicies returns a configuration that has only what a rule says itself.
func withoutPolicies(route weirconf.Route) *weirconf.Document {
	route.Use = nil
	route.GuardsOf = nil
	route.Stream = weirconf.Stream{}
	route.Match.Listeners = []string{spare}
	alone := &weirconf.Document{Listeners: []weirconf.Listener{spareListener}, Routes: []weirconf.Route{route}}

	pools := []string{route.Pool}
	for _, share := range route.Split {
		pools = append(pools, share.Pool)
	}
	for _, mirror := range route.Mirrors {
		pools = append(pools, mirror.Pool)
	}
	slices.Sort(pools)
	for _, name := range slices.Compact(pools) {
		alone.Pools = append(alone.Pools, demoPool(cmp.Or(name, spare)))
	}
	return alone
}

// blameSettings stops an entry's rule. It blames the Policies whose keys the error names, or else all that have settings.
func (e *entry) blameSettings(layers []layer, fault config.Fault) {
	key := cmp.Or(fault.Key, keyOfItem(fault))
	named := settersOf(layers, func(path string) bool { return isWithin(key, path) })
	if named == nil {
		named = settersOf(layers, func(path string) bool { return isWithin(key, topKey(path)) })
	}
	if named == nil {
		named = settersOf(layers, func(string) bool { return true })
	}
	e.binding.failures[e.rule] = failure{message: forSettings(fault, named), culprits: named}
}

// isWithin reports whether a key is the one at path, or a part of it.
func isWithin(key, path string) bool {
	return key == path || strings.HasPrefix(key, path+".") || strings.HasPrefix(key, path+"[")
}

// settersOf returns the Policies of the layers that have a matching path.
func settersOf(layers []layer, matches func(path string) bool) (found []*policy) {
	for _, l := range layers {
		if slices.ContainsFunc(slices.Collect(maps.Keys(merged(l))), matches) {
			found = append(found, l.policy)
		}
	}
	return found
}

func (d *draft) blamePool(p writtenPool, fault config.Fault) {
	path := keyOfItem(fault)
	causes := []string{path}
	if path == "hash_on" { // Some values of balance require it.
		causes = append(causes, "balance")
	}
	for _, cause := range causes {
		for _, policy := range p.sources {
			if _, isSet := policy.poolKeys[cause]; isSet {
				d.gateway.breakPolicy(policy, forPolicy(fault))
				return
			}
		}
	}
	d.gateway.brokenPools[p.pool] = &problem{message: withoutAdvice(fault)}
}

func (d *draft) blameLimit(owner limitOwner, fault config.Fault) {
	// The author knows a limit by its short name.
	p := owner.policy
	message := strings.ReplaceAll(forPolicy(fault), p.limitName(""), "")
	d.gateway.breakPolicy(p, fmt.Sprintf("limits[%d]: %s", owner.index, message))
}

var virtualHostPath = regexp.MustCompile(`\.virtual_hosts\[(\d+)\]`)

// blameListener refuses the listener behind one virtual host.
func (d *draft) blameListener(index int, fault config.Fault) bool {
	found := virtualHostPath.FindStringSubmatch(fault.Path)
	if found == nil {
		return false
	}
	port := &d.Listeners[index]
	host, _ := strconv.Atoi(found[1]) // The pattern permits only digits.
	for _, l := range d.gateway.listeners {
		if l.ownsHost && listenerName(l.Port) == port.Name && cmp.Or(l.host(), "*") == port.VirtualHosts[host].Host {
			l.refusal = problemf(gatewayv1.ListenerReasonUnsupportedValue, "%s", withoutAdvice(fault))
		}
	}
	return true
}
