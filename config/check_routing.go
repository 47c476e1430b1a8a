package config

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"weir/gateway/route"
)

// This file checks a route's listeners, its split, its prefix settings and its own refusals.

func (k *checker) checkRouteListeners(names []string, path string) {
	for i, name := range names {
		at := fmt.Sprintf("%s[%d]", path, i)
		known := namesOf(k.c.Listeners, func(l *Listener) string { return l.Name })
		k.checkReference(at, "listener", name, &known)
		if slices.ContainsFunc(k.c.Listeners, func(l Listener) bool { return l.Name == name && l.Decide == DecideRLS }) {
			k.fault(at, "the listener %s serves Envoy rate limit calls, which do not use routes: use another listener", name)
		}
	}
}

func (k *checker) checkSticky(r *Route, path string) {
	if r.Sticky == "" {
		return
	}
	k.checkReference(path, "dimension", r.Sticky, &k.known.dimensions)
	if len(r.Split) == 0 {
		k.fault(path, "`sticky` applies only to routes with `split`; to pin a client to one endpoint, set hash_on in the pool")
	}
	if r.Auth == nil && slices.Contains(k.c.CallerDimensions(), r.Sticky) {
		k.fault(path, "the route has no authentication, so its requests have no %s: add `auth`, with `optional: true` if the route is public", r.Sticky)
	}
}

func (k *checker) checkPrefixSettings(r *Route, path string) {
	w := &r.Rewrite
	if w.ForwardPrefix && w.StripPrefix == "" {
		k.fault(path+".forward_prefix", "the route does not strip a prefix: add strip_prefix")
	}
	isPrefix := func(h HeaderValue) bool { return strings.EqualFold(h.Name, "x-forwarded-prefix") }
	if w.ForwardPrefix && slices.ContainsFunc(slices.Concat(r.Request.Set, r.Request.Add), isPrefix) {
		k.fault(path+".forward_prefix", "the route also sets X-Forwarded-Prefix in its `request` section: remove one")
	}
	if w.FixLocation && w.Regex != "" {
		k.fault(path+".fix_location", "a regex rewrite cannot be reversed in the Location header: use `strip_prefix` and `prefix`")
	}
}

func (k *checker) checkRefusals(all []Respond, path string) {
	for i := range all {
		own, at := &all[i], fmt.Sprintf("%s[%d]", path, i)
		if own.Status != http.StatusUnauthorized && own.Status != http.StatusForbidden {
			k.fault(at+".status", "must be 401 or 403: to customize the response to rate limiting or upstream failures, use `fallback`")
		}
		if slices.ContainsFunc(all[:i], func(other Respond) bool { return other.Status == own.Status }) {
			k.fault(at+".status", "the route already has a response for %d: remove one", own.Status)
		}
		k.checkRespond(own, at)
	}
}

// warnOfMissingWeights finds the pools of splits that get no requests although the file doesn't say weight: 0.
func (c *Config) warnOfMissingWeights(warn warnFunc) {
	for i := range c.Routes {
		for j, part := range c.Routes[i].Split {
			if part.Weight > 0 {
				continue
			}
			path := fmt.Sprintf("routes[%d].split[%d]", i, j)
			if n, given := c.source.locate(path + ".weight"); !given || isNull(n) {
				warn(path, "the pool %s has no weight, so it gets no requests; give the pool a weight, or set `weight: 0` if that is intended", part.Pool)
			}
		}
	}
}

var bracedName = regexp.MustCompile(`\$?\{(path\.)?([\w-]+)\}`)

// warnOfLiteralParameters finds path parameters in places where they stay text.
func (c *Config) warnOfLiteralParameters(warn warnFunc) {
	for i := range c.Routes {
		r := &c.Routes[i]
		if !strings.Contains(r.Match.Path, "/{") && !strings.Contains(r.Match.Path, "/:") {
			continue
		}
		check := func(key, text string, isTemplate bool, advice string) {
			for _, m := range bracedName.FindAllStringSubmatch(text, -1) {
				isParameter := strings.Contains(r.Match.Path, "/{"+m[2]+"}") || strings.Contains(r.Match.Path+"/", "/:"+m[2]+"/")
				isFilledIn := m[0][0] == '$' && (isTemplate || m[1] == "")
				if isParameter && !isFilledIn {
					warn(fmt.Sprintf("routes[%d].%s", i, key), "the path parameter %s is not expanded here: %s", m[0], advice)
				}
			}
		}
		const useGroups = `use a capture group, as in rewrite: {regex: "^/old/([^/]+)", to: "/new/$1"}`
		check("rewrite.strip_prefix", r.Rewrite.StripPrefix, false, useGroups)
		check("rewrite.to", r.Rewrite.To, false, useGroups)
		if r.Redirect != nil {
			check("redirect.to", r.Redirect.To, true, "use ${path.NAME}")
		}
		if r.Respond != nil {
			check("respond.body", r.Respond.Body, false, "send the value in a header, using the route's `response` section")
		}
	}
}

// warnOfUnstrippedPrefixes finds the routes whose strip_prefix misses all their paths, or the prefix without its trailing slash.
func (c *Config) warnOfUnstrippedPrefixes(warn warnFunc) {
	for i := range c.Routes {
		r := &c.Routes[i]
		strip := r.Rewrite.StripPrefix
		if strip == "" || !r.Match.HasPath() {
			continue
		}
		path := fmt.Sprintf("routes[%d].rewrite.strip_prefix", i)
		if !mayStartWith(r.Match.Path, strip) {
			warn(path, "the route %s strips nothing, because no path that matches %s starts with %s: correct or remove `strip_prefix`",
				r.Name, r.Match.Path, strip)
			continue
		}
		bare, hasSlash := strings.CutSuffix(strip, "/")
		if !hasSlash || r.Match.Path != strip+"*" || c.routeTable() == nil {
			continue
		}
		if first := c.routeTable().Match(sampleRequest{match: &r.Match, path: bare}); first < 0 || first >= i {
			warn(path, "the route %s also matches %s, and does not strip that path: write `strip_prefix: %[2]s`, "+
				"or add an earlier route for that path", r.Name, bare)
		}
	}
}

// mayStartWith reports whether a path that matches a pattern may start with a prefix.
func mayStartWith(pattern, prefix string) bool {
	start := pattern
	if pattern[0] == '~' {
		start, prefix = fixedStart(pattern), strings.ToLower(prefix)
	} else if i := strings.IndexAny(pattern, "*:{"); i >= 0 {
		start = pattern[:i]
	}
	return route.TrimPrefix(start, prefix) != start || !isOnePath(pattern) && route.TrimPrefix(prefix, start) != prefix
}

// warnOfPublishedPools finds routes that are tied to listeners and may rewrite to any path of a pool that is open to all.
// The gateway can't tell which of that pool's paths are internal.
func (c *Config) warnOfPublishedPools(warn warnFunc) {
	mayReachAll := func(r Route) bool {
		return len(r.Match.Listeners) > 0 && r.Rewrite.ChangesPath() && r.endpointPattern() == "/*"
	}
	if !slices.ContainsFunc(c.Routes, mayReachAll) {
		return
	}
	servers := c.ServersByRoute()
	var open []int
	for i := range c.Routes {
		if r := &c.Routes[i]; r.Auth == nil && r.Allow == nil && r.endpointPattern() == "/*" {
			open = append(open, i)
		}
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		if !mayReachAll(*r) {
			continue
		}
		publishes := func(j int) bool { return intersect(servers[i], servers[j]) && !c.Routes[j].keepsListenersOf(r) }
		if j := slices.IndexFunc(open, publishes); j >= 0 {
			message := "the route %s serves the rewritten paths of %s on other listeners too: narrow the path of %[1]s, or add `auth` to that route"
			if r.hasOpaqueRegex() {
				message += ", or replace the `regex` of %[2]s with `strip_prefix` and `prefix`, so that weir can tell which paths to block"
			}
			warn(fmt.Sprintf("routes[%d].match.listeners", i), message, c.Routes[open[j]].Name, r.Name)
		}
	}
}

// isServedAt reports whether a listener may use the route.
func (r *Route) isServedAt(listener string) bool {
	return len(r.Match.Listeners) == 0 || slices.Contains(r.Match.Listeners, listener)
}

// keepsListenersOf reports whether r is served only where another route is.
func (r *Route) keepsListenersOf(other *Route) bool {
	if len(r.Match.Listeners) == 0 {
		return len(other.Match.Listeners) == 0
	}
	return !slices.ContainsFunc(r.Match.Listeners, func(name string) bool { return !other.isServedAt(name) })
}

// hiddenRoutes returns the routes that an earlier one hides at each of their listeners, with such a route for each.
// all is the table of all routes.
func (c *Config) hiddenRoutes(all *route.Table) map[int]int {
	if !slices.ContainsFunc(c.Routes, func(r Route) bool { return len(r.Match.Listeners) > 0 }) {
		return all.Unreachable()
	}
	hidden, reached := map[int]int{}, map[int]bool{}
	for l := range c.Listeners {
		var rules []route.Rule
		var served []int
		for i := range c.Routes {
			if match := c.Routes[i].Match; c.Routes[i].isServedAt(c.Listeners[l].Name) {
				match.Listeners = nil
				rules = append(rules, match.rule())
				served = append(served, i)
			}
		}
		table, err := route.Compile(rules)
		if err != nil {
			return nil // The gateway says why when it compiles the same.
		}
		unreachable := table.Unreachable()
		for n, i := range served {
			if by, isHidden := unreachable[n]; isHidden {
				hidden[i] = served[by]
			} else {
				reached[i] = true
			}
		}
	}
	maps.DeleteFunc(hidden, func(i, _ int) bool { return reached[i] })
	return hidden
}
