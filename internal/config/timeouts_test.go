package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestDefaultsFollowLongerTimeouts(t *testing.T) {
	f := func(pool, routes, want, warning string) {
		t.Helper()
		text := "listeners: [{name: web, address: ':8000'}]\n" +
			"pools: [{name: a, demo: {}" + pool + "}, {name: b, demo: {}}]\n" +
			"routes: [{name: first, match: {path: /1}, " + routes + "}]\n"
		c, err := Parse("weir.yaml", []byte(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint("head ", c.Pools[0].Timeout.ResponseHeader, ", idle ", c.Pools[0].Timeout.Idle, ", routes")
		for _, r := range c.Routes {
			got += " " + r.Timeout.String()
		}
		if got != want {
			t.Errorf("%s%s, want %s", text, got, want)
		}
		warnings := fmt.Sprint(c.Warnings(time.Time{}))
		if !strings.Contains(warnings, warning) || warning == "" && strings.Contains(warnings, "timeout") {
			t.Errorf("%swarnings %s, want %q", text, warnings, warning)
		}
	}
	const slow = "pool: a, timeout: 5m"
	const rest = "}, {name: rest, pool: a"
	f("", "pool: a", "head 30s, idle 1m0s, routes 30s", "")
	f("", "pool: a, timeout: 2s", "head 30s, idle 1m0s, routes 2s", "")
	f("", slow+rest, "head 5m0s, idle 5m0s, routes 5m0s 30s", "")
	f("", "pool: a, timeout: 0s", "head 0s, idle 1m0s, routes 0s", "")
	f("", "pool: b, timeout: 5m"+rest, "head 30s, idle 1m0s, routes 5m0s 30s", "")
	f("", "split: [{pool: b, weight: 1}, {pool: a, weight: 1}], timeout: 45s", "head 45s, idle 1m0s, routes 45s", "")
	f("", "pool: b, timeout: 5m, fallback: {on: [timeout], pool: a}", "head 5m0s, idle 5m0s, routes 5m0s", "")

	// What the file gives stays.
	f(", timeout: {response_header: 30s, idle: 60s}", slow, "head 30s, idle 1m0s, routes 5m0s",
		"after 30s because of timeout.response_header in pool a")
	f(", timeout: {total: 1m}", slow, "head 5m0s, idle 5m0s, routes 5m0s", "timeout.total in pool a")
	f(", timeout: {response_header: 1m}, retry: {on: [timeout]}", slow, "head 1m0s, idle 5m0s, routes 5m0s", "")

	// The route's default follows the pool, unless another route accounts for the pool's timeout.
	f(", timeout: {response_header: 5m}", "pool: a, timeout: 30s"+rest, "head 5m0s, idle 5m0s, routes 30s 5m0s", "")
	f(", timeout: {response_header: 5m}", slow+rest, "head 5m0s, idle 5m0s, routes 5m0s 30s", "")
	f(", connections: {queue_timeout: 2m}", "pool: a", "head 30s, idle 2m30s, routes 2m30s", "")
}
