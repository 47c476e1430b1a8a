package overload

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestFleetWaitsAsLongAsItsClients has clients give up at one gateway, and watches the wait at the other.
func TestFleetWaitsAsLongAsItsClients(t *testing.T) {
	need.Long(t)
	t.Parallel()
	up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hang" {
			<-r.Context().Done()
		}
		time.Sleep(200 * time.Millisecond)
	})
	pools := `pools: [{name: db, endpoints: [{address: "` + up.Addr + `"}], connections: {max: 1, scope: cluster}}]`
	f := harness.StartFleetOf(t, nil, fixtures.PermitsConfig+pools, harness.Bin, harness.Bin)
	f.AwaitShared()
	expectBatchIsServed := func() {
		t.Helper()
		var batch sync.WaitGroup
		for i := range 10 {
			batch.Go(func() {
				if resp, body, err := harness.TryFetch(harness.PlainClient, "GET", f.Nodes[i%2].URL("/"), ""); err != nil || resp.StatusCode != 200 {
					t.Errorf("a request of a 2 s batch gets %q (%v), want 200", body, err)
				}
			})
		}
		batch.Wait()
	}
	awaitWait := func(w *harness.Weir, ms string) {
		t.Helper()
		harness.Eventually(t, 15*time.Second, "the queue's wait is "+ms, func() bool { return w.ListAt("backpressure", "queues", "wait_ms") == ms })
	}
	expectBatchIsServed()

	holder := harness.Dial(t, f.Nodes[1].Addr("web"))
	harness.NoError(t, holder.Send("GET /hang HTTP/1.1\r\nHost: a\r\n\r\n"))
	harness.Eventually(t, 5*time.Second, "the permit is taken", func() bool { return up.Hits.Load() == 11 })
	hasty := &http.Client{Timeout: 1500 * time.Millisecond, Transport: harness.PlainClient.Transport}
	for range 24 {
		go harness.TryFetch(hasty, "GET", f.Nodes[1].URL("/"), "")
		time.Sleep(150 * time.Millisecond)
	}
	awaitWait(f.Nodes[0], "500")
	if resp, _, err := harness.TryFetch(hasty, "GET", f.Nodes[0].URL("/"), ""); err != nil || harness.ReasonOf(resp) != "queue_timeout" {
		t.Errorf("at the other gateway, a request gets %v (%v), want queue_timeout before it gives up", resp, err)
	}
	holder.C.Close()
	awaitWait(f.Nodes[0], "10000")
	awaitWait(f.Nodes[1], "10000")
	expectBatchIsServed()
}
