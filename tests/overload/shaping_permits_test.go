package overload

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestShapedResponseKeepsItsPermitUntilItIsDelayed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, hold, rate string
		want               int64 // responses at once
	}{
		"hold body":        {"GET", "body", "50MiB", 2},
		"a model's stream": {"POST", "auto", "50MiB", 2},
		"a delayed stream": {"POST", "body", "64KiB", 4},
		"a subscription":   {"GET", "auto", "50MiB", 4},
		"hold headers":     {"POST", "headers", "50MiB", 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var open atomic.Int64
			end := make(chan struct{})
			up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
				open.Add(1)
				w.Header().Set("Content-Type", "text/event-stream")
				io.WriteString(w, "data: "+strings.Repeat("x", 64<<10)+"\n\n")
				w.(http.Flusher).Flush()
				<-end
			})
			w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: model, endpoints: [{address: "@up"}], connections: {max: 2, queue_timeout: 30s}}]
routes: [{name: all, pool: model, hold: `+c.hold+`}]
shaping: [{name: files, by: ip, download: `+c.rate+`}]
`, map[string]string{"up": up.Addr})
			var clients sync.WaitGroup
			defer clients.Wait()
			defer close(end)
			for range 4 {
				clients.Go(func() {
					if resp, _, err := harness.TryFetch(&http.Client{Timeout: time.Minute}, c.method, w.URL("/"), ""); err != nil || resp.StatusCode != 200 {
						t.Errorf("got %v and %v, want 200", resp, err)
					}
				})
			}
			harness.Eventually(t, 20*time.Second, "the responses are open, and the other requests wait", func() bool {
				return open.Load() == c.want && w.Metric("weir_queue_depth") == float64(4-c.want)
			})
		})
	}
}
