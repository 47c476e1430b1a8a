package pool

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/internal/servicecall"
	"weir/internal/base/mono"
)

// This file finds the pool at which a service's own calls wait, so that the status doesn't blame the service.
//
// A call that has to wait leaves its request's ID in a table, and the request looks there when it ends. In a fleet, only
// some calls come back through the same gateway, so a match stands for all requests of the route for a while.

const (
	calleeCountsFor = 10 * time.Second
	maxCallerRoutes = 256 // of one pool
)

// callee is a pool as the target of calls between services.
type callee struct {
	name      string
	refusedAt atomic.Int64 // mono.Time at which a call last got no permit
}

// heldCalls has the latest calls that found a pool full, by request. One call may overwrite another.
type heldCalls [1 << 12]struct {
	request atomic.Uint64
	at      atomic.Int64 // mono.Time
	pool    atomic.Pointer[callee]
}

// callees has the pools at which the calls of a pool's requests have waited, by route.
type callees struct {
	mu      sync.Mutex
	byRoute map[uint32]sighting
}

type sighting struct {
	*callee
	at mono.Time
}

func (s sighting) isRecent(now mono.Time) bool {
	return s.callee != nil && now.Sub(s.at) < calleeCountsFor
}

func (c *callees) add(route uint32, s sighting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRoute == nil {
		c.byRoute = map[uint32]sighting{}
	}
	if len(c.byRoute) >= maxCallerRoutes {
		maps.DeleteFunc(c.byRoute, func(_ uint32, old sighting) bool { return !old.isRecent(s.at) })
	}
	if _, isKnown := c.byRoute[route]; isKnown || len(c.byRoute) < maxCallerRoutes {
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
	if !latest.isRecent(now) {
		return ""
	}
	return latest.name
}

// noteHeldCall records that a call has found the pool full. It does nothing for other requests.
func (v *Visit) noteHeldCall(now mono.Time) {
	if !v.isChained() {
		return
	}
	held := &v.Pool.calls.held
	slot := &held[v.Request.Chain.ID%uint64(len(held))]
	slot.request.Store(v.Request.Chain.ID)
	slot.at.Store(int64(now))
	slot.pool.Store(&v.Pool.asCallee)
}

// noteRefusedCall records that a call has got no permit. It does nothing for other requests.
func (v *Visit) noteRefusedCall(now mono.Time) {
	if v.isChained() {
		v.Pool.asCallee.refusedAt.Store(int64(now))
	}
}

// findCallee notes the pool that has held up a call during the request's attempt, if there is one.
func (v *Visit) findCallee(now mono.Time) {
	held := &v.Pool.calls.held
	slot := &held[v.Request.Chain.ID%uint64(len(held))]
	if v.Tries == 0 || slot.request.Load() != v.Request.Chain.ID || mono.Time(slot.at.Load()) < v.Begun {
		return
	}
	if called := slot.pool.Load(); called != nil && called != &v.Pool.asCallee {
		v.Pool.callees.add(v.Route, sighting{callee: called, at: now})
	}
}

// RefusingCallee returns the name of the pool that has lately refused the calls made for requests like this one, or "".
func (v *Visit) RefusingCallee(now mono.Time) string {
	if v.Pool == nil || v.Request.Chain.Source == servicecall.Off {
		return ""
	}
	s := v.Pool.callees.of(v.Route)
	if !s.isRecent(now) {
		return ""
	}
	if at := mono.Time(s.refusedAt.Load()); at == 0 || now.Sub(at) >= calleeCountsFor {
		return ""
	}
	return s.name
}
