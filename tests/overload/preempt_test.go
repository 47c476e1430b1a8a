package overload

import (
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const preemptRoutes = `
routes:
  - {name: export, match: {path: "/export/*"}, pool: up, priority: low, preemptible: true}
  - {name: pay, match: {path: "/pay/*"}, pool: up, priority: critical}
  - {name: poll, match: {path: "/poll/*"}, pool: up, hold: request}
`

func expectResponse(t *testing.T, c *harness.Raw, status int, reason string) {
	t.Helper()
	r := c.Read(10*time.Second, false)
	if r.Status != status || r.Reason() != reason || status == 503 && r.Get("Retry-After") == "" {
		t.Fatalf("got %q %q %v, want %d %s", r.Line, r.Fields, r.Err, status, reason)
	}
}

func TestPreemption(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http1", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			up := serveJobs(t)
			w := harness.Start(t, harness.Base+preemptRoutes+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], protocol: @protocol, connections: {max: 3, queue: 0}}]
policies: [{name: exports, algorithm: quota, limit: 4, window: month, routes: [export]}]
`, map[string]string{"up": up.addr, "protocol": protocol})
			start := func(path string) (*harness.Raw, *job) { return w.Get(t, path), up.await(t, path) }
			older, olderJob := start("/export/older")
			newer, newerJob := start("/export/newer")
			stream, streamJob := start("/export/stream")
			if _, err := stream.Br.Peek(1); err != nil { // its response has begun, so it is safe
				t.Fatal(err)
			}
			expectResponse(t, w.Get(t, "/export/now"), 503, "queue_full")

			expectResponse(t, w.Get(t, "/pay/now"), 200, "")
			expectResponse(t, newer, 503, "preempted")
			harness.Eventually(t, 10*time.Second, "the server sees the cancellation", newerJob.cancelled)
			olderJob.end()
			streamJob.end()
			expectResponse(t, older, 200, "")
			expectResponse(t, stream, 200, "")

			// Only two exports were charged.
			expectResponse(t, newer.SendGet("/export/now"), 200, "")
			expectResponse(t, newer.SendGet("/export/now"), 200, "")
			expectResponse(t, newer.SendGet("/export/now"), 429, "limited")
			if n := w.Metric("weir_refusals_total", `reason="preempted"`); n != 1 {
				t.Errorf("wrong count: %v requests were preempted", n)
			}
		})
	}
}

func TestPreemptionInAFleet(t *testing.T) {
	t.Parallel()
	up := serveJobs(t)
	f := harness.StartFleetOf(t, nil, preemptRoutes+`
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
pools: [{name: up, endpoints: [{address: "`+up.addr+`"}], connections: {max: 1, queue_timeout: 10s, scope: cluster}}]
`, harness.Bin, harness.Bin)
	f.AwaitShared()
	for i, path := range []string{"/export/0", "/export/1"} {
		export := f.Nodes[i].Get(t, path)
		up.await(t, path)
		expectResponse(t, f.Nodes[1-i].Get(t, "/pay/now"), 200, "")
		expectResponse(t, export, 503, "preempted")
	}
	f.StopAtOnce()
}

func TestLongPollsLeaveRoomForOthers(t *testing.T) {
	need.Long(t)
	t.Parallel()
	up := serveJobs(t)
	w := harness.Start(t, harness.Base+preemptRoutes+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: 1, queue: 0, on_disconnect: finish}}]
`, map[string]string{"up": up.addr})
	answered, answeredJob := w.Get(t, "/poll/1"), up.await(t, "/poll/1")
	abandoned, abandonedJob := w.Get(t, "/poll/2"), up.await(t, "/poll/2")
	expectResponse(t, w.Get(t, "/pay/now"), 200, "")
	answeredJob.end()
	expectResponse(t, answered, 200, "")
	abandoned.C.Close()
	harness.Eventually(t, 10*time.Second, "the abandoned poll is cancelled", abandonedJob.cancelled)
}
