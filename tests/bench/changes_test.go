package main

import (
	"slices"
	"strings"
	"testing"
)

func TestChangesBeyondTheNoise(t *testing.T) {
	load := func(name string, twin, before float64) *table {
		return &table{name: name, rows: []*figures{
			{leg: "weir", cpu: []float64{100, 200, 900}},
			{leg: legTwin, cpu: []float64{twin, 2 * twin, 100}}, // the last round is an outlier
			{leg: legBefore, cpu: []float64{before, 2 * before, 100}},
		}}
	}
	tables := []*table{load("slower", 100, 95), load("level", 101, 100.5), load("faster", 100, 110)}
	got := changes(tables)
	for _, want := range []string{"at most **1.0 %** (level)", "- slower: +5.3 %", "- faster: -9.1 %"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
	if strings.Contains(got, "- level") {
		t.Errorf("a difference within the noise is listed:\n%s", got)
	}
	if got := changes(tables[1:2]); !strings.Contains(got, "No load differs") {
		t.Error(got)
	}
	if err := checkNoise(tables); err != nil {
		t.Error(err)
	}
	if err := checkNoise(append(tables, load("noisy", 103, 100))); err == nil || !strings.Contains(err.Error(), "2.9 % (noisy)") {
		t.Errorf("got %v for a noisy run", err)
	}
}

func TestScatterGoesByTheSpreadOfTheRounds(t *testing.T) {
	scatters := func(twin ...float64) bool {
		weir := slices.Repeat([]float64{100}, len(twin))
		return (&table{rows: []*figures{{leg: "weir", cpu: weir}, {leg: legTwin, cpu: twin}}}).scatters()
	}
	wide := []float64{95, 105, 97, 103}
	if !scatters(wide...) || scatters(slices.Repeat(wide, 40)...) {
		t.Error("wide rounds must scatter until there are many")
	}
	if scatters(110, 110.1, 109.9, 110, 200) {
		t.Error("a steady difference with an outlier is no scatter")
	}
}

func TestNoisyWorkloadIsMeasuredUpToThreeTimes(t *testing.T) {
	f := func(want float64, twins ...float64) {
		t.Helper()
		got, err := untilQuiet(func() (*table, error) {
			twin := twins[0]
			twins = twins[1:]
			return &table{name: "get", rows: []*figures{{leg: "weir", cpu: []float64{100}}, {leg: legTwin, cpu: []float64{twin}}}}, nil
		})
		if err != nil || got.rows[1].cpu[0] != want {
			t.Errorf("got %v and %v, want %v", got.rows[1].cpu, err, want)
		}
	}
	f(101, 101, 100)
	f(100, 110, 100, 101)
	f(130, 110, 120, 130, 100)
}
