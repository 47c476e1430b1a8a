package shaping

import (
	"flag"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"
)

var oracleReport = flag.String("oracle-report", "", "write the results of TestOracleSimulation to this file")

// drawDay draws a server and its traffic. The work of a day grows with its capacity, which stays below most requests a second.
func drawDay(seed uint64, most float64) day {
	r := newSimRandom(seed << 8)
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	d := day{seed: seed}
	for d.workers == 0 || float64(d.workers)/d.service.Seconds() > most {
		d.workers = int(between(2, 2001))
		d.service = time.Duration(between(5e6, 30e9))
	}
	d.spread = []float64{0.15, 0.5, 1}[r.IntN(3)]
	d.shares = r.IntN(3) == 0
	d.traffic = []string{"steady", "spike", "batches", "stall", "retries"}[r.IntN(5)]
	d.load = []float64{0.2, 0.5, 0.8, 1.5, 3}[r.IntN(5)]
	return d
}

// comparison sums up days that weir and the oracle have both had.
type comparison struct {
	days   int
	behind float64  // the sum of the points by which weir served less
	missed []string // rows of the report
}

func (c *comparison) add(d day) {
	got := newWorld(d, false).run()
	want := newWorld(d, true).run()
	margin := 3.0
	if d.load > 1 {
		margin = 10
	}
	c.days++
	c.behind += max(0, want-got)
	if got < want-margin {
		c.missed = append(c.missed, fmt.Sprintf("| %d | %v | %.0f %% | %.0f %% |\n", d.seed, d, got, want))
	}
}

// TestAgainstOracle holds each of a few days to the margins. The report has the servers whose service times vary most.
func TestAgainstOracle(t *testing.T) {
	if testing.Short() || estimateRace {
		t.Skip("one goroutine, and slow")
	}
	var c comparison
	for seed := uint64(0); c.days < 24; seed++ {
		d := drawDay(seed, 500)
		d.algorithm = adaptiveAlgorithms[c.days%len(adaptiveAlgorithms)]
		if d.spread < 1 && d.workers >= 20 {
			c.add(d)
		}
	}
	for _, workers := range []int{2, 4, 8} {
		c.add(day{workers: workers, service: 500 * time.Millisecond, spread: 0.15, traffic: "steady", load: 3, hasty: true})
		c.add(day{workers: workers, service: 500 * time.Millisecond, spread: 0.15, traffic: "retries", load: 0.5})
	}
	if len(c.missed) > 0 {
		t.Errorf("weir falls short of the oracle:\n%s", strings.Join(c.missed, ""))
	}
}

const oracleHead = `# Adaptive concurrency compared with an oracle

The oracle is an operator who knows the server's true size, and sets it as a fixed limit. weir has the recommended settings and knows
nothing. Both get the same random days on a virtual clock, with weir's real queue, limit and shedding.

- Servers have 2 to 2,000 workers and take 5 ms to 30 s, for up to 5,000 requests a second. They queue the excess or share their
  processors, and they finish requests whose clients have left.
- Traffic is steady, a tenfold spike, batches, or steady with a stall that takes nine tenths of the workers, with or without retries.
- Requests wait 500 ms or one service time, and clients give up after 1.5 s or four service times beyond their own work.

Counting begins ten service times after the last change, or after a stall's last request has ended. weir should serve within 3 points
of the oracle below capacity, and within 10 above it. Repeat with ` + "`make oracle-table`" + `; the figures don't depend on the machine.

| Algorithm | Load | Days | Within the margin | Mean points behind |
|---|---|--:|--:|--:|
`

// TestOracleSimulation runs many days, and writes the report of make oracle-table.
func TestOracleSimulation(t *testing.T) {
	var table, misses strings.Builder
	for _, a := range adaptiveAlgorithms {
		var below, above comparison
		for seed := range uint64(200) {
			d := drawDay(1000+seed, 5000)
			d.algorithm = a
			if d.load < 1 {
				below.add(d)
			} else {
				above.add(d)
			}
		}
		judge := func(name string, c comparison, mostBehind float64) {
			within := c.days - len(c.missed)
			behind := c.behind / float64(c.days)
			fmt.Fprintf(&table, "| `%v` | %s | %d | %d | %.1f |\n", a, name, c.days, within, behind)
			misses.WriteString(strings.Join(c.missed, ""))
			if 10*within < 9*c.days || behind > mostBehind {
				t.Errorf("%v, %s: %d of %d days are within the margin, and weir is %.1f points behind", a, name, within, c.days, behind)
			}
		}
		judge("below capacity", below, 1)
		judge("above capacity", above, 5)
	}
	report := oracleHead + table.String() + "\n## Where weir falls short\n\n| Seed | Day | weir | Oracle |\n|--:|---|--:|--:|\n" + misses.String()
	t.Log(report)
	if *oracleReport != "" {
		if err := os.WriteFile(*oracleReport, []byte(report), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
