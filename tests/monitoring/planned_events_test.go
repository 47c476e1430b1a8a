package monitoring

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"weir/tests/harness"
)

// A planned event shows the values of its tenant as they were sent, except those of secret dimensions.
func TestPlannedEventHashesOnlySecrets(t *testing.T) {
	t.Parallel()
	const config = `
node: {name: gw, data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: api_key, from: "header:x-api-key", secret: false}]
usage: {by: [@by]}
`
	hash := regexp.MustCompile("#[0-9a-f]{12}")
	for by, cases := range map[string]map[string]string{
		"tenant":          {"acme": "acme"},
		"tenant, api_key": {"acme": "acme", "acme:s3cret": "acme:#", "acme:s3cret:more": "#"},
		"api_key, tenant": {"s3cret": "#", "s3cret:acme": "#:acme"},
	} {
		w := harness.Start(t, config, map[string]string{"by": by})
		announce := func(tenant string) (shown string) {
			w.API("PUT", "/api/v1/planned-events/sale", fmt.Sprintf(`{"until": "2200-01-01T00:00:00Z", "tenant": %q}`, tenant), 204)
			_, _, text := w.API("GET", "/api/v1/planned-events", "", 200)
			var events [1]struct{ Tenant string }
			harness.NoError(t, json.Unmarshal([]byte(text), &events))
			return events[0].Tenant
		}
		for tenant, want := range cases {
			got := announce(tenant)
			if hash.ReplaceAllString(got, "#") != want {
				t.Errorf("by %s: %q is shown as %q, want %q", by, tenant, got, want)
			}
			if again := announce(got); again != got {
				t.Errorf("by %s: %q was sent back, and became %q", by, got, again)
			}
		}
		if _, _, changes := w.API("GET", "/api/v1/changes", "", 200); strings.Contains(changes, "s3cret") {
			t.Errorf("by %s: the history shows a secret: %s", by, changes)
		}
	}
}
