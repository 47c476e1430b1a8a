package limits

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// A proxy drops the fields that Connection names, and a client must not remove weir's in that way.
func TestRecipesKeepFieldsThatConnectionNames(t *testing.T) {
	t.Parallel()
	withEachProxy(t, func(t *testing.T, program proxyProgram) {
		endpoint := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Seen", r.Header.Get("Weir-Auth")+" "+r.Header.Get("Weir-Customer"))
			if r.Header.Get("Upgrade") == "websocket" && strings.EqualFold(r.Header.Get("Connection"), "upgrade") {
				w.Header().Set("Connection", "Upgrade")
				w.Header().Set("Upgrade", "websocket")
				w.WriteHeader(http.StatusSwitchingProtocols)
			}
		})
		config := strings.Replace(decidingConfig, "monthly: {limit: 2}", "monthly: {limit: 100}", 1)
		w := harness.Start(t, config, map[string]string{"proxy": program.proxy})
		address := startRecipe(t, program, w.Addr("web"), endpoint.Addr, nil)
		client := clientAt("127.0.0.2")
		client.Timeout = 10 * time.Second
		ask := func(status int, upgrade string, connection ...string) {
			t.Helper()
			req, err := http.NewRequest("GET", "http://"+address+"/paid/a", nil)
			harness.NoError(t, err)
			req.Header = http.Header{"X-Api-Key": {fixtures.DecidedKey}, "Connection": connection}
			if upgrade != "" {
				req.Header.Set("Upgrade", upgrade)
			}
			resp, err := client.Do(req)
			harness.NoError(t, err)
			defer resp.Body.Close()
			if seen := resp.Header.Get("Seen"); resp.StatusCode != status || seen != "key acme" {
				t.Errorf("Connection %q: %d, want %d; the endpoint saw %q", connection, resp.StatusCode, status, seen)
			}
		}
		ask(200, "", "Weir-Auth, Weir-Customer")
		ask(200, "", "keep-alive", "weir-customer")
		if !program.isNginx() { // whose recipe does not pass upgrades on
			ask(101, "websocket", "Upgrade")
			ask(101, "websocket", "keep-alive, upgrade, Weir-Auth", "Weir-Customer")
		}
	})
}
