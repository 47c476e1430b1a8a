package limits

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestFieldsByAlgorithm checks what clients are told by a policy of each algorithm, and that it is true: who waits as long as
// Retry-After says succeeds, who waits less long than retry_after_ms does not.
func TestFieldsByAlgorithm(t *testing.T) {
	t.Parallel()
	h := fixtures.ServeHeld(t)
	w := harness.Start(t, strings.Replace(fixtures.Answers("token_bucket", "leaky_bucket", "sliding_window", "fixed_window", "adaptive", "month", "hour", "calendar"), "routes:\n", `
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: concurrency, match: {path: /concurrency}, pool: up}
`, 1)+`
policies:
  - {name: token_bucket, algorithm: token_bucket, limit: 3, window: 1500ms, routes: [token_bucket]}
  - {name: leaky_bucket, algorithm: leaky_bucket, limit: 3, window: 1500ms, routes: [leaky_bucket]}
  - {name: sliding_window, algorithm: sliding_window, limit: 3, window: 1500ms, routes: [sliding_window]}
  - {name: fixed_window, algorithm: fixed_window, limit: 3, window: 1500ms, routes: [fixed_window]}
  - {name: adaptive, algorithm: adaptive, limit: 3, window: 1500ms, routes: [adaptive]}
  - {name: concurrency, algorithm: concurrency, limit: 3, routes: [concurrency]}
  - {name: month, algorithm: quota, limit: 3, window: month, routes: [month]}
  - {name: calendar, algorithm: quota, limit: 3, window: month, routes: [calendar]}
  - {name: hour, algorithm: quota, limit: 3, window: hour, routes: [hour], timezone: Asia/Kathmandu}
`, map[string]string{"up": h.Addr})
	match := func(t *testing.T, resp *http.Response, status int, fields map[string]string) {
		t.Helper()
		if resp.StatusCode != status {
			t.Errorf("%d, want %d", resp.StatusCode, status)
		}
		for name, want := range fields {
			if got := resp.Header.Get(name); !regexp.MustCompile("^" + want + "$").MatchString(got) {
				t.Errorf("%d: %s %q, want %s", resp.StatusCode, name, got, want)
			}
		}
	}
	f := func(name, policy string, retries bool) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := w.URL("/" + name)
			var (
				admitted [3]*http.Response
				resp     *http.Response
				body     string
				asked    time.Time
			)
			// A unit returns after 500 ms. If the requests take longer, the test lets the limit refill and sends them again.
			harness.Eventually(t, time.Minute, "four requests are answered before a unit returns", func() bool {
				const window = 1500 * time.Millisecond
				start := time.Now()
				if name == "fixed_window" { // not over an edge
					start = start.Truncate(window).Add(window + 20*time.Millisecond)
					time.Sleep(time.Until(start))
				}
				for i := range admitted {
					admitted[i], _ = harness.Fetch(t, "GET", url, "")
				}
				asked = time.Now() // the wait counts from the refusal, however late its response is read
				resp, body = harness.Fetch(t, "GET", url, "")
				if !retries || time.Since(start) < window/3 {
					return true
				}
				time.Sleep(2 * window)
				return false
			})
			for i, resp := range admitted {
				match(t, resp, 200, map[string]string{"RateLimit-Policy": policy, "RateLimit": fmt.Sprintf(`"%s";r=%d;t=\d+`, name, 2-i), "Retry-After": "", "Weir-Reason": ""})
			}
			match(t, resp, 429, map[string]string{"RateLimit-Policy": policy, "RateLimit": fmt.Sprintf(`"%s";r=0;t=\d+`, name), "Retry-After": `\d+`, "Weir-Reason": fmt.Sprintf(`limited; policy="%s"`, name)})
			ms, after := harness.Number(body, `"retry_after_ms":\s*(\d+)`), harness.Number(resp.Header.Get("Retry-After"), `^(\d+)$`)
			if ms <= 0 || after*1000 < ms || !strings.Contains(body, "quota-exceeded") {
				t.Errorf("Retry-After %d, %s", after, body)
			}
			if reset := harness.Number(resp.Header.Get("RateLimit"), `;t=(\d+)`); reset*1000 < ms || reset*1000 >= ms+1000 {
				t.Errorf("t=%d, %d ms to wait", reset, ms)
			}
			if !retries {
				return
			}
			begin := time.Now()
			time.Sleep(time.Duration(ms)*time.Millisecond - 120*time.Millisecond)
			early, _ := harness.Fetch(t, "GET", url, "")
			if early.StatusCode != 429 && time.Since(asked) < time.Duration(ms-20)*time.Millisecond {
				t.Errorf("%d after %v, %d ms were asked", early.StatusCode, time.Since(asked), ms)
			}
			time.Sleep(time.Until(begin.Add(time.Duration(after) * time.Second)))
			match(t, first(harness.Fetch(t, "GET", url, "")), 200, nil)
		})
	}
	f("token_bucket", `"token_bucket";q=3;w=2`, true) // seconds, rounded up
	f("leaky_bucket", `"leaky_bucket";q=3;w=2`, true)
	f("sliding_window", `"sliding_window";q=3;w=2`, true)
	f("fixed_window", `"fixed_window";q=3;w=2`, true)
	f("adaptive", `"adaptive";q=3;w=2`, true)
	f("month", `"month";q=3;w=\d+`, false)
	f("hour", `"hour";q=3;w=3600`, false)
	t.Run("concurrency", func(t *testing.T) {
		t.Parallel()
		const policy = `"concurrency";q=3;qu="concurrent-requests"`
		url := w.URL("/concurrency")
		h.Free <- struct{}{}
		match(t, first(harness.Fetch(t, "GET", url, "")), 200, map[string]string{"RateLimit-Policy": policy, "RateLimit": `"concurrency";r=2`})
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() { harness.TryFetch(harness.PlainClient, "GET", url, "") })
		}
		h.WaitIn(3)
		resp, body := harness.Fetch(t, "GET", url, "")
		match(t, resp, 429, map[string]string{"RateLimit-Policy": policy, "RateLimit": `"concurrency";r=0`, "Retry-After": "[1-9]", "Weir-Reason": `limited; policy="concurrency"`})
		if strings.Contains(body, "retry_after_ms") {
			t.Errorf("nobody knows when: %s", body)
		}
		for range 4 {
			h.Free <- struct{}{}
		}
		after, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
		time.Sleep(time.Duration(after) * time.Second)
		match(t, first(harness.Fetch(t, "GET", url, "")), 200, nil)
		wg.Wait()
	})
	t.Run("month-is-the-calendar's", func(t *testing.T) {
		t.Parallel()
		resp, _ := harness.Fetch(t, "HEAD", w.URL("/calendar"), "")
		now := time.Now().UTC()
		end := time.Date(now.Year(), now.Month()+1, 1, 0, 0, 0, 0, time.UTC)
		if reset, want := harness.Number(resp.Header.Get("RateLimit"), `;t=(\d+)`), int(end.Sub(now).Seconds()); reset < want-5 || reset > want+5 {
			t.Errorf("t=%d, the month ends in %d s", reset, want)
		}
	})
}

func first(resp *http.Response, _ string) *http.Response { return resp }
