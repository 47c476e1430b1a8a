package permits

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
)

var reportFile = flag.String("report", "", "write the simulation's tables to this file")

const reportHead = `# Shared permits in simulation

The simulation runs the real protocol and concurrency limits on a virtual clock. It compares the fleet with a single concurrency limit that
receives the same requests. The server has 20 workers, and the offered load is about four times its capacity.

Each cell shows the fleet's goodput as a percentage of the single limit's, followed by the largest difference in any tenant's share of the work,
in percentage points. No run exceeded a fixed limit. Repeat with ` + "`make overload-table`" + `; the figures don't depend on the machine.
`

// TestReport writes the report of make overload-table, and judges all its runs.
func TestReport(t *testing.T) {
	if *reportFile == "" {
		need.Target(t, "overload-table")
	}
	var out strings.Builder
	out.WriteString(reportHead)
	reportSpeeds(t, &out, fixedSize, "A fixed concurrency limit", "One tenant uses all gateways, another uses one, and critical requests arrive at a third gateway.")
	reportSpeeds(t, &out, database, "A database with `gradient`", "The server slows down as concurrency rises. "+
		"Four gateways are flooded with requests, and another receives critical requests.")
	reportScenarios(t, &out)
	reportFailures(t, &out)
	reportTraffic(t, &out)
	if t.Failed() {
		return
	}
	if err := os.WriteFile(*reportFile, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func cell(t *testing.T, sc scenario, c conditions) string {
	goodput, shares := compare(judge(t, sc, c))
	return fmt.Sprintf(" %.0f %%, %.1f |", goodput, shares)
}

func reportSpeeds(t *testing.T, out *strings.Builder, sc scenario, title, text string) {
	fmt.Fprintf(out, "\n## %s\n\n%s\n\n", title, text)
	out.WriteString("| request duration | round trip | 1 gateway | 5 gateways | 30 gateways |\n|--:|--:|--:|--:|--:|\n")
	for _, work := range []time.Duration{2 * ms, 25 * ms, usual, 10 * time.Second} {
		for _, roundTrip := range []time.Duration{ms / 5, ms, 10 * ms, 50 * ms} {
			if work > time.Second && roundTrip != ms && roundTrip != 50*ms {
				continue
			}
			fmt.Fprintf(out, "| %v | %v |", work, roundTrip)
			for _, gateways := range []int{1, 5, 30} {
				out.WriteString(cell(t, sc, conditions{seed: 1, gateways: gateways, roundTrip: roundTrip, work: work}))
			}
			out.WriteString("\n")
		}
	}
}

func reportScenarios(t *testing.T, out *strings.Builder) {
	out.WriteString(`
## Other scenarios and lost messages

Requests take 25 ms, and a round trip takes 1 ms. As in TCP, a lost message stalls its stream. The stall lasts 10 ms, or 200 ms in one case out of ten.

| scenario | 5 gateways | 30 gateways | 5, with 0.1 % lost | 5, with 1 % lost |
|---|--:|--:|--:|--:|
`)
	for _, sc := range scenarios {
		fmt.Fprintf(out, "| %s |", sc.name)
		for _, c := range []conditions{{gateways: 5}, {gateways: 30}, {gateways: 5, loss: 0.001}, {gateways: 5, loss: 0.01}} {
			c.seed, c.roundTrip, c.work = 2, ms, 25*ms
			out.WriteString(cell(t, sc, c))
		}
		out.WriteString("\n")
	}
}

func reportFailures(t *testing.T, out *strings.Builder) {
	out.WriteString(`
## One of five gateways fails

Requests take 100 ms. Goodput is a percentage of the server's capacity.

| failure | goodput in the next 3 s | in the 3 s after that | critical requests served in the first 3 s |
|---|--:|--:|--:|
`)
	for _, f := range failures {
		for victim, role := range []string{"the coordinator", "another one"} {
			simulate(t, 1, fixed(20), ms, func(w *world) {
				s := overloaded(w, queues, usual)
				f.fail(w, w.gateways[3*victim])
				s.measure(3 * time.Second)
				first, served := s.goodput(), s.served(1)
				s.measure(3 * time.Second)
				fmt.Fprintf(out, "| %s is %s | %.0f %% | %.0f %% | %.0f %% |\n", role, f.name, first, s.goodput(), served)
			})
		}
	}
}

func reportTraffic(t *testing.T, out *strings.Builder) {
	out.WriteString(`
## Traffic under overload

The figures are totals for the whole fleet, with a 1 ms round trip. They exclude TLS and TCP overhead.

| gateways | requests offered per second | messages per second | kB per second |
|--:|--:|--:|--:|
`)
	for _, gateways := range []int{5, 30} {
		for _, work := range []time.Duration{usual, 25 * ms, 2 * ms} {
			o := fixedSize.run(t, conditions{seed: 1, gateways: gateways, roundTrip: ms, work: work})
			offered := 0
			for _, f := range o.flows {
				offered += f.served + f.failed
			}
			fmt.Fprintf(out, "| %d | %.0f | %.0f | %.0f |\n", gateways, float64(offered)/o.at.Sub(o.since).Seconds(), o.messages, o.bytes/1000)
		}
	}
}
