package fleetsim_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand"
	"os"
	"strings"
	"testing"

	"weir/internal/base/need"
	"weir/tests/fleetsim"
)

// ceiling is how far a scenario may be off: the error in percent of what one limiter would admit, either way, and the excess in percent of
// the burst and a second of the rate.
type ceiling struct{ err, excess float64 }

// ceilings by scenario, for 3 nodes and for 10: about twice what is measured, and no less than 0.1 and 1. A cut off minority that keeps a tenth
// of its share costs what the bound does not cover; a crashed node's share is lost until the others may have it.
var ceilings = map[string][2]ceiling{
	"balanced":        {{.1, 1}, {.1, 1}},
	"skew90":          {{.1, 1}, {.1, 1}},
	"single":          {{.1, 1}, {.1, 1}},
	"shift1":          {{.1, 1}, {.1, 1}},
	"onoff":           {{.3, 2}, {1, 1.5}},
	"flash":           {{.1, 1.5}, {.2, 1}},
	"coldburst":       {{2.5, 1}, {1.2, 1}},
	"sub95":           {{.1, 1}, {.1, 1}},
	"sub99":           {{.2, 1}, {.2, 1}},
	"subskew95":       {{.1, 1}, {.1, 1}},
	"costs":           {{.3, 2}, {.5, 2}},
	"partition":       {{1.2, 8}, {.3, 4}},
	"partition-shift": {{30, 5}, {20, 1}},
	"minority":        {{1.2, 8}, {1.2, 7}},
	"split21":         {{1.2, 8}, {1.2, 8}},
	"oneway":          {{1.2, 8}, {1.2, 7}},
	"onelink":         {{.1, 1}, {.1, 1}},
	"crash":           {{9, 1}, {3, 1}},
	"rolling":         {{.1, 1}, {.1, 1}},
	"scaleout":        {{.1, 4}, {.1, 1}},
}

// fairness is Jain's index in scenarios after which levels have to meet again.
var fairness = map[string][2]float64{
	"balanced": {.99, .99}, "rolling": {.97, .97}, "scaleout": {.95, .97}, "partition": {.85, .97}, "minority": {.85, .8}, "crash": {.9, .9},
	"oneway": {.85, .8}, "onelink": {.98, .98},
}

// apart are those in which nodes are not in touch.
var apart = map[string]bool{"partition": true, "partition-shift": true, "minority": true, "split21": true, "oneway": true}

// simBound is the bound that limiter/doc.go derives.
func simBound(p fleetsim.Params) float64 {
	n, r, gap := float64(p.N), p.Rate, minGap.Seconds()
	slack := max(1, 0.01*(p.Burst+p.Rate)/n, float64(p.MaxCost))
	if p.Burst/n < 4 && p.Burst >= 40 {
		slack = max(2, slack)
	}
	delay := float64(p.Delay) / 1e9
	return n*(slack+.5) + 2*r*(2*delay+gap) + r*float64(p.Delta)/1e9/2
}

func simParams(n int) fleetsim.Params {
	p := fleetsim.Defaults(fleetsim.TokenBucket)
	p.N = n
	return p
}

func TestFleetScenarios(t *testing.T) {
	sizes := []int{3, 10}
	if raceEnabled || testing.Short() {
		sizes = sizes[:1]
	}
	for i, n := range sizes {
		for name, limits := range ceilings {
			t.Run(fmt.Sprintf("%d/%s", n, name), func(t *testing.T) {
				t.Parallel()
				sc := fleetsim.Make(name, simParams(n))
				m := fleetsim.Run(sc, simFactory(t), 1)
				if c := limits[i]; math.Abs(m.Err) > c.err || m.Env > c.excess {
					t.Errorf("error %+.2f %%, excess %.1f %%; at most %v", m.Err, m.Env, c)
				}
				if fair, ok := fairness[name]; ok && m.Jain < fair[i] {
					t.Errorf("fairness %.3f, at least %v", m.Jain, fair[i])
				}
				if b := simBound(sc.Params); !apart[name] && m.Excess > b {
					t.Errorf("excess of %.1f units, the bound is %.1f", m.Excess, b)
				}
				if m.Over1s > 5 {
					t.Errorf("in a second %.1f %% over", m.Over1s)
				}
			})
		}
	}
}

// In touch, the bound holds whatever the size, the burst and the network.
func TestFleetBound(t *testing.T) {
	worst := 0.0
	check := func(name string, n int, change func(*fleetsim.Params)) {
		p := simParams(n)
		p.Duration = 8 * fleetsim.Second
		change(&p)
		m := fleetsim.Run(fleetsim.Make(name, p), simFactory(t), 3)
		b := simBound(p)
		worst = max(worst, m.Excess/b)
		if m.Excess > b {
			t.Errorf("%s, %d nodes, burst %v, loss %v, delay %v: excess of %.1f units, the bound is %.1f", name, n, p.Burst, p.Loss, p.Delay, m.Excess, b)
		}
	}
	for _, name := range []string{"balanced", "skew90", "shift1", "onoff", "flash", "coldburst"} {
		check(name, 3, func(p *fleetsim.Params) { p.Loss = 0.05 })
		check(name, 3, func(p *fleetsim.Params) { p.Delay = 50 * fleetsim.Millisecond })
		check(name, 5, func(p *fleetsim.Params) { p.Burst = 1000 })
		if raceEnabled {
			continue
		}
		check(name, 10, func(p *fleetsim.Params) { p.Loss, p.Delay = 0.05, 2*fleetsim.Millisecond })
	}
	if raceEnabled {
		return
	}
	for _, name := range []string{"balanced", "shift1", "flash"} {
		check(name, 30, func(*fleetsim.Params) {})
	}
	t.Logf("at most %.0f %% of the bound", 100*worst)
}

// Ten thousand keys, of which few are near their limits.
func TestFleetManyKeys(t *testing.T) {
	if raceEnabled {
		t.Skip("one goroutine")
	}
	for _, sticky := range []bool{false, true} {
		m := fleetsim.Run(fleetsim.Make("zipf", zipfParams(10, sticky, 5)), simFactory(t), 1)
		if math.Abs(m.Err) > 0.5 || m.Env > 5 || m.KeyErrMax > 8 {
			t.Errorf("sticky %v: error %+.2f %%, worst key %.1f %%, excess %.1f %%", sticky, m.Err, m.KeyErrMax, m.Env)
		}
		if ceiling := map[bool]float64{false: 400e3, true: 60e3}[sticky]; m.BytesPS > ceiling {
			t.Errorf("sticky %v: %.0f bytes per second and node", sticky, m.BytesPS)
		}
	}
}

func zipfParams(n int, sticky bool, seconds int64) fleetsim.Params {
	p := simParams(n)
	p.Keys, p.Demand, p.Rate, p.Burst, p.Sticky = 10_000, 20_000, 50, 50, sticky
	p.Duration = seconds * fleetsim.Second
	return p
}

var fleetTable = flag.String("fleet-table", "", "write the figures of every scenario to this `file`, as Markdown")

func TestFleetTable(t *testing.T) {
	if *fleetTable == "" {
		need.Target(t, "fleet-table")
	}
	var b strings.Builder
	b.WriteString(tableHead)
	for _, n := range []int{3, 10, 30} {
		fmt.Fprintf(&b, "\n## %d gateways\n\n| scenario | excess %% | error %% | worst 1 s excess %% | fairness | 1 s accuracy %% | ms to adapt | kB/s per gateway |\n| --- | --- | --- | --- | --- | --- | --- | --- |\n", n)
		for _, name := range fleetsim.Names() {
			p, seeds := simParams(n), 3
			if name == "zipf" {
				p, seeds = zipfParams(n, false, 10), 1
			}
			row(&b, name, fleetsim.RunSeeds(fleetsim.Make(name, p), simFactory(t), seeds))
			if name == "zipf" {
				row(&b, "zipf, sticky", fleetsim.RunSeeds(fleetsim.Make(name, zipfParams(n, true, 10)), simFactory(t), 1))
			}
		}
	}
	if err := os.WriteFile(*fleetTable, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func row(b *strings.Builder, name string, m fleetsim.Metrics) {
	fmt.Fprintf(b, "| %s | %.1f | %+.2f | %.1f | %.3f | %.2f | %.0f | %.1f |\n", name, m.Env, m.Err, m.Over1s, m.Jain, m.Acc1s, m.ConvMs, m.BytesPS/1000)
}

const tableHead = `# Shared limits in simulation

Written by ` + "`make fleet-table`" + `, which runs the real limiter in the simulator in tests/fleetsim. The rate R is 1,000 per second and
the burst B is 100. Gateways exchange frames every 100 ms, with a one-way network delay of 0.5 ms. Each scenario runs with seeds 1 to 3.
Excess is the worst result of those runs, and the other figures are means. The zipf scenarios use only seed 1, and send 20,000 requests
per second to 10,000 keys that are each limited to 50 per second.

- excess: the most requests admitted above B + R·T in any interval T, as a share of B + R
- error: admissions compared with one limiter that sees every request
- worst 1 s excess: the most requests admitted above B + R in one second, as a share of R
- fairness: Jain's index of the gateways' admission ratios, second by second
- ms to adapt: time until a newly busy gateway gets 80 % of its fair share, or 0 if the scenario doesn't measure this
`

// TestFleetHeals: cuts cost no more than the table says, whatever chance has in store.
func TestFleetHeals(t *testing.T) {
	if raceEnabled || testing.Short() {
		t.Skip("one goroutine")
	}
	for _, x := range []struct {
		name         string
		n            int
		excess, over float64
	}{
		{"partition", 3, 8, 1}, {"partition-shift", 3, 5, 5}, {"partition", 10, 6, 1},
	} {
		t.Run(fmt.Sprintf("%d/%s", x.n, x.name), func(t *testing.T) {
			t.Parallel()
			for seed := int64(1); seed <= 4; seed++ {
				m := fleetsim.Run(fleetsim.Make(x.name, simParams(x.n)), simFactory(t), seed)
				if m.Env > x.excess || m.Over1s > x.over {
					t.Errorf("seed %d: excess %.1f %%, in a second %.1f %% over; at most %v and %v", seed, m.Env, m.Over1s, x.excess, x.over)
				}
			}
		})
	}
}

// TestFleetMembership checks that no second is far over the limit while nodes crash, leave, join or are cut off.
func TestFleetMembership(t *testing.T) {
	runs := int64(12)
	if raceEnabled {
		runs = 4
	}
	for seed := int64(1); seed <= runs; seed++ {
		rnd := rand.New(rand.NewSource(seed))
		p := simParams(3 + rnd.Intn(5))
		p.Duration, p.Loss = 24*fleetsim.Second, float64(rnd.Intn(3))*0.02
		sc := fleetsim.Make("balanced", p)
		next := comings(rnd, p.N)
		if seed%2 == 0 { // not both: who starts in a split knows no others
			next = splits(rnd, p.N)
		}
		for at := 2.0; at < 16; at += 0.3 + 2*rnd.Float64() {
			e := next()
			e.At = fleetsim.Time(at * 1e9)
			sc.Events = append(sc.Events, e)
		}
		sc.Events = append(sc.Events, fleetsim.Event{At: 17 * fleetsim.Second, What: fleetsim.Heal})
		m := fleetsim.Run(sc, simFactory(t), seed)
		if m.Over1s > 10 || m.Err > 5 {
			t.Errorf("seed %d: in a second %.1f %% over, error %+.1f %%", seed, m.Over1s, m.Err)
		}
	}
}

// comings returns a source of crashes, leaves and joins of n nodes, of which most are there at any time.
func comings(rnd *rand.Rand, n int) func() fleetsim.Event {
	away := map[int]bool{}
	return func() fleetsim.Event {
		i := rnd.Intn(n)
		for !away[i] && 2*len(away)+2 >= n {
			i = rnd.Intn(n)
		}
		if away[i] {
			delete(away, i)
			return fleetsim.Event{What: fleetsim.Join, Nodes: []int{i}}
		}
		away[i] = true
		return fleetsim.Event{What: []fleetsim.What{fleetsim.Crash, fleetsim.Leave}[rnd.Intn(2)], Nodes: []int{i}}
	}
}

// splits returns a source of cuts, two ways and one way, and of their ends.
func splits(rnd *rand.Rand, n int) func() fleetsim.Event {
	cut := false
	return func() fleetsim.Event {
		if cut = !cut; !cut {
			return fleetsim.Event{What: fleetsim.Heal}
		}
		return fleetsim.Event{What: []fleetsim.What{fleetsim.Cut, fleetsim.CutTo}[rnd.Intn(2)], Nodes: rnd.Perm(n)[:1+rnd.Intn(n-1)]}
	}
}
