package config

import (
	"testing"
	"time"
)

const modelPool = "pools: [{name: api, demo: {}}]\n"

func TestShutdownTimeoutFollowsModelRoutes(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"routes: [{name: a, pool: api, timeout: 5m}]":                                                                       30 * time.Second,
		"routes: [{name: a, pool: api, api: openai}]":                                                                       10 * time.Minute,
		"routes: [{name: a, pool: api, api: openai, timeout: 10s}]":                                                         30 * time.Second,
		"routes: [{name: a, pool: api, api: openai, timeout: 0s}]":                                                          10 * time.Minute,
		"routes: [{name: a, pool: api, api: openai}]\nshutdown_timeout: auto":                                               10 * time.Minute,
		"routes: [{name: a, pool: api, api: openai}]\nshutdown_timeout: 30s":                                                30 * time.Second,
		"routes: [{name: a, match: {path: /a/*}, pool: api, api: openai, timeout: 20m}, {name: b, pool: api, api: gemini}]": 20 * time.Minute,
	} {
		if got := mustParse(t, modelPool+text).ShutdownTimeout; got != want {
			t.Errorf("%s: shutdown_timeout is %v, want %v", text, got, want)
		}
	}
}

func TestLongerShutdownDefaultKeepsTheHash(t *testing.T) {
	const file = modelPool + "routes: [{name: a, pool: api, api: openai}]\n"
	if got, want := mustParse(t, file).Hash(), mustParse(t, file+"shutdown_timeout: 30s").Hash(); got != want {
		t.Errorf("the hash is %s, want %s as with the former default", got, want)
	}
}
