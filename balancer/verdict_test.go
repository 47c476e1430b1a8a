package balancer

import (
	"strings"
	"testing"

	"weir/internal/base/mono"
)

func TestEndpointWithoutProbesIsDownWhileItKeepsFailing(t *testing.T) {
	for name, breaker := range map[string]BreakerConfig{"with a breaker": testBreaker(), "without one": {}} {
		var now mono.Time
		p := newPool(t, Config{Endpoints: hosts(1), Breaker: breaker}, Hooks{Now: func() mono.Time { return now }})
		expect := func(at float64, isDown bool) {
			t.Helper()
			now = second(at)
			s := p.Stats()
			if s.IsDown() != isDown || (s.Endpoints[0].Verdict == VerdictDown) != isDown {
				t.Errorf("%s, at %v s: the endpoint is %s, and the pool is down: %v; want %v", name, at, s.Endpoints[0].Verdict, s.IsDown(), isDown)
			}
			if want := !isDown && s.Endpoints[0].BreakerState == "closed"; p.IsWell() != want {
				t.Errorf("%s, at %v s: the pool is well: %v, want %v", name, at, !want, want)
			}
		}
		respond(p, 1, Unreachable, 1)
		expect(1, false)
		for range 9 {
			respond(p, 1, Unreachable, 2)
		}
		expect(2, true)
		if got := p.Stats().Endpoints[0].FailingSince; got != second(1) {
			t.Errorf("%s: the outage begins at %v, want its first failure", name, got)
		}
		expect(100, false) // It may have been a restart.
		respond(p, 1, Unreachable, 101)
		expect(101, true)
		expect(390, true)
		expect(410, false) // The pool is idle.
		respond(p, 1, Unreachable, 411)
		expect(411, true)
		respond(p, 1, Success, 500)
		expect(500, false)
	}
}

func TestEndpointThatResetsEveryConnectionIsDown(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(1), Breaker: testBreaker()}, Hooks{Now: func() mono.Time { return second(2) }})
	for range deadAfter {
		respond(p, 1, Fault, 1)
	}
	if s := p.Stats(); !s.IsDown() {
		t.Errorf("the endpoint is %s after %d resets in a row", s.Endpoints[0].Verdict, deadAfter)
	}
	respond(p, 1, Success, 2)
	respond(p, 1, Fault, 2)
	if s := p.Stats(); s.IsDown() {
		t.Error("the pool is down although it has served a request between the resets")
	}
}

func TestOneBrokenPathDoesNotMakeAPoolDown(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(1), Breaker: testBreaker()}, Hooks{Now: func() mono.Time { return second(2) }})
	for range 50 {
		respond(p, 1, Failure, 1)
	}
	if s := p.Stats(); s.IsDown() {
		t.Errorf("the only endpoint is %s after errors on one path", s.Endpoints[0].Verdict)
	}
}

func TestPoolIsDownUnlessDrained(t *testing.T) {
	for want, all := range map[bool][][]string{
		true:  {{}, {"down"}, {"ejected", "unhealthy", "draining"}},
		false: {{"draining"}, {"down", "recovering"}, {"down", "resting"}},
	} {
		for _, verdicts := range all {
			var s PoolStats
			for _, v := range verdicts {
				s.Endpoints = append(s.Endpoints, EndpointStats{State: v, Verdict: v})
			}
			if s.IsDown() != want {
				t.Errorf("a pool with the endpoints %v is down: %v, want %v", verdicts, !want, want)
			}
		}
	}
}

func TestEndpointIsNotHealthyUntilItRespondsAfterAnEjection(t *testing.T) {
	now := second(5)
	p := newPool(t, Config{Balance: RoundRobin, Endpoints: hosts(2), Passive: testPassive()}, Hooks{Now: func() mono.Time { return now }})
	e := member(t, p, 0)
	fail(e, 5, second(0))
	expect := func(when, want string) {
		t.Helper()
		s := p.Stats().Endpoints[0]
		if s.Verdict != want || strings.Contains(s.Reason, "in a row (last: ") == (want == "healthy") {
			t.Errorf("%s: the endpoint is %s (%s), want %s", when, s.Verdict, s.Reason, want)
		}
	}
	expect("after its failures", "ejected")
	var trial Lease
	for trial.Endpoint() != e {
		trial = lease(t, p, 0, nil, now)
	}
	expect("before its trial", VerdictRecovering)
	trial.Begin(7, now)
	expect("while its trial waits", VerdictDown)
	now = second(30)
	expect("while its trial hangs", VerdictDown)
	served.report(&trial, now)
	expect("after a response", "healthy")
}
