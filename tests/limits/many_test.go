package limits

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// batch sends checks in one call and returns the answers. c keeps its connection.
func batch(c *http.Client, w *harness.Weir, body []byte) (results []checkAnswer, err error) {
	resp, err := c.Post(w.AdminURL("/api/v1/check"), "application/json", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != 200 {
		err = fmt.Errorf("%d %.300s", resp.StatusCode, text)
	}
	if err != nil {
		return nil, err
	}
	var all struct{ Results []checkAnswer }
	err = json.Unmarshal(text, &all)
	return all.Results, err
}

type checkAnswer struct {
	Allowed   bool
	Key       string
	Remaining int
	Decisions []struct{ Policy string }
}

// TestManyPolicies makes 1,000 policies by the API, one for each tenant with a limit of its own, and asks for 10,000 clients: each gets
// exactly what its policy says.
func TestManyPolicies(t *testing.T) {
	need.Long(t)
	t.Parallel()
	w := harness.Start(t, apiConfig, nil)
	policies, users := 1000, 10
	if harness.Raced {
		policies = 100
	}
	limit := func(tenant int) int { return 1 + tenant%4 }
	client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	t.Cleanup(client.CloseIdleConnections)
	start := time.Now()
	for i := range policies {
		body := fmt.Sprintf(`{"name":"p%d","algorithm":"fixed_window","dimensions":["tenant","user_id"],"limit":%d,"window":"8760h","when":"tenant == 't%d'"}`, i, limit(i), i)
		resp, err := client.Post(w.AdminURL("/api/v1/policies"), "application/json", bytes.NewReader([]byte(body)))
		harness.NoError(t, err)
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != 201 {
			t.Fatalf("policy %d: %d %s", i, resp.StatusCode, text)
		}
	}
	t.Logf("%d policies took %v", policies, time.Since(start).Round(time.Millisecond))

	resp, _ := harness.Fetch(t, "GET", w.URL("/x"), "", "X-Tenant: t7", "X-User-Id: other")
	if harness.Left(resp, "p7") != limit(7)-1 || harness.Left(resp, "p8") != -1 || harness.Left(resp, "from-file") != 49 {
		t.Errorf("%v", resp.Header)
	}
	allowed := make([]int, policies*users)
	for try := range 6 { // one more than the highest limit, and one of nobody's tenant
		var body bytes.Buffer
		n := 0
		send := func() {
			t.Helper()
			body.WriteString("]}")
			results, err := batch(client, w, body.Bytes())
			harness.NoError(t, err)
			for i, r := range results {
				at := n - len(results) + i
				tenant := at / users
				if r.Allowed {
					allowed[at]++
				}
				if d := r.Decisions; len(d) != 2 || d[0].Policy != fmt.Sprintf("p%d", tenant) || d[1].Policy != "from-file" {
					t.Fatalf("client %d of tenant %d: %+v", at, tenant, r)
				}
			}
			body.Reset()
		}
		for tenant := range policies {
			for user := range users {
				if body.Len() == 0 {
					body.WriteString(`{"checks":[`)
				} else {
					body.WriteByte(',')
				}
				fmt.Fprintf(&body, `{"key":"c","metadata":{"tenant":"t%d","user_id":"u%d"}}`, tenant, user)
				if n++; n%1000 == 0 {
					send()
				}
			}
		}
		if body.Len() > 0 {
			send()
		}
		if try == 0 {
			if resp, _ := harness.Fetch(t, "GET", w.URL("/x"), "", "X-Tenant: nobody", "X-User-Id: u"); len(resp.Header.Values("RateLimit")) != 1 || harness.Left(resp, "from-file") < 0 {
				t.Errorf("a tenant without a policy: %v", resp.Header)
			}
		}
	}
	wrong := 0
	for at, n := range allowed {
		if n != limit(at/users) {
			if wrong++; wrong < 10 {
				t.Errorf("client %d was allowed %d times, want %d", at, n, limit(at/users))
			}
		}
	}
}

// TestFlood has 400,000 callers appear, each once, who owe something for a day: four policies count them. Memory has its bound, and
// who was limited before stays limited.
func TestFlood(t *testing.T) {
	need.Long(t)
	const (
		memory    = 16 << 20 // node.limiter_memory
		recording = 1 << 20  // admin.recording
		trackers  = 8 << 20  // quota forecasts and the busiest callers, which follow a fixed number of keys
		calls     = 2 << 20  // a call allocates 12 KiB for each check, and a few calls may span a collection
		perCall   = 50
	)
	w := harness.Start(t, `
node: {name: test, data_dir: "", limiter_memory: 16MiB}
admin: {address: "@admin", recording: 1MiB}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
policies:
  - {name: bucket, dimensions: [key], limit: 4, window: 24h}
  - {name: slide, algorithm: sliding_window, dimensions: [key], limit: 1000000, window: 24h}
  - {name: fixed, algorithm: fixed_window, dimensions: [key], limit: 1000000, window: 8760h}
  - {name: month, algorithm: quota, dimensions: [key], limit: 1000000, window: month}
`, nil)
	client := &http.Client{Timeout: 60 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	t.Cleanup(client.CloseIdleConnections)
	limited := func() (allowed int) { // 200 callers
		var body bytes.Buffer
		for i := range 200 {
			fmt.Fprintf(&body, `,{"key":"before-%d","tokens":2}`, i)
		}
		results, err := batch(client, w, []byte(`{"checks":[`+body.String()[1:]+`]}`))
		harness.NoError(t, err)
		for _, r := range results {
			if r.Allowed {
				allowed++
			}
		}
		return allowed
	}
	for i, want := range []int{200, 200, 0} {
		if n := limited(); n != want {
			t.Fatalf("round %d: %d allowed, want %d", i, n, want)
		}
	}
	keys := 400_000
	if harness.Raced {
		keys = 100_000
	}
	// The collector's goal is twice the heap that its last cycle found live.
	liveHeap := func() int64 { return int64(w.Metric("go_memstats_next_gc_bytes")) / 2 }
	rssBefore := w.RSS()
	liveBefore := liveHeap()
	var rss, live []int64
	const rounds = 20
	for round := range rounds {
		for n := round * keys / rounds; n < (round+1)*keys/rounds; n += perCall {
			var body bytes.Buffer
			for i := range perCall {
				fmt.Fprintf(&body, `,{"key":"flood-%d"}`, n+i)
			}
			resp, err := client.Post(w.AdminURL("/api/v1/check"), "application/json", strings.NewReader(`{"checks":[`+body.String()[1:]+`]}`))
			harness.NoError(t, err)
			io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
			if resp.StatusCode != 200 {
				t.Fatalf("status %d after %d keys", resp.StatusCode, n)
			}
		}
		rss = append(rss, w.RSS())
		live = append(live, liveHeap())
	}
	a, _, text := w.API("GET", "/api/v1/metrics", "", 200)
	if used, _ := a["memory_bytes"].(float64); used > memory || used < memory/2 {
		t.Errorf("buckets use %v bytes: %s", used, text)
	}

	// The buckets are full after about 25,000 keys. A cycle also counts what was allocated while it ran, so the smallest figure
	// of the last rounds is the closest. The allowance is less than twice the limit.
	const allowance = memory + recording + trackers + calls
	liveRise := slices.Min(live[rounds/2:]) - liveBefore
	rssRise := slices.Max(rss) - rssBefore
	t.Logf("the live heap rose by %d MiB, and resident memory by %d MiB", liveRise>>20, rssRise>>20)
	if liveRise > allowance && !harness.Raced {
		t.Errorf("the live heap rose by %d bytes, more than %d", liveRise, allowance)
	}
	// The collector leaves as much garbage as there is live memory, and the runtime keeps a tenth more than it uses.
	if most := 2*(liveBefore+allowance)*11/10 - liveBefore; rssRise > most && !harness.Raced {
		t.Errorf("resident memory rose by %d bytes, more than %d", rssRise, most)
	}
	if n := limited(); n != 0 {
		t.Errorf("after the flood %d of 200 that were limited are allowed", n)
	}
	if n := w.Metric("weir_limiter_keys"); n < 80_000 && !harness.Raced { // a count takes about 240 bytes
		t.Errorf("%v keys", n)
	}
}
