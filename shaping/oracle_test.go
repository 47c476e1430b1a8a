package shaping

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/need"
)

var (
	oracleReport = flag.String("oracle-report", "", "write the results of TestOracleSimulation to this file")
	oracleSeed   = flag.Uint64("oracle-seed", 1_100_000, "first seed of TestOracleSimulation")
)

// comparison sums up days that weir and another setup have both had.
type comparison struct {
	name   string
	with   setup
	margin float64 // in points

	days   int
	behind float64 // the sum of the points by which weir served less
	missed []miss
}

// A miss is a day on which weir was behind by the margin or more.
type miss struct {
	day
	got, want float64 // percentage of requests that were served
}

func (m miss) String() string {
	return fmt.Sprintf("seed %d: %v: %.0f %% against %.0f %%", m.seed, m.day, m.got, m.want)
}

func (c *comparison) add(d day, got float64) {
	want := newWorld(d, c.with).run()
	c.days++
	c.behind += max(0, want-got)
	if got <= want-c.margin {
		c.missed = append(c.missed, miss{d, got, want})
	}
}

func (c *comparison) within() float64 { return 100 * float64(c.days-len(c.missed)) / float64(c.days) }

// summary returns a row of the report that says what the missed days have in common.
func (c *comparison) summary() string {
	var small, shared, varied int
	var behind []float64
	for _, m := range c.missed {
		behind = append(behind, m.want-m.got)
		if m.workers < 10 {
			small++
		}
		if m.model == "shares" {
			shared++
		}
		if m.spread == 1 {
			varied++
		}
	}
	if behind == nil {
		return ""
	}
	slices.Sort(behind)
	return fmt.Sprintf("| %s | %d | %d | %d | %d | %.0f | %.0f |\n",
		c.name, len(behind), small, shared, varied, behind[len(behind)/2], slices.Max(behind))
}

// TestAgainstOracle holds each of a few days to the margins. The report has the servers whose service times vary most.
func TestAgainstOracle(t *testing.T) {
	if testing.Short() || estimateRace {
		t.Skip("one goroutine, and slow")
	}
	var days []day
	for seed := uint64(0); len(days) < 24; seed++ {
		d := drawDay(seed, 500)
		d.algorithm = adaptiveAlgorithms[len(days)%len(adaptiveAlgorithms)]
		if d.spread < 1 && d.workers >= 20 {
			days = append(days, d)
		}
	}
	const slow = 500 * time.Millisecond
	for _, workers := range []int{2, 4, 8} {
		days = append(days,
			day{workers: workers, service: slow, spread: 0.15, load: 3, hasty: true},
			day{workers: workers, service: slow, spread: 0.15, load: 0.5, traffic: "retries"})
	}
	for _, d := range days {
		c := comparison{with: oracle, margin: 10}
		switch {
		case d.hasRoom():
			c = comparison{with: unprotected, margin: 1}
		case d.load < 1:
			c.margin = 3
		}
		c.add(d, newWorld(d, recommended).run())
		if len(c.missed) > 0 {
			t.Error("weir falls short:", c.missed[0])
		}
	}
}

// Each of these days needs one rule of the controller. The package overload tests those that don't depend on the real queue.
func TestRulesOnTheirDays(t *testing.T) {
	const ms, seeds = time.Millisecond, 5
	checks := bystanders[len(bystanders)-1]
	for rule, x := range map[string]struct {
		day
		least float64 // percentage of requests that are served
	}{
		"clients_leave":    {day{workers: 5, service: 370 * ms, spread: 1, traffic: "retries", load: 1.5, pages: 12, others: staticFiles}, 35},
		"timeouts":         {day{workers: 11, service: 2050 * ms, spread: 1, traffic: "retries", load: 0.6, others: checks}, 90},
		"isStuck":          {day{workers: 11, service: 1460 * ms, spread: 0.5, traffic: "retries", load: 1.5, pages: 12, others: staticFiles}, 60},
		"slowedWithOthers": {day{workers: 2, service: 2070 * ms, spread: 1, traffic: "retries", load: 0.6, pages: 12, others: staticFiles}, 70},
		"mayHaveQueued":    {day{workers: 3, service: 7000 * ms, spread: 0.15, traffic: afterChecks, load: 1.5, pages: 12, others: staticFiles}, 50},
	} {
		served := 0.0
		for x.seed = range seeds {
			served += newWorld(x.day, recommended).run() / seeds
		}
		if served < x.least {
			t.Errorf("%s: %.0f %% were served, want %.0f %%; %v", rule, served, x.least, x.day)
		}
	}
}

// On each of these days, one rule keeps the server from being left to clients that have given up.
func TestServerIsNotLeftToTimeouts(t *testing.T) {
	for rule, x := range map[string]struct {
		seed  uint64
		least float64 // percentage of requests that are served
	}{
		"hasPassed":   {1100252, 25},
		"isTimingOut": {1100651, 25},
	} {
		d := drawDay(x.seed, 1000)
		d.algorithm = Gradient
		if served := newWorld(d, recommended).run(); served < x.least {
			t.Errorf("%s: %.0f %% were served, want %.0f %%; %v", rule, served, x.least, d)
		}
	}
}

// A database that thrashes finishes almost nothing in a flood, so the limit can't wait for late responses.
func TestThrashingServerRecovers(t *testing.T) {
	for _, d := range []day{{}, {traffic: "spike"}, {traffic: "spike", others: bystanders[len(bystanders)-1]}} {
		d.workers, d.service = 20, 100*time.Millisecond
		d.spread, d.load = 0.15, 3
		d.model = "thrashes"
		w := newWorld(d, recommended)
		w.from, w.until = mono.Time(15*time.Second), mono.Time(30*time.Second)
		if goodput := d.load * w.run(); goodput < 85 || w.crowding > 1.6 {
			t.Errorf("%v: goodput is %.0f %%, with %.1f requests for each worker", d, goodput, w.crowding)
		}
	}
}

// Such a server needs four times as long to work off twice the crowd, so a few early responses must not delay the limit.
func TestColdFloodIsStoppedEarly(t *testing.T) {
	for seed := range uint64(300) {
		w := newWorld(day{seed: seed << 8, workers: 20, service: 100 * time.Millisecond, spread: 0.15, load: 3, model: "thrashes"}, recommended)
		w.tick()
		w.after(150*time.Millisecond, w.arrive)
		for w.now.Sub(0) < 1500*time.Millisecond {
			w.step()
		}
		if len(w.working) > 300 {
			t.Errorf("seed %d: the server has %d requests", seed, len(w.working))
		}
	}
}

const oracleHead = `# Adaptive concurrency compared with an oracle

The oracle is an operator who knows the server's true size, and sets it as a fixed limit. weir has an adaptive limit and knows
nothing. Both get the same random days on a virtual clock, with weir's real queue, controller and shedding.

- Servers have 2 to 500 workers and take 5 ms to 10 s, with light or heavy tails, on one route or three. They queue the excess or
  share their processors. Most finish the requests whose clients have left.
- Traffic is steady, rises slowly or tenfold at once, comes in batches or from a fixed crowd, or shifts to slow routes. Or the server
  becomes four times as slow, or loses nine tenths of its workers for a while. The load ends at 0.1 to 0.6, or at 1.5 or 3.
- Half of the days also have requests that use no worker: cancellations, timeouts, a hung route, streams, long polls or health checks.
  They take the oracle's permits too. The *perfect* oracle lets them pass.
- On the days *on one route*, weir must tell up to 48 paths apart by itself. A quarter of them begin with nothing but health checks,
  and on a quarter, a fifth of the requests are for static files.
- Requests wait 500 ms or one service time, and at weir for 10 s until clients give up.
  Clients do so after 1.5 s or four service times beyond their own work.

On a day with room to spare, all requests count. On the others, counting begins ten service times after the last change.
Repeat with ` + "`make oracle-table`" + `; the figures don't depend on the machine. With ` + "`GOFLAGS=-v`" + `, it lists the days outside the margin.

| Algorithm | Comparison | Days | Margin in points | Within the margin | Mean points behind |
|---|---|--:|--:|--:|--:|
`

// TestOracleSimulation runs many days, and writes the report of make oracle-table.
func TestOracleSimulation(t *testing.T) {
	need.Long(t)
	var table, notes strings.Builder
	for _, x := range []struct {
		algorithm            Algorithm
		label                string
		draw                 func(uint64, float64) day
		days                 uint64
		leastRoom, leastFull float64
	}{
		{algorithm: Gradient, draw: drawDay, days: 1000, leastRoom: 99, leastFull: 94},
		{algorithm: Gradient, label: " on one route", draw: drawSiteDay, days: 600, leastRoom: 99, leastFull: 89},
		{algorithm: Vegas, draw: drawDay, days: 200, leastRoom: 97, leastFull: 90},
		{algorithm: AIMD, draw: drawDay, days: 200, leastRoom: 97, leastFull: 90},
	} {
		a := x.algorithm
		room := &comparison{name: "room to spare, no protection", with: unprotected, margin: 1}
		full := &comparison{name: "overloaded, oracle", with: oracle, margin: 10}
		ideal := &comparison{name: "overloaded, perfect oracle", with: perfect, margin: 10}
		var crowding []float64
		for i := range x.days {
			d := x.draw(*oracleSeed+i, 1000)
			d.algorithm = a
			w := newWorld(d, recommended)
			got := w.run()
			if d.hasRoom() {
				room.add(d, got)
				continue
			}
			full.add(d, got)
			ideal.add(d, got)
			if d.load > 1 {
				crowding = append(crowding, w.crowding)
			}
		}
		for _, c := range []*comparison{room, full, ideal} {
			fmt.Fprintf(&table, "| `%v`%s | %s | %d | %g | %.1f %% | %.1f |\n",
				a, x.label, c.name, c.days, c.margin, c.within(), c.behind/float64(c.days))
		}
		if a == Gradient {
			slices.Sort(crowding)
			short, _ := slices.BinarySearch(crowding, 1.6)
			fmt.Fprintf(&notes, "\n## Where `gradient` falls short%s\n", x.label)
			fmt.Fprintf(&notes, "\nA flooded server holds %.2f requests for each worker on the median day, ", crowding[len(crowding)/2])
			fmt.Fprintf(&notes, "and at most 1.6 on %d of %d days.\n", short, len(crowding))
			notes.WriteString("\n| Comparison | Days outside the margin | Under 10 workers | Shared processors | Heavy tails |" +
				" Median points behind | Most |\n|---|--:|--:|--:|--:|--:|--:|\n")
			notes.WriteString(room.summary() + full.summary())
			for _, m := range slices.Concat(room.missed, full.missed) {
				t.Log(m)
			}
		}
		if room.within() < x.leastRoom || full.within() < x.leastFull {
			t.Errorf("%v: %.1f %% of the days with room and %.1f %% of the others are within the margin", a, room.within(), full.within())
		}
	}
	notes.WriteString(reportWaits(t))
	t.Log("\n" + table.String() + notes.String())
	if *oracleReport != "" {
		if err := os.WriteFile(*oracleReport, []byte(oracleHead+table.String()+notes.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
