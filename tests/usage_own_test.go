package tests

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
	"time"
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
	w := startWeir(t, ownUsageByKeyConfig, map[string]string{"data": t.TempDir()})
	newKey := func(customer string) string {
		key, err := exec.Command(weirBin, "api-keys", "create", "--customer", customer, "--admin", w.adminURL("")).Output()
		noError(t, err)
		return "X-Api-Key: " + strings.TrimSpace(string(key))
	}
	address := "http://" + w.addr("web")
	fetch(t, "GET", address, "", newKey("acme"))
	w.rewrite(t, "by: [customer]", "by: [customer, key_id, region]")
	w.ctl(t, "reload", 0)
	for _, customer := range []string{"acme", "acme", "bolt"} {
		fetch(t, "GET", address, "", newKey(customer), "X-Region: eu")
	}
	eventually(t, 30*time.Second, "complete invoices for 4 requests", func() bool {
		out, err := exec.Command(weirBin, "invoice", "--admin", w.adminURL("")).CombinedOutput()
		return err == nil && strings.Contains(string(out), "total 4.00 EUR")
	})
	if resp, body := fetch(t, "GET", address+"/usage", "", newKey("acme"), "X-Region: us"); resp.StatusCode != 200 || strings.Contains(body, `"eu"`) {
		t.Errorf("a caller in another region gets %s: %s", resp.Status, body)
	}
	for customer, want := range map[string]int{"acme": 3, "bolt": 1} {
		var own struct{ Rows []struct{ Requests int } }
		_, body := fetch(t, "GET", address+"/usage?customer=acme", "", newKey(customer))
		noError(t, json.Unmarshal([]byte(body), &own))
		got := 0
		for _, row := range own.Rows {
			got += row.Requests
		}
		if got != want {
			t.Errorf("%s has %d requests, want %d: %s", customer, got, want, body)
		}
	}
}
