package billing

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const ownUsageByKeyConfig = `
node: {data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: region, from: "header:x-region"}]
usage: {by: [customer]}
routes:
  - {name: my-usage, match: {path: /usage}, usage: true, auth: {require: [key]}}
  - {name: api, respond: {body: ok}, auth: {require: [key]}}
plans: [{name: pro, prices: [{name: calls, currency: EUR, price: 1}]}]
customers: [{name: acme, plan: pro}, {name: bolt, plan: pro}]
`

func TestOwnUsageCoversAllKeysAndDimensions(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, ownUsageByKeyConfig, map[string]string{"data": t.TempDir()})
	newKey := func(customer string) string {
		key, err := exec.Command(harness.Bin, "api-keys", "create", "--customer", customer, "--admin", w.AdminURL("")).Output()
		harness.NoError(t, err)
		return "X-Api-Key: " + strings.TrimSpace(string(key))
	}
	address := "http://" + w.Addr("web")
	harness.Fetch(t, "GET", address, "", newKey("acme"))
	w.Rewrite(t, "by: [customer]", "by: [customer, key_id, region]")
	w.Ctl(t, "reload", 0)
	for _, customer := range []string{"acme", "acme", "bolt"} {
		harness.Fetch(t, "GET", address, "", newKey(customer), "X-Region: eu")
	}
	harness.Eventually(t, 30*time.Second, "complete invoices for 4 requests", func() bool {
		out, err := exec.Command(harness.Bin, "invoice", "--admin", w.AdminURL("")).CombinedOutput()
		return err == nil && strings.Contains(string(out), "total 4.00 EUR")
	})
	if resp, body := harness.Fetch(t, "GET", address+"/usage", "", newKey("acme"), "X-Region: us"); resp.StatusCode != 200 || strings.Contains(body, `"eu"`) {
		t.Errorf("a caller in another region gets %s: %s", resp.Status, body)
	}
	for customer, want := range map[string]int{"acme": 3, "bolt": 1} {
		var own struct{ Rows []struct{ Requests int } }
		_, body := harness.Fetch(t, "GET", address+"/usage?customer=acme", "", newKey(customer))
		harness.NoError(t, json.Unmarshal([]byte(body), &own))
		got := 0
		for _, row := range own.Rows {
			got += row.Requests
		}
		if got != want {
			t.Errorf("%s has %d requests, want %d: %s", customer, got, want, body)
		}
	}
}
