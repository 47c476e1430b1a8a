package pool

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
)

// routedVisit returns a visit with its deadline, for those settings of the pool, the route and the top level.
func routedVisit(t *testing.T, pool, route, rest string, fields ...string) *Visit {
	t.Helper()
	text := poolYAML("    "+pool+"\n", "127.0.0.1:1") + "routes: [{name: a, pool: api, " + route + "}]\n" + rest
	conf := &parse(t, text).Routes[0]
	v := newRig(t, text).visit(fields...)
	v.Overrides, _ = NewOverrides(conf)
	v.SetDeadline(conf.Timeout)
	return v
}

func TestCallTimeouts(t *testing.T) {
	const usual = 30 * time.Second
	f := func(pool, route, given, sent string, head, idle time.Duration) {
		t.Helper()
		v := routedVisit(t, pool, route, "", "grpc-timeout: "+given)
		before := v.Deadline
		v.SetCall(true)
		var h http1.Head
		v.AddTimeout(&h, v.Begun)
		if got := strings.TrimSpace(strings.TrimPrefix(string(h.Buf), "grpc-timeout:")); got != sent {
			t.Errorf("the endpoint gets %q, want %q", got, sent)
		}
		if got := v.HeadDue(v.Begun, v.Due).Sub(v.Begun); got != head || v.Stall() != idle {
			t.Errorf("timeouts %v and %v, want %v and %v", got, v.Stall(), head, idle)
		}
		v.SetCall(false)
		if v.Due != before.Due || v.ByClient != before.ByClient || v.Stall() != time.Minute {
			t.Errorf("a retry over HTTP/1 has %+v, want %+v", v.Deadline, before)
		}
	}
	f("", "", "", "", usual, time.Hour)
	f("", "", "1S", "1000000u", time.Second, time.Hour)
	f("", "", "10M", "600000m", 10*time.Minute, time.Hour)
	f("", "", "2H", "7200000m", time.Hour, time.Hour)
	f("", "timeout: 30s", "10M", "600000m", usual, time.Hour)
	f("", "attempt_timeout: 30s", "10M", "600000m", usual, time.Hour)
	f("timeout: {total: 30s}", "", "10M", "600000m", usual, time.Hour)
	f("timeout: {response_header: 30s, idle: 60s}", "", "10M", "600000m", usual, time.Minute)
}

func TestStreamAtItsDeadlineIsNoFailure(t *testing.T) {
	for _, end := range []func(*Visit){
		func(v *Visit) { v.CallEnd(response("grpc-status", "4")) },
		func(v *Visit) { v.CallCut(io.ErrUnexpectedEOF) },
	} {
		for left, want := range map[time.Duration]uint64{0: 0, time.Hour: 1} {
			v := routedVisit(t, "", "timeout: 1s", "", "grpc-timeout: 1H")
			v.Lease(false)
			v.SetCall(true)
			v.Report(Result{Status: 200, Sent: true, Code: grpc.Awaited}, response("", ""))
			v.CallPiece()
			v.clientDue = v.HeadAt.Add(left)
			end(v)
			if got := v.Pool.view().Endpoints[0].Failures; got != want {
				t.Errorf("%v before the deadline: %d failures, want %d", left, got, want)
			}
		}
	}
}

func TestStreamsFreeOnlyDefaultPermits(t *testing.T) {
	f := func(pool, route, rest string, permits int) {
		t.Helper()
		v := routedVisit(t, pool, route, rest)
		v.TakeSeat()
		v.Lease(false)
		v.BecomeStream(v.Begun)
		v.BecomeStream(v.Begun)
		holds(t, v.Pool, permits, 1, 0)
		v.Leave(v.Begun)
		holds(t, v.Pool, 0, 0, 0)
		if v.Pool.readers.Load() != 0 {
			t.Error("a slot leaked")
		}
	}
	f("", "", "", 0)
	f("", "timeout: 1s", "backpressure: {concurrency: {algorithm: fixed}}", 0)
	f("", "", "backpressure: {concurrency: {algorithm: gradient}}", 0)
	f("connections: {max: 1024}", "", "", 1)
	f("connections: {tunnels: 0}", "", "", 1)
	f("", "hold: body", "", 1)
}

func TestClientStreamBeyondTheRouteTimeout(t *testing.T) {
	f := func(settings string, resetAfter, wantDue time.Duration, want balancer.Outcome) {
		synctest.Test(t, func(t *testing.T) {
			v := newRig(t, plainPool(1, "protocol: h2c, timeout: {response_header: 5s, "+settings+"}")).visit("grpc-timeout: 60S")
			defer v.Leave(mono.Now())
			v.SetDeadline(5 * time.Second)
			v.Lease(false)
			v.SetCall(true)
			time.Sleep(resetAfter)
			v.Report(Result{Fault: FaultReset, Sent: true, UploadEnd: mono.Never}, nil)
			if due := v.OpenCallDue().Sub(v.Begun); due != wantDue || v.outcome() != want {
				t.Errorf("the call may last %v, and a reset after %v has the outcome %d", due, resetAfter, v.outcome())
			}
		})
	}
	f("", time.Minute, time.Minute, balancer.Ignore)
	f("total: 20s", 10*time.Second, 20*time.Second, balancer.Fault)
}
