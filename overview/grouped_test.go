package overview

import (
	"strings"
	"testing"
)

func TestAbsentGatewaysCarryTheirConsequences(t *testing.T) {
	down := func(name string) Problem {
		return Problem{Level: Serious, Text: name + " is down", Why: "Look.", gateway: name}
	}
	follows := func(kind, why string) Problem { return Problem{Level: Notable, Text: kind, Why: why, kind: kind} }
	for want, found := range map[string][]Problem{
		"gw-2, gw-3 have crashed or are unreachable: Their traffic is not included in these numbers. Check that they run, and that " +
			"their `cluster.advertise` is reachable. As a result, the control store is unavailable: requests are served, but changes " +
			"are refused. If they are still serving requests, they do not share permits or bandwidth.|redis_down: gw-2.": {
			down("gw-3"), down("gw-2"), follows("control_store", "waiting for gw-2 (no), gw-3 (no)"), follows("redis_down", "gw-2."),
			follows("permits_unshared", "gw-2 is away"), follows("permits_unshared", "gw-3 is away"), follows("bandwidth_unshared", "gw-3."),
		},
		"gw-2 is down: Look. If it is still serving requests, it does not share limits.|control_store: etcd is away|permits_unshared: gw-20 is old": {
			down("gw-2"), follows("counts_unshared", "gw-2 is away"), follows("control_store", "etcd is away"),
			follows("permits_unshared", "gw-20 is old"),
		},
		"gateway_alone: Start them. As a result, the control store is unavailable: requests are served, but changes are refused.": {
			follows("control_store", "waiting for gw-2"), follows(gatewayAlone, "Start them."),
		},
		"": {down("gw-2"), follows("control_store", "etcd is away")},
	} {
		var got []string
		for _, p := range (&facts{found: found}).grouped() {
			got = append(got, p.Text+": "+p.Why)
		}
		if strings.Join(got, "|") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
