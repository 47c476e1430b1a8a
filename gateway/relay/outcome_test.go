package relay

import (
	"testing"

	"weir/gateway/relay/tunnel"
	"weir/internal/net/grpc"
)

func TestRoutineEndIsNoFailedCall(t *testing.T) {
	f := func(code grpc.Code, ended tunnel.Ending, want bool) {
		t.Helper()
		o := Outcome{Code: code, Result: tunnel.Result{Ended: ended}}
		if got := o.CallFailed(); got != want {
			t.Errorf("status %d, ended as %q: failed is %v, want %v", code.Number(), ended, got, want)
		}
	}
	f(grpc.Unavailable, tunnel.NotEnded, true)
	f(grpc.Unavailable, tunnel.NoMemory, true)
	f(grpc.Unavailable, tunnel.Lifetime, false)
	f(grpc.ResourceExhausted, tunnel.Limited, false)
}
