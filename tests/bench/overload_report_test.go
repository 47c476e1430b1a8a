package main

import (
	"flag"
	"strings"
	"testing"

	"weir/tests/bench/machine"
)

var (
	overloadReport = flag.String("overload-report", "", "run the tests of overload at full length and write this file (make bench-overload)")
	overloadChart  = flag.String("overload-chart", "", "with -overload-report: draw the goodput of one gateway and five in this file")
)

// TestOverloadReport writes the report, with -overload-report and -overload-chart only.
func TestOverloadReport(t *testing.T) {
	if *overloadReport == "" || *overloadChart == "" {
		t.Attr("target", "bench-overload")
		t.Skip("part of make bench-overload")
	}
	opt := &options{repo: "../..", rounds: 5, out: *overloadReport, loadBefore: machine.LoadAverage()}
	if err := runOverload(t.Context(), opt, *overloadChart); err != nil {
		t.Error(err)
	}
}

// TestRenderOverload checks that each table follows its description, in the report's order and not the tests'.
func TestRenderOverload(t *testing.T) {
	var tables []*scenarioTable
	for _, name := range []string{evenTable, "Incidents", "Failed assertions"} {
		tables = append(tables, &scenarioTable{name: name, columns: []string{"a", "b"}, rows: [][]string{{name, "2"}}})
	}
	report := renderOverload(&options{repo: "../.."}, tables)
	rest := report
	for _, want := range []string{
		"\n## Failed assertions\n", "| Failed assertions | 2 |",
		"\n## Incidents\n", "| Incidents | 2 |", incidentsMethod,
		"\n## One gateway and five\n", sideBySideMethod,
		"\n### " + evenTable + "\n", "| " + evenTable + " | 2 |",
		"\n## Method\n",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order:\n%s", want, report)
		}
	}
	if strings.Contains(report, unevenTable) {
		t.Errorf("the report has a section for a table that was not measured:\n%s", report)
	}
}

func TestOverloadNeedsGunicorn(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	err := runOverload(t.Context(), &options{repo: "../.."}, "")
	if err == nil || !strings.Contains(err.Error(), "apt-get install gunicorn") {
		t.Errorf("the error is %v, and should say how to install gunicorn", err)
	}
}
