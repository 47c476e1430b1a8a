package limits

import (
	"encoding/json"
	"os/exec"
	"testing"

	"weir/tests/harness"
)

func TestLoadCommandAgreesWithPolicies(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
node: {data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user-id"}, {name: tenant, from: "header:x-tenant"}]
routes: [{name: all, respond: {body: ok}}]
policies:
  - {name: plan, dimensions: [tenant], limit: 5, window: 24h, overrides: [{when: "tenant == 'big'", limit: 100, burst: 100}]}
  - {name: user, dimensions: [user], algorithm: sliding_window, limit: 4, window: 1h}
  - {name: trial, limit: 1, window: 1h, mode: shadow}
`, nil)
	// The small tenant gets its plan's 5, and each user of the big one gets 4. Nothing is left for a second run.
	for _, want := range []int{5 + 3*4, 0} {
		out, err := exec.Command(harness.Bin, "load", w.URL("/"), "-d", "1s", "-r", "300", "--tenants", "big,small", "--keys", "3", "--admin", w.AdminURL(""), "--json").Output()
		harness.NoError(t, err)
		var got struct {
			Sent, Admitted, Limited int
			Allowance               struct{ Allowed int }
		}
		harness.NoError(t, json.Unmarshal(out, &got))
		if got.Admitted != want || got.Allowance.Allowed != want || got.Limited != got.Sent-want {
			t.Errorf("%+v, want %d admitted and allowed", got, want)
		}
	}
}
