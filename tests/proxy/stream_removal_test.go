package proxy

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const removalConfig = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
shutdown_timeout: 1s
listeners: [{name: web, address: "@web"}]
pools:
  - {name: stable, endpoints: [{address: "@stable"}]}
  - {name: canary, endpoints: [{address: "@canary"}]}
  - {name: events, endpoints: [{address: "@events"}]}
routes:
  - {name: events, match: {path: /events}, pool: events}
  - {name: canary, match: {headers: [{name: X-Canary}]}, pool: canary}
  - {name: stable, pool: stable}
`

// TestRemovedServersLoseTheirStreams replaces two servers, and keeps all routes and pools.
func TestRemovedServersLoseTheirStreams(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	events := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "data: first\n\n")
		http.NewResponseController(w).Flush()
		select {
		case <-finish:
			io.WriteString(w, "data: last\n\n")
		case <-r.Context().Done():
		}
	})
	w := harness.Start(t, removalConfig, map[string]string{
		"stable": harness.ClosingServer(t, make(chan string, 2)),
		"canary": harness.ClosingServer(t, make(chan string, 2)),
		"events": events.Addr,
	})
	stable := harness.OpenTunnel(t, w.Addr("web"), "")
	canary := harness.Dial(t, w.Addr("web"))
	canary.Send(strings.Replace(harness.UpgradeRequest, "\r\n", "\r\nX-Canary: 1\r\n", 1))
	if r := canary.Read(10*time.Second, false); r.Status != http.StatusSwitchingProtocols {
		t.Fatalf("the canary's socket got %d, %v", r.Status, r.Err)
	}
	client := &http.Client{Timeout: 20 * time.Second}
	subscription, err := client.Get(w.URL("/events"))
	harness.NoError(t, err)
	defer subscription.Body.Close()
	answer, err := client.Post(w.URL("/events"), "text/plain", nil)
	harness.NoError(t, err)
	defer answer.Body.Close()

	w.WriteConfig(strings.NewReplacer("@canary", "@stable", "@events", "@stable").Replace(removalConfig))
	w.Ctl(t, "reload", 0)
	harness.ExpectBytes(t, canary, []byte("\x88\x17\x03\xe9configuration changed"))
	if got, err := io.ReadAll(subscription.Body); string(got) != "data: first\n\n" || err != nil {
		t.Errorf("the subscription got %q, %v; want a clean end after the first event", got, err)
	}
	time.Sleep(1500 * time.Millisecond) // longer than shutdown_timeout
	close(finish)
	if got, err := io.ReadAll(answer.Body); string(got) != "data: first\n\ndata: last\n\n" || err != nil {
		t.Errorf("the model's answer got %q, %v; want both events", got, err)
	}
	stable.Send(string(harness.Frame("hello", true)))
	harness.ExpectBytes(t, stable, harness.Frame("hello", false))
}
