package main

import (
	"strings"
	"testing"
)

func TestEarlierBuildIsComparedButNotPublished(t *testing.T) {
	row := func(leg string, cpu ...float64) *figures { return &figures{leg: leg, cpu: cpu} }
	tables := []*table{{name: "GET", rows: []*figures{row("weir", 9, 16, 30), row(legBefore, 10, 20, 30), row(legTwin, 9, 16, 30)}}}
	if got := changes(tables); !strings.Contains(got, "GET: -10.0 %") {
		t.Error(got)
	}
	opt := &options{legs: list{"weir", legBefore}}
	dropEarlier(opt, tables)
	if got := edgeTable(opt, tables) + changes(tables); !strings.Contains(got, "| GET | 16.0 |") || strings.Contains(got, "before") || strings.Contains(got, "earlier") {
		t.Error(got)
	}
}

func TestUnknownBuildBefore(t *testing.T) {
	if _, err := earlierBinary(t.Context(), ".", "no-such-thing"); err == nil || !strings.Contains(err.Error(), "neither") {
		t.Error(err)
	}
}
