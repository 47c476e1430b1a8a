package config

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"weir/internal/config/faultkind"
)

// This file checks a route's listeners, its split, its prefix settings, the guards that it borrows and its own refusals.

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
		k.fault(path, "`sticky` applies only to routes with `split`; to pin a client to one endpoint, set affinity_cookie or hash_on in the pool")
	}
	if r.Auth == nil && k.c.NeedsAuth(r.Sticky) {
		k.fault(path, "the route has no authentication, so its requests have no %s%s", r.Sticky,
			inFile(": add `auth`, with `optional: true` if the route is public"))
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
		k.fault(path+".fix_location", "a regex rewrite cannot be reversed in the Location header%s",
			inFile(": use `strip_prefix` and `prefix`"))
	}
}

func (k *checker) checkRefusals(all []Respond, path string) {
	for i := range all {
		own, at := &all[i], fmt.Sprintf("%s[%d]", path, i)
		if own.Status != http.StatusUnauthorized && own.Status != http.StatusForbidden {
			k.fault(at+".status", "must be 401 or 403: to customize the response to rate limiting or upstream failures, use `error_pages` or `fallback`")
		}
		if slices.ContainsFunc(all[:i], func(other Respond) bool { return other.Status == own.Status }) {
			k.fault(at+".status", "the route already has a response for %d: remove one", own.Status)
		}
		k.checkRespond(own, at)
	}
}

const maxBorrowedGuards = 16

// checkBorrowedGuards checks guards_of in all routes.
func (k *checker) checkBorrowedGuards() {
	byName := make(map[string]*Route, len(k.c.Routes))
	for i := range k.c.Routes {
		byName[k.c.Routes[i].Name] = &k.c.Routes[i]
	}
	for i := range k.c.Routes {
		r := &k.c.Routes[i]
		if len(r.GuardsOf) > maxBorrowedGuards {
			k.fault(fmt.Sprintf("routes[%d].guards_of", i), "a route can have at most %d further allow lists and auth sections", maxBorrowedGuards)
		}
		for j, name := range r.GuardsOf {
			at := fmt.Sprintf("routes[%d].guards_of[%d]", i, j)
			switch other := byName[name]; {
			case other == nil:
				unknown := phrase{always: "unknown route " + quote(name), kind: faultkind.UnknownRoute}
				k.fault(at, "%s: name a route that has auth, allow or deny", unknown)
			case other.Auth == nil && other.Allow == nil && other.Deny == nil:
				k.fault(at, "the route %s has no auth, allow or deny: add one there, or remove it here", name)
			case len(other.GuardsOf) > 0:
				k.fault(at, "the route %s has guards_of itself, and the key can't be nested: name a route without it", name)
			case !r.IsGuarded(), other.Auth != nil && r.Auth == nil:
				k.fault(at, "guards_of only adds a second guard: copy the settings of the route %s, or share them with route_settings", name)
			}
		}
	}
}
