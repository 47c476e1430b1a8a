package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"weir/tests/bench/machine"
)

// sideBySideTests are the tests that the last part of the overload report is made of.
const sideBySideTests = "^Test(LongPermits|PermitsIdlePools)"

// sideBySideTitle begins that part.
const sideBySideTitle = "One gateway and five"

// These tables are also drawn.
const (
	evenTable   = "Goodput with even traffic"
	unevenTable = "Goodput with uneven traffic"
)

// sideBySideTables says what was done for each table, in the order of the report.
var sideBySideTables = []struct{ name, about string }{
	{"What does not hold", "Assertions of the tests that failed in this run."},
	{evenTable, "Each request goes to a random gateway. The steps follow each other. Each takes 12 s, and its last 8 s are measured."},
	{unevenTable, "The same steps, but one gateway gets 80 % of the requests, and each of the others 5 %."},
	{"Critical requests at a quiet gateway", "Four gateways get three times the capacity in requests of low priority. " +
		"The fifth gets critical requests for 30 % of the capacity. weir has load shedding on."},
	{"A tenant that uses all gateways, and one that doesn't", "Each tenant asks for 1.5 times the capacity. The figures are shares of the capacity."},
	{"Slow and fast requests", "One tenant asks for three times the capacity in requests of 1 s, and the other for 1.5 times in requests of 100 ms. " +
		"Then the slow tenant stops. Clients wait for 3 s. weir has `share: time`. " +
		"HAProxy has no fair queue, so each tenant has a backend of its own with half of the `maxconn`. The figures are shares of the capacity."},
	{"Traffic between the gateways under load", "What the five gateways together sent each other in the steps with even traffic, as `weir_cluster_bytes_total` counts it. " +
		"It includes membership and encryption, but no TCP or IP headers."},
	{"Traffic between idle gateways", "Five gateways whose pools have `scope: cluster` and get no requests, counted in the same way. " +
		"This is what a cluster sends anyway, as the row with `scope: local` above shows."},
}

const sideBySideMethod = `The server slows down when it is crowded, as a database does. It has 20 workers, and a request is 100 ms ± 20 % of work, so its capacity is 200 requests
a second. It runs all requests at once. With 40 it loses a fifth of its speed, and with 100 half. It also works for clients that have left.

Clients send at random times and leave after 1.5 s. *Goodput* is the work of the responses that came in time, as a share of the capacity.
All setups run at the same time, each with a server of its own and the same requests. A constant load runs for 10 s before it is measured for 15 s.

| setup | knows the server's size | settings |
|---|---|---|
| weir, gradient | no | ` + "`concurrency: {algorithm: gradient, scope: cluster}`" + `, and a queue by tenant with the default wait of 500 ms |
| weir, gradient, scope local | no | the same with ` + "`scope: local`" + `, so each gateway decides alone |
| weir, fixed | yes | ` + "`concurrency: {algorithm: fixed, scope: cluster}`" + ` and ` + "`connections: {max: 20}`" + `, with the same queue |
| HAProxy | yes | ` + "`maxconn 20`" + ` for one, and ` + "`maxconn 4`" + ` for each of five; priority classes, ` + "`timeout queue 500ms`" + ` and ` + "`option abortonclose`" + ` |

![Goodput against offered load](../images/overload.svg)

`

// runSideBySide measures one gateway and five. It replaces its part of the report in opt.out, and draws the chart.
func runSideBySide(ctx context.Context, opt *options, chart string) error {
	report, err := os.ReadFile(opt.out)
	if err != nil {
		return err
	}
	tables, failed := runScenarios(ctx, opt.repo, []string{"-run=" + sideBySideTests}, "WEIR_OVERLOAD_FULL=1")
	svg, err := drawGoodput(tables)
	if err != nil {
		return errors.Join(failed, err)
	}
	part := renderSideBySide(opt, tables)
	fmt.Print(part)
	others, _ := cutSideBySide(string(report))
	return errors.Join(failed, os.WriteFile(opt.out, []byte(others+part), 0o644), os.WriteFile(chart, []byte(svg), 0o644))
}

// cutSideBySide divides the report into the other sections, and the part about one gateway and five.
func cutSideBySide(report string) (others, part string) {
	i := strings.Index(report, "\n## "+sideBySideTitle+"\n")
	if i < 0 {
		return report, ""
	}
	return report[:i], report[i:]
}

func renderSideBySide(opt *options, tables []*scenarioTable) string {
	var b strings.Builder
	b.WriteString("\n#" + heading(opt, sideBySideTitle))
	b.WriteString(sideBySideMethod)
	for _, x := range sideBySideTables {
		if t := findTable(tables, x.name); t != nil {
			fmt.Fprintf(&b, "### %s\n\n%s\n\n%s\n", x.name, x.about, t.markdown())
		}
	}
	haproxy, _, _ := strings.Cut(machine.Version("haproxy", "-v"), " - ")
	fmt.Fprintf(&b, "Repeat this part alone with `make bench-overload-fleet`. The peer is %s.\n", haproxy)
	return b.String()
}

// findTable returns the table of that name, or nil.
func findTable(tables []*scenarioTable, name string) *scenarioTable {
	if i := slices.IndexFunc(tables, func(t *scenarioTable) bool { return t.name == name }); i >= 0 {
		return tables[i]
	}
	return nil
}
