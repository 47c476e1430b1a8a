package pool

import (
	"testing"
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/grpc"
	"weir/shaping"
)

func TestOutcomeOfARoutesTimeout(t *testing.T) {
	const begun = mono.Time(1)
	p := &Pool{Conf: &config.Pool{Timeout: config.PoolTimeout{ResponseHeader: 30 * time.Second}}}
	f := func(attemptTimeout *time.Duration, timeout, waited time.Duration, r Result, outcome balancer.Outcome, sample shaping.Sample) {
		t.Helper()
		overrides, err := NewOverrides(&config.Route{AttemptTimeout: attemptTimeout})
		if err != nil {
			t.Fatal(err)
		}
		v := Visit{Pool: p, Overrides: overrides, Begun: begun, HeadAt: begun.Add(waited), Result: r}
		v.Due = begun.Add(timeout)
		if v.outcome() != outcome || v.sample() != sample {
			t.Errorf("after %v: got %v and %v, want %v and %v", waited, v.outcome(), v.sample(), outcome, sample)
		}
	}
	unlimited := new(time.Duration(0))
	timedOut := Result{Fault: FaultTimeout, Sent: true}
	f(nil, time.Second, time.Second, timedOut, balancer.Late, shaping.Drop)
	f(new(time.Second), time.Hour, time.Second, timedOut, balancer.Abandoned, shaping.Drop)
	f(unlimited, time.Second, time.Second, timedOut, balancer.Abandoned, shaping.Drop)
	f(unlimited, time.Minute, time.Minute, timedOut, balancer.Late, shaping.Drop)
	f(new(time.Minute), time.Hour, time.Minute, timedOut, balancer.Late, shaping.Drop)

	uploading := Result{Fault: FaultTimeout, Sent: true, UploadEnd: mono.Never}
	f(unlimited, time.Second, time.Second, uploading, balancer.Ignore, shaping.Ignore)
	f(new(time.Second), time.Hour, time.Minute, uploading, balancer.Late, shaping.Ignore) // The endpoint has stopped reading.

	reported := Result{Status: 200, Code: grpc.DeadlineExceeded, Sent: true}
	f(nil, time.Second, time.Second, reported, balancer.Failure, shaping.Ignore)
	f(unlimited, time.Second, time.Second, reported, balancer.Abandoned, shaping.Ignore)
}

func TestRouteBackoffPrecedesEveryRetry(t *testing.T) {
	overrides, err := NewOverrides(&config.Route{Retry: &config.RouteRetry{Backoff: new(time.Second)}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 900 {
		if wait := overrides.backoff(nil, 1+i%9); wait < time.Second || wait > 1500*time.Millisecond {
			t.Fatalf("the wait after %d attempts is %v", 1+i%9, wait)
		}
	}
}
