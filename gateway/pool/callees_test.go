package pool

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestCalleesAreBoundedAndExpire(t *testing.T) {
	const start = mono.Time(time.Hour)
	var c callees
	for route := range uint32(2 * maxCallerRoutes) {
		c.add(route, sighting{pool: "stock", at: start})
	}
	if len(c.byRoute) != maxCallerRoutes || c.latest(start) != "stock" {
		t.Errorf("got %d routes that wait for %q, want %d for stock", len(c.byRoute), c.latest(start), maxCallerRoutes)
	}
	later := start.Add(calleeCountsFor)
	if got := c.latest(later); got != "" {
		t.Errorf("the pool still waits for %q after %v", got, calleeCountsFor)
	}
	c.add(9999, sighting{pool: "users", at: later})
	if len(c.byRoute) != 1 || c.of(9999).pool != "users" {
		t.Errorf("got %d routes, want only the new one", len(c.byRoute))
	}
}

func TestCalleeExplainsOnlyWhatTheRoutesOwnCallsSuffered(t *testing.T) {
	const start = mono.Time(time.Hour)
	now := start.Add(5 * time.Second)
	for name, c := range map[string]struct {
		call              heldCall
		failure, lateness bool
	}{
		"admitted at once": {heldCall{ended: start.Add(time.Millisecond)}, false, false},
		"admitted late":    {heldCall{ended: start.Add(4 * time.Second)}, false, true},
		"still waiting":    {heldCall{}, false, true},
		"refused":          {heldCall{ended: start, isRefused: true}, true, true},
	} {
		var all callees
		c.call.began = start
		all.add(1, c.call.sighting(now))
		all.add(1, (&heldCall{began: now, ended: now}).sighting(now))
		all.add(2, (&heldCall{began: now, ended: now, isRefused: true}).sighting(now))
		if s := all.of(1); s.explains(false, now) != c.failure || s.explains(true, now) != c.lateness {
			t.Errorf("%s: %+v should explain an error: %v, and a timeout: %v", name, s, c.failure, c.lateness)
		}
	}
}
