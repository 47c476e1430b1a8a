package policy

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
)

func TestRetryIsTheLongestWait(t *testing.T) {
	const minute, hour = "limit: 1, window: 1m", "limit: 1, window: 1h"
	for _, c := range []struct {
		first, second string
		want          time.Duration
	}{
		{minute, hour, time.Hour},
		{hour, minute, time.Hour},
		{minute, hour + ", algorithm: sliding_window", time.Hour},
		{minute, "limit: 1, algorithm: quota, window: never", limiter.Never},
		{minute + ", penalty: 5m", hour, time.Hour},
		{minute, hour + ", scope: strict", time.Hour},
		{minute + ", scope: strict", hour + ", scope: strict, algorithm: sliding_window", time.Hour},

		{minute, "limit: 2, window: 1h", time.Minute},
		{minute, hour + ", mode: shadow", time.Minute},
		{minute, hour + ", action: tag", time.Minute},
		{minute, hour + ", penalty: 5h", time.Hour},
		{minute, hour + ", scope: strict, algorithm: sliding_window", time.Minute},
		{"limit: 1, window: 30s", "limit: 1, window: 50s, algorithm: sliding_window, action: queue, max_wait: 1m", 30 * time.Second},
	} {
		t.Run(c.first+" and "+c.second, func(t *testing.T) {
			yaml := "policies: [{name: first, dimensions: [ip], " + c.first + "}, {name: second, dimensions: [ip], " + c.second + "}]\n"
			if strings.Contains(yaml, "strict") {
				yaml += startRedis(t)
			}
			g := newRegistry(t, yaml)
			if store := g.current.Load().store; store != nil {
				mustDo(t, store.Wait(t.Context()))
			}
			began := time.Now()
			newCall("GET", "/").serve(g)
			for range 2 { // A penalty or a remembered refusal decides the second one.
				_, v := newCall("GET", "/").charge(g)
				if (v.Retry-c.want).Abs() > c.want/30+time.Since(began) || v.Limit.Policy != "first" {
					t.Errorf("policy %s refuses for %v, want first and %v", v.Limit.Policy, v.Retry, c.want)
				}
			}
		})
	}
}

func TestEachEntranceGivesTheLongestWait(t *testing.T) {
	g := newRegistry(t, "policies: [{name: short, limit: 1, window: 1m}, {name: long, limit: 1, window: 1h}]")
	s := g.current.Load()
	newCall("GET", "/").serve(g)

	check := s.Check(CheckQuestion{Tokens: 1}, toAll)
	if check.Policy != "short" || check.Decision.Retry <= time.Minute {
		t.Errorf("check: policy %s refuses for %v, want short and an hour", check.Policy, check.Decision.Retry)
	}
	if field := check.Fields["RateLimit"]; !regexp.MustCompile(`^"short";r=0;t=\d\d, "long";r=0;t=\d{4}$`).MatchString(field) {
		t.Errorf("RateLimit is %s, want each policy's own time", field)
	}

	hits := []*Hit{{Ask: Ask{Policy: "short", Hits: 1}}, {Ask: Ask{Policy: "long", Hits: 1}}}
	for _, h := range hits {
		h.Request.MakeBlank(s.rules, "GET", mono.Now())
	}
	if v := new(Bill).ChargeHits(s, hits, false, 0); v.Limit.Policy != "short" || v.Retry <= time.Minute {
		t.Errorf("hits: policy %s refuses for %v, want short and an hour", v.Limit.Policy, v.Retry)
	}
}
