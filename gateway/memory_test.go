package gateway

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/budget"
)

func awaitHeld(t *testing.T, g *Gateway, most int64) {
	t.Helper()
	for i := 0; g.memory.Held() > most || g.memory.Held() < 0; i++ {
		if i == 10_000 {
			t.Fatalf("requests hold %d bytes, want 0 to %d", g.memory.Held(), most)
		}
		time.Sleep(time.Millisecond) // An exchange ends a moment after its client has the response.
	}
}

func TestWhatAPoolShortOfMemoryStillServes(t *testing.T) {
	for _, protocol := range []string{"http1", "h2c"} {
		up := endpoint(t, protocol, func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			size, _ := strconv.Atoi(r.URL.RawQuery)
			w.Header().Set("Content-Length", r.URL.RawQuery)
			w.Write(make([]byte, size))
		})
		g := newGateway(t, poolYAML("    protocol: "+protocol+"\n", up)+`
  - {name: spare, protocol: `+protocol+`, endpoints: [{address: "`+up+`"}]}
dimensions: [{name: model, from: "header:x-model"}]
routes:
  - {name: high, match: {path: /high}, pool: api, priority: high}
  - {name: fallback, match: {path: /fallback}, pool: api, fallback: {pool: spare, on: [queue_full]}}
  - {name: split, match: {path: /split}, pool_by: model, split: [{pool: api, for: [full]}, {pool: spare}]}
  - {name: all, pool: api}
`)
		p := pair{&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://" + front(t, g)}
		upload := strings.Repeat("x", 50_000)
		for _, test := range []struct {
			sent
			refusedAt int // percent of the budget that the pool holds
		}{
			{sent{method: "GET", path: "/?20000"}, 100},
			{sent{method: "GET", path: "/?40000"}, 80},
			{sent{method: "GET", path: "/?2000000"}, 70},
			{sent{method: "POST", path: "/?40000", body: "small"}, 80},
			{sent{method: "POST", path: "/?1", body: upload}, 70},
			{sent{method: "POST", path: "/high?1", body: upload}, 80},
			{sent{method: "POST", path: "/fallback?1", body: upload}, 100},
			{sent{method: "POST", path: "/split?1", body: upload}, 100},
			{sent{method: "POST", path: "/split?1", body: upload, fields: []string{"X-Model: full"}}, 70},
		} {
			for _, percent := range []int{50, 70, 80} {
				var others budget.Claim
				others.Open(g.memory.Account(budget.Owner{Pool: "api"}), budget.Forced)
				others.Hold(int(g.memory.Limits().All/100)*percent, budget.Forced)
				resp, body := p.ask(t, test.sent)
				want := http.StatusOK
				if percent >= test.refusedAt {
					want = http.StatusServiceUnavailable
				}
				if resp.StatusCode != want {
					t.Errorf("%s, %s %s at %d%%: got %s %.100q, want %d", protocol, test.method, test.path, percent, resp.Status, body, want)
				}
				others.Close()
				awaitHeld(t, g, 0)
			}
		}
	}
}

func TestSentBodyIsFreedUnlessARetryNeedsIt(t *testing.T) {
	arrived := make(chan int64)
	answers := make(chan int)
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		arrived <- n
		w.WriteHeader(<-answers)
	})
	g := newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api, request: {json: {remove: [none]}}}]\n")
	p := pair{&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://" + front(t, g)}
	body := string(rows(500 << 10))
	for method, statuses := range map[string][]int{"POST": {503}, "PUT": {503, 200}} {
		done := make(chan int)
		go func() {
			resp, _ := p.ask(t, sent{method: method, path: "/", body: body, fields: []string{asJSON}})
			done <- resp.StatusCode
		}()
		for _, status := range statuses {
			if n := <-arrived; n != int64(len(body)) {
				t.Errorf("%s: %d bytes arrived, want %d", method, n, len(body))
			}
			if method == "POST" {
				awaitHeld(t, g, budget.RequestOverhead)
			}
			answers <- status
		}
		if got, want := <-done, statuses[len(statuses)-1]; got != want {
			t.Errorf("%s: got %d, want %d", method, got, want)
		}
	}
}
