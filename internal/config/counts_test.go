package config

import (
	"encoding/json"
	"strings"
	"testing"
)

const countsBase = `listeners: [{name: web, address: ":8000"}]
node: {name: a}
pools: [{name: p, demo: {}}]
routes: [{name: r, pool: p}]
`

func parseCounts(t *testing.T, text string) *Config {
	t.Helper()
	c, err := Parse("weir.yaml", []byte(countsBase+text), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCounts(t *testing.T) {
	for keys, want := range map[string]bool{
		"algorithm: quota, window: hour":         true,
		"algorithm: concurrency":                 true,
		"algorithm: fixed_window, window: 1m":    true,
		"algorithm: sliding_window, window: 1m":  true,
		"algorithm: fixed_window, window: 59s":   false,
		"algorithm: sliding_window, window: 59s": false,
		"algorithm: token_bucket, window: 1h":    false,
		"algorithm: leaky_bucket, window: 1h":    false,
		"algorithm: adaptive, window: 1h":        false,
	} {
		c := parseCounts(t, "policies: [{name: q, limit: 1, "+keys+"}]")
		if got := c.Policies[0].Counts(); got != want {
			t.Errorf("%s: Counts is %v", keys, got)
		}
		_, err := c.With([]Extra{{Name: "x", Text: []byte("{limit: 1, shared_count: true, " + keys + "}")}})
		if (err == nil) != want {
			t.Errorf("%s with shared_count: %v", keys, err)
		}
	}
}

// TestSharedCountIsInherited also writes each child's view back, as a client of the API does.
func TestSharedCountIsInherited(t *testing.T) {
	c := parseCounts(t, "policies: [{name: q, limit: 9, algorithm: quota, window: day, shared_count: true}]")
	for keys, want := range map[string]bool{
		"limit: 1":                            true,
		"algorithm: concurrency":              true,
		"shared_count: false":                 false,
		"algorithm: token_bucket, window: 1h": false,
		"algorithm: fixed_window, window: 1s": false,
	} {
		text := []byte("{parent: q, " + keys + "}")
		for range 2 {
			with, err := c.With([]Extra{{Name: "child", Text: text}})
			if err != nil {
				t.Fatal(err)
			}
			child := &with.Policies[1]
			if child.SharedCount != want {
				t.Errorf("%s: shared_count is %v", text, child.SharedCount)
			}
			text, _ = json.Marshal(child.View())
		}
	}
}

// TestNewKeysSuitOlderGateways compares with release c28d375, which refuses keys that it doesn't know.
func TestNewKeysSuitOlderGateways(t *testing.T) {
	file := func(policy, override string) string {
		return "policies: [{name: q, limit: 9, algorithm: quota, window: day, " + policy +
			"overrides: [{" + override + "when: 'ip == \"::1\"', limit: 5}]}]\n"
	}
	const released = "2ed4f4c2f755"
	c := parseCounts(t, file("", ""))
	if c.Hash() != released {
		t.Errorf("the hash is %s, want %s", c.Hash(), released)
	}
	view, _ := json.Marshal(c.Policies[0].View())
	if strings.Contains(string(view), "shared_count") || strings.Count(string(view), `"name"`) != 1 {
		t.Errorf("the view has new keys: %s", view)
	}
	for _, text := range []string{file("shared_count: true, ", ""), file("", "name: gold, "), file("", "") + "cluster: {enabled: false, max_wait: 1s}"} {
		if parseCounts(t, text).Hash() == released {
			t.Errorf("the hash ignores a key of %s", text)
		}
	}
}

func TestStrictCreditIsClosedDuringAnOutage(t *testing.T) {
	c := mustParse(t, `
redis: {addresses: ["127.0.0.1:1"]}
policies:
  - {name: credit, algorithm: quota, window: never, limit: 2, scope: strict}
  - {name: half, parent: credit, limit: 50%}
  - {name: chosen, algorithm: quota, window: never, limit: 1, scope: strict, on_outage: cluster}
  - {name: yearly, algorithm: quota, window: year, limit: 1, scope: strict}
`)
	for i, want := range []string{"closed", "closed", "cluster", "cluster"} {
		if p := c.Policies[i]; p.OnOutage != want {
			t.Errorf("%s has on_outage: %s, want %s", p.Name, p.OnOutage, want)
		}
	}
}
