package proxy

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

var hiccupReport = flag.String("hiccup-report", "", "file to which TestLongHiccups writes its table")

// hiccupRun is one proxy with its own servers and clients.
type hiccupRun struct {
	addr         string
	servers      []*hiccupServer
	cookie       string
	requests     sync.WaitGroup
	sent, failed atomic.Int64

	mu      sync.Mutex
	slowest time.Duration
}

var hiccupClient = &http.Client{Timeout: 25 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func (r *hiccupRun) isServed(method, path string) bool {
	req, _ := http.NewRequest(method, "http://"+r.addr+path, nil)
	if path == "/account" {
		req.Header = http.Header{"Cookie": {r.cookie}, "Authorization": {r.cookie}, "Referer": {r.cookie}}
	}
	resp, err := hiccupClient.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK
}

// send starts n requests, evenly spread over a time.
func (r *hiccupRun) send(n int, over time.Duration, method, path string) {
	r.sent.Add(int64(n))
	for i := range n {
		r.requests.Go(func() {
			time.Sleep(over * time.Duration(i) / time.Duration(n))
			began := time.Now()
			if !r.isServed(method, path) {
				r.failed.Add(1)
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.slowest = max(r.slowest, time.Since(began))
		})
	}
}

// startHiccupRun starts a proxy with its default settings. pool has further keys for weir's pool.
func startHiccupRun(t *testing.T, proxy string, servers, backlog int, pool string) *hiccupRun {
	r := &hiccupRun{addr: harness.FreeAddr(t), cookie: strings.Repeat("x", 6000)}
	for range servers {
		r.servers = append(r.servers, startHiccupServer(t, backlog))
	}
	each := func(line string) (all string) {
		for _, s := range r.servers {
			all += strings.ReplaceAll(line, "ADDRESS", s.addr)
		}
		return all
	}
	switch proxy {
	case "nginx":
		harness.StartNginx(t, r.addr, fmt.Sprintf("upstream app {%s} server {listen %s backlog=4096; location / {proxy_pass http://app;}}",
			each("server ADDRESS;"), r.addr))
	case "HAProxy":
		harness.StartHAProxy(t, r.addr, `
defaults
  mode http
  timeout connect 5s
  timeout client 50s
  timeout server 50s
listen app
  bind `+r.addr+"\n"+each("  server ADDRESS ADDRESS\n"))
	default:
		harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [`+each(`{address: "ADDRESS"},`)+`], `+pool+`}]
routes: [{name: all, pool: app}]
`, map[string]string{"web": r.addr})
	}
	return r
}

var hiccups = []struct {
	name             string
	servers, backlog int
	timed            bool // whether the slowest requests are compared too
	play             func(r *hiccupRun)
}{
	{name: "A server with a backlog of 100 pauses for 0.4 s while 400 requests arrive", backlog: 100, play: func(r *hiccupRun) {
		r.servers[0].pause(400 * time.Millisecond)
		r.send(400, 0, "POST", "/")
	}},
	{name: "Two such servers pause for 2 s while 600 requests arrive", servers: 2, backlog: 100, play: func(r *hiccupRun) {
		r.servers[0].pause(2 * time.Second)
		r.servers[1].pause(2 * time.Second)
		r.send(600, time.Second, "POST", "/")
	}},
	{name: "A server pauses for 5 s at 500 requests a second", play: func(r *hiccupRun) {
		r.servers[0].pause(5 * time.Second)
		r.send(2500, 5*time.Second, "GET", "/")
	}},
	{name: "The only server restarts in 2 s", play: func(r *hiccupRun) { r.servers[0].restart(2 * time.Second) }},
	{name: "Three servers restart one after another", servers: 3, play: func(r *hiccupRun) {
		for _, s := range r.servers {
			s.restart(2 * time.Second)
			time.Sleep(time.Second)
		}
	}},
	{name: "Four servers restart in turn, each for 20 s, and three can carry the load", servers: 4, timed: true, play: func(r *hiccupRun) {
		r.send(9500, 95*time.Second, "GET", "/work")
		for _, s := range r.servers {
			time.Sleep(2 * time.Second)
			s.restart(20 * time.Second)
		}
	}},
	{name: "Three of four servers stop while 400 requests arrive", servers: 4, play: func(r *hiccupRun) {
		for _, s := range r.servers[1:] {
			s.kill()
		}
		r.send(400, 0, "POST", "/")
	}},
	{name: "One of two servers crashes with 200 GETs in flight", servers: 2, play: func(r *hiccupRun) {
		r.send(400, time.Second, "GET", "/slow")
		time.Sleep(2 * time.Second)
		r.servers[0].kill()
	}},
	{name: "The only server answers 503 for 4 s", play: func(r *hiccupRun) {
		r.servers[0].failing.Store(true)
		time.Sleep(4 * time.Second)
		r.servers[0].failing.Store(false)
	}},
	{name: "Another client's requests crash workers on both servers", servers: 2, play: func(r *hiccupRun) {
		for range 50 {
			r.isServed("GET", "/crash")
			time.Sleep(100 * time.Millisecond)
		}
	}},
	{name: "1,500 event streams are open", play: func(r *hiccupRun) { r.send(1500, 3*time.Second, "GET", "/events") }},
	{name: "1,500 slow requests come from one address", play: func(r *hiccupRun) { r.send(1500, 3*time.Second, "GET", "/slow") }},
	{name: "20 requests have 18 kB of headers", play: func(r *hiccupRun) { r.send(20, 0, "GET", "/account") }},
}

const hiccupIntro = `# Hiccups

The table counts the requests that fail in ordinary incidents. ` + "`make bench-hiccups`" + ` writes it.

Each proxy has its own servers, and all three run at the same time. Beside each incident, other clients send 20 requests a second
for 12 s, half of them POSTs. A client waits 25 s for its response.

The proxies have their default settings, so none sends health checks. nginx may have 10,000 connections, and HAProxy has the timeouts
of Debian's file. Tuning can improve every column.

| Incident | Requests | weir | nginx | HAProxy |
|---|--:|--:|--:|--:|
`

// TestLongHiccups checks that weir fails no more requests than nginx. The margin is for those in flight when a server stops.
func TestLongHiccups(t *testing.T) {
	need.Long(t)
	report := hiccupIntro
	for _, h := range hiccups {
		t.Run(h.name, func(t *testing.T) {
			var runs []*hiccupRun
			for _, proxy := range []string{"weir", "nginx", "HAProxy"} {
				runs = append(runs, startHiccupRun(t, proxy, cmp.Or(h.servers, 1), cmp.Or(h.backlog, 4096), ""))
			}
			var playing sync.WaitGroup
			for _, r := range runs {
				playing.Go(func() {
					r.send(120, 12*time.Second, "GET", "/")
					r.send(120, 12*time.Second, "POST", "/")
					time.Sleep(1050 * time.Millisecond)
					h.play(r)
					r.requests.Wait()
				})
			}
			playing.Wait()
			weir, nginx := runs[0].failed.Load(), runs[1].failed.Load()
			row := fmt.Sprintf("| %s. | %d | %d | %d | %d |\n", h.name, runs[0].sent.Load(), weir, nginx, runs[2].failed.Load())
			if h.timed {
				row += fmt.Sprintf("| The slowest request of that incident | | %.2f s | %.2f s | %.2f s |\n",
					runs[0].slowest.Seconds(), runs[1].slowest.Seconds(), runs[2].slowest.Seconds())
				if runs[0].slowest > 2*runs[1].slowest {
					t.Errorf("weir's slowest request took %v, want at most twice nginx's %v", runs[0].slowest, runs[1].slowest)
				}
			}
			t.Log(row)
			report += row
			if weir > nginx+4 {
				t.Errorf("weir failed %d requests, and nginx %d", weir, nginx)
			}
		})
	}
	if *hiccupReport != "" {
		harness.NoError(t, os.WriteFile(*hiccupReport, []byte(report), 0o644))
	}
}

func TestSlowConnect(t *testing.T) {
	t.Parallel()
	for pool, wantServed := range map[string]bool{"": true, "protocol: h2c": true, "protocol: h2c, connections: {dial_timeout: 200ms}": false} {
		t.Run(pool, func(t *testing.T) {
			t.Parallel()
			r := startHiccupRun(t, "weir", 1, 10, pool)
			r.servers[0].pause(2500 * time.Millisecond)
			r.send(20, 0, "POST", "/")
			r.requests.Wait()
			if failed := r.failed.Load(); (failed == 0) != wantServed {
				t.Errorf("%d of 20 requests failed", failed)
			}
		})
	}
}

func TestSlowConnectOutlastsTheRequestThatDialed(t *testing.T) {
	t.Parallel()
	r := startHiccupRun(t, "weir", 1, 10, "protocol: h2c")
	r.servers[0].pause(2500 * time.Millisecond)
	impatient := http.Client{Timeout: 500 * time.Millisecond}
	if resp, err := impatient.Get("http://" + r.addr); err == nil {
		resp.Body.Close()
		t.Fatal("the paused server has responded")
	}
	if !r.isServed("POST", "/") {
		t.Error("the request failed with the dial of another one")
	}
}

func TestSlowConnectYieldsToAStaleResponse(t *testing.T) {
	t.Parallel()
	s := startHiccupServer(t, 10)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: app, protocol: h2c, endpoints: [{address: "@app"}]}]
routes: [{name: all, pool: app, cache: {enabled: true, ttl: 1s, stale_if_error: 1h}}]
`, map[string]string{"app": s.addr})
	harness.Fetch(t, "GET", w.URL("/"), "")
	s.restart(2 * time.Second)
	s.pause(6 * time.Second)
	if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); !strings.Contains(resp.Header.Get("Cache-Status"), "stale-if-error") {
		t.Errorf("got %s with %v", resp.Status, resp.Header)
	}
}
