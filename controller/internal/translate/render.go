package translate

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
	"weir/controller/internal/weirconf"
	"weir/internal/config/bundle"
)

// draft is a Gateway's configuration, with the object behind each of its items.
type draft struct {
	gateway *gateway
	weirconf.Document
	files bundle.Files // It has only the certificates.

	entries []entry // They are in the order of Routes, which ends with the guards and the samples.
	guards  []guardRoute
	pools   []writtenPool // They are in the order of Pools.
	limits  []limitOwner  // They are in the order of Limits.

	settings map[string]any   // generated entries of route_settings
	sessions map[*pool]values // affinity cookies that rules ask for
	warnings warnings
}

type writtenPool struct {
	*pool
	sources []*policy // Policies whose keys it has
	keys    values
}

type limitOwner struct {
	policy *policy
	index  int // It is the limit's index in the Policy.
}

// render returns the Gateway's configuration with the given routes.
func (g *gateway) render(bindings []*binding) *draft {
	d := &draft{gateway: g, files: bundle.Files{}, settings: map[string]any{}, sessions: map[*pool]values{}, warnings: warnings{}}
	d.addListeners()
	d.entries = g.entries(bindings)
	routesOf := map[*policy][]string{}
	used := map[*pool]bool{}
	for i := range d.entries {
		e := &d.entries[i]
		d.Routes = append(d.Routes, d.route(e, used))
		if e.rule == nil || e.isBroken() {
			continue
		}
		for _, p := range e.policies() {
			routesOf[p] = append(routesOf[p], e.name)
		}
		if e.warning != "" {
			d.warnings.add(e.binding, e.rule.label+": "+e.warning)
		}
		for _, warning := range e.rule.warnings {
			d.warnings.add(e.binding, e.rule.label+": "+warning)
		}
	}
	for _, b := range bindings {
		d.addSessions(b)
	}
	for _, guard := range d.guards {
		d.Routes = append(d.Routes, spareRoute(guard.name, guard.use...))
	}
	for _, p := range slices.SortedFunc(maps.Keys(used), func(a, b *pool) int { return cmp.Compare(a.Name, b.Name) }) {
		d.addPool(p)
	}
	d.warnOfSharedCookies()
	// The owner's limits come first, because weir blames the last one if a request meets too many.
	for _, p := range g.valid(g.policies) {
		d.addLimits(p, nil)
		delete(routesOf, p)
	}
	for _, p := range slices.Concat(policiesOf(g.listeners), oldestFirst(slices.Collect(maps.Keys(routesOf)))) {
		if routes := routesOf[p]; routes != nil {
			d.addLimits(p, slices.Sorted(slices.Values(routes)))
			delete(routesOf, p)
		}
	}
	d.addOwnerSettings()
	return d
}

func (d *draft) addFile(f file) string {
	d.files[f.name] = f.content
	return f.name
}

// addListeners adds one listener for each port.
func (d *draft) addListeners() {
	ports := map[int32]*weirconf.Listener{}
	for _, l := range d.gateway.listeners {
		if !l.serves() {
			continue
		}
		if ports[l.Port] == nil {
			ports[l.Port] = &weirconf.Listener{Name: listenerName(l.Port), Address: fmt.Sprint(":", l.Port), TLS: l.isHTTPS()}
		}
		if l.isHTTPS() {
			d.addVirtualHost(ports[l.Port], l)
		}
	}
	for _, port := range slices.Sorted(maps.Keys(ports)) {
		d.Listeners = append(d.Listeners, *ports[port])
	}
}

func (d *draft) addVirtualHost(port *weirconf.Listener, l *listener) {
	host := weirconf.VirtualHost{Host: cmp.Or(l.host(), "*")}
	for _, pair := range l.certificates {
		host.Certificates = append(host.Certificates, weirconf.Certificate{Cert: d.addFile(pair.cert), Key: d.addFile(pair.key)})
	}
	port.VirtualHosts = append(port.VirtualHosts, host)
	if l.clientAuth != nil {
		port.ClientAuth = &weirconf.ClientAuth{Mode: l.clientAuth.mode, CA: d.addFile(l.clientAuth.ca)}
	} else if d.gateway.clientRoots != nil {
		port.ClientAuth = &weirconf.ClientAuth{Mode: "none"} // The port must not inherit what addOwnerSettings sets.
	}
}

func (d *draft) addPool(p *pool) {
	written := p.Pool
	// For each key, the first Policy that sets it wins.
	sources := d.gateway.valid(p.policies)
	won := values{}
	maps.Copy(won, d.sessions[p])
	for _, policy := range slices.Backward(sources) {
		maps.Copy(won, policy.poolKeys)
	}
	keys := won.nested()
	written.Connections = keys["connections"]
	written.Balance = keys["balance"]
	written.HashOn = keys["hash_on"]
	written.AffinityCookie = keys["affinity_cookie"]

	if len(p.tlsPolicies) > 0 {
		tls := p.tlsPolicies[0]
		written.TLS = new(tls.settings)
		if tls.ca.name != "" {
			d.addFile(tls.ca)
		}
		if pair := d.gateway.clientCertificate; pair != nil {
			written.TLS.Cert = d.addFile(pair.cert)
			written.TLS.Key = d.addFile(pair.key)
		}
	}
	d.Pools = append(d.Pools, written)
	d.pools = append(d.pools, writtenPool{pool: p, sources: sources, keys: won})
	d.warnOfUnusedHash(d.pools[len(d.pools)-1])
}

// addLimits adds a Policy's limits. Without routes, they apply to every route.
func (d *draft) addLimits(p *policy, routes []string) {
	for i, limit := range p.limits {
		if routes != nil {
			limit = maps.Clone(limit)
			limit["routes"] = routes
		}
		d.Limits = append(d.Limits, limit)
		d.limits = append(d.limits, limitOwner{policy: p, index: i})
	}
}

// routeName returns the name of the route for a rule's match on one of its sites.
func (r *rule) routeName(match, site int) string {
	name := r.name
	if match > 0 {
		name = names.InWeir(name, fmt.Sprint("Match", match))
	}
	if site > 0 {
		name = names.InWeir(name, fmt.Sprint("Site", site))
	}
	return name
}

func (e *entry) isBroken() bool {
	return e.binding.errorOf(e.rule) != "" || e.binding.policyProblemOf(e.rule, e.inherited()) != nil
}

// route writes an entry out, and adds the pools that it needs to used.
func (d *draft) route(e *entry, used map[*pool]bool) weirconf.Route {
	var route weirconf.Route
	switch {
	case e.rule == nil:
		route.Respond = &weirconf.Respond{Status: http.StatusNotFound}
	case e.isBroken():
		route.Respond = e.binding.failureResponse()
	default:
		route = e.rule.settings
		e.setDestination(&route, used)
	}
	route.EncodedSlash = true
	if route.Respond == nil {
		d.applyPolicies(e, &route)
	}
	route.Name = e.name
	if e.match != nil {
		route.Match = e.match.Match
	}
	route.Match.Hosts = e.hosts
	for _, l := range e.listeners {
		route.Match.Listeners = append(route.Match.Listeners, listenerName(l.Port))
	}
	// A rule with a Policy also takes /Export for /export, so that clients can't avoid the Policy. Others match literally.
	namesPolicy := e.rule != nil && (len(e.rule.policies) > 0 || e.rule.missing != nil)
	route.Match.ExactSpelling = !namesPolicy && len(route.Use) == 0
	return route
}

// failureResponse is the response of a broken rule or backend.
func (r *route) failureResponse() *weirconf.Respond {
	response := &weirconf.Respond{
		Status:  http.StatusInternalServerError,
		Body:    "The route is misconfigured. Its status in Kubernetes says why.\n",
		Headers: []weirconf.Header{{Name: "Weir-Reason", Value: "invalid_route"}},
	}
	if r.kind == kindGRPCRoute {
		response.Status = http.StatusServiceUnavailable // gRPC clients see UNAVAILABLE.
	}
	return response
}

func (e *entry) setDestination(route *weirconf.Route, used map[*pool]bool) {
	g := e.binding.gateway
	if e.rule.redirect != nil {
		route.Redirect = e.rule.redirect.on(e.listeners[0])
		return
	}
	var split []weirconf.Split
	for _, b := range e.rule.backends {
		share := weirconf.Split{Respond: e.binding.failureResponse()}
		if b.pool != nil && g.problemOfPool(b.pool) == nil {
			share = weirconf.Split{Pool: b.pool.Name, Headers: b.headers}
			used[b.pool] = true
		}
		i := slices.IndexFunc(split, func(s weirconf.Split) bool { return s.Pool == share.Pool && s.Headers == share.Headers })
		if i < 0 {
			i = len(split)
			split = append(split, share)
		}
		split[i].Weight = min(split[i].Weight+b.weight, maxWeight)
	}

	switch {
	case len(split) == 0 || len(split) == 1 && split[0].Respond != nil:
		// Settings for proxying would be errors here.
		*route = weirconf.Route{Respond: e.binding.failureResponse(), CORS: route.CORS}
		return
	case len(split) == 1 && split[0].Headers == (weirconf.Headers{}):
		route.Pool = split[0].Pool
	default:
		route.Split = split
	}
	for _, m := range e.rule.mirrors {
		if g.problemOfPool(m.pool) == nil {
			route.Mirrors = append(route.Mirrors, weirconf.Mirror{Pool: m.pool.Name, Percent: m.percent})
			used[m.pool] = true
		}
	}
}

// maxWeight is the highest weight in weir, and in the Gateway API.
const maxWeight = 1_000_000

// problemOfPool returns why the Gateway can't use a pool, or nil.
func (g *gateway) problemOfPool(p *pool) *problem {
	const reason = gatewayv1.RouteReasonUnsupportedValue
	if len(p.tlsPolicies) > 0 {
		if tls := p.tlsPolicies[0]; tls.refusal != nil || tls.unresolved != nil {
			return problemf(reason, "the BackendTLSPolicy %s is invalid: see its status", keyOf(tls))
		}
	}
	if broken := cmp.Or(g.firstBroken(p.policies), g.brokenPools[p]); broken != nil {
		service := p.Discovery.Kubernetes
		return problemf(reason, "Service %s/%s: %s", service.Namespace, service.Service, broken.message)
	}
	return nil
}
