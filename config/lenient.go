package config

import (
	"fmt"
	"slices"
)

// This file tells a lenient default from the same value in a file. A value that an operator has written is a strict bound. A
// default is only a guess, so it gives way where it would refuse a request without need.

// IsDefault reports whether the file omits a key whose default is lenient, such as limits.connections_per_ip.
// It is false for all other keys.
func (l *Listener) IsDefault(key string) bool { return l.defaulted.has(lenientListenerKeys, key) }

// IsDefault reports whether the file omits a key whose default is lenient, such as connections.dial_timeout.
// It is false for all other keys.
func (p *Pool) IsDefault(key string) bool { return p.defaulted.has(lenientPoolKeys, key) }

// IsDefault reports whether the file omits a key whose default is lenient: timeout, hold or request.json.max.
func (r *Route) IsDefault(key string) bool { return r.defaulted.has(lenientRouteKeys, key) }

var lenientListenerKeys = []string{
	"limits.connections_per_ip",
	"limits.header_bytes",
	"limits.header_timeout",
	"limits.idle_timeout",
	"limits.body",
	"limits.body_min_rate",
}

var lenientPoolKeys = []string{
	"connections.dial_timeout",
	"connections.idle_timeout",
	"breaker",
	"retry.attempts",
	"retry.budget",
	"connections.max",
	"timeout.response_header",
	"timeout.idle",
	"health.passive.eject",
	"breaker.timeout",
	"breaker.max_timeout",
}

var lenientRouteKeys = []string{"timeout", "hold", "request.json.max"}

func (k *checker) noteDefaults() {
	for i := range k.c.Listeners {
		k.c.Listeners[i].defaulted = k.omitted(fmt.Sprintf("listeners[%d].", i), lenientListenerKeys)
	}
	for i := range k.c.Pools {
		k.c.Pools[i].defaulted = k.omitted(fmt.Sprintf("pools[%d].", i), lenientPoolKeys)
	}
	for i := range k.c.Routes {
		k.c.Routes[i].defaulted = k.omitted(fmt.Sprintf("routes[%d].", i), lenientRouteKeys)
	}
}

// keySet has a bit for each key of a list.
type keySet uint32

func (s keySet) has(keys []string, key string) bool {
	i := slices.Index(keys, key)
	return i >= 0 && s&(1<<i) != 0
}

// omitted returns the keys below prefix that the file doesn't set.
func (k *checker) omitted(prefix string, keys []string) (s keySet) {
	for i, key := range keys {
		if !k.given(prefix + key) {
			s |= 1 << i
		}
	}
	return s
}
