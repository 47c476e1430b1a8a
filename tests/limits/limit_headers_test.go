package limits

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// The application sends the headers that the query names.
func TestLimitHeadersAppearOnce(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=600")
		for name, values := range r.URL.Query() {
			w.Header()[name] = values
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: cached, match: {path: /cached}, pool: up, cache: {enabled: true}}
  - {name: fixed, match: {path: /fixed}, respond: {headers: [{name: X-RateLimit-Limit, value: "1"}]}}
  - {name: all, pool: up}
headers: {legacy: true, legacy_reset: unix}
policies: [{name: own, algorithm: fixed_window, limit: 100, window: 365d}]
`, map[string]string{"up": up.Addr})
	const window = 365 * 24 * 3600
	end := strconv.FormatInt((time.Now().Unix()/window+1)*window, 10)
	f := func(path, limit, remaining, reset string) http.Header {
		t.Helper()
		resp, _ := harness.Fetch(t, "GET", w.URL(path), "")
		for name, want := range map[string]string{"Limit": limit, "Remaining": remaining, "Reset": reset} {
			if got := resp.Header.Values("X-RateLimit-" + name); !slices.Equal(got, strings.Fields(want)) {
				t.Errorf("%s: X-RateLimit-%s is %q, want %q", path, name, got, want)
			}
		}
		return resp.Header
	}
	f("/", "100", "99", end)
	f("/?X-RateLimit-Limit=5000&X-RateLimit-Remaining=4999&X-RateLimit-Reset=60", "100", "98", end)
	f("/?X-RateLimit-Limit=10&X-RateLimit-Remaining=7&X-RateLimit-Reset=1900000000000", "10", "7", "1900000000")
	f("/cached?X-RateLimit-Remaining=7", "", "7", "")
	f("/cached?X-RateLimit-Remaining=7", "100", "95", end) // The stored number was another client's.
	f("/fixed", "100", "94", end)

	h := f("/?RateLimit=%22app%22%3Br%3D3&RateLimit-Policy=%22app%22%3Bq%3D9", "100", "93", end)
	if got := h.Values("RateLimit"); len(got) != 1 || !strings.HasPrefix(got[0], `"app";r=3, "own";r=93;`) {
		t.Errorf("RateLimit is %q", got)
	}
	if got, want := h.Values("RateLimit-Policy"), `"app";q=9, "own";q=100;w=31536000`; !slices.Equal(got, []string{want}) {
		t.Errorf("RateLimit-Policy is %q, want %s", got, want)
	}
}

func TestSettleByServerTime(t *testing.T) {
	t.Parallel()
	const work = 300 * time.Millisecond
	entered, release := make(chan struct{}), make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hold":
			close(entered)
			<-release
		case "/head", "/cached":
			w.Header().Set("Cache-Control", "public, max-age=600")
			time.Sleep(work)
		case "/body":
			io.WriteString(w, "a")
			w.(http.Flusher).Flush()
			time.Sleep(2 * work)
		case "/never", "/late":
			<-r.Context().Done()
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: key, from: "header:x-key"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: 1, queue_timeout: 20s}}]
routes:
  - {name: cached, match: {path: /cached}, pool: up, cache: {enabled: true}}
  - {name: late, match: {path: /late}, pool: up, timeout: 600ms}
  - {name: look, match: {path: /look}, respond: {}}
  - {name: all, pool: up}
headers: {legacy: true}
policies:
  - {name: time, dimensions: [key], algorithm: fixed_window, limit: 100000, window: 365d, cost: 0, settle: response.server_ms}
`, map[string]string{"up": up.Addr})
	spent := func(key string) time.Duration {
		resp, _ := harness.Fetch(t, "GET", w.URL("/look"), "", "X-Key: "+key)
		left, err := strconv.Atoi(resp.Header.Get("X-RateLimit-Remaining"))
		harness.NoError(t, err)
		return time.Duration(100000-left) * time.Millisecond
	}
	for _, path := range []string{"/head", "/body", "/cached", "/late"} {
		start := time.Now()
		harness.Fetch(t, "GET", w.URL(path), "", "X-Key: "+path)
		if most, got := time.Since(start)+time.Millisecond, spent(path); got < work || got > most {
			t.Errorf("%s costs %v, want %v to %v", path, got, work, most)
		}
	}
	if harness.Fetch(t, "GET", w.URL("/cached"), "", "X-Key: hit"); spent("hit") != 0 {
		t.Errorf("a cache hit costs %v", spent("hit"))
	}
	harness.TryFetch(&http.Client{Timeout: 3 * work}, "GET", w.URL("/never"), "", "X-Key: gone")
	harness.Eventually(t, 5*time.Second, "a client that leaves pays for the time until then", func() bool { return spent("gone") >= work })

	// The wait in the queue is free.
	go harness.TryFetch(harness.PlainClient, "GET", w.URL("/hold"), "")
	<-entered
	released := make(chan time.Time, 1)
	time.AfterFunc(3*work, func() {
		released <- time.Now()
		close(release)
	})
	harness.Fetch(t, "GET", w.URL("/"), "", "X-Key: queued")
	if most, got := time.Since(<-released)+time.Millisecond, spent("queued"); got > most {
		t.Errorf("a queued request costs %v, want at most %v", got, most)
	}
}

func TestResetIsNoEarlierThanRetryAfter(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, demo: {}}]
routes:
  - {name: fallback, match: {path: /fallback}, pool: up, fallback: {on: [limited], respond: {body: later}}}
  - {name: all, pool: up}
headers: {legacy: true}
policies:
  - {name: short, limit: 1, window: 1m}
  - {name: daily, limit: 1, window: 24h}
`, nil)
	harness.Fetch(t, "GET", w.URL("/"), "")
	for _, path := range []string{"/", "/fallback"} {
		resp, _ := harness.Fetch(t, "GET", w.URL(path), "")
		retry, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
		reset, _ := strconv.Atoi(resp.Header.Get("X-RateLimit-Reset"))
		if retry < 80_000 || reset != retry {
			t.Errorf("%s: Retry-After is %d and X-RateLimit-Reset %d, want about a day for both", path, retry, reset)
		}
	}
	const check = `{"key": "a", "policies": ["short", "daily"]}`
	w.Admin("POST", "/api/v1/check", check)
	_, body := w.Admin("POST", "/api/v1/check", check)
	if !regexp.MustCompile(`"X-RateLimit-Reset": ?"8\d{4}"`).MatchString(body) {
		t.Errorf("a check returns %s, want a reset in about a day", body)
	}
}
