package main

import (
	"maps"
	"strings"
	"testing"
)

const callgrindDump = `positions: line
events: Ir
summary: 2450

fl=/src/pipeline.go
fn=weir/gateway.(*Gateway).serve
81 600
+2 300
* 
cfn=runtime.memmove
calls=200 35
-1 1000
cfn=weir/gateway/policy.noteCaller
calls=50 37
+5 450
fn=weir/gateway.(*Gateway).serve'2
81 100
fn=runtime.memmove
35 1000
fn=weir/gateway/policy.noteCaller
37 450
fn=runtime.goexit
cfn=weir/gateway.(*Gateway).serve
calls=90 81
1 2000
cfn=weir/gateway.(*Gateway).serve'2
calls=10 81
1 450
`

func TestOnlyTheWorkOfEveryRequestCounts(t *testing.T) {
	p, err := parseProfile(strings.NewReader(callgrindDump))
	if err != nil {
		t.Fatal(err)
	}
	want := costs{"weir/gateway.(*Gateway).serve": 10, "runtime.memmove": 10, occasional: 4.5}
	if got := p.perRequest(100); !maps.Equal(got, want) {
		t.Errorf("100 requests cost %v each, want %v", got, want)
	}
	if _, err := parseProfile(strings.NewReader("fn=main\n12 many\n")); err == nil {
		t.Error("a count that is no number was accepted")
	}
}

func TestPackageOf(t *testing.T) {
	for function, want := range map[string]string{
		"weir/gateway.(*Gateway).serve.func1":              "weir/gateway",
		"github.com/dchest/siphash.Hash128.abi0":           "github.com/dchest/siphash",
		"slices.Insert[go.shape.[]weir/internal/usage.ID]": "slices",
		"aeshashbody": "aeshashbody",
	} {
		if got := packageOf(function); got != want {
			t.Errorf("packageOf(%q) = %q, want %q", function, got, want)
		}
	}
}

func TestGrowthOfOwnInstructionsFails(t *testing.T) {
	before := costs{"weir/gateway.serve": 1000, "runtime.memmove": 500}
	for name, c := range map[string]struct {
		now   costs
		fails bool
	}{
		"within 2 %":       {costs{"weir/gateway.serve": 1019}, false},
		"a new function":   {costs{"weir/gateway.serve": 1000, "weir/limiter.take": 21}, true},
		"a slower runtime": {costs{"weir/gateway.serve": 1000, "runtime.memmove": 900}, false},
		"no symbols":       {costs{"???": 1500}, true},
	} {
		err := checkGrowth([]instructionResult{{name: "GET", now: c.now, before: before}})
		if (err != nil) != c.fails {
			t.Errorf("%s: got the error %v, want one: %v", name, err, c.fails)
		}
	}
}

func TestReplaceEachNoticesAChangedFile(t *testing.T) {
	if got, err := replaceEach("limit: 120,", "120", "5"); got != "limit: 5," || err != nil {
		t.Errorf("got %q and %v, want the limit replaced", got, err)
	}
	if _, err := replaceEach("limit: 100,", "120", "5"); err == nil {
		t.Error("a file without the old text was accepted")
	}
}
