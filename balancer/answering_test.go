package balancer

import (
	"errors"
	"strings"
	"testing"
)

// failProbes makes every endpoint of p fail its probes with err.
func failProbes(p *Pool, err error, at float64) {
	for _, e := range p.members {
		for range p.cfg.Active.Fall {
			p.probed(e, p.cfg.Active.Key, err, second(at))
		}
	}
}

func TestRequestsOutweighProbes(t *testing.T) {
	for endpoints := 1; endpoints <= 2; endpoints++ {
		p := newPool(t, Config{Endpoints: hosts(endpoints), Active: testActive(), Breaker: testBreaker()}, Hooks{Probe: noProbe})
		f := func(at float64, o Outcome, want Miss) {
			t.Helper()
			if miss := attempt(p, false, o, second(at)); miss != want {
				t.Errorf("%d endpoints, at %v s: %v, want %v", endpoints, at, miss, want)
			}
		}

		// Probes get no response: only recent answers count, also between the refusals of a full server.
		f(0, Success, OK)
		failProbes(p, errors.New("timeout"), 1)
		for at := 1.0; at < 20; at++ {
			for range 20 {
				f(at, Failure, OK)
			}
			f(at, Success, OK)
		}
		if s := p.Stats(); !strings.Contains(s.Endpoints[0].Reason+s.Endpoints[endpoints-1].Reason, "still receives requests") {
			t.Errorf("%+v", s)
		}
		f(20, Unreachable, OK)
		f(20, Success, NoEndpoint)

		// The health check alone is broken: no earlier traffic is needed.
		failProbes(p, RejectedProbe{errors.New("status 404")}, 30)
		f(30, Success, OK)
		f(100, Success, OK)

		// Requests fail too: each endpoint gets one a second, until it answers well.
		for range endpoints {
			f(200, Failure, OK)
		}
		f(200.5, Success, NoEndpoint)
		f(201, Success, OK)
		f(201, Success, OK)
	}
}

func TestServerErrorsDoNotOutweighProbes(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(1), Active: testActive()}, Hooks{Probe: noProbe})
	l := lease(t, p, 0, nil, second(0))
	l.ServerError()
	l.Report(Success, 0, second(0))
	l.Done(second(0))
	failProbes(p, RejectedProbe{errors.New("status 500")}, 0)
	if miss := attempt(p, false, Success, second(0.5)); miss != NoEndpoint {
		t.Error(miss)
	}
}

func TestProbesStillCountBesideAHealthyEndpoint(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(2), Active: testActive()}, Hooks{Probe: noProbe})
	sick := member(t, p, 0)
	p.probed(sick, p.cfg.Active.Key, RejectedProbe{errors.New("status 503")}, second(0))
	for range 20 {
		if exchange(t, p, Success, second(1)) == sick {
			t.Fatal("the endpoint that fails its probes was used")
		}
	}
}
