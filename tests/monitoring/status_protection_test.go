package monitoring

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

func TestStatusSaysWhoHasTheShortWait(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(300 * time.Millisecond) })
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
backpressure: {queue: {by: tenant}}
pools: [{name: api, endpoints: [{address: "@up"}], connections: {max: 1}}]
routes: [{name: all, pool: api}]
`, map[string]string{"up": up.Addr})
	await := func(want string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, "the status has "+want, func() bool {
			time.Sleep(500 * time.Millisecond)
			_, body := w.Admin("GET", "/api/v1/status", "")
			return strings.Contains(body, want)
		})
	}
	flood(w, 10, "/", time.Second, "X-Tenant: script")
	await("requests wait for at most 500ms instead of 10s, because that client gives up")
	flood(w, 10, "/", time.Second, "X-Tenant: browser")
	await("Requests wait for at most 500ms instead of 10s, because clients give up in the queue")
}

func TestLongStatusSaysThatCallsInheritNothing(t *testing.T) {
	need.Long(t)
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
service_calls: {listeners: [web]}
routes: [{name: all, respond: {body: ok}}]
`, nil)
	flood(w, 10, "/", time.Second)
	w.AwaitHeadline(70*time.Second, "1 Most service calls inherit nothing")
}
