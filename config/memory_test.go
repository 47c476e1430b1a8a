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
