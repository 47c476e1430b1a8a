package pool

import (
	"testing"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
)

func TestOutcomeOfAbandonedRequests(t *testing.T) {
	f := func(want balancer.Outcome, byClient bool, r Result) {
		t.Helper()
		v := Visit{Begun: 1, HeadAt: 100, Deadline: Deadline{Due: 100, ByClient: byClient}, Result: r}
		if got := v.outcome(); got != want {
			t.Errorf("%+v (byClient %v): %v, want %v", r, byClient, got, want)
		}
	}
	f(balancer.Abandoned, false, Result{Fault: FaultClient, ClientLeft: true})
	f(balancer.Abandoned, true, Result{Fault: FaultTimeout})
	f(balancer.Abandoned, true, Result{Status: 200, Code: grpc.DeadlineExceeded})
	f(balancer.Late, false, Result{Fault: FaultTimeout})
	f(balancer.Ignore, false, Result{Fault: FaultClient})
	f(balancer.Ignore, false, Result{Fault: FaultClient, ClientLeft: true, UploadEnd: mono.Never})
	f(balancer.Success, false, Result{Status: 200, ClientLeft: true})
}

func TestInternalInTrailersCountsAgainstTheEndpoint(t *testing.T) {
	g := newRig(t, threeEndpoints)
	for range 15 {
		v, h := g.visit(), response("content-type", "application/grpc")
		v.Lease(false)
		v.Report(Result{Status: 200, Sent: true, Code: grpc.Awaited}, h)
		status := "0"
		if v.Endpoint == "127.0.0.1:1" {
			status = "13"
		}
		v.CallEnd(response("grpc-status", status))
		v.Leave(mono.Now())
	}
	if e := g.pool.view().Endpoints[0]; e.State != "ejected" || e.EWMAms != 0 {
		t.Errorf("%+v", e)
	}
}
