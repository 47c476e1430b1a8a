package config

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestLimitsAsSizes(t *testing.T) {
	const file = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: p, limit: %[1]s, burst: %[1]s, overrides: [{when: "true", limit: %[1]s, burst: %[1]s}]}]
plans: [{name: gold, limits: {p: {limit: %[1]s, burst: %[1]s}}}]
customers: [{name: acme, plan: gold, limits: {p: {limit: %[1]s, burst: %[1]s}}}]
`
	load := func(limit string) (*Config, error) {
		return Parse("test.yaml", fmt.Appendf(nil, file, limit), func(string) (string, bool) { return "", false })
	}
	var hashes []string
	for _, limit := range []string{"10GiB", "10737418240"} {
		c, err := load(limit)
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, c.Hash())
	}
	if hashes[0] != hashes[1] {
		t.Error("10GiB and 10737418240 give different configurations")
	}
	if _, err := load("10GB"); err == nil || strings.Count(err.Error(), "use 10GiB") != 8 {
		t.Errorf("10GB: got %v, want the advice to use 10GiB for each key", err)
	}
}

func TestUnitsInJSON(t *testing.T) {
	for text, want := range map[string]Units{`5`: 5, `-1`: -1, `"2KiB"`: 2048, `"2KB"`: 0, `"5"`: 0, `1.5`: 0, `"99999999TiB"`: 0} {
		var got Units
		if err := json.Unmarshal([]byte(text), &got); got != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %d and error %v, want %d", text, got, err, want)
		}
	}
}
