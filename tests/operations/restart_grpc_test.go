package operations

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// The old process keeps accepting, so a watch that it ended early would come back to it, and hold it up again.
func TestRestartWithASilentGRPCStream(t *testing.T) {
	t.Parallel()
	up := harness.ServeBoth(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	const config = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: calls, protocol: h2c, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: calls}]
`
	w := harness.StartAs(t, config, map[string]string{"up": up}, newServiceManager(t).command(nil)...)
	resp, err := harness.H2(t).Post(w.URL("/watch"), "application/grpc", strings.NewReader("\x00\x00\x00\x00\x00"))
	harness.NoError(t, err)
	defer resp.Body.Close()
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(15 * time.Second); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
	if _, err := io.ReadAll(resp.Body); err != nil || resp.Trailer.Get("Grpc-Status") != "14" {
		t.Errorf("the stream ended with %v and the trailers %v, want UNAVAILABLE", err, resp.Trailer)
	}
}
