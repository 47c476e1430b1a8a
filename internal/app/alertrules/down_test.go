package alertrules

import (
	"testing"
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
)

func TestQuietTimeOfADeadPoolDoesNotCount(t *testing.T) {
	const now = mono.Time(time.Hour)
	for _, c := range []struct {
		endpoint balancer.EndpointStats
		after    time.Duration
		isFaint  bool
	}{
		{balancer.EndpointStats{Verdict: "unhealthy", FailedAt: 1}, time.Minute, false},
		{balancer.EndpointStats{Verdict: balancer.VerdictDown, FailedAt: now}, time.Minute, false},
		{balancer.EndpointStats{Verdict: balancer.VerdictDown, FailedAt: now.Add(-2 * time.Minute)}, 3 * time.Minute, true},
	} {
		var r Rules
		r.downPool(&balancer.PoolStats{Endpoints: []balancer.EndpointStats{c.endpoint}}, time.Minute, now)
		if len(r.found) != 1 || r.found[0].After != c.after || r.found[0].Faint != c.isFaint {
			t.Errorf("%+v gives %+v, want an alert after %v, faint: %v", c.endpoint, r.found, c.after, c.isFaint)
		}
	}
}
