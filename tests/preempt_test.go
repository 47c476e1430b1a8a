package tests

import (
	"testing"
	"time"

	"weir/internal/base/need"
)

const preemptRoutes = `
routes:
  - {name: export, match: {path: "/export/*"}, pool: up, priority: low, preemptible: true}
  - {name: pay, match: {path: "/pay/*"}, pool: up, priority: critical}
  - {name: poll, match: {path: "/poll/*"}, pool: up, hold: request}
`

func expectResponse(t *testing.T, c *raw, status int, reason string) {
	t.Helper()
	r := c.read(10*time.Second, false)
	if r.status != status || r.reason() != reason || status == 503 && r.get("Retry-After") == "" {
		t.Fatalf("got %q %q %v, want %d %s", r.line, r.fields, r.err, status, reason)
	}
}

func TestPreemption(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http1", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			up := serveJobs(t)
			w := startWeir(t, base+preemptRoutes+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], protocol: @protocol, connections: {max: 3, queue: 0}}]
policies: [{name: exports, algorithm: quota, limit: 4, window: month, routes: [export]}]
`, map[string]string{"up": up.addr, "protocol": protocol})
			start := func(path string) (*raw, *job) { return w.get(t, path), up.await(t, path) }
			older, olderJob := start("/export/older")
			newer, newerJob := start("/export/newer")
			stream, streamJob := start("/export/stream")
			if _, err := stream.br.Peek(1); err != nil { // its response has begun, so it is safe
				t.Fatal(err)
			}
			expectResponse(t, w.get(t, "/export/now"), 503, "queue_full")

			expectResponse(t, w.get(t, "/pay/now"), 200, "")
			expectResponse(t, newer, 503, "preempted")
			eventually(t, 10*time.Second, "the server sees the cancellation", newerJob.cancelled)
			olderJob.end()
			streamJob.end()
			expectResponse(t, older, 200, "")
			expectResponse(t, stream, 200, "")

			// Only two exports were charged.
			expectResponse(t, newer.sendGet("/export/now"), 200, "")
			expectResponse(t, newer.sendGet("/export/now"), 200, "")
			expectResponse(t, newer.sendGet("/export/now"), 429, "limited")
			if n := w.metric("weir_refusals_total", `reason="preempted"`); n != 1 {
				t.Errorf("wrong count: %v requests were preempted", n)
			}
		})
	}
}

func TestPreemptionInAFleet(t *testing.T) {
	t.Parallel()
	up := serveJobs(t)
	f := startFleetOf(t, nil, preemptRoutes+`
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
pools: [{name: up, endpoints: [{address: "`+up.addr+`"}], connections: {max: 1, queue_timeout: 10s, scope: cluster}}]
`, weirBin, weirBin)
	f.awaitShared()
	for i, path := range []string{"/export/0", "/export/1"} {
		export := f.nodes[i].get(t, path)
		up.await(t, path)
		expectResponse(t, f.nodes[1-i].get(t, "/pay/now"), 200, "")
		expectResponse(t, export, 503, "preempted")
	}
	f.stopAtOnce()
}

func TestLongPollsLeaveRoomForOthers(t *testing.T) {
	need.Long(t)
	t.Parallel()
	up := serveJobs(t)
	w := startWeir(t, base+preemptRoutes+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: 1, queue: 0, on_disconnect: finish}}]
`, map[string]string{"up": up.addr})
	answered, answeredJob := w.get(t, "/poll/1"), up.await(t, "/poll/1")
	abandoned, abandonedJob := w.get(t, "/poll/2"), up.await(t, "/poll/2")
	expectResponse(t, w.get(t, "/pay/now"), 200, "")
	answeredJob.end()
	expectResponse(t, answered, 200, "")
	abandoned.c.Close()
	eventually(t, 10*time.Second, "the abandoned poll is cancelled", abandonedJob.cancelled)
}
