package gateway

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/internal/usage"
)

// TestLifetimeEndsACallBetweenMessages has a message in progress when max_lifetime ends. Its rest arrives with the next message.
func TestLifetimeEndsACallBetweenMessages(t *testing.T) {
	t.Parallel()
	const lifetime = 50 * time.Millisecond
	first := message(100)
	up := endpoint(t, "h2c", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		for next := first[:50]; r.Context().Err() == nil; next = first[50:] + first[:50] {
			io.WriteString(w, next)
			http.NewResponseController(w).Flush()
			time.Sleep(lifetime)
		}
	})
	g := newGateway(t, poolYAML("    protocol: h2c\n", up)+byMessages+
		"routes: [{name: all, pool: api, stream: {max_lifetime: "+lifetime.String()+"}}]\n")
	client := &http.Client{Transport: &http.Transport{Protocols: protocols("h2c")}}
	defer client.CloseIdleConnections()
	resp, err := client.Post("http://"+front(t, g), "application/grpc", strings.NewReader(""))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	messages := len(body) / len(first)
	if err != nil || messages == 0 || string(body) != strings.Repeat(first, messages) {
		t.Errorf("got %d bytes and %v, want whole messages of %d bytes", len(body), err, len(first))
	}
	if got := resp.Trailer.Get("Grpc-Status") + " " + resp.Trailer.Get("Grpc-Message"); got != "14 maximum lifetime reached" {
		t.Errorf("the status is %q, want UNAVAILABLE with the reason", got)
	}
	settled(t, g)
	if e := g.Snapshot().Pools.Stats()[0].Endpoints[0]; e.Failures+e.Faults != 0 {
		t.Errorf("the endpoint has %d failures and %d faults, want none", e.Failures, e.Faults)
	}
}

// A server stream without headers looks like a slow unary call, unless its route says otherwise.
func TestCloseStreamsBeforeTheHeaders(t *testing.T) {
	t.Parallel()
	for hold, want := range map[string]string{"hold: request": "14", "": "0"} {
		answer := make(chan struct{})
		arrived := make(chan struct{})
		up := endpoint(t, "h2c", func(w http.ResponseWriter, r *http.Request) {
			close(arrived)
			select {
			case <-answer:
				callee(w, r)
			case <-r.Context().Done():
			}
		})
		g := newGateway(t, poolYAML("    protocol: h2c\n", up)+"shutdown_timeout: 0s\nroutes: [{name: all, pool: api, "+hold+"}]\n")
		p := pair{&http.Client{Transport: &http.Transport{Protocols: protocols("h2c")}}, "http://" + front(t, g)}
		t.Cleanup(p.client.CloseIdleConnections)
		go func() {
			<-arrived
			if g.OpenStreams()["api"][up] == 0 || g.CloseStreams("api", up) == 0 {
				close(answer)
			}
		}()
		if got := p.call(t, "/head/0", strings.NewReader(message(2))); got != want {
			t.Errorf("with %q the status is %s, want %s", hold, got, want)
		}
	}
}

func TestLifetimeIsNoError(t *testing.T) {
	t.Parallel()
	for _, contentType := range []string{"text/event-stream", "application/x-ndjson", "application/octet-stream", "application/grpc"} {
		g := newGateway(t, poolYAML("    protocol: h2c\n", endpoint(t, "h2c", events(contentType)))+
			"routes: [{name: all, pool: api, stream: {max_lifetime: 50ms}}]\n"+
			"dimensions: [{name: tenant, from: 'header:X-Tenant'}]\nusage: {by: [tenant]}\n")
		req, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+front(t, g), nil)
		req.Header.Set("X-Tenant", "acme")
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(resp.Body); err == nil {
			t.Errorf("%s: the response looks complete", contentType)
		}
		resp.Body.Close()
		sums := usage.Tally{}
		eventually(t, func() bool { return strings.Contains(booked(g, sums), ":1/") })
		if got := booked(g, sums); !strings.HasPrefix(got, ":1/0/0/") {
			t.Errorf("%s: the usage is %q, want one request and no error", contentType, got)
		}
	}
}
