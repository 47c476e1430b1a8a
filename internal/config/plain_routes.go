package config

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/config/exposure"
	"weir/internal/config/routeset"
	"weir/internal/match/expr"
	"weir/internal/match/route"
	"weir/internal/net/socket"
)

// This file turns a configuration into the plain values that the packages routeset and exposure take.

// RouteSet returns c's routes, listeners and pools. Stored changes don't affect them, so copies of c share the result.
func (c *Config) RouteSet() *routeset.Set {
	if c.source == nil { // It was not loaded from a text.
		return c.newRouteSet()
	}
	c.source.routesOnce.Do(func() { c.source.routes = c.newRouteSet() })
	if len(c.source.routes.Routes) != len(c.Routes) { // A caller has edited its copy.
		return c.newRouteSet()
	}
	return c.source.routes
}

func (c *Config) newRouteSet() *routeset.Set {
	routes := make([]routeset.Route, len(c.Routes))
	for i := range c.Routes {
		routes[i] = c.Routes[i].plain()
	}
	listeners := make([]routeset.Listener, len(c.Listeners))
	for i := range c.Listeners {
		listeners[i] = c.plainListener(&c.Listeners[i])
	}
	pools := make(map[string][]string, len(c.Pools))
	for i := range c.Pools {
		pools[c.Pools[i].Name] = c.Pools[i].servers()
	}
	return routeset.New(routes, listeners, pools)
}

// forExposures returns what the search for exposures needs of the files.
func (c *Config) forExposures() *exposure.Config {
	kinds := map[string]string{}
	enforced := map[string]bool{}
	for i := range c.Policies {
		p := &c.Policies[i]
		kinds[policyLimit+p.Name] = p.kind()
		enforced[policyLimit+p.Name] = p.Mode == "enforce"
	}
	isActive := func(p *Policy) bool { return p.Mode != "off" && !p.api }
	return &exposure.Config{
		Set:          c.RouteSet(),
		Limits:       c.limitsByRoute(isActive),
		PolicyKinds:  kinds,
		Enforced:     enforced,
		PathPrefixes: func(when string) []string { return expr.PathPrefixes(c.known.exprs.env, when) },
	}
}

// kind returns a text that is equal for policies which count the same thing, under the same condition and in the same mode.
func (p *Policy) kind() string { return fmt.Sprint(p.Algorithm, p.Needs(), p.When, p.Mode) }

// policyLimit begins the text of a policy in [routeset.Limits].
const policyLimit = "policy "

// limitsByRoute names the policies and prices that list each route, and the plans that exclude it.
// It omits the policies for which counts is false.
func (c *Config) limitsByRoute(counts func(*Policy) bool) routeset.Limits {
	limits := routeset.Limits{}
	params := c.ParamRoutes()
	for i := range c.Policies {
		if p := &c.Policies[i]; counts(p) {
			for _, name := range p.routesSingledOut(params) {
				limits[name] = append(limits[name], policyLimit+p.Name)
			}
		}
	}
	for _, price := range c.AllPrices() {
		for _, name := range price.Routes {
			if !slices.Contains(limits[name], "price") { // Any price will do.
				limits[name] = append(limits[name], "price")
			}
		}
	}
	for _, plan := range c.Plans {
		for i := range c.Routes {
			if r := &c.Routes[i]; len(plan.Routes) > 0 && r.Auth != nil && !slices.Contains(plan.Routes, r.Name) {
				limits[r.Name] = append(limits[r.Name], routeset.PlanLimit+plan.Name)
			}
		}
	}
	return limits
}

func (w *Rewrite) plain() *routeset.Rewrite {
	return &routeset.Rewrite{
		StripPrefix: w.StripPrefix, Prefix: w.Prefix, Regex: w.Regex, To: w.To, Host: w.Host, Method: w.Method, Judge: w.Judge,
	}
}

func (r *Route) plain() routeset.Route {
	plain := routeset.Route{
		Name:         r.Name,
		Match:        r.Match.plain(),
		Rewrite:      *r.Rewrite.plain(),
		Auth:         r.Auth.plain(),
		Allow:        r.Allow,
		Deny:         r.Deny,
		GuardsOf:     r.GuardsOf,
		FallbackPool: r.Fallback.Pool,
		Redirects:    r.Redirect != nil,
		OnlyDecides:  r.OnlyDecides(),
	}
	if r.Pool != "" {
		plain.Pools = []string{r.Pool}
	}
	for _, part := range r.Split {
		if part.Pool != "" {
			plain.Pools = append(plain.Pools, part.Pool)
		}
	}
	if r.Respond != nil {
		plain.Status = r.Respond.Status
		plain.HasPage = r.Respond.Body != "" || r.Respond.File != ""
	}
	if !r.Request.JSON.Empty() {
		plain.JSONEdits = r.Request.JSON.Ops()
	}
	return plain
}

func (m *Match) plain() routeset.Match {
	fields := func(all []FieldMatch) (plain []route.FieldMatch) {
		for _, f := range all {
			plain = append(plain, route.FieldMatch{Name: f.Name, Value: f.Value, Regex: f.Regex, Exact: f.Value != ""})
		}
		return plain
	}
	return routeset.Match{
		Hosts:         m.Hosts,
		Path:          m.Path,
		Methods:       m.Methods,
		Headers:       fields(m.Headers),
		Query:         fields(m.Query),
		When:          m.When,
		Listeners:     m.Listeners,
		SharesPaths:   len(m.Listeners) > 0 && !m.IsInternal(),
		ExactSpelling: m.ExactSpelling,
	}
}

// plain omits the settings that don't decide who gets in, such as where API keys are. a may be nil.
func (a *RouteAuth) plain() *routeset.Auth {
	if a == nil {
		return nil
	}
	plain := &routeset.Auth{
		Require:       a.Require,
		Scopes:        a.Scopes,
		Optional:      a.Optional,
		AnonymousPlan: a.AnonymousPlan,
		DefaultPlan:   a.DefaultPlan,
		DeniesUnknown: a.UnknownCustomer == "deny",
		Issuers:       a.JWT.Issuers,

		DeniesUnscoped: a.WithoutScopes == "deny" && len(a.Scopes) > 0,
		Details:        map[string]any{"jwt": a.JWT.Customer, "mtls": a.MTLS, "basic": a.Basic, "forward": a.Forward},
	}
	for _, c := range a.JWT.Claims {
		plain.Claims = append(plain.Claims, routeset.Claim{Name: c.Name, Values: c.Values})
	}
	return plain
}

func (c *Config) plainListener(l *Listener) routeset.Listener {
	address, _ := netip.ParseAddrPort(l.Address)
	isEverywhere := strings.HasPrefix(l.Address, ":") || address.Addr().IsUnspecified()
	isGuarded := l.Allow != nil || c.requiresCertificates(l)
	servesAll := l.Decide == "" && !l.RedirectHTTPS
	return routeset.Listener{
		Name:          l.Name,
		Decides:       l.Decide != "",
		IsForwardAuth: l.ForwardAuth(),
		UsesRoutes:    l.Decide != DecideRLS && !c.onlyRedirects(l),
		IsOpenToAll:   isEverywhere && !isGuarded && servesAll,
		IsLocal:       address.Addr().IsLoopback() && l.Decide == "" && len(c.TrustedProxies) == 0,
	}
}

// mayBeBehindProxy reports whether another HTTP proxy may end the TLS connections of a listener's clients.
func (c *Config) mayBeBehindProxy(l *Listener) bool {
	return len(c.TrustedProxies) > 0 && !l.ProxyProtocol
}

// onlyRedirects reports whether a listener serves nothing but redirects and ACME challenges.
func (c *Config) onlyRedirects(l *Listener) bool { return l.RedirectHTTPS && !c.mayBeBehindProxy(l) }

// servers returns the pool's endpoint addresses, or its discovery source, as texts to compare.
func (p *Pool) servers() (all []string) {
	for _, e := range p.Endpoints {
		address := strings.ToLower(e.Address)
		if port, ok := strings.CutPrefix(address, "localhost:"); ok {
			address = "127.0.0.1:" + port
		}
		if path, ok := socket.UnixPath(e.Address); ok {
			if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil { // For example, /var/run leads to /run.
				address = "unix:" + filepath.Join(dir, filepath.Base(path))
			}
		}
		all = append(all, address)
	}
	if p.Discovery == nil {
		return all
	}
	if k := p.Discovery.Kubernetes; k != nil {
		all = append(all, strings.Join([]string{"kubernetes", k.APIServer, k.Namespace, k.Service, k.Port}, " "))
	}
	if srv := p.Discovery.SRV; srv != nil {
		all = append(all, "srv "+strings.ToLower(strings.TrimSuffix(srv.Name, ".")))
	}
	return all
}

// SkippedLimits returns the requests that skip a limit of the file. Copies of c share the result.
func (c *Config) SkippedLimits() []exposure.Exposure {
	c.source.exposuresOnce.Do(func() { c.source.exposures = exposure.SkippedLimits(c.forExposures()) })
	return c.source.exposures
}

// EndpointPattern returns a pattern for the paths that the route's endpoints receive.
func (r *Route) EndpointPattern() string {
	plain := r.plain()
	return plain.EndpointPattern()
}
