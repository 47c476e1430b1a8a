package limits

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const rolloutConfig = harness.OnePool + `
dimensions:
  - {name: tenant, from: "header:x-tenant"}
  - {name: op, from: "json:op"}
  - {name: page, from: "query:page"}
policies:
  - {name: calls, dimensions: [op], limit: 1000, window: 1h, when: 'request.path == "/batch"'}
  - {name: time, dimensions: [tenant], limit: 90000, window: 1h, cost: 0, settle: response.server_ms, when: 'request.path == "/batch"'}
  - name: points
    dimensions: [tenant]
    limit: 1000
    window: 1h
    settle: response.status
    when: 'request.path == "/batch"'
    mode: shadow
    overrides: [{when: 'tenant == "acme"', mode: enforce}]
  - name: writes
    dimensions: [tenant, op]
    limit: 1
    burst: 4
    window: 1h
    when: 'request.path == "/write" && page != "0"'
    mode: shadow
    overrides:
      - {when: 'tenant == "acme"', mode: enforce}
      - {when: 'tenant == "acme"', limit: 2}
`

// TestEnforceForOneTenant enforces two policies for acme, and counts what they would do to the other tenants.
func TestEnforceForOneTenant(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, rolloutConfig, map[string]string{"up": harness.Serve(t, fixtures.Costly).Addr})
	post := func(want int, tenant, path, contentType, body string) {
		t.Helper()
		resp, text := harness.Fetch(t, "POST", w.URL(path), body, "X-Tenant: "+tenant, "Content-Type: "+contentType)
		if resp.StatusCode != want {
			t.Errorf("%s sends %s to %s: got %d (%s), want %d", tenant, body, path, resp.StatusCode, text, want)
		}
	}
	wouldRefuse := func(policy string) float64 {
		return w.Metric("weir_limiter_decisions_total", `policy="`+policy+`"`, `mode="shadow"`, `decision="refused"`)
	}
	const json = "application/json"

	for _, c := range []struct {
		policy, path, contentType, body string
		status                          int
	}{
		{"points", "/batch", json, `[{"op":"a"},{"op":"b"}]`, http.StatusBadRequest},
		{"writes", "/write", json, `{"op":`, http.StatusBadRequest},
		{"writes", "/write", json, `{"op":"a","op":"b"}`, http.StatusBadRequest},
		{"writes", "/write", "image/png", `text`, http.StatusUnsupportedMediaType},
		{"writes", "/write?page=0&page=1", json, `{"op":`, http.StatusBadRequest},
	} {
		before := wouldRefuse(c.policy)
		post(c.status, "acme", c.path, c.contentType, c.body)
		post(http.StatusOK, "other", c.path, c.contentType, c.body)
		if got := wouldRefuse(c.policy) - before; got != 1 {
			t.Errorf("%s to %s: %s has %v more refusals in shadow mode, want 1", c.body, c.path, c.policy, got)
		}
	}

	w.Ctl(t, "refusals other --policy writes", 0, "shadow (400)")

	// The second override raises acme's limit, which keeps the policy's burst.
	before := wouldRefuse("writes")
	for range 4 {
		post(http.StatusOK, "acme", "/write", json, `{"op":"c"}`)
		post(http.StatusOK, "other", "/write", json, `{"op":"c"}`)
	}
	if got := wouldRefuse("writes") - before; got != 0 {
		t.Errorf("requests within the limit: got %v refusals in shadow mode, want 0", got)
	}
	post(http.StatusTooManyRequests, "acme", "/write", json, `{"op":"c"}`)
	post(http.StatusOK, "other", "/write", json, `{"op":"c"}`)
}

const uploadsConfig = harness.OnePool + `
dimensions: [{name: tenant, from: "header:x-tenant"}]
policies:
  - {name: uploads, dimensions: [tenant], algorithm: quota, window: never, limit: 1MiB, cost: 0, settle: request.bytes}
`

// TestUploadQuota charges the bytes of bodies that are small, streamed, chunked or cut off.
func TestUploadQuota(t *testing.T) {
	t.Parallel()
	var cutArrived atomic.Bool
	up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Tenant") == "cut" && r.Method == http.MethodPost {
			io.CopyN(io.Discard, r.Body, 100_000)
			cutArrived.Store(true)
		}
		io.Copy(io.Discard, r.Body)
	})
	w := harness.Start(t, uploadsConfig, map[string]string{"up": up.Addr})
	spent := func(tenant string) int {
		resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Tenant: "+tenant)
		return 1<<20 - harness.Left(resp, "uploads")
	}
	head := func(tenant string) string { return "POST / HTTP/1.1\r\nHost: test\r\nX-Tenant: " + tenant + "\r\n" }
	dial := func() *harness.Raw { return harness.Dial(t, strings.TrimPrefix(w.URL(""), "http://")) }

	for _, size := range []int{10, 300_000} {
		body := strings.Repeat("x", size)
		plain, chunked := fmt.Sprint("plain", size), fmt.Sprint("chunked", size)
		harness.Fetch(t, "POST", w.URL("/"), body, "X-Tenant: "+plain)
		dial().Ask(head(chunked) + fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", size, body))
		for _, tenant := range []string{plain, chunked} {
			if got := spent(tenant); got != size {
				t.Errorf("%s has spent %d bytes, want %d", tenant, got, size)
			}
		}
	}

	cut := dial()
	cut.Send(head("cut") + "Content-Length: 900000\r\n\r\n" + strings.Repeat("x", 200_000))
	harness.Eventually(t, 10*time.Second, "the endpoint gets the upload", cutArrived.Load)
	cut.C.Close()
	harness.Eventually(t, 10*time.Second, "the aborted upload is charged", func() bool {
		n := spent("cut")
		return n >= 100_000 && n <= 200_000
	})

	harness.Fetch(t, "POST", w.URL("/"), strings.Repeat("x", 1<<20), "X-Tenant: full")
	if resp, _ := harness.Fetch(t, "POST", w.URL("/"), "x", "X-Tenant: full"); resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("an upload over the quota got %d, want 429", resp.StatusCode)
	}
}
