package limits

import (
	"net/http"
	"testing"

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
