package balancer

import (
	"testing"
	"time"
)

// respond sends a request for a path, and reports whether the pool has let it through.
func respond(p *Pool, path uint64, o Outcome, at float64) bool {
	now := second(at)
	l, miss := p.Lease(0, nil, now)
	l.Begin(path<<32, now)
	l.Report(o, 0, now)
	l.Done(now)
	return miss == OK
}

func poolWith(t *testing.T, endpoints int, guardsLast, plain bool) *Pool {
	breaker := testBreaker()
	breaker.GuardsLast = guardsLast
	breaker.Plain = plain
	return newPool(t, Config{Endpoints: hosts(endpoints), Breaker: breaker}, Hooks{})
}

func TestWhichFailuresShutOutTheLastEndpoint(t *testing.T) {
	for _, c := range []struct {
		name              string
		guardsLast, plain bool
		paths             uint64
		outcome           Outcome
		refusesAtOnce     bool
		refusesLater      bool // two seconds later
	}{
		{name: "default", paths: 9, outcome: Failure},
		{name: "a threshold, two paths", guardsLast: true, paths: 2, outcome: Failure},
		{name: "a threshold, three paths", guardsLast: true, paths: 3, outcome: Failure, refusesAtOnce: true, refusesLater: true},
		{name: "a threshold, timeouts", guardsLast: true, paths: 3, outcome: Late, refusesAtOnce: true, refusesLater: true},
		{name: "a threshold, a restart", guardsLast: true, paths: 9, outcome: Fault, refusesAtOnce: true},
		{name: "plain, one path", plain: true, paths: 1, outcome: Failure, refusesAtOnce: true, refusesLater: true},
		{name: "plain, no connection", plain: true, paths: 1, outcome: Unreachable, refusesAtOnce: true, refusesLater: true},
	} {
		for _, endpoints := range []int{1, 2} {
			if endpoints > 1 && c.outcome == Fault {
				continue
			}
			p := poolWith(t, endpoints, c.guardsLast, c.plain)
			for i := range uint64(200) {
				respond(p, 1+i%c.paths, c.outcome, 0)
			}
			if refuses := !respond(p, 99, Success, 0.1); refuses != c.refusesAtOnce {
				t.Errorf("%s, %d endpoints: refuses at once: %v, want %v", c.name, endpoints, refuses, c.refusesAtOnce)
			}
			if refuses := !respond(p, 99, Success, 2); refuses != c.refusesLater {
				t.Errorf("%s, %d endpoints: refuses after 2 s: %v, want %v", c.name, endpoints, refuses, c.refusesLater)
			}
		}
	}
}

func TestSuccessResetsTheFailingPaths(t *testing.T) {
	p := poolWith(t, 1, true, false)
	for path := range uint64(9) {
		for range 50 {
			respond(p, 1+path, Failure, 0)
		}
		if !respond(p, 99, Success, 0) {
			t.Fatalf("the breaker is open after %d paths have failed, with successes between them", path+1)
		}
	}
}

func TestBrokenPathDoesNotHoldUpARecovery(t *testing.T) {
	p := poolWith(t, 1, true, false)
	for i := range uint64(50) {
		respond(p, 1+i, Failure, 0)
	}
	later := testBreaker().Timeout.Seconds() + 1
	for range testBreaker().RecoveryThreshold {
		respond(p, 1, Failure, later)
		respond(p, 2, Success, later)
	}
	if got := member(t, p, 0).breaker.State(); got != BreakerStateClosed {
		t.Errorf("the breaker is %v, want it closed", got)
	}
}

func TestPlainBreakerCountsTheListedResponses(t *testing.T) {
	for outcome, counts := range map[Outcome]bool{Success: true, Failure: false} {
		p := poolWith(t, 1, false, true)
		for range 50 {
			l, _ := p.Lease(0, nil, second(0))
			l.CountAsFailure(counts)
			l.Report(outcome, 0, second(0))
			l.Done(second(0))
		}
		if isOpen := member(t, p, 0).breaker.State() == BreakerStateOpen; isOpen != counts {
			t.Errorf("responses with the outcome %d that count: %v; the breaker is open: %v", outcome, counts, isOpen)
		}
	}
}

func TestUntilTrial(t *testing.T) {
	breaker := BreakerConfig{FailureThreshold: 1, RecoveryThreshold: 1, HalfOpen: 1, Timeout: time.Minute, MaxTimeout: time.Hour, Plain: true}
	for name, c := range map[string]struct {
		outcomes   [2]Outcome
		reconnects bool
		want       time.Duration
	}{
		"errors":                           {[2]Outcome{Failure, Failure}, true, 50 * time.Second},
		"errors beside a dead server":      {[2]Outcome{Failure, Unreachable}, true, 50 * time.Second},
		"a restart":                        {[2]Outcome{Unreachable, Unreachable}, true, 0},
		"a restart with a written timeout": {[2]Outcome{Unreachable, Unreachable}, false, 50 * time.Second},
	} {
		p := newPool(t, Config{Endpoints: hosts(2), Breaker: breaker, ReconnectHalfOpens: c.reconnects}, Hooks{})
		respond(p, 1, c.outcomes[0], 0)
		respond(p, 1, c.outcomes[1], 5)
		if got := p.UntilTrial(second(10)); got != c.want {
			t.Errorf("%s: the next trial is in %v, want %v", name, got, c.want)
		}
	}
}
