package keyowner_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/limiter"
)

func bucket(limit int64, per time.Duration) limiter.Spec {
	return specOf(limiter.TokenBucket, limit, per)
}

func permits(limit int64) limiter.Spec { return specOf(limiter.Concurrency, limit, time.Second) }

// fewerIfShort returns the cases, or only the first with -short. The race detector makes simulated fleets slow.
func fewerIfShort[T any](cases ...T) []T {
	if testing.Short() {
		return cases[:1]
	}
	return cases
}

// forKeys runs a test for several keys, so that each gateway of a small fleet owns one of them.
func forKeys(test func(key limiter.Key)) {
	for k := range 12 {
		test(keyOf(k))
	}
}

// passes sends requests for one unit to the gateways in turn, and returns how many passed.
func (f *fleet) passes(key limiter.Key, count int) (passed int) {
	serving := f.serving()
	for i := range count {
		if serving[i%len(serving)].call(&request{key: key, units: 1}).OK {
			passed++
		}
	}
	return passed
}

// steady sends requests for one unit to random gateways at a fixed pace.
func (f *fleet) steady(count int, gap, lasts time.Duration) (requests []*request) {
	for range count {
		requests = append(requests, f.gateways[f.random.IntN(len(f.gateways))].send(&request{units: 1, lasts: lasts}))
		f.run(gap)
	}
	f.run(time.Second)
	return requests
}

func count(requests []*request, counts func(*request) bool) (n int) {
	for _, r := range requests {
		if counts(r) {
			n++
		}
	}
	return n
}

func waited(r *request) bool { return r.waited }
func passed(r *request) bool { return r.OK }

func TestAClientAtAFifthOfItsRateDoesNotWait(t *testing.T) {
	for _, size := range fewerIfShort(2, 5, 30) {
		for _, algorithm := range algorithms {
			limit := int64(2 * size)
			f := newFleet(t, 1, size, specOf(algorithm, limit, time.Second))
			var lasts time.Duration
			if algorithm == limiter.Concurrency {
				lasts = time.Second
			}
			requests := f.steady(200, 5*time.Second/time.Duration(limit), lasts)
			if n := count(requests, waited); n > 0 {
				t.Errorf("%v on %d gateways: %d requests waited", algorithm, size, n)
			}
		}
	}
}

func TestARequestCostsFewRecordsAtAnySize(t *testing.T) {
	for _, c := range []struct {
		name       string
		spec       limiter.Spec
		gap, lasts time.Duration
		most       float64
	}{
		{name: "a small bucket", spec: bucket(5, time.Second), gap: 250 * time.Millisecond, most: 2},
		{name: "far below a large bucket", spec: bucket(1000, time.Second), gap: 5 * time.Millisecond, most: 1},
		{name: "a window that fills", spec: specOf(limiter.FixedWindow, 1000, 10*time.Second), gap: 5 * time.Millisecond, most: 4},
		{name: "a few permits", spec: permits(10), gap: 10 * time.Millisecond, lasts: 30 * time.Millisecond, most: 4},
		{name: "too few permits", spec: permits(2), gap: 10 * time.Millisecond, lasts: 50 * time.Millisecond, most: 4},
		{name: "a flood", spec: bucket(5, time.Minute), gap: 100 * time.Microsecond, most: 0.1},
	} {
		for _, size := range fewerIfShort(3, 40) {
			f := newFleet(t, 1, size, c.spec)
			requests := f.steady(2000, c.gap, c.lasts)
			if each := float64(f.records()) / float64(len(requests)); each > c.most {
				t.Errorf("%s on %d gateways: a request costs %.2f records, want at most %v", c.name, size, each, c.most)
			}
		}
	}
}

func TestAFloodOfAHighRateIsRefusedWhereItArrives(t *testing.T) {
	spec := bucket(1000, time.Second)
	spec.Rate.Burst = 100
	f := newFleet(t, 1, 3, spec)
	requests := f.steady(20_000, 50*time.Microsecond, 0)
	if n := count(requests, passed); n < 1090 || n > 1100 {
		t.Errorf("%d requests passed in a second, want 1,100 within 1 %%", n)
	}
	if n := count(requests, waited); n > len(requests)/5 {
		t.Errorf("%d of %d requests asked the owner", n, len(requests))
	}
}

func TestAFloodOfOnePolicyAsksNothingOfTheOthers(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(5, time.Minute), bucket(1, time.Minute))
	requests := f.steady(1000, 100*time.Microsecond, 0)
	if n, asked := count(requests, passed), count(requests, waited); n != 1 || asked > 50 {
		t.Errorf("%d requests passed and %d asked an owner, want 1 and a few", n, asked)
	}
	if left := f.gateways[0].look(0, limiter.Key{}).Left; left != 4 {
		t.Errorf("the first policy has %d units left, want 4: refused requests must not spend any", left)
	}
}

func TestUnitsOfARefusedRequestKeepNoOtherOut(t *testing.T) {
	for _, first := range []limiter.Spec{bucket(4, time.Minute), permits(4)} {
		f := newFleet(t, 1, 3, first, bucket(1, time.Minute))
		forKeys(func(key limiter.Key) {
			var requests []*request
			for i := range 9 { // One of these passes. The others hold a unit of the first limit while they ask the second.
				requests = append(requests, f.gateways[i%3].send(&request{key: key, units: 1, lasts: time.Second}))
			}
			f.run(oneWay)
			for i := range 3 {
				requests = append(requests, f.gateways[i].send(&request{key: key, units: 1, lasts: time.Second, firstOnly: true}))
			}
			f.run(reportLag)
			if n := count(requests, passed); n != 4 {
				t.Errorf("%v: %d requests passed, want 4", first.Algorithm, n)
			}
		})
	}
}

func TestAnAdaptiveLimitFollowsItsFactor(t *testing.T) {
	spec := specOf(limiter.Adaptive, 12, time.Hour)
	f := newFleet(t, 1, 3, spec)
	forKeys(func(key limiter.Key) { f.passes(key, 9) })
	spec.Rate = spec.Rate.Scaled(1.5)
	for _, g := range f.gateways {
		g.do(func() {
			g.setSpec(spec)
			g.useOwners(g.node)
		})
	}
	forKeys(func(key limiter.Key) {
		if n := f.passes(key, 20); n != 9 {
			t.Errorf("%d requests passed after 9 of 18", n)
		}
	})
}

func TestAGatewayThatHasJustJoinedSaysWhatIsLeft(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(100, 24*time.Hour))
	forKeys(func(key limiter.Key) { f.passes(key, 40) })
	joiner := f.add()
	f.run(time.Second)
	forKeys(func(key limiter.Key) {
		if left := joiner.call(&request{key: key, units: 1}).Left; left != 59 {
			t.Errorf("the new gateway says that %d are left after 41 of 100", left)
		}
	})
}

func TestARefundedUnitIsNotChargedAgainByAStop(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(3, time.Hour))
	forKeys(func(key limiter.Key) {
		g := f.gateways[0]
		refunded := g.call(&request{key: key, units: 1, keep: true})
		f.gateways[1].call(&request{key: key, units: 1})
		g.do(func() { refunded.charge.Refund(g.clock()) })
	})
	f.run(2 * reportLag)
	g := f.gateways[1]
	g.do(func() { g.limiters[0].ShareDebts(g.clock()) })
	g.leave(time.Second)
	f.run(2 * time.Second)
	forKeys(func(key limiter.Key) {
		if n := f.passes(key, 3); n != 2 {
			t.Errorf("%d requests passed after 1 of 3 was kept", n)
		}
	})
}

// look asks the owner how a key stands at one of the limiters.
func (g *gateway) look(i int, key limiter.Key) limiter.Decision {
	w := g.limiters[i].AskOwner(nil, key, 0, g.clock())
	g.pump()
	g.fleet.run(10 * oneWay)
	d, _ := w.Finish(g.clock())
	return limiter.Decision(d)
}

func TestEveryGatewaySaysWhatIsLeft(t *testing.T) {
	for _, algorithm := range algorithms {
		f := newFleet(t, 1, 3, specOf(algorithm, 100, 50*time.Second))
		forKeys(func(key limiter.Key) {
			for range 30 {
				f.gateways[0].call(&request{key: key, units: 1, keep: true})
			}
			f.run(reportLag * 2)
			r := f.gateways[1].call(&request{key: key, units: 1, keep: true})
			if r.waited || r.Left < 69 || r.Left > 70 {
				t.Errorf("%v: after 31 requests, another gateway says that %d are left (waited: %v)", algorithm, r.Left, r.waited)
			}
			f.run(reportLag)
			if left := f.gateways[2].look(0, key).Left; left != 69 {
				t.Errorf("%v: after 31 requests, the owner says that %d are left", algorithm, left)
			}
		})
	}
}

func TestALargeRequestWaitsForUnreportedUnits(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(60, time.Hour))
	forKeys(func(key limiter.Key) {
		for _, g := range f.gateways {
			g.send(&request{key: key, units: 1})
		}
		if f.gateways[0].call(&request{key: key, units: 58}).OK || !f.gateways[1].call(&request{key: key, units: 57}).OK {
			t.Error("after 3 of 60 units, exactly 57 must fit")
		}
	})
}

func TestAQuickClientSeesWhatIsLeft(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(100, time.Hour))
	forKeys(func(key limiter.Key) {
		for i := range int64(100) {
			if r := f.gateways[i%3].call(&request{key: key, units: 1}); r.Left < 99-i || r.Left > 99-i+4 {
				t.Fatalf("after %d requests, a gateway says that %d are left", i+1, r.Left)
			}
			f.run(time.Millisecond)
		}
	})
}

func TestAClientThatObeysRetryPasses(t *testing.T) {
	for _, algorithm := range algorithms[:3] {
		f := newFleet(t, 1, 5, specOf(algorithm, 20, 10*time.Second))
		for turn := range 40 {
			var refused *request
			for i := 0; refused == nil || refused.OK || i < turn%8; i++ { // Some of these refusals are repeated ones.
				refused = f.gateways[turn%5].call(&request{units: int64(1 + turn%3)})
			}
			f.run(refused.Retry)
			if !f.gateways[(turn+1)%5].call(&request{units: refused.units}).OK {
				t.Fatalf("%v, turn %d: the request was refused again after %v", algorithm, turn, refused.Retry)
			}
		}
	}
}

func TestARefundIsAvailableAtEveryGateway(t *testing.T) {
	for _, algorithm := range algorithms[:3] {
		f := newFleet(t, 1, 3, specOf(algorithm, 1000, 50*time.Second))
		forKeys(func(key limiter.Key) {
			estimate := f.gateways[0].call(&request{key: key, units: 800, estimate: true, keep: true})
			for range 5 { // These make the key flooded, so the gateway repeats its refusal.
				if r := f.gateways[1].call(&request{key: key, units: 400}); r.OK || r.Retry != limiter.Soon {
					t.Fatalf("%v: beside an estimate, a request got %+v, want a refusal with Soon", algorithm, r.Decision)
				}
			}
			estimate.correct(20)
			f.run(4 * oneWay)
			if r := f.gateways[1].call(&request{key: key, units: 980}); !r.OK {
				t.Errorf("%v: after the refund, a request got %+v", algorithm, r.Decision)
			}
			if r := f.gateways[2].call(&request{key: key, units: 400}); r.OK || r.Retry <= limiter.Soon {
				t.Errorf("%v: beside settled units, a request got %+v, want a long wait", algorithm, r.Decision)
			}
		})
	}
}

func TestAHigherCostCountsAtEveryGateway(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(100, 100*time.Second))
	forKeys(func(key limiter.Key) {
		f.gateways[0].call(&request{key: key, units: 1, estimate: true, keep: true}).correct(300)
		f.run(4 * oneWay)
		for _, g := range f.gateways {
			if r := g.call(&request{key: key, units: 1}); r.OK || r.Retry.Round(time.Second) != 201*time.Second {
				t.Errorf("%s answers %+v, want a refusal for 201 s", g.name, r.Decision)
			}
		}
	})
}

func TestCreditAndResetReachEveryGateway(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(5, time.Hour))
	forKeys(func(key limiter.Key) {
		f.passes(key, 20)
		g := f.gateways[1]
		g.do(func() { g.limiters[0].Credit(key, 2, g.clock()) })
		f.run(4 * oneWay)
		if n := f.passes(key, 20); n != 2 {
			t.Errorf("%d requests passed after a credit of 2", n)
		}
		for _, g := range f.gateways {
			g.do(func() { g.limiters[0].Reset(key, g.clock()) })
		}
		if n := f.passes(key, 20); n != 5 {
			t.Errorf("%d requests passed after a reset, want 5", n)
		}
	})
}

func TestAKeyKeepsItsUsageUnderAnotherTier(t *testing.T) {
	spec := bucket(5, time.Hour)
	f := newFleet(t, 1, 3, spec)
	gold := limiter.NewTier(spec, 30, 30)
	forKeys(func(key limiter.Key) {
		f.passes(key, 10)
		var requests []*request
		for i := range 60 {
			requests = append(requests, f.gateways[i%3].send(&request{key: key, units: 1, tier: gold}))
		}
		f.run(time.Second)
		if n := count(requests, passed); n != 25 {
			t.Errorf("%d requests passed after 5 were spent of 30", n)
		}
	})
}

func TestALeakyBucketSpacesTheRequestsOfAllGateways(t *testing.T) {
	spec := specOf(limiter.LeakyBucket, 5, time.Second)
	spec.Rate.Burst = 60
	spec.MaxWait = 4100 * time.Millisecond
	f := newFleet(t, 1, 3, spec)
	requests := f.steady(30, 0, 0)
	var turns []time.Duration
	for _, r := range requests {
		if r.OK {
			turns = append(turns, r.end+r.Wait)
		}
	}
	if slices.Sort(turns); len(turns) != 21 {
		t.Fatalf("%d requests got a turn within 4.1 s, want 21", len(turns))
	}
	for i := range turns[1:] {
		if gap := turns[i+1] - turns[i]; gap.Round(time.Millisecond) != 200*time.Millisecond {
			t.Errorf("request %d follows after %v, want 200ms", i+1, gap)
		}
	}
}

func TestAClientThatHasItsResponseFindsItsPermitFree(t *testing.T) {
	f := newFleet(t, 1, 5, permits(1))
	for i := range 100 {
		r := f.gateways[f.random.IntN(5)].call(&request{units: 1, keep: true})
		if !r.OK {
			t.Fatalf("request %d was refused", i)
		}
		r.settle()
	}
}

func TestAFreePermitWakesOneGatewayAtATime(t *testing.T) {
	f := newFleet(t, 1, 4, permits(1))
	holder := f.gateways[0].call(&request{units: 1, keep: true})
	queues := map[*gateway]<-chan struct{}{}
	for i, g := range f.gateways {
		freed, leave := g.limiters[0].Await(limiter.Key{})
		g.call(&request{units: 1})
		if i == 0 {
			leave() // The permit must not get stuck at a gateway whose request has left.
		} else {
			queues[g] = freed
		}
	}
	for len(queues) > 0 {
		holder.settle()
		f.run(10 * oneWay)
		var woken []*gateway
		for g, freed := range queues {
			if len(freed) > 0 {
				woken = append(woken, g)
			}
		}
		if len(woken) != 1 {
			t.Fatalf("%d of %d waiting gateways were woken", len(woken), len(queues))
		}
		delete(queues, woken[0])
		if holder = woken[0].call(&request{units: 1, keep: true}); !holder.OK {
			t.Fatalf("%s was woken, and refused", woken[0].name)
		}
	}
}

func TestPermitsStayInUseWhileTheirKeysMove(t *testing.T) {
	f := newFleet(t, 1, 2, permits(1))
	var held []*request
	forKeys(func(key limiter.Key) {
		held = append(held, f.gateways[0].call(&request{key: key, units: 1, keep: true}))
	})
	f.add()
	f.add()
	f.gateways[1].leave(time.Second)
	f.run(2 * time.Second)
	for _, r := range held {
		if n := f.passes(r.key, 3); n != 0 {
			t.Errorf("%d requests got a permit that is in use", n)
		}
		r.settle()
		f.run(reportLag)
		if n := f.passes(r.key, 1); n != 1 {
			t.Error("a permit that was released is not free")
		}
	}
}

func TestThePermitsOfALostGateway(t *testing.T) {
	for _, waits := range []bool{false, true} {
		f := newFleet(t, 1, 3, permits(1))
		f.waits = waits
		for _, g := range f.gateways {
			g.useOwners(g.node)
		}
		forKeys(func(key limiter.Key) { f.gateways[0].call(&request{key: key, units: 1, keep: true}) })
		f.gateways[0].kill()
		free := func() (n int) {
			forKeys(func(key limiter.Key) { n += f.passes(key, 1) })
			return n
		}

		// The permits of the keys that the lost gateway owned are free at once, because nobody else knows of them.
		f.run(time.Second)
		if n := free(); (n < 12) != waits {
			t.Errorf("waits=%v: %d of 12 permits are free after a second", waits, n)
		}
		f.run(detectTime)
		if n := free(); n != 12 {
			t.Errorf("waits=%v: %d of 12 permits are free once the gateway counts as dead", waits, n)
		}
	}
}

func TestALostOwnerGivesBackOnlyWhatNobodyElseKnew(t *testing.T) {
	for name, lose := range map[string]func(*gateway){
		"kill":  (*gateway).kill,
		"pause": func(g *gateway) { g.draining = true; g.pause(time.Minute) },
	} {
		f := newFleet(t, 1, 3, bucket(5, time.Hour))
		forKeys(func(key limiter.Key) { f.passes(key, 5) })
		lose(f.gateways[0])
		forKeys(func(key limiter.Key) {
			if n := f.passes(key, 6); n != 0 {
				t.Errorf("%s: %d requests passed, although another gateway had seen the empty bucket", name, n)
			}
		})
		for _, g := range f.gateways {
			if n := g.node.Stats().TimedOut; n > 0 {
				t.Errorf("%s: %d requests of %s got no answer in time", name, n, g.name)
			}
		}
	}
}

func TestAGatewayThatWasPausedFirstHearsWhatHappened(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 30 * time.Second} {
		f := newFleet(t, 1, 3, bucket(5, time.Hour))
		paused := f.gateways[0]
		paused.draining = true
		paused.pause(pause)
		var requests []*request
		forKeys(func(key limiter.Key) {
			f.passes(key, 5)
			requests = append(requests, paused.send(&request{key: key, units: 1}))
		})
		f.run(pause + time.Second)
		if n := count(requests, passed); n > 0 {
			t.Errorf("after %v, the gateway let %d requests pass beyond their limits", pause, n)
		}
	}
}

func TestBothSidesOfAPartitionServe(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(5, time.Hour))
	f.partition(f.gateways[:1], 20*time.Second)
	forKeys(func(key limiter.Key) {
		for i, units := range []int64{4, 2} {
			if !f.gateways[i].call(&request{key: key, units: units}).OK {
				t.Errorf("gateway %d refuses during the partition", i)
			}
		}
	})
	f.run(25 * time.Second)
	forKeys(func(key limiter.Key) {
		if n := f.passes(key, 6); n != 1 {
			t.Errorf("%d requests passed after the partition, want the 1 that the emptier bucket has", n)
		}
	})
}

func TestARequestWithoutAnAnswerIsChargedOnce(t *testing.T) {
	f := newFleet(t, 1, 2, bucket(3, time.Hour))
	g := f.gateways[0]
	forKeys(func(key limiter.Key) {
		first, second := g.send(&request{key: key, units: 1}), g.send(&request{key: key, units: 1})
		if !first.waited {
			return
		}
		g.do(first.timeOut)
		g.do(second.timeOut)
		if !first.OK || !second.OK {
			t.Errorf("alone, the gateway decided %+v and %+v, although both fit", first.Decision, second.Decision)
		}
		f.run(10 * oneWay)
		if left := g.look(0, key).Left; left != 1 {
			t.Errorf("%d units are left, want 1", left)
		}
	})
	if g.node.Stats().TimedOut == 0 {
		t.Error("no request timed out")
	}
}

func TestEditsKeepWhatWasSpent(t *testing.T) {
	for _, algorithm := range algorithms[:3] {
		for name, edit := range map[string]func(*gateway){
			"a new name":      func(g *gateway) { g.limiters[0].SetShare(7, g.clock()) },
			"a longer window": func(g *gateway) { g.setSpec(specOf(algorithm, 8, 55*time.Second)) },
			"gossip and back": func(g *gateway) { g.useOwners(nil) },
		} {
			t.Run(fmt.Sprint(algorithm, " with ", name), func(t *testing.T) {
				f := newFleet(t, 1, 3, specOf(algorithm, 8, 50*time.Second))
				forKeys(func(key limiter.Key) { f.passes(key, 5) })
				f.run(reportLag)
				for _, g := range f.gateways {
					g.do(func() {
						edit(g)
						g.useOwners(g.node)
					})
				}
				f.run(reportLag)
				forKeys(func(key limiter.Key) {
					if n := f.passes(key, 6); n != 3 {
						t.Errorf("%d requests passed after 5 of 8", n)
					}
				})
			})
		}
	}
}

func (g *gateway) setSpec(s limiter.Spec) {
	if err := g.limiters[0].SetSpec(s, g.clock()); err != nil {
		g.fleet.t.Fatal(err)
	}
}

func TestAHigherLimitLendsOnlyWhatIsLeft(t *testing.T) {
	f := newFleet(t, 1, 3, bucket(5, time.Hour))
	forKeys(func(key limiter.Key) { f.passes(key, 5) })
	for _, g := range f.gateways {
		g.do(func() {
			g.setSpec(bucket(6, time.Hour))
			g.useOwners(g.node)
		})
	}
	f.run(reportLag)
	forKeys(func(key limiter.Key) {
		var requests []*request
		for _, g := range f.gateways {
			requests = append(requests, g.send(&request{key: key, units: 1}))
		}
		f.run(reportLag)
		if n := count(requests, passed); n != 1 {
			t.Errorf("%d requests passed after 5 of 6", n)
		}
	})
}

func TestPermitsCountAcrossAChangeOfProtocol(t *testing.T) {
	f := newFleet(t, 1, 1, permits(2))
	g := f.gateways[0]
	first := g.call(&request{units: 1, keep: true})
	g.useOwners(nil)
	second := g.call(&request{units: 1, keep: true})
	if !second.OK || f.passes(limiter.Key{}, 1) != 0 {
		t.Error("the count does not have the permit that the owner granted")
	}
	g.useOwners(g.node)
	if f.passes(limiter.Key{}, 1) != 0 {
		t.Error("the owner ignores the permits of the count")
	}
	first.settle()
	second.settle()
	if !g.call(&request{units: 2}).OK {
		t.Error("the permits are not free after their requests have ended")
	}
}

func TestSavedDebtsReachTheirOwners(t *testing.T) {
	spec := bucket(5, 5*time.Hour)
	before := newFleet(t, 1, 3, spec)
	forKeys(func(key limiter.Key) { before.passes(key, 4) })
	for _, g := range before.gateways {
		g.do(func() { g.limiters[0].ShareDebts(g.clock()) })
	}
	before.run(reportLag)
	saver := before.gateways[0]
	var debts []limiter.Debt
	saver.limiters[0].EachDebts(saver.clock(), func(list []limiter.Debt) { debts = append(debts, list...) })

	after := newFleet(t, 2, 5, spec)
	g := after.gateways[4]
	for _, d := range debts {
		g.do(func() { g.limiters[0].RestoreDebt(d, time.Unix(0, wallAtZero).Add(time.Hour+time.Minute), g.clock()) })
	}
	after.run(reportLag)
	forKeys(func(key limiter.Key) {
		if n := after.passes(key, 5); n != 2 {
			t.Errorf("%d requests passed an hour after 4 of 5 were spent, want 2", n)
		}
	})
}

func TestManyKeysMoveInParts(t *testing.T) {
	const keys = 30_000 // Their buckets take several messages and several steps.
	f := newFleet(t, 1, 1, bucket(1, time.Hour))
	for k := range keys {
		f.gateways[0].send(&request{key: keyOf(k), units: 1})
	}
	heir := f.add()
	f.gateways[0].leave(time.Second)
	f.run(2 * time.Second)
	for k := range keys {
		if r := heir.send(&request{key: keyOf(k), units: 1}); !r.done || r.OK {
			t.Fatalf("key %d got %+v at the only gateway (decided: %v)", k, r.Decision, r.done)
		}
	}
}
