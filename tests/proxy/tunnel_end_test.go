package proxy

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

const endConfig = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "@dir/access.log"}}
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}, {name: events, endpoints: [{address: "@events"}]}]
routes: [{name: feed, match: {path: /events}, pool: events, hold: headers}, {name: all, pool: up}]
shutdown_timeout: 4s
`

// TestTunnelsAtStop: at SIGTERM every WebSocket gets a Close and an event stream ends, nothing is cut, and the log and the metrics say what
// passed.
func TestTunnelsAtStop(t *testing.T) {
	t.Parallel()
	const n = 40
	closes := make(chan string, n)
	feed := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "data: 1\n\ndata: 2\n\n")
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	w := harness.Start(t, endConfig, map[string]string{"up": harness.ClosingServer(t, closes), "events": feed.Addr})
	resp, err := http.Get(w.URL("/events"))
	harness.NoError(t, err)
	defer resp.Body.Close()
	conns := make([]*harness.Raw, n)
	for i := range conns {
		conns[i] = harness.OpenTunnel(t, w.Addr("web"), "")
		conns[i].Send(string(harness.Frame("hello", true)) + string(harness.Frame("again", true)))
		harness.ExpectBytes(t, conns[i], append(harness.Frame("hello", false), harness.Frame("again", false)...))
	}
	f := func(name string, want float64, labels ...string) {
		t.Helper()
		if got := w.Metric(name, labels...); got != want {
			t.Errorf("%s %v: %v, want %v", name, labels, got, want)
		}
	}
	f("weir_tunnels", n, `route="all"`)
	f("weir_tunnel_bytes_total", n*2*11, `direction="in"`)
	f("weir_tunnel_bytes_total", n*2*7, `direction="out"`)
	f("weir_websocket_messages_total", n*2, `direction="in"`)
	f("weir_websocket_messages_total", n*2, `direction="out"`)
	f("weir_event_streams", 1, `route="feed"`)
	f("weir_events_total", 2, `route="feed"`)
	f("weir_concurrency_inflight", 0, `pool="up"`)
	f("weir_concurrency_inflight", 0, `pool="events"`)

	w.Signal(syscall.SIGTERM)
	var wg sync.WaitGroup
	for _, c := range conns {
		wg.Go(func() {
			goodbye := "\x88\x0c\x03\xe9going away"
			got := make([]byte, len(goodbye))
			c.C.SetReadDeadline(time.Now().Add(5 * time.Second))
			if _, err := io.ReadFull(c.Br, got); err != nil || string(got) != goodbye {
				t.Errorf("%q %v", got, err)
			}
			c.C.Write(append([]byte{0x88, 0x8c, 0, 0, 0, 0}, got[2:]...))
			if rest, err := io.ReadAll(c.Br); len(rest) > 0 || err != nil {
				t.Errorf("then %q %v", rest, err)
			}
		})
	}
	wg.Wait()
	for range n {
		if got := <-closes; got != "\x03\xe9going away" {
			t.Errorf("an endpoint: %q", got)
		}
	}
	if b, err := io.ReadAll(resp.Body); string(b) != "data: 1\n\ndata: 2\n\n" || err != nil {
		t.Errorf("%q %v", b, err)
	}
	if code := w.Wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	logged(t, w, n)
}

// logged looks at the lines of TestTunnelsAtStop.
func logged(t *testing.T, w *harness.Weir, n int) {
	t.Helper()
	file, err := os.Open(w.Dir + "/access.log")
	harness.NoError(t, err)
	defer file.Close()
	tunnels := 0
	for sc := bufio.NewScanner(file); sc.Scan(); {
		var line struct {
			Path, Ended, Error, Reason string
			Status                     int
			BytesIn                    int `json:"bytes_in"`
			BytesOut                   int `json:"bytes_out"`
			MessagesIn                 int `json:"messages_in"`
			MessagesOut                int `json:"messages_out"`
			CloseCode                  int `json:"close_code"`
		}
		if err := json.Unmarshal(sc.Bytes(), &line); err != nil {
			t.Fatal(err)
		}
		switch {
		case line.Path == "/events":
			if line.Status != 200 || line.Ended != "shutdown" || line.MessagesOut != 2 || line.BytesOut != 18 || line.Error != "" || line.Reason != "" {
				t.Errorf("%s", sc.Text())
			}
		case line.Path == "/ws":
			tunnels++
			if line.Status != 101 || line.Ended != "shutdown" || line.MessagesIn != 2 || line.MessagesOut != 2 || line.BytesIn != 2*11+18 || line.BytesOut != 2*7 || line.CloseCode != 1001 || line.Error != "" {
				t.Errorf("%s", sc.Text())
			}
		}
	}
	if tunnels != n {
		t.Errorf("%d lines of tunnels, want %d", tunnels, n)
	}
}

// TestTunnelsOfARoute: a reload that takes a route away closes its WebSockets, and leaves those of others alone.
func TestTunnelsOfARoute(t *testing.T) {
	t.Parallel()
	closes := make(chan string, 2)
	w := harness.Start(t, endConfig, map[string]string{"up": harness.ClosingServer(t, closes)})
	c := harness.OpenTunnel(t, w.Addr("web"), "")
	w.WriteConfig(strings.Replace(endConfig, "hold: headers", "hold: body", 1)) // of another route
	harness.Eventually(t, 5*time.Second, "the first reload", func() bool { return strings.Count(w.Log.String(), "msg=reloaded") == 1 })
	c.Send(string(harness.Frame("hello", true)))
	harness.ExpectBytes(t, c, harness.Frame("hello", false))
	w.WriteConfig(strings.Replace(endConfig, "{name: all, pool: up}", "{name: other, match: {path: /other}, pool: up}", 1))
	harness.ExpectBytes(t, c, []byte("\x88\x17\x03\xe9configuration changed"))
	c.C.Write([]byte("\x88\x82\x00\x00\x00\x00\x03\xe9"))
	if got := <-closes; got != "\x03\xe9" {
		t.Errorf("the endpoint: %q", got)
	}
}
