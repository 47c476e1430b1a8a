package translate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"weir/controller/internal/weirconf"
	"weir/internal/base/duration"
)

// This file completes a route's timeouts, and keeps them and its body size within the caps of its Policies.

// These are weir's defaults. TestDefaultsAreWeirs compares them with package config.
const (
	defaultBody         = "10MiB"
	defaultTimeout      = "30s"
	defaultModelBody    = "16MiB"
	defaultModelTimeout = "10m"
	defaultResponseIdle = "60s"
	defaultTunnelIdle   = "75s"
	defaultCallIdle     = "1h"
)

const (
	noTimeout = "0s"
	idlePath  = "stream.idle_timeout"
)

// byDuration compares two timeouts. Zero is unlimited, and so is a value that only the pods can read, such as a variable.
func byDuration(a, b string) int {
	read := func(text string) int64 {
		d, _ := duration.Parse(text)
		return cmp.Or(int64(d), math.MaxInt64)
	}
	return cmp.Compare(read(a), read(b))
}

// bySize is byDuration for sizes.
func bySize(a, b string) int {
	read := func(text string) int64 {
		size, _ := resource.ParseQuantity(strings.TrimSuffix(text, "B"))
		return cmp.Or(size.Value(), math.MaxInt64)
	}
	return cmp.Compare(read(a), read(b))
}

// completeTimeouts removes the defaults that would cut a longer timeout short.
func (e *entry) completeTimeouts(route *weirconf.Route, inherited values) {
	wait := cmp.Or(e.rule.wait, inherited.text("timeout"), inherited.text("attempt_timeout"))
	if wait == "" && e.binding.kind == kindGRPCRoute {
		route.Timeout = noTimeout
		wait = noTimeout
	}
	if wait == "" {
		return
	}
	// With a timeout of its own for attempts, the route leaves the other routes of its Service alone.
	if inherited["attempt_timeout"] == nil {
		route.AttemptTimeout = cmp.Or(route.AttemptTimeout, noTimeout)
	}

	idle := e.defaultIdleTimes()
	if given := inherited.text(idlePath); given != "" {
		if e.rule.wait == "" && e.rankOf(idlePath) <= min(e.rankOf("timeout"), e.rankOf("attempt_timeout")) {
			return // That value is at least as specific as the timeout.
		}
		idle = []string{given}
	}
	// One key sets the idle time of all kinds of streams, and must shorten none.
	if byDuration(wait, slices.MinFunc(idle, byDuration)) > 0 {
		route.Stream.IdleTimeout = slices.MaxFunc(append(idle, wait), byDuration)
	}
}

// rankOf returns how many of the entry's layers are more specific than the one that sets a path.
func (e *entry) rankOf(path string) int {
	if i := slices.IndexFunc(e.layers, func(l layer) bool { return merged(l)[path] != nil }); i >= 0 {
		return i
	}
	return len(e.layers)
}

// defaultIdleTimes returns how long each kind of stream on the route can be silent, if the route doesn't say.
func (e *entry) defaultIdleTimes() []string {
	times := []string{defaultResponseIdle, cmp.Or(e.binding.gateway.listenerLimit("idle_timeout"), defaultTunnelIdle)}
	mayUseHTTP2 := func(b backend) bool { return b.pool != nil && b.pool.Protocol != "" }
	if slices.ContainsFunc(e.rule.backends, mayUseHTTP2) {
		times = append(times, defaultCallIdle)
	}
	return times
}

// listenerLimit returns one of the limits in the owner's listener.yaml, or "". A variable counts as unset.
func (g *gateway) listenerLimit(key string) string {
	limits, _ := g.fleet.Parameters.Listener["limits"].(map[string]any)
	if text := values(limits).text(key); !strings.Contains(text, "$") {
		return text
	}
	return ""
}

// applyCaps lowers what exceeds the max of one of the entry's Policies. That includes defaults.
func (d *draft) applyCaps(e *entry, route *weirconf.Route, inherited values) {
	policies := slices.Concat(e.rule.policies, e.inherited())
	if !slices.ContainsFunc(policies, func(p *policy) bool { return len(p.caps) > 0 }) {
		return
	}
	limit := func(path string, own *string, compare func(a, b string) int, defaults ...string) {
		value := cmp.Or(*own, inherited.text(path), slices.MaxFunc(defaults, compare))
		var lowest *policy
		for _, p := range policies {
			if most := p.caps.text(path); most != "" && compare(value, most) > 0 {
				value = most
				lowest = p
			}
		}
		if lowest != nil {
			*own = value
			d.noteCap(e, path, lowest)
		}
	}
	body := cmp.Or(d.gateway.listenerLimit("body"), defaultBody)
	timeout := defaultTimeout
	if inherited["api"] != nil {
		body = defaultModelBody
		timeout = defaultModelTimeout
	}
	limit("body", &route.Body, bySize, body)
	limit("timeout", &route.Timeout, byDuration, timeout, cmp.Or(inherited.text("attempt_timeout"), timeout))
	limit(idlePath, &route.Stream.IdleTimeout, byDuration, append(e.defaultIdleTimes(), timeout)...)
}

// noteCap tells the rule or the Policy that has asked for more than a cap.
func (d *draft) noteCap(e *entry, path string, by *policy) {
	most := by.caps.text(path)
	message := fmt.Sprintf("the Policy %s caps %s at %s", keyOf(by), path, most)
	if path != "body" && e.rule.wait != "" {
		if byDuration(e.rule.wait, most) > 0 {
			d.warnings.add(e.binding, e.rule.label+": "+message)
		}
		return
	}
	// A team's own cap is no news for the Gateway's owner.
	for _, l := range e.layers {
		if merged(l)[path] != nil && (l.policy == by || !slices.Contains(e.inherited(), l.policy)) {
			d.warnings.add(l.policy, message)
		}
	}
}
