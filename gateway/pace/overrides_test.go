package pace

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/shaping/htb/htbtest"
)

// tenants is some tenants with the same override, and what the oracle needs to know about them.
type tenants struct {
	prefix       string
	count        int
	flow         htbtest.Flow
	isEverywhere bool
	speed        int // of their clients; 0 is unlimited
}

const linkRate = 10 * mib

func goldRule(gold string) string {
	return `total_download: 10MiB, overrides: [{when: 'tenant.startsWith("gold")', ` + gold + `},
		{when: 'tenant.startsWith("slow")', download: 256KiB}, {when: 'tenant.startsWith("heavy")', weight: 5}]`
}

func gold(count int, guarantee, weight float64) tenants {
	return tenants{prefix: "gold", count: count, flow: htbtest.Flow{Guarantee: guarantee, Weight: weight, Ceiling: linkRate}}
}

func plain(prefix string, count int, weight, ceiling float64) tenants {
	return tenants{prefix: prefix, count: count, flow: htbtest.Flow{Weight: weight, Ceiling: ceiling}}
}

func (g tenants) everywhere() tenants { g.isEverywhere = true; return g }

func (g tenants) reading(speed int) tenants {
	g.speed, g.flow.Ceiling = speed, float64(speed)
	return g
}

// links has groups of tenants that arrive three seconds after each other.
var links = []struct {
	name, gold string
	groups     []tenants
}{
	{"gold arrives at a full link", "weight: 4, guarantee: 4MiB", []tenants{plain("free", 200, 1, linkRate), gold(1, 4*mib, 4)}},
	{"gold at every gateway", "weight: 4, guarantee: 4MiB", []tenants{plain("free", 7, 1, linkRate), gold(1, 4*mib, 4).everywhere()}},
	{"a flood arrives", "guarantee: 8MiB", []tenants{gold(1, 8*mib, 1).everywhere(), plain("free", 100, 1, linkRate)}},
	{"weights and ceilings", "guarantee: 1MiB", []tenants{
		plain("slow", 4, 1, 256*kib), plain("heavy", 2, 5, linkRate).everywhere(), plain("free", 3, 1, linkRate), gold(2, mib, 1),
	}},
	{"an unused guarantee", "guarantee: 8MiB", []tenants{gold(1, 8*mib, 1).reading(mib), plain("free", 3, 1, linkRate).everywhere()}},
	{"guarantees that don't fit", "guarantee: 4MiB", []tenants{plain("free", 4, 1, linkRate), gold(5, 4*mib, 1)}},
	{"a heavy weight", "weight: 1000, guarantee: 1MiB", []tenants{gold(2, mib, 1000).everywhere(), plain("free", 2, 1, linkRate)}},
}

// arrive starts the groups, and checks each flow against the oracle from the last one's fifth second on.
func (w *world) arrive(groups []tenants) {
	w.t.Helper()
	var names []string
	var flows []htbtest.Flow
	for _, g := range groups {
		time.Sleep(3 * time.Second)
		for i := range g.count {
			name := fmt.Sprint(g.prefix, i)
			names, flows = append(names, name), append(flows, g.flow)
			if g.isEverywhere {
				w.everywhere(name)
			} else {
				w.start(client{tenant: name, at: []int{i * i % len(w.gateways)}, speed: g.speed})
			}
		}
	}
	time.Sleep(4 * time.Second)
	got, worst := w.measure(3*time.Second), 0.0
	for i, want := range htbtest.Shares(linkRate, flows) {
		off := math.Abs(got[names[i]]/want - 1)
		worst = max(worst, off)
		if off > 0.1 {
			w.t.Errorf("%s got %.0f bytes per second, want %.0f", names[i], got[names[i]], want)
		}
	}
	w.t.Logf("largest error: %.1f %%", 100*worst)
}

func TestLinkIsDividedLikeTheOracle(t *testing.T) {
	for _, l := range links {
		t.Run(l.name, func(t *testing.T) {
			test := func(w *world) {
				w.arrive(l.groups)
				kept := w.view(0).GuaranteesKept
				if isShort := strings.Contains(l.name, "don't fit"); isShort != (kept != nil) || isShort && math.Abs(*kept-0.475) > 0.03 {
					w.t.Errorf("got the view %+v", w.view(0))
				}
			}
			t.Run("local", func(t *testing.T) { simulate(t, 1, 1, "scope: local, "+goldRule(l.gold), test) })
			t.Run("cluster", func(t *testing.T) { simulate(t, 1, 3, "scope: cluster, "+goldRule(l.gold), test) })
		})
	}
}

func TestOverridesSimulation(t *testing.T) {
	need.Long(t)
	for _, l := range links {
		for _, gateways := range []int{1, 2, 3, 10, 30} {
			for seed, loss := range []float64{0, 0.1} {
				t.Run(fmt.Sprintf("%s/gateways=%d,loss=%v", l.name, gateways, loss), func(t *testing.T) {
					simulate(t, uint64(seed), gateways, "scope: cluster, "+goldRule(l.gold), func(w *world) {
						w.lose(loss)
						w.arrive(l.groups)
					})
				})
			}
		}
	}
}

func TestRunningBodiesFollowTheirOverride(t *testing.T) {
	const (
		a       = `{when: 'tenant == "a"', name: first, guarantee: 3MiB}`
		b       = `{when: 'tenant == "b"', download: 1MiB}`
		bNamed  = `{when: 'tenant == "b"', name: second, download: 512KiB}`
		aEdited = `{when: 'tenant in ["a", "z"]', name: first, weight: 4}`
	)
	for scope, gateways := range map[string]int{"local": 1, "cluster": 3} {
		rule := func(overrides ...string) string {
			return "scope: " + scope + ", total_download: 6MiB, overrides: [" + strings.Join(overrides, ", ") + "]"
		}
		simulate(t, 1, gateways, rule(a, b), func(w *world) {
			reload := func(overrides ...string) {
				for i := range w.gateways {
					w.configure(i, rule(overrides...))
				}
				time.Sleep(time.Second)
			}
			for _, tenant := range []string{"a", "b", "c"} {
				w.everywhere(tenant)
			}
			w.expect(3*time.Second, rates{"a": 4 * mib, "b": mib, "c": mib})
			reload(a, bNamed)
			w.expect(3*time.Second, rates{"b": 512 * kib})
			reload(b, aEdited)
			w.expect(3*time.Second, rates{"a": 4 * mib, "b": mib, "c": mib})
			v := (*w.view(0).Overrides)[1]
			ratesShown := math.Abs(float64(v.FlowRate)/(4*mib)-1) < 0.1 && math.Abs(float64(v.Rate*int64(gateways))/(4*mib)-1) < 0.1
			if v.Name != "first" || v.BusyFlows != 1 || !ratesShown {
				w.t.Errorf("%s: got the view %+v", scope, v)
			}
			reload()
			w.expect(3*time.Second, rates{"a": 2 * mib, "b": 2 * mib, "c": 2 * mib})
		})
	}
}

func TestTotalHoldsBesideAGatewayWithoutTheOverrides(t *testing.T) {
	simulate(t, 1, 3, "scope: cluster, "+goldRule("guarantee: 6MiB"), func(w *world) {
		w.configure(2, "scope: cluster, total_download: 10MiB")
		w.start(client{tenant: "gold", at: []int{0}})
		for i := range 7 {
			w.start(client{tenant: fmt.Sprint(i), at: []int{2}})
		}
		time.Sleep(2 * time.Second)
		w.expect(3*time.Second, rates{"": linkRate, "gold": 6.5 * mib})
		w.expectUnshared(0, "the rule has different rates on gw2: give all gateways the same rule")
	})
}

func TestOnlyAnOverrideHasALimit(t *testing.T) {
	simulate(t, 1, 1, `overrides: [{when: 'tenant == "free"', download: 1MiB}]`, func(w *world) {
		var down, up Body
		if w.gateways[0].apply("paying", &down, &up); down.Paced() || up.Paced() {
			w.t.Error("a request without a limit is paced")
		}
		w.everywhere("free")
		w.expect(2*time.Second, rates{"free": mib})
	})
}

func TestGuaranteeBesideManySlowFlows(t *testing.T) {
	const rule = `total_download: 1MiB, overrides: [{when: 'tenant == "gold"', weight: 4, guarantee: 256KiB}], scope: `
	f := func(scope string, free int) {
		simulate(t, 1, 1, rule+scope, func(w *world) {
			for i := range free {
				w.start(client{tenant: fmt.Sprint(i), at: []int{0}})
			}
			time.Sleep(3 * time.Second)
			w.everywhere("gold")
			time.Sleep(3 * time.Second)
			share := 768.0 * kib / float64(free+4)
			w.expect(time.Minute, rates{"gold": 256*kib + 4*share, "7": share, "": mib})
		})
	}
	f("local", 200)
	f("local", 1000)
	f("cluster", 1000)
}
