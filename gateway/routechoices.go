package gateway

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"weir/internal/config"
)

// This file finds where the choice of a route matters, because the route has an access control or a limit that others lack.

// routeChoices holds what a check must say about its request, so that it gets the route that a listener would choose.
type routeChoices struct {
	matter  bool     // Some route has an access control, a limit or a price of its own.
	methods []string // These are tried for a check without a method. It is nil if no route depends on the method.
	hosts   []string // These are tried for a check without a host. Each matches a host pattern of a guarded route.
}

func newRouteChoices(routes []*Route) (choices routeChoices) {
	for _, route := range routes {
		r := route.Conf
		isClosed := r.IsGuarded() || r.Match.IsInternal()
		choices.matter = choices.matter || isClosed || route.routing.IsLimited
		if len(r.Match.Methods) > 0 || strings.Contains(r.Match.When, "method") {
			choices.methods = append(choices.methods, r.Match.Methods...)
			choices.methods = append(choices.methods, http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut,
				http.MethodPatch, http.MethodDelete, http.MethodOptions)
		}
		if !isClosed || route.isOtherSite() {
			continue
		}
		for _, pattern := range r.Match.Hosts {
			choices.hosts = append(choices.hosts, strings.ToLower(strings.Replace(pattern, "*", "any-host", 1)))
		}
	}
	slices.Sort(choices.methods)
	slices.Sort(choices.hosts)
	choices.methods = slices.Compact(choices.methods)
	choices.hosts = slices.Compact(choices.hosts)
	return choices
}

// isOtherSite reports whether the route is for a whole host. That is usually another site than the one that sends a check.
func (r *Route) isOtherSite() bool { return !r.Conf.Match.HasPath() && len(r.Conf.Match.Hosts) > 0 }

// normalize returns a check's metadata with the method in upper case, and with the path in place of a missing endpoint.
// It does not change its argument.
func (choices *routeChoices) normalize(metadata map[string]string) map[string]string {
	sent := metadata["method"]
	method := strings.ToUpper(strings.TrimSpace(sent))
	if method != sent && !slices.Contains(choices.methods, sent) { // A route may name a custom method in lower case.
		metadata = maps.Clone(metadata)
		metadata["method"] = method
	}
	if path, hasPath := metadata["path"]; hasPath && metadata["endpoint"] == "" && choices.matter {
		metadata = maps.Clone(metadata)
		metadata["endpoint"] = path
	}
	return metadata
}

// limitsByRoute numbers the limits, buckets and prices that name routes, and lists them by route. byRoute reports that some policy
// counts each route separately.
func limitsByRoute(c *config.Config) (named map[string][]int, byRoute bool) {
	named = map[string][]int{}
	number := 0
	add := func(routes []string) {
		number++
		for _, name := range routes {
			named[name] = append(named[name], number)
		}
	}
	isQuote := func(c rune) bool { return c == '"' || c == '\'' }
	addQuoted := func(expression string) {
		if strings.Contains(expression, "route") {
			add(strings.FieldsFunc(expression, isQuote))
		}
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		if p.Mode == "off" {
			continue
		}
		byRoute = byRoute || slices.Contains(p.Dimensions, "route")
		add(p.Routes)
		addQuoted(p.When)
		addQuoted(p.Cost)
		for _, o := range p.Overrides {
			addQuoted(o.When)
		}
	}
	for i := range c.Shaping {
		add(c.Shaping[i].Routes)
		for _, o := range c.Shaping[i].Overrides {
			addQuoted(o.When)
		}
	}
	for _, price := range allPrices(c) {
		add(price.Routes)
	}
	for _, routes := range c.ParamRoutes() { // A request that slips to another route loses the dimension.
		add(routes)
	}
	return named, byRoute
}

// limitsReadPath reports whether a policy, a price or a dimension may treat the paths of a route differently.
func limitsReadPath(c *config.Config, routeName string) bool {
	var texts []string
	add := func(routes []string, more ...string) {
		if len(routes) == 0 || slices.Contains(routes, routeName) {
			texts = append(texts, more...)
		}
	}
	for i := range c.Dimensions {
		for _, from := range c.Dimensions[i].Sources() {
			if from == "path" || strings.HasPrefix(from, "expr:") {
				add(nil, from)
			}
		}
		for _, r := range c.RoutesWithParam(&c.Dimensions[i]) {
			add([]string{r.Name}, c.Dimensions[i].From)
		}
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		if !p.MayEnforce() {
			continue
		}
		add(p.Routes, p.When, p.Cost)
		add(p.Routes, p.Dimensions...)
		for _, o := range p.Overrides {
			add(p.Routes, o.When)
		}
	}
	for _, price := range allPrices(c) {
		add(price.Routes, price.When)
	}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, "path") })
}

// allPrices returns the general prices and those of the plans.
func allPrices(c *config.Config) []config.Price {
	prices := slices.Clone(c.Prices)
	for i := range c.Plans {
		prices = append(prices, c.Plans[i].Prices...)
	}
	return prices
}
