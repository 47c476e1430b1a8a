package overview

import (
	"strings"
	"testing"
	"time"

	"weir/internal/telemetry/finding"
)

func TestCausesCarryTheirConsequences(t *testing.T) {
	type found struct {
		kind          *finding.Kind
		name          string
		label, blamed string
	}
	down := func(name string) found { return found{kind: finding.GatewayDown, name: name} }
	full := func(name, called string) found { return found{finding.PoolFull, name, finding.CalledPool, called} }
	store := func(member string) found { return found{finding.ControlStore, "", finding.Member, member} }
	for want, all := range map[string][]found{
		"2 gw-2, gw-3 have crashed or are unreachable: Their traffic is not included in these numbers. Check that they run, and that " +
			"their `cluster.advertise` is reachable. As a result, the control store is unavailable: requests are served, but changes " +
			"are refused. If they are still serving requests, they do not share permits or bandwidth.|2 Redis is unavailable or failing: ": {
			down("gw-3"), down("gw-2"), store("gw-2"), {kind: finding.RedisDown, name: "gw-2"},
			{finding.PermitsUnshared, "", "peer", "gw-2"}, {kind: finding.BandwidthUnshared, name: "gw-3"},
		},
		"2 Gateway gw-2 has crashed or is unreachable: If it is still serving requests, it does not share limits.|" +
			"2 The control store is failing: |1 Permits are not shared by all gateways: ": {
			down("gw-2"), {kind: finding.CountsUnshared, name: "gw-2"}, {kind: finding.ControlStore}, {finding.PermitsUnshared, "", "peer", "gw-20"},
		},
		"2 Gateway a cannot reach any other gateway: As a result, the control store is unavailable: requests are served, but changes are refused.": {
			store("a"), {kind: finding.GatewayAlone, name: "a"},
		},
		"2 Pool db is full: As a result: Route shop is failing; Pool app is full.|2 Route blog is failing: ": {
			{finding.RouteFailing, "shop", finding.CalledPool, "app"}, full("app", "db"), full("db", ""), {kind: finding.RouteFailing, name: "blog"},
		},
		"2 Redis is unavailable or failing: As a result: Route shop is failing.": {
			{finding.RouteFailing, "shop", finding.Store, "redis"}, {kind: finding.RedisDown},
		},
		"1 Pool b is full: As a result: Pool a is full.": {full("a", "b"), full("b", "a")},
		"": {down("gw-2"), {kind: finding.ControlStore}},
	} {
		var f facts
		for _, one := range all {
			e := f.add(one.kind, finding.Labels{"peer": one.name, "pool": one.name, "route": one.name}, time.Time{})
			if one.blamed != "" {
				e.related = map[string][]string{one.label: {one.blamed}}
			}
		}
		f.rank()
		var got []string
		for _, p := range f.grouped() {
			got = append(got, number(float64(p.Level))+" "+p.Text+": "+p.Why)
		}
		if strings.Join(got, "|") != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if f.found[0].cause != nil {
			t.Errorf("%q comes before its cause", f.found[0].Text)
		}
	}
}
