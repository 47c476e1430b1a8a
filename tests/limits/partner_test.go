package limits

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// partner is a server that notes when requests arrive. It answers /refuse?after=N with a 429, and /once in the same way, but
// only the first time.
type partner struct {
	*harness.Server
	mu       sync.Mutex
	arrivals []time.Time
	once     sync.Once
}

func servePartner(t *testing.T) *partner {
	p := new(partner)
	p.Server = harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		p.arrivals = append(p.arrivals, time.Now())
		p.mu.Unlock()
		refuse := func() {
			w.Header().Set("Retry-After", r.URL.Query().Get("after"))
			w.WriteHeader(http.StatusTooManyRequests)
		}
		switch r.URL.Path {
		case "/refuse":
			refuse()
		case "/once":
			p.once.Do(refuse)
		case "/unavailable":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			w.Header().Set("Cache-Control", "max-age=600")
		}
	})
	return p
}

// take returns the arrivals since the last call.
func (p *partner) take() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := p.arrivals
	p.arrivals = nil
	return taken
}

func awaitPauses(t *testing.T, gateways []*harness.Weir, n float64) {
	t.Helper()
	for _, w := range gateways {
		harness.Eventually(t, 5*time.Second, "each gateway has paused", func() bool { return w.Metric("weir_upstream_pauses_total") == n })
	}
}

// expectPaused checks that a gateway refuses a request with what is left of a pause of that many seconds, which began after since.
func expectPaused(t *testing.T, url string, seconds int, since time.Time) {
	t.Helper()
	resp, _ := harness.Fetch(t, "GET", url, "")
	left, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	least := seconds - int(time.Since(since).Seconds())
	if resp.StatusCode != 429 || harness.ReasonOf(resp) != "paused" || left < least || left > seconds {
		t.Errorf("%d %q with Retry-After %d, want 429 paused with %d to %d", resp.StatusCode, harness.ReasonOf(resp), left, least, seconds)
	}
}

func TestRecipeCallingAPartner(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " gateways"), func(t *testing.T) {
			t.Parallel()
			p := servePartner(t)
			local := strings.NewReplacer("api.partner.example:443", p.Addr, "tls: {enabled: true}", "tls: {enabled: false}")
			gateways := harness.StartGateways(t, n, local.Replace(recipe(t, "Calling a partner")))

			// One request meets a 429. Its retry and 18 more requests wait, and then keep to the limit.
			const pause, waiting, gap = 3 * time.Second, 18, time.Second / 9
			var calls sync.WaitGroup
			call := func(url string) {
				calls.Go(func() {
					if resp, _, err := harness.TryFetch(harness.PlainClient, "GET", url, ""); err != nil || resp.StatusCode != 200 {
						t.Errorf("%s: %v, %v", url, resp, err)
					}
				})
			}
			call(gateways[0].URL("/once?after=3"))
			awaitPauses(t, gateways, 1)
			for i := range waiting {
				call(gateways[i%n].URL("/"))
			}
			calls.Wait()
			arrivals := p.take()
			if len(arrivals) != waiting+2 {
				t.Fatalf("the partner got %d requests, want %d", len(arrivals), waiting+2)
			}
			for i, at := range arrivals[1:] {
				// A busy machine only delays arrivals, so this bound holds there too.
				if after, least := at.Sub(arrivals[0]), pause+time.Duration(i)*gap-gap/2; after < least {
					t.Errorf("request %d arrived %v after the 429, want at least %v", i+1, after, least)
				}
			}

			// Nobody waits for a long pause.
			since := time.Now()
			if resp, _ := harness.Fetch(t, "GET", gateways[n-1].URL("/refuse?after=120"), ""); resp.StatusCode != 429 || harness.ReasonOf(resp) != "" {
				t.Errorf("%d %q, want the partner's own 429", resp.StatusCode, harness.ReasonOf(resp))
			}
			awaitPauses(t, gateways, 2)
			for _, w := range gateways {
				expectPaused(t, w.URL("/"), 120, since)
			}
			if got := len(p.take()); got != 1 {
				harness.WrongCount(t, "the partner got %d requests, want only the one that it refused", got)
			}
		})
	}
}

// A pause costs clients nothing, is no problem, and shows where operators look.
func TestPauseIsFreeAndVisible(t *testing.T) {
	t.Parallel()
	p := servePartner(t)
	w := harness.StartGateways(t, 1, `
pools:
  - {name: partner, endpoints: [{address: "`+p.Addr+`"}], pause_on_429: {max: 1d}, connections: {queue_timeout: 5s}}
  - {name: standby, demo: {}}
routes:
  - {name: cached, match: {path: /cached/*}, pool: partner, cache: {enabled: true}}
  - {name: standby, match: {path: /standby}, pool: partner, fallback: {on: [paused], pool: standby}}
  - {name: all, pool: partner}
policies: [{name: monthly, algorithm: quota, limit: 100, window: month}]
`)[0]
	spends := func(path string, wantLeft int) {
		t.Helper()
		resp, _ := harness.Fetch(t, "GET", w.URL(path), "")
		if got := resp.Header.Get("RateLimit"); resp.StatusCode != 200 || !strings.Contains(got, fmt.Sprintf(";r=%d;", wantLeft)) {
			t.Errorf("%s: %d with RateLimit %q, want 200 and %d left", path, resp.StatusCode, got, wantLeft)
		}
	}
	harness.Fetch(t, "GET", w.URL("/refuse?after=2"), "")
	spends("/cached/a", 98) // It waits, and is charged once.

	since := time.Now()
	harness.Fetch(t, "GET", w.URL("/refuse?after=600"), "")
	for range 30 {
		expectPaused(t, w.URL("/"), 600, since)
		expectPaused(t, w.URL("/cached/b"), 600, since)
	}
	spends("/cached/a", 96)
	spends("/standby", 95)
	if got := p.Hits.Load(); got != 3 {
		harness.WrongCount(t, "the partner got %d requests, want 3", got)
	}

	w.Ctl(t, "status", 0, "All is well", "pool partner is paused", "healthy")
	w.Ctl(t, "explain GET /", 0, "429", "a server responded with 429")
	if left := w.Metric("weir_upstream_pause_remaining_seconds"); left <= 0 || left > 600 {
		t.Errorf("the metric has %v seconds left", left)
	}
	if refused, failed := w.Metric("weir_refusals_total", `"paused"`), w.Metric("weir_http_failures_total"); refused != 61 || failed != 0 {
		t.Errorf("%v refusals and %v failures, want 61 (one got the fallback) and 0", refused, failed)
	}
	harness.Eventually(t, 5*time.Second, "the access log shows the wait and the refusals", func() bool {
		log := harness.ReadPage(t, filepath.Join(w.Dir, "access.log"))
		return strings.Count(log, `"pause_ms":`) == 1 && strings.Count(log, `"pool":"partner"`) >= 60 && strings.Count(log, `"reason":"paused"`) == 61
	})

	// Lowering max ends the pause.
	w.Rewrite(t, "max: 1d", "max: 1s")
	w.Ctl(t, "reload", 0)
	spends("/", 94)
}

func TestPauseStopsProbes(t *testing.T) {
	t.Parallel()
	p := servePartner(t)
	w := harness.StartGateways(t, 1, `
pools: [{name: partner, endpoints: [{address: "`+p.Addr+`"}], pause_on_429: {}, health: {active: {path: /healthz, interval: 100ms, timeout: 100ms}}}]
routes: [{name: all, pool: partner}]
`)[0]
	harness.Eventually(t, 5*time.Second, "the partner's 429 arrives", func() bool {
		resp, _ := harness.Fetch(t, "GET", w.URL("/refuse?after=3"), "")
		return resp.StatusCode == 429
	})
	p.take()
	time.Sleep(time.Second)
	got := len(p.take())
	if w.Metric("weir_upstream_pause_remaining_seconds") > 0 && got > 1 { // One probe may have been under way.
		t.Errorf("the partner got %d probes during the pause", got)
	}
	harness.Eventually(t, 10*time.Second, "probes resume", func() bool { return len(p.take()) > 0 })
}

func TestStartingGatewayLearnsOfPause(t *testing.T) {
	t.Parallel()
	p := servePartner(t)
	config := `
pools: [{name: partner, endpoints: [{address: "` + p.Addr + `"}], pause_on_429: {}}]
routes: [{name: all, pool: partner}]
`
	gateways := harness.StartGateways(t, 2, config)
	since := time.Now()
	harness.Fetch(t, "GET", gateways[0].URL("/refuse?after=120"), "")
	awaitPauses(t, gateways, 1)
	gateways[0].Kill() // Nobody announces the pause any more.
	late := harness.Start(t, harness.PartnerListener+harness.PartnerCluster+config, map[string]string{"node": "late", "seeds": gateways[1].Vars["seeds"], "key": harness.FleetKey})
	expectPaused(t, late.URL("/"), 120, since)
}

// This version and the last release obey each other's pauses.
func TestLongPauseIsSharedWithLastRelease(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	for name, refused := range map[string]int{"this version gets the 429": 0, "the last release gets the 429": 2} {
		t.Run(name, func(t *testing.T) {
			p := servePartner(t)
			config := `
pools: [{name: partner, endpoints: [{address: "` + p.Addr + `"}], pause_on_429: {}}]
routes: [{name: all, pool: partner}]
`
			f := &harness.Fleet{T: t, Nodes: harness.StartGateways(t, 2, config)}
			vars := map[string]string{"node": "earlier", "seeds": f.Nodes[0].Vars["seeds"], "key": harness.FleetKey}
			f.Nodes = append(f.Nodes, harness.StartAs(t, harness.PartnerListener+harness.PartnerCluster+config, vars, released))
			for i := range f.Nodes {
				harness.Eventually(t, 15*time.Second, "the last release has joined", func() bool { return f.View(i).Complete(3) })
			}
			since := time.Now()
			harness.Fetch(t, "GET", f.Nodes[refused].URL("/refuse?after=120"), "")
			awaitPauses(t, f.Nodes, 1)
			for _, w := range f.Nodes {
				expectPaused(t, w.URL("/"), 120, since)
			}
		})
	}
}

func TestRetriesAreChargedToTheLimit(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		p := servePartner(t)
		gateways := harness.StartGateways(t, n, `
pools: [{name: partner, endpoints: [{address: "`+p.Addr+`"}], retry: {attempts: 3, budget: 100%, backoff: 0s}}]
routes: [{name: all, pool: partner}]
policies:
  - {name: client, algorithm: sliding_window, limit: 100, window: 7d, scope: cluster}
  - {name: partner, algorithm: sliding_window, limit: 5, window: 1d, scope: cluster, charge_retries: true}
`)
		for i, want := range []struct {
			status   int
			attempts int
			left     string
		}{{503, 3, `"partner";r=2;`}, {503, 2, `"partner";r=0;`}, {429, 0, `"client";r=98;`}} {
			resp, _ := harness.Fetch(t, "GET", gateways[0].URL("/unavailable"), "")
			attempts, left := len(p.take()), resp.Header.Get("RateLimit")
			if resp.StatusCode != want.status || attempts != want.attempts || n == 1 && !strings.Contains(left, want.left) {
				t.Errorf("request %d to %d gateways: %d after %d attempts with RateLimit %q, want %+v", i, n, resp.StatusCode, attempts, left, want)
			}
		}
		if resp, _ := harness.Fetch(t, "GET", gateways[n-1].URL("/"), ""); resp.StatusCode != 429 {
			harness.WrongCount(t, "another gateway answers %d", resp.StatusCode)
		}
		gateways[0].Ctl(t, "explain GET /", 0, "retries are charged too")
	}
}
