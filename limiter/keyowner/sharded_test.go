package keyowner_test

import (
	"testing"
	"time"

	"weir/limiter"
)

// shardedBurst is large enough that a key's first units are spent under a shard's lock.
const shardedBurst = 1000

// ownedKey returns an unused key that the gateway owns. The fleet's only limit must have shardedBurst.
func (g *gateway) ownedKey() limiter.Key {
	g.fleet.t.Helper()
	for k := range 100 {
		// These units exceed an allowance, so only the owner grants them without a wait.
		r := g.call(&request{key: keyOf(k), units: shardedBurst / 3, keep: true})
		g.do(func() { r.charge.Decline(0, g.clock()) })
		if !r.waited {
			g.fleet.run(2 * time.Second) // The owner drops the key's account.
			return r.key
		}
	}
	g.fleet.t.Fatalf("%s owns none of 100 keys, want at least one", g.name)
	return limiter.Key{}
}

func TestAPausedOwnerDoesNotSpendFromItsStaleBucket(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(shardedBurst, 24*time.Hour))
	owner := f.gateways[0]
	key := owner.ownedKey()

	// The owner handles this request first when it resumes, before any step or message reveals the pause.
	owner.pause(2 * time.Second)
	late := owner.send(&request{key: key, units: 1})
	f.run(time.Second)
	if r := f.gateways[1].call(&request{key: key, units: shardedBurst}); !r.OK {
		t.Fatalf("a request for the whole burst during the owner's pause got %+v, want it to pass", r.Decision)
	}

	f.run(2 * time.Second)
	if !late.done || late.OK {
		t.Errorf("a request for the exhausted key after the pause got %+v (done: %v), want a refusal", late.Decision, late.done)
	}
}

func TestASmallRequestDoesNotOvertakeOneThatWaitsAtTheOwner(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(shardedBurst, 24*time.Hour))
	owner := f.gateways[0]
	key := owner.ownedKey()

	large := owner.send(&request{key: key, units: shardedBurst})
	if large.done {
		t.Fatalf("a request for the whole burst got %+v at once, want it to wait for a recall", large.Decision)
	}
	small := owner.send(&request{key: key, units: 1})
	f.run(time.Second)
	if !large.OK || small.OK {
		t.Errorf("requests for the whole burst and then for one unit: passed %v and %v, want true and false", large.OK, small.OK)
	}
}

func TestShortPermitsCauseFewRecords(t *testing.T) {
	f := newFleet(t, 1, 3, permits(shardedBurst))
	g := f.gateways[0]
	const requests = 1000
	before := g.node.Stats().Records
	for i := range requests {
		if r := g.call(&request{key: keyOf(i % 10), units: 1}); !r.OK || r.Left != shardedBurst-1 {
			t.Fatalf("request %d got %+v, want all other permits left", i, r.Decision)
		}
		f.run(100 * time.Microsecond)
	}
	if got := g.node.Stats().Records - before; got > requests/10 {
		t.Errorf("%d requests caused %d records, want at most %d", requests, got, requests/10)
	}
}

func TestPermitsInAShardCountForOtherGateways(t *testing.T) {
	f := newFleet(t, 1, 3, permits(shardedBurst))
	forKeys(func(key limiter.Key) {
		var held []*request
		for i := range 30 {
			held = append(held, f.gateways[i%3].call(&request{key: key, units: 1, keep: true}))
		}
		for i, r := range held[:9] {
			g := f.gateways[i%3]
			g.do(func() { r.charge.Settle(g.clock()) })
		}
		const free = shardedBurst - 21
		tooMany := f.gateways[1].call(&request{key: key, units: free + 1})
		rest := f.gateways[2].call(&request{key: key, units: free})
		if tooMany.OK || !rest.OK {
			t.Errorf("key %d, requests for %d and %d permits: passed %v and %v, want false and true", key.Lo, free+1, free, tooMany.OK, rest.OK)
		}
	})
}
