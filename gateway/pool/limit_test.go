package pool

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/balancer"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/shaping"
)

const threeEndpoints = `pools:
  - name: api
    balance: round_robin
    connections: {max: 10}
    endpoints: [{address: "127.0.0.1:1"}, {address: "127.0.0.1:2"}, {address: "127.0.0.1:3"}]
`

// leaseAt returns a lease of the endpoint with that address.
func leaseAt(t *testing.T, p *Pool, address string, now mono.Time) *balancer.Lease {
	t.Helper()
	for range 3 {
		l, miss := p.balancer.Lease(0, nil, now)
		if miss == balancer.OK && l.Endpoint().Address() == address {
			t.Cleanup(func() { l.Done(now) })
			return &l
		}
		l.Done(now)
	}
	t.Fatalf("%s gets no requests", address)
	return nil
}

func TestLimitFollowsUsableEndpoints(t *testing.T) {
	const first = "127.0.0.1:1"
	p, now := newRig(t, threeEndpoints).pool, mono.Now().Add(time.Hour)
	limit := func(when string, want int) {
		t.Helper()
		if got := p.gate.Stats().Limit; got != want {
			t.Errorf("%s: limit %d, want %d", when, got, want)
		}
	}
	report := func(times int, o balancer.Outcome) {
		t.Helper()
		for range times {
			l := leaseAt(t, p, first, now)
			l.Report(o, ms, now)
			l.Done(now)
		}
	}
	p.balancer.SetDrains(map[string]bool{first: true})
	limit("drained", 20)
	p.balancer.SetDrains(nil)
	limit("ready", 30)

	report(1, balancer.Unreachable)
	limit("unreachable", 20)
	report(1, balancer.Success)
	limit("reached", 30)

	resting := leaseAt(t, p, first, now)
	resting.Rest(time.Second, now)
	resting.Done(now)
	limit("resting", 20)
	now = now.Add(time.Second)
	report(1, balancer.Success)
	limit("rested", 30)

	report(5, balancer.Failure)
	limit("ejected", 20)
	now = now.Add(5 * time.Second)
	report(1, balancer.Ignore)
	limit("on trial", 20)
	report(5, balancer.Failure)
	now = now.Add(10 * time.Second)
	p.balancer.FailsProbes(now) // ends the ejection
	limit("open breaker", 20)
	now = now.Add(time.Minute)
	report(4, balancer.Success)
	limit("half-open breaker", 20)
	report(1, balancer.Success)
	limit("closed breaker", 30)
}

func TestRequestsAtAnEndpointThatIsOutTakeNoRoomFromTheOthers(t *testing.T) {
	const first = "127.0.0.1:1"
	p, now := newRig(t, threeEndpoints).pool, mono.Now()
	var stranded []*balancer.Lease
	for range 3 {
		stranded = append(stranded, leaseAt(t, p, first, now))
	}
	leaseAt(t, p, "127.0.0.1:2", now)
	p.balancer.SetDrains(map[string]bool{first: true})
	limits := []int{p.gate.Stats().Limit}
	for _, end := range []func(){func() { stranded[0].Done(now) }, stranded[1].Tunnel, func() { stranded[2].Done(now) }} {
		end()
		limits = append(limits, p.gate.Stats().Limit)
	}
	if want := []int{23, 22, 21, 20}; !slices.Equal(limits, want) {
		t.Errorf("limits %v, want %v", limits, want)
	}
}

func TestEstimatorKeepsItsLimitWhileEndpointsAreOut(t *testing.T) {
	p := newRig(t, threeEndpoints+"backpressure: {concurrency: {algorithm: aimd, min: 2, initial: 30}}\n").pool
	seat, _ := p.gate.TryEnter()
	seat.Leave(shaping.Drop, ms, mono.Now())
	learned := p.gate.Stats().Limit
	p.balancer.SetDrains(map[string]bool{"127.0.0.1:1": true, "127.0.0.1:2": true})
	during := p.gate.Stats().Limit
	p.balancer.SetDrains(nil)
	if after := p.gate.Stats().Limit; learned <= 10 || during != 10 || after != learned {
		t.Errorf("limit %d, then %d with one endpoint, then %d", learned, during, after)
	}
}

// TestPermitWaitsForRoom has two requests take the two permits of a pool. The second finds that its endpoint has left.
func TestPermitWaitsForRoom(t *testing.T) {
	f := func(name string, firstTakes time.Duration, want bool, second func(v *Visit) (gotRoom bool)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Hour - time.Duration(mono.Now())) // fake time begins before the process did
			g := newRig(t, poolYAML("    balance: round_robin\n    connections: {max: 1, queue_timeout: 2s}\n", "127.0.0.1:1", "127.0.0.1:2"))
			first, v := g.visit(), g.visit()
			first.TakeSeat()
			v.TakeSeat()
			first.Lease(false)
			time.AfterFunc(firstTakes, func() { first.Leave(mono.Now()) })
			got := second(v)
			if waited := min(firstTakes, 2*time.Second); got != want || (v.Queued-waited).Abs() > maxRoomPoll {
				t.Errorf("%s: room %v after %v, want %v after %v", name, got, v.Queued, want, waited)
			}
			v.Leave(mono.Now())
			time.Sleep(time.Minute)
			holds(t, g.pool, 0, 0, 0)
		})
	}
	drained := func(v *Visit) bool {
		v.Pool.balancer.SetDrains(map[string]bool{"127.0.0.1:2": true})
		_, refusal := v.Lease(false)
		return refusal.Reason != verdict.QueueFull
	}
	refused := func(v *Visit) bool {
		v.Lease(false)
		v.Report(Result{Fault: FaultConnect}, nil)
		return v.RetryWithin(nil, "POST") && v.next.Endpoint().Address() == "127.0.0.1:1"
	}
	f("drained", time.Second, true, drained)
	f("drained, and the other stays full", 3*time.Second, false, drained)
	f("refused", time.Second, true, refused)
}
