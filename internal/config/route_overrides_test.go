package config

import (
	"testing"
	"time"
)

func TestAttemptTimeoutLeavesThePoolAlone(t *testing.T) {
	c := mustParse(t, `
pools: [{name: app, demo: {}}, {name: strict, demo: {}, timeout: {idle: 5s}}]
routes:
  - {name: long, match: {path: /long}, pool: app, timeout: 10m, attempt_timeout: 0s}
  - {name: follows, match: {path: /follows}, pool: app, attempt_timeout: 2m}
  - {name: strict, match: {path: /strict}, pool: strict, timeout: 10m, attempt_timeout: 1s}
  - {name: plain, pool: app}
`)
	if got := c.Pools[0].Timeout; got != (PoolTimeout{ResponseHeader: 30 * time.Second, Idle: time.Minute}) {
		t.Errorf("the pool's timeouts are %+v", got)
	}
	f := func(route, pool int, timeout, idle time.Duration) {
		t.Helper()
		r := &c.Routes[route]
		if got := r.IdleTimeout(&c.Pools[pool]); r.Timeout != timeout || got != idle {
			t.Errorf("%s: got %v and %v, want %v and %v", r.Name, r.Timeout, got, timeout, idle)
		}
	}
	f(0, 0, 10*time.Minute, 10*time.Minute)
	f(1, 0, 2*time.Minute, 2*time.Minute)
	f(2, 1, 10*time.Minute, 5*time.Second)
	f(3, 0, 30*time.Second, time.Minute)
	if warnings := c.Warnings(time.Time{}); len(warnings) > 0 {
		t.Errorf("needless warnings: %v", warnings)
	}
}
