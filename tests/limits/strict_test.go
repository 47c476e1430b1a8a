package limits

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestStrictIsExact: two gateways let in as many as one limit allows, whoever is asked, and a chain is all or nothing across store and
// limiters.
func TestStrictIsExact(t *testing.T) {
	t.Parallel()
	r := harness.StartRedis(t)
	const policies = `{name: exact, dimensions: [user], limit: 50, window: 1h, scope: strict},
		{name: near, dimensions: [user], limit: 30, window: 1h, burst: 30}, {name: watch, dimensions: [user], limit: 10, window: 1h, scope: strict, mode: shadow}`
	// A call that times out is decided locally, so this test uses the longest timeout that weir allows.
	config := strings.Replace(harness.StrictConfig(policies), "timeout: 500ms", "timeout: 5s", 1)
	a, b := harness.StartWithRedis(t, r, config), harness.StartWithRedis(t, r, config)
	if n := harness.SpendAt(t, 120, "ann", a, b); n != 50 {
		harness.WrongCount(t, "two gateways let in %d, want 50: 30 at most at each, and 50 in all", n)
	}
	if n := harness.SpendAt(t, 60, "bob", a); n != 30 {
		harness.WrongCount(t, "one gateway let in %d, want the 30 of its own limit", n)
	}
	if n := harness.SpendAt(t, 60, "bob", b); n != 20 {
		harness.WrongCount(t, "the other let in %d, want the 20 that the store still had", n)
	}
	resp, _ := harness.Fetch(t, "GET", "http://"+a.Vars["web"]+"/", "", "X-User: ann")
	if violated := harness.Violated(resp); !strings.Contains(resp.Header.Get("Weir-Reason"), `policy="`) {
		t.Errorf("Weir-Reason %q, violated %q", resp.Header.Get("Weir-Reason"), violated)
	}
	resp, _ = harness.Fetch(t, "GET", "http://"+a.Vars["web"]+"/", "", "X-User: eve")
	if got := harness.Left(resp, "exact"); got != 49 {
		harness.WrongCount(t, "%d left of exact, want 49: %v", got, resp.Header["Ratelimit"])
	}
	if _, text := harness.Fetch(t, "GET", "http://"+a.Vars["admin"]+"/api/v1/metrics?key=eve", ""); !regexp.MustCompile(`"policy": "exact"[^{}]*"allowed": 1,\s*"refused": 0,`).MatchString(text) {
		t.Errorf("the key's use does not show what the store let in: %s", text)
	}
}

// TestStrictOutage: what happens without the store is what on_outage says, at once, and its return is noticed.
func TestStrictOutage(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]struct{ n, status int }{
		"local": {5, 429}, "cluster": {5, 429}, "open": {40, 200}, "closed": {0, 503},
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := harness.StartRedis(t)
			w := harness.StartStrict(t, r, fmt.Sprintf(`{name: exact, dimensions: [user], limit: 5, window: 1h, scope: strict, on_outage: %s}`, mode))
			if n := harness.SpendAt(t, 20, "ann", w); n != 5 {
				t.Errorf("%d let in by the store, want 5", n)
			}
			r.Kill()
			harness.Eventually(t, 10*time.Second, "the store's state", func() bool { return strings.Contains(w.Metrics(), "weir_redis_up 0") })
			got, last := 0, &http.Response{}
			for range 40 {
				last, _ = harness.Fetch(t, "GET", "http://"+w.Vars["web"]+"/", "", "X-User: new")
				if last.StatusCode == 200 {
					got++
				}
			}
			if got != want.n || last.StatusCode != want.status {
				t.Errorf("%d let in without the store, the last with %d; want %d and %d", got, last.StatusCode, want.n, want.status)
			}
			if mode == "closed" && (last.Header.Get("Retry-After") == "" || !strings.HasPrefix(last.Header.Get("Weir-Reason"), "no_store")) {
				t.Errorf("refused with %v", last.Header)
			}
			r.Start()
			harness.Eventually(t, 10*time.Second, "the store's state", func() bool { return strings.Contains(w.Metrics(), "weir_redis_up 1") })
			if n := harness.SpendAt(t, 20, "ann", w); n != 5 { // it starts empty
				t.Errorf("%d let in by the store that is back, want 5", n)
			}
		})
	}
}

// TestStrictSettles: costs are corrected, and seats given back, in the store.
func TestStrictSettles(t *testing.T) {
	t.Parallel()
	r, h := harness.StartRedis(t), fixtures.ServeHeld(t)
	config := harness.Base + `
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
redis: {addresses: ["@redis"], timeout: 500ms}
policies:
  - {name: bytes, dimensions: [user], limit: 1000, window: 1h, scope: strict, cost: 100, settle: response.bytes}
  - {name: seats, dimensions: [user], algorithm: concurrency, limit: 2, scope: strict}
`
	w := harness.Start(t, config, map[string]string{"redis": r.Addr, "up": h.Addr})
	harness.Eventually(t, 10*time.Second, "the store's state", func() bool { return strings.Contains(w.Metrics(), "weir_redis_up 1") })
	ask := func() *harness.Raw {
		c := harness.Dial(t, w.Vars["web"])
		harness.NoError(t, c.Send("GET / HTTP/1.1\r\nHost: a\r\nX-User: ann\r\n\r\n"))
		return c
	}
	first, second := ask(), ask()
	h.WaitIn(2)
	if resp := ask().Read(5*time.Second, false); resp == nil || resp.Status != 429 {
		t.Errorf("a third one in progress: %v, want 429", resp)
	}
	h.Free <- struct{}{}
	h.Free <- struct{}{}
	for _, c := range []*harness.Raw{first, second} {
		if resp := c.Read(5*time.Second, false); resp == nil || resp.Status != 200 {
			t.Errorf("answer %v, want 200", resp)
		}
	}
	served, got := 0, int64(0)
	harness.Eventually(t, 5*time.Second, "two answers of 2 bytes each paid, and 100 of the one that asks", func() bool { // what they did cost comes back beside them
		h.Free <- struct{}{}
		resp, _ := harness.Fetch(t, "GET", "http://"+w.Vars["web"]+"/", "", "X-User: ann")
		if resp.StatusCode != 200 {
			<-h.Free
			return false
		}
		served++
		got = int64(harness.Left(resp, "bytes"))
		return got == int64(1000-2*(2+served-1)-100)
	})
	if t.Failed() {
		t.Errorf("%d bytes left at the %d. question", got, served)
	}
}

// TestStrictKilledUnderLoad: killing the store at full load fails no request, and what has no strict policy does not notice.
func TestStrictKilledUnderLoad(t *testing.T) {
	r := harness.StartRedis(t)
	config := harness.Base + `
listeners: [{name: web, address: "@web"}]
routes:
  - {name: exact, match: {path: /exact}, respond: {status: 200, body: ok}}
  - {name: plain, respond: {status: 200, body: ok}}
redis: {addresses: ["@redis"]}
policies:
  - {name: exact, dimensions: [ip], limit: 1000000, window: 1s, scope: strict, routes: [exact]}
  - {name: near, dimensions: [ip], limit: 1000000, window: 1s}
`
	w := harness.Start(t, config, map[string]string{"redis": r.Addr})
	up := func(want string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, "weir_redis_up "+want, func() bool { return strings.Contains(w.Metrics(), "weir_redis_up "+want) })
	}
	up("1")
	run := func(during func()) (exact, plain *harness.Load) {
		exact, plain = harness.StartLoad("http://"+w.Vars["web"]+"/exact", 64, 8000), harness.StartLoad("http://"+w.Vars["web"]+"/plain", 4, 500)
		during()
		for _, l := range []*harness.Load{exact, plain} {
			if total, failed, seen := l.Stop(); failed > 0 || total == 0 {
				t.Errorf("%d of %d failed: %s", failed, total, seen)
			}
		}
		return exact, plain
	}
	exact, plain := run(func() { time.Sleep(2 * time.Second) })
	t.Logf("with redis: p99 of strict requests %v, of others %v", exact.Quantile(0.99), plain.Quantile(0.99))
	exact, plain = run(func() {
		time.Sleep(500 * time.Millisecond)
		r.Kill()
		up("0")
		time.Sleep(time.Second)
		r.Start()
		up("1")
		time.Sleep(500 * time.Millisecond)
	})
	t.Logf("killed and back: p99 of strict requests %v, of others %v", exact.Quantile(0.99), plain.Quantile(0.99))
	if answered, failed := count(w, `weir_redis_calls_total{result="answered"}`), count(w, `weir_redis_calls_total{result="failed"}`); answered == 0 || failed == 0 {
		t.Errorf("%v calls answered, %v failed: the store was not asked, or did not go away", answered, failed)
	}
}

// count reads one metric.
func count(w *harness.Weir, name string) (n float64) {
	for line := range strings.Lines(w.Metrics()) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			fmt.Sscan(rest, &n)
		}
	}
	return n
}
