package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEarlierBuildIsComparedButNotPublished(t *testing.T) {
	row := func(leg string, cpu ...float64) *figures {
		return &figures{leg: leg, cpu: cpu, system: cpu, rps: cpu, p50: cpu, p99: cpu}
	}
	both := table{name: "GET", peer: "nginx", rows: []*figures{row("weir", 9, 16, 30), row(legBefore, 10, 20, 30)}}
	if got := both.markdown(); !strings.Contains(got, "weir: 0.900 (0.800–1.000)") {
		t.Error(got)
	}
	both.rows = append(both.rows, row(legTwin, 9, 16, 30))
	opt := &options{before: "old", legs: list{"weir", legBefore}, out: filepath.Join(t.TempDir(), "report.md")}
	if err := publishTables(opt, []*table{&both}, loads{}); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(opt.out)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(data); !strings.Contains(got, "| weir |") || strings.Contains(got, legBefore) || strings.Contains(got, "earlier") {
		t.Error(got)
	}
}

func TestUnknownBuildBefore(t *testing.T) {
	if _, err := earlierBinary(t.Context(), ".", "no-such-thing"); err == nil || !strings.Contains(err.Error(), "neither") {
		t.Error(err)
	}
}
