package balancer

import (
	"testing"
	"time"
)

func lenientPool(t *testing.T, n int) *Pool {
	return newPool(t, Config{Endpoints: hosts(n), Breaker: testBreaker(), LenientBreakers: true}, Hooks{})
}

func TestLenientBreakerEndsWithTheOutage(t *testing.T) {
	for _, n := range []int{1, 3} {
		p := lenientPool(t, n)
		for i := range 100 {
			exchange(t, p, Unreachable, second(float64(i)/200))
		}
		now := second(0.5)
		if p.Peek(false, now) != OK || p.Peek(true, now) != BreakerOpen || attempt(p, true, Success, now) != BreakerOpen {
			t.Errorf("%d endpoints: the open breakers must refuse exactly the requests that have a fallback", n)
		}
		for range 10 {
			exchange(t, p, Success, now)
		}
		if p.Usable(now) == 0 {
			t.Errorf("%d endpoints: no breaker has closed after ten responses", n)
		}
	}
}

func TestBurstOfFailuresCountsOnce(t *testing.T) {
	f := func(p *Pool, fallback bool, gap float64, want BreakerState) {
		t.Helper()
		for i := range 100 {
			now := second(float64(i) * gap)
			l, _ := p.lease(0, nil, fallback, now)
			l.Begin(0, now.Add(-time.Second))
			l.Report(Unreachable, time.Second, now)
			l.Done(now)
		}
		if got := member(t, p, 0).breaker.State(); got != want {
			t.Errorf("the breaker is %v, want %v", got, want)
		}
	}
	f(lenientPool(t, 1), false, 0.004, BreakerStateClosed)
	f(lenientPool(t, 1), false, 0.1, BreakerStateOpen)
	f(lenientPool(t, 1), true, 0.004, BreakerStateOpen)
	f(guardedPool(t, RoundRobin, 1), false, 0.004, BreakerStateOpen)
}

func TestSlowConnectToAServingEndpointIsNoFailure(t *testing.T) {
	for servedAt, wantUsable := range map[float64]int{0.01: 0, 0.5: 1} {
		p := lenientPool(t, 1)
		slow := lease(t, p, 0, nil, second(0))
		exchange(t, p, Success, second(servedAt))
		slow.Report(Unreachable, time.Second, second(1))
		if got := p.Usable(second(1)); got != wantUsable {
			t.Errorf("with a response after %v s, %d endpoints are usable", servedAt, got)
		}
	}
}

func TestFailoverIgnoresALenientBreaker(t *testing.T) {
	p, now := lenientPool(t, 2), second(0)
	restarted := member(t, p, 0)
	for restarted.breaker.State() == BreakerStateClosed {
		restarted.breaker.fail(0, failure{unreachable: true}, now)
	}
	var tried Set
	stopped := exchange(t, p, Unreachable, now)
	tried.Add(stopped)
	if got := stopped.Alternative(&tried, now); got != UntriedAlternative {
		t.Errorf("the alternative is %d", got)
	}
	if l := lease(t, p, 0, &tried, now); l.Endpoint() != restarted {
		t.Error("the retry went to the endpoint that has just refused it")
	}
}
