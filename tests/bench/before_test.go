package main

import (
	"strings"
	"testing"
)

func TestRatioToTheBuildBefore(t *testing.T) {
	row := func(leg string, cpu ...float64) *figures {
		return &figures{leg: leg, cpu: cpu, system: cpu, rps: cpu, p50: cpu, p99: cpu}
	}
	both := table{peer: "nginx", rows: []*figures{row("weir", 9, 16, 30), row(legBefore, 10, 20, 30)}}
	if got := both.markdown(); !strings.Contains(got, "weir takes **0.90** (0.80–1.00)") {
		t.Error(got)
	}
}

func TestUnknownBuildBefore(t *testing.T) {
	if _, err := earlierBinary(t.Context(), ".", "no-such-thing"); err == nil || !strings.Contains(err.Error(), "neither") {
		t.Error(err)
	}
}
