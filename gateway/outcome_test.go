package gateway

import (
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/telemetry/outcome"
	"weir/internal/telemetry/pathgroup"
)

// refusedFor returns a request that the gateway has refused.
func refusedFor(reason verdict.Reason) *exchange {
	x := new(exchange)
	x.Route = new(Route)
	x.Route.Conf = &config.Route{Name: "all"}
	x.status = verdict.Verdict{Reason: reason}.HTTPStatus()
	x.relay.Status = x.status
	x.relay.Reason = reason
	x.abandoned = reason == verdict.ClientGone
	if reason == verdict.Blocked {
		x.relay.Cause = blocked.Cause
	}
	return x
}

func TestNoReasonRefusesEverybodyUnnoticed(t *testing.T) {
	for reason := verdict.Pass + 1; reason < verdict.Count(); reason++ {
		x := refusedFor(reason)
		result, cause := x.classify()
		if result == outcome.Served {
			t.Errorf("%s counts as served", reason)
		}
		for _, calmSteps := range []int{0, 6} {
			judge := outcome.New()
			var edited time.Time
			for step := range calmSteps + 6 {
				for client := range uint32(30) {
					e := outcome.Event{Address: client, Caller: client, Group: pathgroup.Other, Wait: time.Minute, ShowsWork: true}
					e.Place = outcome.Place{Listener: "web", Route: "all"}
					if step >= calmSteps {
						e.Cause = cause
					}
					judge.Observe(&e)
				}
				if step == calmSteps {
					edited = edited.Add(time.Hour)
				}
				judge.Step(outcome.Context{Tolerated: 0.05, ChangedAt: edited, IsDown: func(string) bool { return false }})
			}
			wantsNotice := reason == verdict.Blocked || (calmSteps == 0 && cause.Kind == outcome.Refusal)
			if found := judge.Diagnoses(); len(found) != 1 || found[0].IsNotice != wantsNotice {
				t.Errorf("%s after %d calm steps: got %+v, want one finding with IsNotice %v", reason, calmSteps, found, wantsNotice)
			}
		}
	}
}

func TestEachRequestHasOneOutcome(t *testing.T) {
	var calls atomic.Int32
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/error" || (r.URL.Path == "/retried" && calls.Add(1) == 1) {
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	g := newGateway(t, poolYAML("    retry: {attempts: 2, on: ['502']}\n", up)+`  - {name: gone, endpoints: [{address: '127.0.0.1:1'}]}
routes:
  - {name: closed, match: {path: /closed}, respond: {status: 503}}
  - {name: limited, match: {path: /limited}, pool: api}
  - {name: standby, match: {path: /standby}, pool: gone, fallback: {pool: api, on: [upstream_error, no_endpoint]}}
  - {name: api, match: {path: '/{name}'}, pool: api}
policies: [{name: none, routes: [limited], limit: 1, window: 1h}]
`)
	traffic := g.hub.FollowTraffic()
	for _, c := range []struct {
		path string
		want outcome.Outcome
	}{
		{"/retried", outcome.Served}, {"/standby", outcome.Served}, {"/limited", outcome.Served}, {"/limited", outcome.Limited},
		{"/closed", outcome.Refused}, {"/no/route", outcome.Refused}, {"/error", outcome.Failed},
	} {
		get(t, g, c.path)
		var got, want [outcome.Abandoned + 1]uint64
		eventually(t, func() bool {
			got = traffic().ByOutcome
			return got != want
		})
		want[c.want] = 1
		if got != want {
			t.Errorf("%s counts as %v, want %v", c.path, got, want)
		}
	}
}

func TestAddressListIsNoIntendedBlock(t *testing.T) {
	x := refusedFor(verdict.Blocked)
	x.detail = deniedAtRoute.Detail
	x.relay.Cause = deniedAtRoute.Cause
	if _, cause := x.classify(); cause.Reason != "forbidden" {
		t.Errorf("got %+v, want the reason forbidden", cause)
	}
}

func TestUntrustedProxyIsFoundInKeys(t *testing.T) {
	g := newGateway(t, "routes: [{name: all, respond: {body: ok}}]")
	for client := range uint32(20) {
		proxy := netip.MustParseAddr([]string{"10.0.0.1", "fd00::5"}[client%2])
		g.judge.Observe(&outcome.Event{Cause: outcome.Cause{Kind: outcome.Refusal, Reason: "limited"}, Proxy: proxy, Claimed: client})
	}
	g.judge.Step(outcome.Context{})
	for key, want := range map[string]bool{"10.0.0.1": true, "GET:10.0.0.1": true, "fd00::": true, "10.0.0.12": false, "": false} {
		if got := g.IsUntrustedProxy(key); got != want {
			t.Errorf("%q: got %v, want %v", key, got, want)
		}
	}
}

func TestRefusalsAreSampledApartFromSuccesses(t *testing.T) {
	x := refusedFor(verdict.Limited)
	_, cause := x.classify()
	judge := outcome.New()
	const requests = 100_000
	events, sum := 0, 0
	for range requests {
		weight := judge.Weigh(x.sampleKey(cause.Kind))
		sum += weight
		events += min(1, weight)
	}
	if events > requests/10 || sum < requests*9/10 || sum > requests*11/10 {
		t.Errorf("%d refusals became %d events that stand for %d, want few events that stand for about all", requests, events, sum)
	}
	if weight := judge.Weigh(x.sampleKey(0)); weight != 1 {
		t.Errorf("the client's first served request has the weight %d, want 1", weight)
	}
}

func TestAHangAndACutResponseHaveTheirOwnCauses(t *testing.T) {
	for _, c := range []struct {
		reason verdict.Reason
		status int
		want   string
	}{
		{verdict.UpstreamError, 502, outcome.NoResponse},
		{verdict.UpstreamTimeout, 504, outcome.TimedOut},
		{verdict.UpstreamError, 200, outcome.CutOff},
		{verdict.UpstreamTimeout, 200, outcome.Stalled},
	} {
		x := refusedFor(c.reason)
		x.relay.Outcome.Status, x.relay.Outcome.Failure = c.status, "failed"
		if _, cause := x.classify(); cause.Reason != c.want {
			t.Errorf("%s with status %d: got the cause %q, want %q", c.reason, c.status, cause.Reason, c.want)
		}
	}
}
