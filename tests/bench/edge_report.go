package main

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"weir/tests/bench/stats"
)

var legTitles = map[string]string{legBefore: "before", "haproxy": "HAProxy", legBareNginx: "nginx, bare"}

func titleOf(leg string) string { return cmp.Or(legTitles[leg], leg) }

// edgeTable has a row for each load: the CPU of weir and nginx, and that of every gateway as a multiple of nginx's.
func edgeTable(opt *options, tables []*table) string {
	others := without(opt.legs, "nginx", legTwin)
	var b strings.Builder
	b.WriteString("## CPU per request, × nginx\n\n| workload | weir, µs | nginx, µs |")
	for _, leg := range others {
		fmt.Fprintf(&b, " %s |", titleOf(leg))
	}
	fmt.Fprintf(&b, " two copies differ by |\n|---|%s\n", strings.Repeat("--:|", 3+len(others)))
	for _, t := range tables {
		nginx := t.row("nginx")
		fmt.Fprintf(&b, "| %s | %s | %s |", t.name, medianCPU(t.row("weir")), medianCPU(nginx))
		for _, leg := range others {
			fmt.Fprintf(&b, " %s |", ratioCell(t.row(leg), nginx))
		}
		twins, _ := t.excess(legTwin)
		fmt.Fprintf(&b, " %.1f %% |\n", 100*math.Abs(twins))
	}
	return b.String()
}

func medianCPU(f *figures) string {
	if f == nil {
		return "–"
	}
	return fmt.Sprintf("%.1f", stats.Of(f.cpu).Median)
}

func ratioCell(f, nginx *figures) string {
	if f == nil || nginx == nil {
		return "–"
	}
	s := stats.Of(pairwise(f.cpu, nginx.cpu, over))
	if f.leg == "weir" {
		return fmt.Sprintf("**%.2f** (%.2f–%.2f)", s.Median, s.Min, s.Max)
	}
	return fmt.Sprintf("%.2f", s.Median)
}
