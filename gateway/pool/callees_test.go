package pool

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestCalleesAreBoundedAndExpire(t *testing.T) {
	const start = mono.Time(time.Hour)
	var c callees
	stock, users := &callee{name: "stock"}, &callee{name: "users"}
	for route := range uint32(2 * maxCallerRoutes) {
		c.add(route, sighting{stock, start})
	}
	if len(c.byRoute) != maxCallerRoutes || c.latest(start) != "stock" {
		t.Errorf("got %d routes that wait for %q, want %d for stock", len(c.byRoute), c.latest(start), maxCallerRoutes)
	}
	later := start.Add(calleeCountsFor)
	if got := c.latest(later); got != "" {
		t.Errorf("the pool still waits for %q after %v", got, calleeCountsFor)
	}
	c.add(9999, sighting{users, later})
	if len(c.byRoute) != 1 || c.of(9999).callee != users {
		t.Errorf("got %d routes, want only the new one", len(c.byRoute))
	}
}
