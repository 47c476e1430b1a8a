package config

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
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
		k.fault(path, "`sticky` applies only to routes with `split`; to pin a client to one endpoint, set affinity_cookie or hash_on in the pool")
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
			k.fault(at+".status", "must be 401 or 403: to customize the response to rate limiting or upstream failures, use `error_pages` or `fallback`")
		}
		if slices.ContainsFunc(all[:i], func(other Respond) bool { return other.Status == own.Status }) {
			k.fault(at+".status", "the route already has a response for %d: remove one", own.Status)
		}
		k.checkRespond(own, at)
	}
}
