package limits

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestFleetKill kills one of three gateways under load, whose clients go to the others, and starts it again: no more than the bound is
// admitted on top of the limit, and in the end all of it is used.
func TestFleetKill(t *testing.T) {
	need.Long(t)
	const killed, back = 5 * time.Second, 18 * time.Second
	long := harness.Lasting(28*time.Second, time.Minute)
	twice(t, func() (problems []string, stall time.Duration) {
		f := harness.StartFleet(t, 3, nil, gossipPolicy)
		var up atomic.Bool
		up.Store(true)
		d := &drive{nodes: f.Nodes, field: "x-user", users: []string{"a"}, rate: func(node int, _ time.Duration) float64 {
			switch {
			case up.Load():
				return 2 * harness.FleetRate / 3
			case node == 2:
				return 0
			}
			return harness.FleetRate
		}}
		bound, _ := f.Excess("shared")
		begin := time.Now()
		var wg sync.WaitGroup
		wg.Go(func() { d.run(t, long) })
		time.Sleep(time.Until(begin.Add(killed)))
		up.Store(false)
		f.Nodes[2].Kill()
		dead := f.Until(back-killed, "both call the killed one dead", func() bool { return f.View(0).Dead() == 1 && f.View(1).Dead() == 1 })
		time.Sleep(time.Until(begin.Add(back)))
		f.Nodes[2] = f.Nodes[2].Again()
		together := f.Until(10*time.Second, "all are together again", f.Together)
		up.Store(true)
		wg.Wait()

		o := d.tally(harness.FleetBurst, harness.FleetRate)
		stall = d.stall
		share := func(a, b time.Duration) string {
			return harness.Percent(float64(o.between(a, b))/(harness.FleetRate*(b-a).Seconds()) - 1)
		}
		full := killed + time.Second
		for full < back && float64(o.between(full, full+time.Second)) < 0.98*harness.FleetRate {
			full += 100 * time.Millisecond
		}
		harness.Record(t, "One of three gateways crashes and restarts",
			"offered | admitted | single bucket | error over the run | rate error until declared dead | time to recover the full rate | rate error in the last 5 s | peak excess | reported bound | time until declared dead | time to rejoin",
			o.offered, o.admitted, o.ideal, harness.Percent(o.err()), share(killed+time.Second, killed+dead), (full - killed).Round(100*time.Millisecond),
			share(long-5*time.Second, long), fmt.Sprintf("%+.1f", o.over), bound, dead.Round(100*time.Millisecond), together.Round(100*time.Millisecond))
		if o.over > bound {
			problems = append(problems, fmt.Sprintf("%.1f over the envelope, the bound is %.1f", o.over, bound))
		}
		if n := o.between(long-5*time.Second, long); float64(n) < 0.99*5*harness.FleetRate {
			problems = append(problems, fmt.Sprintf("%d admitted in the last 5 s, the limit is %d", n, 5*harness.FleetRate))
		}
		if full >= back {
			problems = append(problems, "two do not use the whole limit before the third is back")
		}
		if o.faults > 4*len(f.Nodes) {
			problems = append(problems, fmt.Sprintf("%d requests without an answer", o.faults))
		}
		f.Stop()
		return problems, stall
	})
}

// countedPolicy is a limit in which nothing comes back: what nodes have told each other can be compared with what clients were given.
const countedLimit = 4200

var splitPolicies = gossipPolicy + fmt.Sprintf(`  - {name: counted, when: 'counted != ""', dimensions: [counted],
     algorithm: fixed_window, limit: %d, window: 8760h, scope: cluster}
`, countedLimit)

// counted is what is left of the counted limit, as node i sees it.
func counted(f *harness.Fleet, i int) int {
	f.T.Helper()
	_, body := f.Nodes[i].Admin("POST", "/api/v1/check", `{"key":"k","tokens":0,"metadata":{"counted":"c"}}`)
	return harness.Number(body, `"policy": *"counted"[^}]*"remaining": *(\d+)`)
}

// disturbed is a scenario in which the network between three gateways is not what it should be for a while.
type disturbed struct {
	name    string
	what    string
	disturb func(nw *harness.Network)
	long    time.Duration // of the disturbance
	before  time.Duration
	after   time.Duration
	rate    func(int, time.Duration) float64
	deaths  bool    // are in order
	apart   float64 // the share of a minority, which keeps a tenth of it although the majority takes over: limiter/doc.go, Silence
}

// TestFleetSplit cuts the network between gateways, or has it lose packets, under load, and heals it. No side admits much more than the
// limit in any second, a heal gives no second burst, and within 3 s all see and count the same. While a minority is cut off it keeps a tenth
// of its share: the bound is then over R·(1 + w/10), w being the share.
func TestFleetSplit(t *testing.T) {
	need.Long(t)
	cut := harness.Lasting(12*time.Second, 30*time.Second)
	lossy := harness.Lasting(8*time.Second, 30*time.Second)
	even := spread(2*harness.FleetRate, 1, 1, 1)
	for _, c := range []disturbed{
		{name: "split", what: "one gateway is isolated", disturb: func(nw *harness.Network) { nw.Rule(2, -1, harness.Rule{Loss: 1}) }, long: cut, before: 4 * time.Second, after: 8 * time.Second, rate: even, deaths: true, apart: 1.0 / 3},
		{name: "one-way", what: "one link fails", disturb: func(nw *harness.Network) { nw.OneWay(2, 0, harness.Rule{Loss: 1}) }, long: lossy, before: 4 * time.Second, after: 5 * time.Second, rate: even},
		{name: "loss", what: "20 % of all packets are lost", disturb: func(nw *harness.Network) { nw.Rule(-1, -1, harness.Rule{Loss: 0.2}) }, long: lossy, before: 4 * time.Second, after: 5 * time.Second, rate: even},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !harness.InFull {
				t.Parallel()
			}
			twice(t, func() ([]string, time.Duration) { return c.run(t) })
		})
	}
}

func (c disturbed) run(t *testing.T) (problems []string, stall time.Duration) {
	nw := harness.NewNetwork(t, 3)
	f := harness.StartFleet(t, 3, nw, splitPolicies)
	d := &drive{nodes: f.Nodes, field: "x-user", users: []string{"a"}, rate: c.rate}
	counts := &drive{nodes: f.Nodes, field: "x-counted", users: []string{"c"}, rate: func(_ int, at time.Duration) float64 {
		if at < c.before {
			return 200 // until more than half of the limit is spent, and the nodes tell each other
		}
		return 10
	}}
	bound, _ := f.Excess("shared")
	begin := time.Now()
	var wg sync.WaitGroup
	wg.Go(func() { d.run(t, c.before+c.long+c.after) })
	wg.Go(func() { counts.run(t, c.before+c.long) })
	time.Sleep(time.Until(begin.Add(c.before)))
	c.disturb(nw)
	dead, lost, course := 0, 0, []string(nil)
	for time.Since(begin) < c.before+c.long-50*time.Millisecond {
		time.Sleep(50 * time.Millisecond)
		lost = 0
		line := ""
		for i := range f.Nodes {
			v := f.View(i)
			line += fmt.Sprintf("  node %d: %d of %d heard, share %g, %d dead", i, v.Heard, v.Nodes, v.Share, v.Dead())
			dead = max(dead, v.Dead())
			for _, m := range v.Members {
				lost += m.Lost
			}
		}
		if line = strings.TrimSpace(line); len(course) == 0 || !strings.HasSuffix(course[len(course)-1], line) {
			course = append(course, fmt.Sprintf("%5.2f s %s", time.Since(begin).Seconds(), line))
		}
	}
	time.Sleep(time.Until(begin.Add(c.before + c.long)))
	nw.Rule(-1, -1, harness.Rule{})
	healed := time.Now()
	views, equal := never, never
	for time.Since(healed) < c.after-time.Second/2 && max(views, equal) == never {
		if views == never && f.Together() {
			views = time.Since(healed)
		}
		if a := counted(f, 0); equal == never && a == counted(f, 1) && a == counted(f, 2) {
			equal = time.Since(healed)
		}
		time.Sleep(10 * time.Millisecond)
	}
	wg.Wait()

	o, spent := d.tally(harness.FleetBurst, harness.FleetRate), counts.tally(countedLimit, 1)
	stall = max(d.stall, counts.stall)
	left := []int{counted(f, 0), counted(f, 1), counted(f, 2)}
	during := o.between(c.before+time.Second, c.before+c.long)
	calm, until := c.before+c.long+3*time.Second, min(c.before+c.long+c.after, o.end.Sub(o.begin)) // when the last request was sent
	after := o.between(calm, until)
	least := 1.0 // all ask for the same
	for i := range d.nodes {
		own := tally{begin: o.begin, passed: d.passed(i)}
		least = min(least, 3*float64(own.between(calm, until))/float64(after))
	}
	shareOf := func(n int, d time.Duration) string {
		return harness.Percent(float64(n)/(harness.FleetRate*d.Seconds()) - 1)
	}
	harness.Record(t, "Temporary network failures",
		"failure | duration | offered | admitted | single bucket | error over the run | rate error during the failure | rate error from 3 s after recovery | smallest gateway share after recovery, relative to an even split | peak excess | peak excess at response time | reported bound | most in one second | time for membership to converge | time for counters to converge | most gateways declared dead at once | frames missed",
		c.what, c.long, o.offered, o.admitted, o.ideal, harness.Percent(o.err()), shareOf(during, c.long-time.Second), shareOf(after, until-calm), fmt.Sprintf("%.0f %%", 100*least),
		fmt.Sprintf("%+.1f", o.over), fmt.Sprintf("%+.1f", o.apparent), bound, o.busiest(time.Second), took(views), took(equal), dead, lost)
	t.Logf("views:\n%s\nadmitted in each second:\n%s", strings.Join(course, "\n"), d.course())
	no := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if over := overRate(o.passed, harness.FleetBurst, harness.FleetRate*(1+c.apart/10)); over > bound {
		no("%.1f over the envelope of %.0f%% of the rate, the bound is %.1f", over, 100*(1+c.apart/10), bound)
	}
	if n := o.busiest(time.Second); float64(n) > 1.1*harness.FleetRate+harness.FleetBurst {
		no("%d admitted within a second", n)
	}
	if views > 3*time.Second {
		no("the views are complete after %s", took(views))
	}
	if equal > 3*time.Second {
		no("the counters are equal after %s: %v", took(equal), left)
	}
	for i, n := range left {
		if n != countedLimit-spent.admitted {
			no("node %d counts %d left of %d, clients were given %d", i, n, countedLimit, spent.admitted)
		}
	}
	if got, want := f.Decided("shared", "allowed"), o.admitted; got != want {
		no("the gateways admitted %d, the clients were given %d", got, want)
	}
	if got, want := f.Decided("shared", "refused"), o.refused; got != want {
		no("the gateways refused %d, the clients were refused %d", got, want)
	}
	if !c.deaths && dead > 0 {
		no("%d held dead that live", dead)
	}
	if o.faults+spent.faults > 0 {
		no("%d requests without an answer", o.faults+spent.faults)
	}
	if n := float64(after); n < 0.99*harness.FleetRate*(until-calm).Seconds() {
		no("%.0f admitted from 3 s after the heal", n)
	}
	if least < 0.5 {
		no("from 3 s after the heal one gateway is given %.0f %% of its third", 100*least)
	}
	f.Stop()
	return problems, stall
}

// never is when what was waited for did not happen.
const never = time.Hour

func took(d time.Duration) string {
	if d == never {
		return "never"
	}
	return d.Round(10 * time.Millisecond).String()
}

// TestFleetFarAway: 50 ms from node to node, and 5 % of the packets lost.
func TestFleetFarAway(t *testing.T) {
	need.Long(t)
	loads := fleetDemands[:4]
	twice(t, func() (problems []string, stall time.Duration) {
		nw := harness.NewNetwork(t, 3)
		nw.Rule(-1, -1, harness.Rule{Loss: 0.05, Delay: 50 * time.Millisecond})
		f := harness.StartFleet(t, 3, nw, gossipPolicy)
		time.Sleep(2 * time.Second) // round trips are measured
		long := harness.Lasting(12*time.Second, 30*time.Second)
		drives := make([]*drive, len(loads))
		var wg sync.WaitGroup
		for i, l := range loads {
			drives[i] = &drive{nodes: f.Nodes, field: "x-user", users: []string{"user-" + l.name[:3] + string(rune('a'+i))}, rate: l.rate}
			wg.Go(func() { drives[i].run(t, long) })
		}
		dead := 0
		for begin := time.Now(); time.Since(begin) < long; time.Sleep(100 * time.Millisecond) {
			for i := range f.Nodes {
				dead = max(dead, f.View(i).Dead())
			}
		}
		wg.Wait()
		bound, seen := f.Excess("shared")
		for i, d := range drives {
			o := d.tally(harness.FleetBurst, harness.FleetRate)
			stall = max(stall, d.stall)
			harness.Record(t, "Gateways 50 ms apart with 5 % packet loss", accuracyColumns, loads[i].name, o.offered, o.admitted, o.ideal, harness.Percent(o.err()),
				fmt.Sprintf("%+.1f", o.over), fmt.Sprintf("%+.1f", o.apparent), bound, seen)
			if o.over > bound {
				problems = append(problems, fmt.Sprintf("%s: %.1f over the envelope, the bound is %.1f", loads[i].name, o.over, bound))
			}
			if o.faults > 0 || o.err() < -0.1 {
				problems = append(problems, fmt.Sprintf("%s: error %s, %d without an answer", loads[i].name, harness.Percent(o.err()), o.faults))
			}
		}
		if dead > 0 {
			problems = append(problems, fmt.Sprintf("%d held dead that live", dead))
		}
		f.Stop()
		return problems, stall
	})
}
