package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/gateway/relay/tunnel"
	"weir/gateway/request"
)

// events is an endpoint: two events and a half, and then nothing until the client leaves.
func events(typ string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", typ)
		fmt.Fprint(w, "id: 1\ndata: a\n\ndata: b\n\ndata: c\n") //nolint:errcheck // the client tells
		http.NewResponseController(w).Flush()                   //nolint:errcheck // as above
		<-r.Context().Done()
	}
}

// TestFeedLifetime: an event stream whose time is over ends as one that the endpoint ends; anything else of no known length is cut.
func TestFeedLifetime(t *testing.T) {
	t.Parallel()
	for _, typ := range []string{"text/event-stream", "text/event-stream;charset=utf-8", "text/plain"} {
		t.Run(typ, func(t *testing.T) {
			eachPair(t, "", ", stream: {max_lifetime: 100ms}", events(typ), func(t *testing.T, p pair) {
				resp := p.do(t, t.Context(), "GET", "/", nil)
				defer resp.Body.Close()
				b, err := io.ReadAll(resp.Body)
				if string(b) != "id: 1\ndata: a\n\ndata: b\n\ndata: c\n" || (err == nil) != strings.HasPrefix(typ, "text/event-stream") {
					t.Errorf("%q %v", b, err)
				}
			})
		})
	}
}

// TestFeedIdle: a route says how long there may be nothing between two pieces, instead of the pool.
func TestFeedIdle(t *testing.T) {
	t.Parallel()
	slow := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for range 3 {
			fmt.Fprint(w, "data: a\n\n")          //nolint:errcheck // the client tells
			http.NewResponseController(w).Flush() //nolint:errcheck // as above
			time.Sleep(150 * time.Millisecond)
		}
	}
	f := func(stream string, whole bool) {
		t.Helper()
		g := newGateway(t, poolYAML("    timeout: {idle: 50ms}\n", endpoint(t, "http1", slow))+"routes: [{name: all, match: {path: /*}, pool: api"+stream+"}]\n")
		resp, err := http.Get("http://" + front(t, g))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if b, err := io.ReadAll(resp.Body); (err == nil) != whole || whole && len(b) != 27 {
			t.Errorf("%s: %q %v", stream, b, err)
		}
		http.DefaultClient.CloseIdleConnections()
	}
	f("", false)
	f(", stream: {idle_timeout: 5s}", true)
	f(", stream: {idle_timeout: 0s}", true)
}

// TestFeedDrain: event streams end in the second half of the time that draining has, as if the endpoint had ended them, and they are
// counted while they live.
func TestFeedDrain(t *testing.T) {
	t.Parallel()
	up := endpoint(t, "http1", events("text/event-stream"))
	g := newGateway(t, poolYAML("", up)+"routes: [{name: all, match: {path: /*}, pool: api}]\n")
	p := pair{&http.Client{Transport: &http.Transport{}}, "http://" + front(t, g)}
	t.Cleanup(p.client.CloseIdleConnections)
	resp := p.do(t, t.Context(), "GET", "/", nil)
	defer resp.Body.Close()
	head := make([]byte, 30)
	if _, err := io.ReadFull(resp.Body, head); err != nil {
		t.Fatal(err)
	}
	s := &g.hub.Route("all").EventStreams
	eventually(t, func() bool { return s.Out.Bytes.Value() == 32 && s.Out.Messages.Value() == 2 })
	const drain = 5 * time.Second // The stream may end late in the drain, and the rest must outlast a stall of the machine.
	begin := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), drain)
	defer cancel()
	if left := g.Drain(ctx); left != 0 || time.Since(begin) < drain/2 || time.Since(begin) > drain*99/100 {
		t.Errorf("%d left after %v", left, time.Since(begin))
	}
	if b, err := io.ReadAll(resp.Body); len(b) != 2 || err != nil {
		t.Errorf("%q %v", b, err)
	}
}

// TestFeedHold: an event stream has a seat until its end, unless its route says until its head.
func TestFeedHold(t *testing.T) {
	t.Parallel()
	f := func(hold string, seats int) {
		t.Helper()
		g := newGateway(t, poolYAML("    connections: {max: 1, queue: 0}\n", endpoint(t, "http1", events("text/event-stream")))+"routes: [{name: all, match: {path: /*}, pool: api, hold: "+hold+"}]\n")
		p := pair{&http.Client{Transport: &http.Transport{}}, "http://" + front(t, g)}
		t.Cleanup(p.client.CloseIdleConnections)
		resp := p.do(t, t.Context(), "GET", "/", nil)
		defer resp.Body.Close()
		io.ReadFull(resp.Body, make([]byte, 32)) //nolint:errcheck // what is in use tells
		if n := g.Snapshot().Pools.Views()[0].InUse; n != seats {
			t.Errorf("%s: %d seats in use, want %d", hold, n, seats)
		}
	}
	f("body", 1)
	f("headers", 0)
}

// TestFeedOnChangingRoute: an event stream is one whatever its route does to bodies, and whether or not that is done to it.
func TestFeedOnChangingRoute(t *testing.T) {
	t.Parallel()
	const want = "id: 1\ndata: a\n\ndata: b\n\ndata: c\n"
	for route, coding := range map[string]string{
		"compress: {enabled: true}": "", "compress: {enabled: true, types: ['text/*'], min_size: 1}": "gzip",
		"request: {json: {remove: [a]}}": "", "response: {json: {remove: [a]}}": "",
	} {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			eachPair(t, "", ", stream: {max_lifetime: 100ms}, "+route, events("text/event-stream"), func(t *testing.T, p pair) {
				resp, b := p.ask(t, sent{method: "GET", path: "/", fields: []string{"Accept-Encoding: gzip"}})
				if got := plain(t, resp, b); got != want || resp.Header.Get("Content-Encoding") != coding {
					t.Errorf("%v %q", resp.Header, got)
				}
			})
			g := newGateway(t, poolYAML("", endpoint(t, "http1", events("text/event-stream")))+"routes: [{name: all, match: {path: /*}, pool: api, "+route+"}]\n")
			p := pair{&http.Client{Transport: &http.Transport{DisableCompression: true}}, "http://" + front(t, g)}
			t.Cleanup(p.client.CloseIdleConnections)
			drained := make(chan int)
			s := &g.hub.Route("all").EventStreams
			go func() {
				eventually(t, func() bool { return s.Out.Bytes.Value() == uint64(len(want)) && s.Out.Messages.Value() == 2 })
				ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
				defer cancel()
				drained <- g.Drain(ctx)
			}()
			resp, b := p.ask(t, sent{method: "GET", path: "/", fields: []string{"Accept-Encoding: gzip"}})
			if got := plain(t, resp, b); got != want || <-drained != 0 {
				t.Errorf("drained: %q", got)
			}
		})
	}
}

func TestRevocationEndsEventStreamsOfKnownLength(t *testing.T) {
	for typ, wantEnded := range map[string]bool{"text/event-stream": true, "application/zip": false} {
		t.Run(typ, func(t *testing.T) {
			up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Length", "100000")
				events(typ)(w, r.WithContext(t.Context())) // The response ends with the test.
			})
			g := newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api}]\n")
			p := pair{&http.Client{Transport: &http.Transport{}}, "http://" + front(t, g)}
			t.Cleanup(p.client.CloseIdleConnections)
			resp := p.do(t, t.Context(), "GET", "/", nil)
			defer resp.Body.Close()
			ended := false
			g.tunnels.Review(g.Snapshot().Rules, func(*request.Request, string) tunnel.Ending {
				ended = true
				return tunnel.Revoked
			})
			if ended != wantEnded {
				t.Fatalf("the response was rechecked: %v, want %v", ended, wantEnded)
			}
			if !ended {
				return
			}
			if _, err := io.ReadAll(resp.Body); err == nil {
				t.Error("the revoked stream looks complete")
			}
		})
	}
}

func TestIdleStreamIsNoFailureOfItsRoute(t *testing.T) {
	t.Parallel()
	f := func(timeout, field, value string, want uint64) {
		t.Helper()
		silent := func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(field, value)
			fmt.Fprint(w, "data: a\n\n")
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
		g := newGateway(t, poolYAML("    timeout: "+timeout+"\n", endpoint(t, "http1", silent))+"routes: [{name: all, match: {path: /*}, pool: api}]\n")
		traffic := g.hub.FollowTraffic()
		resp, err := http.Get("http://" + front(t, g))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if _, err := io.ReadAll(resp.Body); err == nil {
			t.Errorf("%s: the response looks complete", value)
		}
		var requests, failures uint64
		eventually(t, func() bool {
			since := traffic()
			requests += since.Requests
			failures += since.Failures
			return requests == 1 && failures >= want
		})
		if failures != want {
			t.Errorf("%s with %s: %d failures, want %d", value, timeout, failures, want)
		}
	}
	f("{idle: 50ms}", "Content-Type", "text/event-stream", 0)
	f("{idle: 50ms}", "Content-Type", "application/x-ndjson", 0)
	f("{idle: 50ms}", "Content-Length", "100", 1)
	f("{idle: 50ms}", "Content-Type", "application/json", 1)
	f("{total: 1s}", "Content-Type", "application/x-ndjson", 1)
}
