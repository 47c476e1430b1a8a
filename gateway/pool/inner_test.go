package pool

import (
	"cmp"
	"testing"
	"testing/synctest"

	"weir/balancer"
	"weir/internal/net/grpc"
)

func TestFullPoolOfAnInnerGatewayIsNoFailure(t *testing.T) {
	for reason, want := range map[string]balancer.Outcome{
		"queue_full":    balancer.Success,
		"queue_timeout": balancer.Success,
		"shed":          balancer.Success,
		"preempted":     balancer.Success,
		"no_endpoint":   balancer.Failure,
		"":              balancer.Failure,
	} {
		for _, result := range []Result{{Status: 503, Sent: true}, {Status: 200, Code: grpc.Unavailable, Sent: true}} {
			v := begin(t, newRig(t, plainPool(2, "")).visit())
			v.Report(result, response("Weir-Reason", reason))
			if got := v.outcome(); got != want {
				t.Errorf("status %d with the reason %q: got outcome %d, want %d", result.Status, reason, got, want)
			}
		}
	}
}

func TestBusyInnerGatewayKeepsItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, plainPool(2, ""))
		busy, refused := "", 0
		for range 400 {
			v := r.visit()
			v.Request.Head = nil // Each request counts as another path.
			begin(t, v)
			busy = cmp.Or(busy, v.Endpoint)
			result := Result{Status: 200, Sent: true}
			if v.Endpoint == busy {
				result.Status = 503
				refused++
			}
			v.Report(result, response("Weir-Reason", "queue_full"))
			v.Leave(v.HeadAt)
		}
		if refused < 140 || refused > 260 {
			t.Errorf("the busy gateway got %d of 400 requests, want about half", refused)
		}
	})
}
