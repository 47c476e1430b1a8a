package main

import (
	"math"
	"strings"
	"testing"
)

func TestSizingArithmetic(t *testing.T) {
	one := func(v float64) []float64 { return []float64{v} }
	s := sizing{
		real: map[realCase]*realCost{
			// The rounds differ by 0.03, 0.03 and 0.5 cores.
			{10, "local", false}: {cores: []float64{0.01, 0.02, 0.1}, bytes: []float64{500, 500, 500}},
			{10, "quota", false}: {cores: []float64{0.04, 0.05, 0.6}, bytes: []float64{30_500, 30_500, 30_500}},
			{10, "local", true}:  {cores: one(0.02), bytes: one(0)},
			{10, "quota", true}:  {cores: one(0.07), bytes: one(0)},
		},
		getSeconds: 50e-6,
		simulated: []simulatedCost{
			{Limit: "quota", Gateways: 10, Clients: 10_000, Rate: 1000, Cores: one(0.01), Messages: one(200), Bytes: one(20_000)},
			{Limit: "quota", Gateways: 30, Clients: 1e6, Rate: 100_000, Cores: one(0.2), Messages: one(600), Bytes: one(1e6)},
		},
	}
	check := func(name string, got, want float64) {
		t.Helper()
		if !(math.Abs(got-want) <= 1e-9*want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	check("CPU of a message", s.perMessage("quota").cores, 100e-6)
	check("bytes of a message", s.perMessage("quota").bytes, 50)
	check("saving a quota", s.saving("quota"), 0.02)
	check("saving a rate", s.saving("rate"), 0)
	check("CPU of a gateway", s.estimate(s.simulated[1]).cores, 0.28)
	check("traffic of a gateway", s.estimate(s.simulated[1]).bytes, 1_030_000)
	check("CPU of the fleet", s.fleetCores("quota", 30), 13.4)

	s.simulated[0].Cores = one(0.04)
	check("CPU of a message, if noise hides it", s.perMessage("quota").cores, 0)
}

func TestFillSections(t *testing.T) {
	const page = "a\n<!-- begin x -->\n\nold\n\n<!-- end x -->\nb\n"
	got, err := fillSections(page, map[string]string{"x": "new\n"})
	if want := strings.Replace(page, "old", "new", 1); got != want || err != nil {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	if _, err := fillSections(page, map[string]string{"y": "new\n"}); err == nil {
		t.Error("a section without markers was accepted")
	}
}

func TestSizingTakesTheGETFromTheSameProcessor(t *testing.T) {
	const report = "A CPU, 2 cores.\n| GET with a log | 40.0 | 1 |\n| GET, 64 connections | 25.0 | 24.0 |\n"
	if got, err := getSecondsIn(report, "A CPU, 2 cores"); got != 25e-6 || err != nil {
		t.Errorf("got %v and %v, want 25 µs", got, err)
	}
	if _, err := getSecondsIn(report, "Another CPU, 2 cores"); err == nil {
		t.Error("the report of another processor was accepted")
	}
}
