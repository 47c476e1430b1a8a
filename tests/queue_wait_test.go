package tests

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
)

// TestFleetWaitsAsLongAsItsClients has clients give up at one gateway, and watches the wait at the other.
func TestFleetWaitsAsLongAsItsClients(t *testing.T) {
	need.Long(t)
	t.Parallel()
	up := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hang" {
			<-r.Context().Done()
		}
		time.Sleep(200 * time.Millisecond)
	})
	pools := `pools: [{name: db, endpoints: [{address: "` + up.addr + `"}], connections: {max: 1, scope: cluster}}]`
	f := startFleetOf(t, nil, permitsConfig+pools, weirBin, weirBin)
	f.awaitShared()
	expectBatchIsServed := func() {
		t.Helper()
		var batch sync.WaitGroup
		for i := range 10 {
			batch.Go(func() {
				if resp, body, err := tryFetch(plainClient, "GET", f.nodes[i%2].url("/"), ""); err != nil || resp.StatusCode != 200 {
					t.Errorf("a request of a 2 s batch gets %q (%v), want 200", body, err)
				}
			})
		}
		batch.Wait()
	}
	awaitWait := func(w *weir, ms string) {
		t.Helper()
		eventually(t, 15*time.Second, "the queue's wait is "+ms, func() bool { return w.listAt("backpressure", "queues", "wait_ms") == ms })
	}
	expectBatchIsServed()

	holder := dial(t, f.nodes[1].addr("web"))
	noError(t, holder.send("GET /hang HTTP/1.1\r\nHost: a\r\n\r\n"))
	eventually(t, 5*time.Second, "the permit is taken", func() bool { return up.hits.Load() == 11 })
	hasty := &http.Client{Timeout: 1500 * time.Millisecond, Transport: plainClient.Transport}
	for range 24 {
		go tryFetch(hasty, "GET", f.nodes[1].url("/"), "")
		time.Sleep(150 * time.Millisecond)
	}
	awaitWait(f.nodes[0], "500")
	if resp, _, err := tryFetch(hasty, "GET", f.nodes[0].url("/"), ""); err != nil || reasonOf(resp) != "queue_timeout" {
		t.Errorf("at the other gateway, a request gets %v (%v), want queue_timeout before it gives up", resp, err)
	}
	holder.c.Close()
	awaitWait(f.nodes[0], "10000")
	awaitWait(f.nodes[1], "10000")
	expectBatchIsServed()
}
