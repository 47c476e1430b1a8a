package pool

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/request/servicecall"
	"weir/internal/base/mono"
	"weir/internal/config/resolved"
)

// This file finds the pool at which a service's own calls wait, so that the status doesn't blame the service.
//
// A call that has to wait leaves its request's ID in a table, and the request looks there when it ends. In a fleet, only
// some calls come back through the same gateway, so a match stands for all requests of the route for a while.

const (
	calleeCountsFor = 10 * time.Second
	maxCallerRoutes = 256 // of one pool
)

// heldCalls has the latest calls that found a pool full, by request. One call may overwrite another.
type heldCalls [1 << 12]atomic.Pointer[heldCall]

type heldCall struct {
	request   uint64
	pool      string
	began     mono.Time
	ended     mono.Time // 0 while it waits
	isRefused bool
}

func (h *heldCalls) of(request uint64) *atomic.Pointer[heldCall] { return &h[request%uint64(len(h))] }

// callees has the pools at which the calls of a pool's requests have waited, by route.
type callees struct {
	mu      sync.Mutex
	byRoute map[uint32]sighting
}

// sighting is how a route's calls have fared at a full pool.
type sighting struct {
	pool      string
	at        mono.Time // when one last found it full
	refusedAt mono.Time // when one last got no permit, or 0
	delayedAt mono.Time // the same, or had a long wait
}

func isRecent(at, now mono.Time) bool { return at != 0 && now.Sub(at) < calleeCountsFor }

func (c *heldCall) sighting(now mono.Time) sighting {
	s := sighting{pool: c.pool, at: now}
	if c.isRefused {
		s.refusedAt = now
	}
	if c.isRefused || cmp.Or(c.ended, now).Sub(c.began) > resolved.ShortWait {
		s.delayedAt = now
	}
	return s
}

// explains reports whether the calls have fared badly enough to fail a request. A late request needs only a delayed call.
func (s sighting) explains(isLate bool, now mono.Time) bool {
	return isRecent(s.refusedAt, now) || isLate && isRecent(s.delayedAt, now)
}

func (c *callees) add(route uint32, s sighting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRoute == nil {
		c.byRoute = map[uint32]sighting{}
	}
	if len(c.byRoute) >= maxCallerRoutes {
		maps.DeleteFunc(c.byRoute, func(_ uint32, old sighting) bool { return !isRecent(old.at, s.at) })
	}
	old, isKnown := c.byRoute[route]
	if old.pool == s.pool {
		s.refusedAt = max(s.refusedAt, old.refusedAt)
		s.delayedAt = max(s.delayedAt, old.delayedAt)
	}
	if isKnown || len(c.byRoute) < maxCallerRoutes {
		c.byRoute[route] = s
	}
}

func (c *callees) of(route uint32) sighting {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byRoute[route]
}

// latest returns the name of the pool at which calls have waited last, or "".
func (c *callees) latest(now mono.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var latest sighting
	for _, s := range c.byRoute {
		if s.at > latest.at {
			latest = s
		}
	}
	if !isRecent(latest.at, now) {
		return ""
	}
	return latest.pool
}

// noteHeldCall records that a call has found the pool full. ended is 0 while it waits. It does nothing for other requests.
func (v *Visit) noteHeldCall(began, ended mono.Time, isRefused bool) {
	if !v.isChained() {
		return
	}
	id := v.Request.Chain.ID
	v.Pool.calls.held.of(id).Store(&heldCall{request: id, pool: v.Pool.Name, began: began, ended: ended, isRefused: isRefused})
}

// findCallee notes the pool that has held up a call during the request's attempt, if there is one.
func (v *Visit) findCallee(now mono.Time) {
	id := v.Request.Chain.ID
	held := v.Pool.calls.held.of(id).Load()
	if v.Tries == 0 || held == nil || held.request != id {
		return
	}
	if held.began >= v.Begun && held.pool != v.Pool.Name {
		v.Pool.callees.add(v.Route, held.sighting(now))
	}
}

// FullCallee returns the name of the pool that has lately refused the calls made for this route's requests, or "". If the
// request has failed by being late, it is enough that the pool has delayed them.
func (v *Visit) FullCallee(isLate bool, now mono.Time) string {
	if v.Pool == nil || v.Request.Chain.Source == servicecall.Off {
		return ""
	}
	if s := v.Pool.callees.of(v.Route); s.explains(isLate, now) {
		return s.pool
	}
	return ""
}
