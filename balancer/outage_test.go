package balancer

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

func guardedPool(t *testing.T, b Balance, n int) *Pool {
	return newPool(t, Config{Balance: b, Endpoints: hosts(n), Passive: testPassive(), Breaker: testBreaker(), Panic: 0.3, SlowStart: time.Minute}, Hooks{})
}

// attempt sends one request, which ends with o if it gets an endpoint.
func attempt(p *Pool, fallback bool, o Outcome, now mono.Time) Miss {
	l, miss := p.lease(0, nil, fallback, now)
	l.Report(o, time.Millisecond, now)
	l.Done(now)
	return miss
}

func TestAnswersNeverShutOutTheLastEndpoint(t *testing.T) {
	for _, b := range allBalances {
		for _, n := range []int{1, 3} {
			for _, o := range []Outcome{Failure, Late, Fault} {
				p := guardedPool(t, b, n)
				for i := range 1000 {
					now := second(float64(i) / 20)
					p.Hear(member(t, p, 0).address, 7, BreakerStateOpen, now)
					if miss := attempt(p, false, o, now); miss != OK {
						t.Fatalf("%v, %d endpoints, outcome %d: request %d got %v", b, n, o, i, miss)
					}
				}
				for _, e := range p.members {
					if !e.breaker.Ready(second(51)) {
						t.Errorf("%v, %d endpoints, outcome %d: %s is out a second later", b, n, o, e.address)
					}
				}
			}
		}
	}
}

func TestUnreachablePoolIsTriedEachSecond(t *testing.T) {
	for _, n := range []int{1, 3} {
		for _, fallback := range []bool{false, true} {
			p, trials := guardedPool(t, RoundRobin, n), 0
			for i := range 110 * 64 {
				if attempt(p, fallback, Unreachable, second(float64(i)/64)) == OK && i >= 10*64 {
					trials++
				}
			}
			if trials != 100*n {
				t.Errorf("%d endpoints, fallback %v: %d trials in 100 s", n, fallback, trials)
			}
			for range 500 {
				if miss := attempt(p, fallback, Success, second(111)); miss != OK {
					t.Fatalf("%d endpoints, fallback %v: %v a second after their return", n, fallback, miss)
				}
			}
			for _, e := range p.Stats().Endpoints {
				if e.State != "healthy" || e.BreakerState != "closed" {
					t.Errorf("%d endpoints, fallback %v: %s is %s and %s", n, fallback, e.Address, e.State, e.BreakerState)
				}
			}
		}
	}
}

func TestReturningEndpointTakesMoreThanItsTrials(t *testing.T) {
	p := guardedPool(t, P2C, 1)
	for range 10 {
		attempt(p, false, Unreachable, second(0))
	}
	exchange(t, p, Failure, second(1)) // it is still warming up
	for range 20 {
		lease(t, p, 0, nil, second(1))
	}
}

func TestRoutesWithAndWithoutFallback(t *testing.T) {
	p := guardedPool(t, P2C, 1)
	f := func(at float64, times int, fallback bool, o Outcome, want Miss) {
		t.Helper()
		for range times {
			if peek, got := p.Peek(fallback, second(at)), attempt(p, fallback, o, second(at)); got != want || peek != want {
				t.Fatalf("%v, foretold as %v; want %v", got, peek, want)
			}
		}
	}
	f(0, 20, false, Failure, OK)
	f(0, 1, true, Success, OK)
	f(0, 10, true, Failure, OK)
	f(2, 20, false, Success, OK)
	f(2, 20, false, Failure, OK)
	f(29, 1, true, Success, BreakerOpen)
	f(30, 5, true, Success, OK)
	f(30, 10, true, Fault, OK) // a restart breaks the connections in use
	for at := 31.0; at < 40; at++ {
		f(at, 1, true, Unreachable, OK)
		f(at+0.5, 1, false, Success, BreakerOpen)
	}
	f(40, 1, true, Late, OK) // the trials have not doubled the timeout
	f(69, 1, true, Success, BreakerOpen)
	f(70, 1, true, Success, OK)
}

func TestEndpointBecomesTheLastWhileShutOut(t *testing.T) {
	for name, lose := range map[string]func(*Pool){
		"rolling restart": func(p *Pool) { exchange(t, p, Unreachable, second(3)) },
		"drain": func(p *Pool) {
			drain(p, member(t, p, 1).address)
		},
	} {
		for _, o := range []Outcome{Unreachable, Failure} {
			p := guardedPool(t, RoundRobin, 2)
			first := member(t, p, 0)
			for range 10 {
				(&Lease{e: first}).Report(o, 0, second(0))
			}
			if first.breaker.Ready(second(29)) || states(p) != "eh" {
				t.Fatalf("%s: it is not shut out while the other is well", name)
			}
			lose(p)
			var tried Set
			tried.Add(member(t, p, 1))
			if l, miss := p.Lease(0, &tried, second(3)); l.Endpoint() != first {
				t.Errorf("%s, outcome %d: it is not used: %v", name, o, miss)
			}
		}
	}
}

func TestProbesFindTheLastEndpointWithinASecond(t *testing.T) {
	c := Config{Endpoints: hosts(1), Active: testActive()}
	c.Active.Interval, c.Active.Rise = time.Minute, 5
	p := newPool(t, c, Hooks{})
	e, refused := member(t, p, 0), errors.New("refused")
	p.probed(e, "/", refused, second(0))
	var took time.Duration
	for next := p.probed(e, "/", refused, second(3600)); states(p) == "u"; next = p.probed(e, "/", nil, second(3600).Add(took)) {
		took += next
	}
	if took > time.Second {
		t.Errorf("healthy after %v", took)
	}
}

func TestOutageFindsANewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		var last atomic.Int32
		resolve := func(context.Context, string) ([]netip.Addr, time.Duration, error) {
			return []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(last.Load())})}, time.Minute, nil
		}
		p := newPool(t, Config{Endpoints: []EndpointConfig{{Address: "app:80", Weight: 1}}}, Hooks{Resolve: resolve, Now: w.now})
		defer run(p)()
		time.Sleep(2500 * time.Millisecond)
		last.Store(9)
		exchange(t, p, Unreachable, w.now())
		time.Sleep(time.Second)
		if got := member(t, p, 0).address; got != "10.0.0.9:80" {
			t.Errorf("the endpoint is still %s", got)
		}
	})
}
