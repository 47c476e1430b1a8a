package keyowner_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/keyowner"
)

// TestConcurrentRequests runs requests, steps and streams on goroutines of their own, as a gateway does.
func TestConcurrentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const units, seats = 300, 2
		f, now := runFleet(t, bucket(units, 8760*time.Hour), permits(seats))
		var passed, inUse atomic.Int64
		var clients sync.WaitGroup
		for client := range 12 {
			clients.Go(func() {
				for range 400 {
					var c limiter.Charge
					for i, l := range f.gateways[client%3].limiters {
						c.Add(l, keyOf(i), 1)
					}
					refusedBy := c.Take(now())
					for ; c.Waiting() != nil; refusedBy = c.Resume(now()) {
						<-c.Waiting()
					}
					if c.Decisions() == nil || refusedBy < 0 && inUse.Add(1) > seats {
						t.Error("the charge has no decisions, or has taken a permit too many")
					}
					time.Sleep(time.Millisecond)
					if refusedBy < 0 {
						passed.Add(1)
						inUse.Add(-1)
					}
					c.Settle(now())
				}
			})
		}
		clients.Wait()
		if passed.Load() != units {
			t.Errorf("%d requests passed, want %d", passed.Load(), units)
		}
	})
}

// TestParallelRequestsStayExact uses up fast rates, of which most units are spent under a shard's lock.
func TestParallelRequestsStayExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const burst, keys = 3000, 4
		f, now := runFleet(t, bucket(burst, 10*time.Second))
		began := now()
		var passed [keys]atomic.Int64
		var clients sync.WaitGroup
		for client := range 12 {
			clients.Go(func() {
				for i := range burst / 2 {
					var c limiter.Charge
					c.Add(f.gateways[client%3].limiters[0], keyOf(i%keys), 1)
					refusedBy := c.Take(now())
					for ; c.Waiting() != nil; refusedBy = c.Resume(now()) {
						<-c.Waiting()
					}
					if refusedBy < 0 {
						passed[i%keys].Add(1)
					}
					c.Settle(now())
				}
			})
		}
		clients.Wait()
		refilled := int64(now().Sub(began) * burst / (10 * time.Second))
		for i := range passed {
			if got := passed[i].Load(); got < burst || got > burst+refilled {
				t.Errorf("key %d: %d requests passed, want %d to %d", i, got, burst, burst+refilled)
			}
		}
	})
}

// runFleet runs three gateways until the test ends, and returns them with their clock.
func runFleet(t *testing.T, specs ...limiter.Spec) (*fleet, func() mono.Time) {
	t.Helper()
	began := time.Now()
	now := func() mono.Time { return mono.Time(time.Hour + time.Since(began)) }
	ctx := t.Context()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)

	f := newFleet(t, 1, 0, specs...)
	for range 3 {
		f.create()
	}
	var joined []<-chan struct{}
	for i, g := range f.gateways {
		joined = append(joined, g.node.Join(g.name, g.peers(), now()))
		running.Go(func() { step(ctx, g.node, now) })
		for _, other := range f.gateways[:i] {
			here, there := g.node.Connect(other.name, now()), other.node.Connect(g.name, now())
			running.Go(func() { carry(ctx, t, g.node, here, other.node, there, now) })
			running.Go(func() { carry(ctx, t, other.node, there, g.node, here, now) })
		}
	}
	for _, done := range joined {
		<-done
	}

	// Gateways that start together may each finish joining before they count the others as members. A key has two owners
	// until their views agree.
	time.Sleep(time.Second)
	return f, now
}

func step(ctx context.Context, n *keyowner.Node, now func() mono.Time) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-n.Wake():
		case <-time.After(n.Step(now()).Sub(now())):
		}
	}
}

// carry passes on the messages of one direction of a stream.
func carry(ctx context.Context, t *testing.T, from *keyowner.Node, out *keyowner.Link, to *keyowner.Node, in *keyowner.Link, now func() mono.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-out.Wake():
		}
		if message := from.Flush(out, nil, now()); message != nil {
			if err := to.Receive(in, message, now()); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestParallelPermitsStayExact has clients come and go, so that a key is by turns far from its limit and at it.
func TestParallelPermitsStayExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 60
		f, now := runFleet(t, permits(limit))
		var inUse atomic.Int64
		request := func(g *gateway, lasts time.Duration) (passed bool) {
			var c limiter.Charge
			c.Add(g.limiters[0], keyOf(0), 1)
			refusedBy := c.Take(now())
			for ; c.Waiting() != nil; refusedBy = c.Resume(now()) {
				<-c.Waiting()
			}
			defer func() { c.Settle(now()) }()
			if refusedBy >= 0 {
				return false
			}
			if n := inUse.Add(1); n > limit {
				t.Errorf("%d permits are in use at once, want at most %d", n, limit)
			}
			time.Sleep(lasts)
			inUse.Add(-1)
			return true
		}
		for _, crowd := range []int{9, 2 * limit, 9, limit} {
			var refused atomic.Int64
			var clients sync.WaitGroup
			for client := range crowd {
				clients.Go(func() {
					for i := range 30 {
						if !request(f.gateways[client%3], time.Duration(1+(client+i)%4*20)*time.Millisecond) {
							refused.Add(1)
							time.Sleep(10 * time.Millisecond)
						}
					}
				})
			}
			clients.Wait()
			if (refused.Load() > 0) != (crowd > limit) {
				t.Errorf("%d clients for %d permits: %d refusals, want some only if there are more clients", crowd, limit, refused.Load())
			}
			time.Sleep(5 * time.Second) // The owner lends again.
		}
	})
}
