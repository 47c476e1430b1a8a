package pool

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/shaping"
)

func TestTargetDue(t *testing.T) {
	const second = time.Second
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, `pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}], connections: {max: 2, queue_timeout: 1m}}]
routes: [{name: rest, pool: api}]
`)
		p, now := g.pool, mono.Now()
		earlier, _ := p.gate.TryEnter()
		earlier.Leave(shaping.Success, second, now)
		record := new(telemetry.Target)
		record.Served(second, now)
		want := func(wait, target time.Duration, priority request.Priority) {
			t.Helper()
			r := g.visit().Request
			r.Start = now
			r.Priority = priority
			r.LatencyTarget = target
			r.Targets = record
			if got := p.targetDue(r, p.tenants.Class(r), now).Sub(now); got != wait {
				t.Errorf("with a target of %v, a %v request may wait for %v, want %v", target, priority, got, wait)
			}
		}

		p.gate.TryEnter()
		p.gate.TryEnter()
		want(second/2, 3*second/2, request.Normal)
		want(0, second/2, request.Normal)

		for range 6 {
			go p.gate.Enter(shaping.Ask{Class: shaping.Class{Band: shaping.Normal}, Due: mono.Never}, now)
		}
		synctest.Wait()
		want(0, 4*second, request.Normal)
		want(4*second, 5*second, request.Normal)
		want(3*second, 4*second, request.High)
		want(second/10, 11*second/10, request.Critical)
		time.Sleep(time.Minute)
	})
}

func TestJudgeTarget(t *testing.T) {
	const target = 100
	for _, tt := range []struct {
		name   string
		headAt mono.Time
		result Result
		reason verdict.Reason
		end    mono.Time
		want   telemetry.TargetCounts
	}{
		{name: "a long download that began in time", headAt: 90, result: Result{Status: 200}, end: 900, want: telemetry.TargetCounts{Requests: 1, Met: 1}},
		{name: "a late response", headAt: 110, result: Result{Status: 200}, end: 110, want: telemetry.TargetCounts{Requests: 1}},
		{name: "a quick error", headAt: 10, result: Result{Status: 500}, end: 10, want: telemetry.TargetCounts{Requests: 1}},
		{name: "a shed request", reason: verdict.Shed, end: 10, want: telemetry.TargetCounts{Requests: 1}},
		{name: "a client that left early", reason: verdict.ClientGone, end: 10},
		{name: "a client that left late", reason: verdict.ClientGone, end: 110, want: telemetry.TargetCounts{Requests: 1}},
	} {
		hub := telemetry.NewHub()
		r := new(request.Request)
		r.LatencyTarget = target
		r.Targets = hub.Route("rest").Target()
		v := Visit{Request: r, Pool: new(Pool), HeadAt: tt.headAt, Result: tt.result}
		v.JudgeTarget(tt.reason, tt.end)
		if got := hub.Targets()["rest"]; got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
