package config

import (
	"cmp"
	"fmt"
	"reflect"
	"time"
)

// UsualTimeout is the default of a route's timeout.
var UsualTimeout = layoutOf(reflect.TypeFor[Route]()).defaults.Interface().(Route).Timeout

// longer returns the longer of two timeouts, where 0 is unlimited.
func longer(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}

// Shorter reports whether timeout a ends before b, where 0 is unlimited.
func Shorter(a, b time.Duration) bool { return longer(a, b) != a }

// AnsweringPools returns the indexes of the pools whose responses r may send to its clients.
func (r *Route) AnsweringPools(byName map[string]int) (pools []int) {
	names := []string{r.Pool, r.Fallback.Pool}
	for _, part := range r.Split {
		names = append(names, part.Pool)
	}
	for _, name := range names {
		if i, defined := byName[name]; defined && name != "" {
			pools = append(pools, i)
		}
	}
	return pools
}

// PoolIndexes returns the index of each pool by its name.
func (c *Config) PoolIndexes() map[string]int {
	byName := make(map[string]int, len(c.Pools))
	for i := range c.Pools {
		byName[c.Pools[i].Name] = i
	}
	return byName
}

// stretchTimeouts raises the default timeouts that would undercut a longer one in the file. It changes no value that the
// file gives.
func (k *checker) stretchTimeouts() {
	c := k.c
	byName := c.PoolIndexes()

	// A pool's defaults follow the longest timeout among its routes.
	hasSlowRoute := make([]bool, len(c.Pools))
	for i := range c.Routes {
		r := &c.Routes[i]
		if r.AttemptTimeout != nil || !Shorter(UsualTimeout, r.Timeout) {
			continue
		}
		for _, p := range r.AnsweringPools(byName) {
			hasSlowRoute[p] = true
			t := &c.Pools[p].Timeout
			if !k.given(fmt.Sprintf("pools[%d].timeout.response_header", p)) {
				t.ResponseHeader = longer(t.ResponseHeader, r.Timeout)
			}
		}
	}

	// A route's default follows its pools. If a pool has a slow route, its long timeouts are meant for that one.
	for i := range c.Routes {
		r := &c.Routes[i]

		// A route with its own attempt timeout neither follows its pools, nor changes what their other routes get.
		if r.AttemptTimeout != nil {
			if !k.given(fmt.Sprintf("routes[%d].timeout", i)) {
				r.Timeout = longer(r.Timeout, *r.AttemptTimeout)
			}
			continue
		}
		for _, p := range r.AnsweringPools(byName) {
			need := c.headTime(&c.Pools[p])
			if !hasSlowRoute[p] && Shorter(r.Timeout, need) && !k.given(fmt.Sprintf("routes[%d].timeout", i)) {
				r.Timeout = need
			}
		}
		for _, p := range r.AnsweringPools(byName) {
			if t := &c.Pools[p].Timeout; t.Idle < r.Timeout && !k.given(fmt.Sprintf("pools[%d].timeout.idle", p)) {
				t.Idle = r.Timeout // a route without a timeout still notices a stalled response
			}
		}
	}
}

// idleTimeoutBit spares each request the search for the key.
var idleTimeoutBit = poolAutoKeys.bit("timeout.idle")

// IdleTimeout returns p's timeout.idle as it applies to r. Its default rises to the timeout of a route with AttemptTimeout, for
// that route alone.
func (r *Route) IdleTimeout(p *Pool) time.Duration {
	if r.AttemptTimeout != nil && p.defaulted&idleTimeoutBit != 0 {
		return max(p.Timeout.Idle, r.Timeout)
	}
	return p.Timeout.Idle
}

// headTime returns the route timeout that lets a request use p's timeouts in full. The wait for a seat or a connection is
// added only if it could take all the time.
func (c *Config) headTime(p *Pool) time.Duration {
	head := longer(p.Timeout.ResponseHeader, UsualTimeout)
	_, wait := c.Queue(p)
	wait = max(wait, p.Connections.DialTimeout)
	if head != 0 && wait >= head {
		return wait + head
	}
	return head
}

// stretchShutdown makes the default of shutdown_timeout long enough for a model's answer. It follows stretchTimeouts.
func (k *checker) stretchShutdown() {
	c := k.c
	if k.given("shutdown_timeout") {
		c.source.plainShutdown = 0
		return
	}
	c.source.plainShutdown = c.ShutdownTimeout
	for i := range c.Routes {
		if r := &c.Routes[i]; r.API != "" {
			c.ShutdownTimeout = max(c.ShutdownTimeout, cmp.Or(r.Timeout, modelTimeout)) // A shutdown must end even if a call need not.
		}
	}
}
