package proxy

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestUnixSocketEndpoint(t *testing.T) {
	t.Parallel()
	for protocol, version := range map[string]string{"http1": "HTTP/1.1", "h2c": "HTTP/2.0"} {
		t.Run(protocol, func(t *testing.T) {
			dir, err := os.MkdirTemp("", "weir-") // t.TempDir may be too long for a socket
			harness.NoError(t, err)
			t.Cleanup(func() { os.RemoveAll(dir) })
			path := filepath.Join(dir, "app.sock")
			ln, err := net.Listen("unix", path)
			harness.NoError(t, err)
			var probed atomic.Bool
			app := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/health" && r.Host == "localhost" {
					probed.Store(true)
				}
				fmt.Fprint(w, r.Proto, " ", r.Host, " ", r.RequestURI)
			})}
			app.Protocols.SetHTTP1(true)
			app.Protocols.SetUnencryptedHTTP2(true)
			go app.Serve(ln)
			t.Cleanup(func() { app.Close() })
			w := harness.Start(t, harness.Base+fmt.Sprintf(`
listeners: [{name: web, address: "@web"}]
pools: [{name: app, protocol: %s, endpoints: [{address: "unix:%s"}], health: {active: {path: /health}}}]
routes: [{name: all, pool: app}]
`, protocol, path), nil)
			harness.Eventually(t, time.Minute, "a probe arrives", probed.Load)

			// The query has raw UTF-8, as curl sends it.
			if _, got := harness.Fetch(t, "GET", w.URL("/?q=Müller"), ""); got != version+" "+w.Addr("web")+" /?q=Müller" {
				t.Errorf("the endpoint got %q", got)
			}
			if got := harness.Dial(t, w.Addr("web")).Ask("GET / HTTP/1.0\r\n\r\n"); !strings.Contains(string(got.Body), " localhost ") {
				t.Errorf("without Host, the endpoint got %q", got.Body)
			}
			if status, body := w.Admin("POST", "/api/v1/pools/app/endpoints/"+url.PathEscape("unix:"+path)+"/drain", ""); status != 200 {
				t.Fatalf("the drain got %d: %s", status, body)
			}
			if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != 503 {
				t.Errorf("a request to the drained pool got %d", resp.StatusCode)
			}
		})
	}
}
