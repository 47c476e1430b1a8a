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
	{"Failed assertions", "These test assertions failed in this run."},
	{evenTable, "Each request goes to a random gateway. The load steps run back to back. Each lasts 12 s, and its last 8 s are measured."},
	{unevenTable, "The steps are the same, but one gateway receives 80 % of the requests, and the others receive 5 % each."},
	{"Critical requests at a quiet gateway", "Four gateways receive low-priority requests at three times the capacity. " +
		"The fifth receives critical requests at 30 % of the capacity. " +
		"Load shedding is enabled in weir."},
	{"A tenant that uses all gateways, and one that doesn't", "Each tenant sends 1.5 times the capacity. The figures are shares of the capacity."},
	{"Slow and fast requests", "One tenant sends 1 s requests at three times the capacity, and the other sends 100 ms requests at 1.5 times the capacity. " +
		"Then the slow tenant stops. " +
		"Clients wait up to 3 s. " +
		"weir uses `share: time`. " +
		"HAProxy has no fair queue, so each tenant has its own backend with half of the `maxconn`. The figures are shares of the capacity."},
	{"Traffic between the gateways under load", "The table shows the total traffic between the five gateways during the even-traffic steps, as counted by `weir_cluster_bytes_total`. " +
		"It includes membership and encryption, but no TCP or IP headers."},
	{"Traffic between idle gateways", "Five gateways have pools with `scope: cluster` and receive no requests. " +
		"Traffic is counted in the same way. " +
		"It matches a cluster's background traffic, which the `scope: local` row above shows."},
}

const sideBySideMethod = `Like a database, the server slows down as concurrency rises. It has 20 workers, and each request takes 100 ms ± 20 % of work, for a capacity of
200 requests per second. It runs all requests concurrently, and loses a fifth of its throughput at 40 requests in flight and half at 100.
It keeps working on requests after their clients disconnect.

Clients send requests at random times and give up after 1.5 s. *Goodput* is the work spent on responses that arrived in time, as a share of the capacity.
All setups run at the same time and receive the same requests, and each has its own server. A constant load runs for 10 s before it is measured for 15 s.

| setup | tuned to the server's capacity | settings |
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
	fmt.Fprintf(&b, "Repeat this part alone with `make bench-overload-fleet`. The comparison uses %s.\n", haproxy)
	return b.String()
}

// findTable returns the table of that name, or nil.
func findTable(tables []*scenarioTable, name string) *scenarioTable {
	if i := slices.IndexFunc(tables, func(t *scenarioTable) bool { return t.name == name }); i >= 0 {
		return tables[i]
	}
	return nil
}
