package config

import (
	"math"
	"testing"
)

func TestBudgets(t *testing.T) {
	const mib = Size(1 << 20)
	for name, c := range map[string]struct {
		file  string
		limit Size
		want  Budgets
	}{
		"no limit":    {"", math.MaxInt64, Budgets{256 * mib, 256 * mib, 128 * mib, 16 * mib}},
		"a large one": {"", 4096 * mib, Budgets{256 * mib, 256 * mib, 128 * mib, 16 * mib}},
		"a small one": {"", 200 * mib, Budgets{40 * mib, 50 * mib, 20 * mib, 6 * mib}},
		"a tiny one":  {"", 4 * mib, Budgets{mib, mib, 8 * mib, mib}},
		"configured": {
			"cache: {max_size: 256MiB}\nadmin: {recording: off}", 200 * mib,
			Budgets{40 * mib, 256 * mib, 20 * mib, 0},
		},
	} {
		text := "listeners: [{name: web, address: ':80'}]\nroutes: [{name: all, respond: {}}]\n" + c.file
		conf, err := Parse(name, []byte(text), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		if got := conf.budgetsWithin(c.limit); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestRequestMemory(t *testing.T) {
	const mib = 1 << 20
	for _, test := range []struct {
		node             string
		limit, all, json Size
	}{
		{"{}", math.MaxInt64, 2048 * mib, 256 * mib},
		{"{}", 8192 * mib, 3072 * mib, 256 * mib},
		{"{}", 400 * mib, 150 * mib, 150 * mib},
		{"{json_memory: 8MiB}", 400 * mib, 150 * mib, 8 * mib},
		{"{json_memory: 256MiB}", 400 * mib, 320 * mib, 256 * mib},
	} {
		text := "listeners: [{name: web, address: ':8000'}]\nroutes: [{name: a, respond: {}}]\nnode: " + test.node
		conf, err := Parse("test.yaml", []byte(text), func(string) (string, bool) { return "", false })
		if err != nil {
			t.Fatal(err)
		}
		if all, json := conf.requestMemoryWithin(test.limit); all != test.all || json != test.json {
			t.Errorf("%s within %v: got %v, with %v for JSON; want %v and %v", test.node, test.limit, all, json, test.all, test.json)
		}
	}
}
