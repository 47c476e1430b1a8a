package tests

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const customersConfig = `
node: {name: g, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
usage: {by: [customer], timezone: Europe/Berlin}
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 100, window: month}]
plans: [{name: free}, {name: gold, limits: {monthly: {limit: 1000}}}]
prices: [{name: calls, price: "0.50", currency: EUR}]
`

// output runs a weir command against the gateway, and returns its standard output without the last line break.
func (w *weir) output(t *testing.T, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cmd := terminal{t, w.dir, w.in}.command(ctx, "weir "+command+" --admin "+w.addr("admin"))
	var out, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := w.in.do(cmd.Run); err != nil {
		t.Fatalf("weir %s: %v\n%s", command, err, &stderr)
	}
	return strings.TrimSuffix(out.String(), "\n")
}

// statusWithKey returns the status of a request with an API key, or 0.
func (w *weir) statusWithKey(key string) int {
	resp, _, err := tryFetch(w.client(), "GET", w.url("/"), "", "X-Api-Key: "+key)
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

func (w *weir) keyGets(t *testing.T, status int, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if got := w.statusWithKey(key); got != status {
			t.Errorf("the key %s gets %d, want %d", keyIDOf(key), got, status)
		}
	}
}

func keyHashOf(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }
func keyIDOf(key string) string   { return keyHashOf(key)[:12] }

// plansOf returns a customer's plans, oldest first.
func (w *weir) plansOf(t *testing.T, name string) string {
	t.Helper()
	var shown struct{ History []struct{ Plan string } }
	noError(t, json.Unmarshal([]byte(w.output(t, "customers show --json "+name)), &shown))
	var plans []string
	for _, period := range shown.History {
		plans = append(plans, period.Plan)
	}
	return strings.Join(plans, ",")
}

func (w *weir) hasPlans(t *testing.T, name, want string) {
	t.Helper()
	if got := w.plansOf(t, name); got != want {
		t.Errorf("%s has had the plans %q, want %q", name, got, want)
	}
}

func TestCustomerFromSignUpToDeletion(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	w.ctl(t, "customers create acme --plan silver", 1, `no plan "silver": use one of free, gold`)
	w.ctl(t, "api-keys create --customer acme", 1, `no customer "acme"`)
	w.ctl(t, "customers create acme --plan free", 0)
	w.ctl(t, "customers create acme --plan gold", 1, "already exists")
	w.apiShows("GET", "customers/acme", "", 200, `"remaining": 100`, `"keys": []`)

	key := w.output(t, "api-keys create --customer acme --name ci --scopes read")
	w.keyGets(t, 200, key, key, key)
	w.keyGets(t, 401, key+"x")
	w.ctl(t, "customers set acme --plan gold", 0)
	w.apiShows("GET", "customers/acme", "", 200, `"remaining": 997`, `"last_used"`)
	w.ctl(t, "customers set acme --limit montly=5000", 1, `no policy "montly": use one of monthly`)
	w.ctl(t, "customers set acme --limit monthly=5000 --until 2020-02-01", 1, "is in the past")
	w.ctl(t, "customers set acme --limit monthly=5000 --until 2127-02-01", 0, "monthly=5000 until 2127-02-01 00:00:00 +01:00")
	w.ctl(t, "customers show acme", 0, "4997", keyIDOf(key), "1.50 EUR")
	w.apiShows("PATCH", "customers/acme", `{"limits": {"monthly": null}}`, 200, `"plan": "gold"`)
	w.apiShows("GET", "customers/acme", "", 200, `"remaining": 997`)

	w.ctl(t, "customers suspend acme", 0)
	w.keyGets(t, 403, key)
	w.ctl(t, "customers resume acme", 0)
	second := w.output(t, "api-keys rotate --overlap 2s "+keyIDOf(key))
	w.keyGets(t, 200, key, second)
	w.apiShows("GET", "api-keys/"+keyIDOf(second), "", 200, `"name": "ci"`, `"read"`)
	w.ctl(t, "api-keys rotate "+keyIDOf(key), 1, "replaced by "+keyIDOf(second))
	eventually(t, 10*time.Second, "the overlap ends", func() bool {
		time.Sleep(200 * time.Millisecond) // few enough for the quota
		return w.statusWithKey(key) == 401
	})

	w.ctl(t, "customers delete acme", 0, "keys revoked: 1")
	w.ctl(t, "customers create acme --plan free", 0)
	w.keyGets(t, 401, key, second)
	w.hasPlans(t, "acme", "free,gold,,free")

	told := w.output(t, "events --json --limit 100") + w.output(t, "changes --json") + w.log.String()
	for _, want := range []string{"weir.customer.created", "weir.customer.deleted", "weir.key.revoked", `"key_id":"` + keyIDOf(second)} {
		if !strings.Contains(told, want) {
			t.Errorf("no event has %s", want)
		}
	}
	for _, secret := range []string{key, second, keyHashOf(key)} {
		if strings.Contains(told, secret) {
			t.Errorf("events, changes or the log have %s", secret)
		}
	}

	w.stop()
	w = w.again()
	w.apiShows("GET", "api-keys/"+keyIDOf(second), "", 200, `"last_used"`, `"state": "revoked"`)
	w.rewrite(t, "{name: free}, ", "")
	w.apiShows("POST", "config/reload", "", 200)
	eventually(t, 10*time.Second, "the status counts the customers of the missing plan", func() bool {
		return strings.Contains(w.output(t, "status"), `plan "free" is not in the configuration file, so requests from 1 customer`)
	})
}

func TestUndoRevivesNoKeyUnasked(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	w.ctl(t, "customers create acme --plan free", 0)
	key := w.output(t, "api-keys create --customer acme") // change 2
	w.ctl(t, "control backup backup.json", 0)
	w.ctl(t, "customers set acme --plan gold", 0)
	w.ctl(t, "api-keys revoke "+key, 0) // change 4

	w.ctl(t, "changes revert 4", 0, "--revive-keys")
	w.ctl(t, "changes revert 1", 1, "changed the customer acme again")
	w.ctl(t, "changes restore 2", 0, `customers.acme.plan: "gold" -> "free"`, "--revive-keys")
	w.ctl(t, "changes revert 1", 0, "deleted    customer acme")
	w.ctl(t, "changes revert 6", 0, "created    customer acme")
	w.keyGets(t, 401, key)
	w.hasPlans(t, "acme", "free,gold,free,,free")
	w.ctl(t, "changes revert 4 --revive-keys", 0, "saved as change 8")
	w.keyGets(t, 200, key)

	// Taking back a policy leaves those alone who have signed up since.
	w.apiShows("PUT", "policies/strict", `{"limit": 1000}`, 201)
	w.ctl(t, "customers create late --plan gold", 0)
	late := w.output(t, "api-keys create --customer late")
	w.ctl(t, "changes restore 9", 0, "nothing to restore", "--customers") // a mistake for revert 9
	w.ctl(t, "changes restore 8", 0, "deleted    policy strict", "--customers")
	w.keyGets(t, 200, late)
	if listed := w.output(t, "changes --only config"); strings.Contains(listed, "api-key") || !strings.Contains(listed, "put policy") {
		t.Errorf("the changes of the configuration are\n%s", listed)
	}

	w.ctl(t, "customers set acme --plan gold", 0)
	w.ctl(t, "api-keys revoke "+key, 0)
	w.ctl(t, "control restore backup.json", 0)
	w.keyGets(t, 401, key, late)
	w.hasPlans(t, "acme", "free,gold,free,,free,gold,free")
	w.stop()
	w = w.again()
	w.keyGets(t, 401, key)
}

// TestSecondImportOfKeys follows a move from Kong: a trial import, and a newer export on the day.
func TestSecondImportOfKeys(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	const kept, disabled, ended, dropped = "kept-0123456789abcdef", "disabled-0123456789abcdef", "ended-0123456789abcdef", "dropped-0123456789abcdef"
	save := func(rows ...string) {
		text := "id,username,key,is_active,good_till\n" + strings.Join(rows, "\n")
		noError(t, os.WriteFile(filepath.Join(w.dir, "keys.csv"), []byte(text), 0o600))
	}
	const first = "1,O’Neill – Europe,Bearer " + kept + ",t,2099-03-01 10:00:00+05:30"
	save(first, "2,bolt,"+disabled+",t,", "3,bolt,"+ended+",t,", "4,bolt,"+dropped+",t,")
	w.ctl(t, "api-keys import keys.csv --plan free", 1, `"good_till", and may restrict the keys`)
	const command = "api-keys import keys.csv --plan free --column good_till=expires"
	w.ctl(t, command, 0, "new keys: 4", `ignored: "id"`, "Bearer")

	save(first, "2,bolt,"+disabled+",f,", "3,bolt,"+ended+",t,2020-01-31 00:00:00 UTC")
	w.ctl(t, command, 0, "differences from what was stored: 3, applied: 0", "no: add --update", "no: add --revoke-missing")
	w.keyGets(t, 200, kept, disabled, ended, dropped)
	w.ctl(t, command+" --update --revoke-missing", 0, "applied: 3")
	w.keyGets(t, 200, kept)
	w.keyGets(t, 401, disabled, ended, dropped)

	save("2,bolt,"+disabled+",t,", "3,bolt,"+ended+",t,")
	w.ctl(t, command+" --update", 0, "applied: 0", "no: add --extend")
	w.keyGets(t, 401, disabled, ended)
	w.ctl(t, command+" --extend", 0, "applied: 1")
	w.keyGets(t, 401, disabled)
	w.keyGets(t, 200, ended)
}

func TestImportOfKeys(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	const first, second = "kong-0123456789abcdef", "tyk-0123456789abcdef"
	table := "Customer;API Key;SHA-256;Plan\r\nauth0|1/2;" + first + ";;gold\r\nada@example.com;;" + strings.ToUpper(keyHashOf(second)) + ";\r\n;;;\r\n"
	save := func(text string) {
		wide := []byte{0xff, 0xfe}
		for _, b := range []byte(text) {
			wide = append(wide, b, 0)
		}
		noError(t, os.WriteFile(filepath.Join(w.dir, "keys.csv"), wide, 0o600))
	}
	save(table + "bob;" + first + ";;free\r\neve;another-0123456789;;silver\r\n")
	w.ctl(t, "api-keys import keys.csv", 1, "keys.csv:3:1: there is no customer", "keys.csv:5:1: line 2 lists the same key", "keys.csv:6:1: plan:")
	save(table)
	w.ctl(t, "api-keys import keys.csv --plan free --dry-run", 0, "new keys: 2, new customers: 2")
	w.apiShows("GET", "customers", "", 200, `"total": 0`)
	w.ctl(t, "api-keys import keys.csv --plan free", 0, "new keys: 2, new customers: 2")
	w.keyGets(t, 200, first, second)
	w.ctl(t, "customers list --limit 1", 0, "ada@example.com", `--after "ada@example.com"`)
	w.ctl(t, "customers list --after ada@example.com", 0, "auth0|1/2  gold")
	w.apiShows("GET", "api-keys?search=ADA", "", 200, keyIDOf(second))

	w.ctl(t, "api-keys revoke "+first, 0)
	w.ctl(t, "customers set 'auth0|1/2' --plan free", 0)
	w.ctl(t, "customers delete ada@example.com", 0)
	w.ctl(t, "api-keys import keys.csv --plan free", 0, "new keys: 0, new customers: 0, existing keys: 2")
	w.keyGets(t, 401, first, second)
	w.hasPlans(t, "'auth0|1/2'", "gold,free")
}

func TestRoleForSignUps(t *testing.T) {
	t.Parallel()
	tokens := `admin: {address: "@admin", tokens: [{name: shop, token: a-sign-up-token-1234, role: customers}, {name: eyes, token: a-viewer-token-12345}]}`
	w := startWeir(t, strings.Replace(customersConfig, `admin: {address: "@admin"}`, tokens, 1), nil)
	const shop, eyes = "Authorization: Bearer a-sign-up-token-1234", "Authorization: Bearer a-viewer-token-12345"
	status := func(want int, token, method, path, body string) {
		t.Helper()
		if resp, text := fetch(t, method, w.adminURL(path), body, token, "Content-Type: application/json"); resp.StatusCode != want {
			t.Errorf("%s %s with %s: %d %s, want %d", method, path, token, resp.StatusCode, text, want)
		}
	}
	status(403, eyes, "POST", "/api/v1/customers", `{"name": "acme", "plan": "free"}`)
	status(201, shop, "POST", "/api/v1/customers", `{"name": "acme", "plan": "free"}`)
	status(201, shop, "POST", "/api/v1/api-keys", `{"customer": "acme"}`)
	status(200, shop, "GET", "/api/v1/customers/acme", "")
	status(200, eyes, "GET", "/api/v1/api-keys", "")

	_, index := fetch(t, "GET", w.adminURL("/"), "", eyes)
	refused := 0
	for line := range strings.Lines(index) {
		method, path, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
		isOwn := strings.Contains(path, "/customers") || strings.Contains(path, "/api-keys") || strings.HasSuffix(path, "whoami")
		if strings.HasPrefix(path, "/") && !isOwn && path != "/livez" && path != "/readyz" {
			status(403, shop, method, strings.NewReplacer("{", "", "}", "", "...", "").Replace(path), "")
			refused++
		}
	}
	if refused < 30 {
		t.Errorf("only %d other calls were tried", refused)
	}
}

func TestCustomersInTheFile(t *testing.T) {
	t.Parallel()
	const key = "a-key-of-the-file-0123456789"
	w := startWeir(t, customersConfig+"customers: []\n", nil)
	w.ctl(t, "customers create acme --plan free", 0)
	stored := w.output(t, "api-keys create --customer acme")
	w.rewrite(t, "customers: []", fmt.Sprintf(
		"customers: [{name: acme, plan: gold, since: 2026-03-01, former_plans: [{plan: free, from: 2026-01-10}], keys: [{sha256: %q}]}]", keyHashOf(key)))
	w.apiShows("POST", "config/reload", "", 200)
	w.apiShows("GET", "status", "", 200, "All is well")
	w.hasPlans(t, "acme", "free,gold")
	w.ctl(t, "customers set acme --plan free", 1, "is defined in the configuration file")
	w.ctl(t, "customers delete acme", 0, "keeps the API keys")
	w.ctl(t, "customers delete acme", 1, "is defined in the configuration file")
	w.keyGets(t, 200, key, stored)

	w.ctl(t, "api-keys revoke "+keyIDOf(key), 0)
	w.ctl(t, "changes revert 4", 0, "--revive-keys")
	w.apiShows("POST", "config/reload", "", 200)
	w.keyGets(t, 401, key)
	w.ctl(t, "changes revert 4 --revive-keys", 0)
	w.keyGets(t, 200, key)

	// An import revives no key that has expired in the file.
	const expired = "an-expired-key-0123456789"
	w.rewrite(t, "keys: [", fmt.Sprintf("keys: [{sha256: %q, expires: 2026-01-01}, ", keyHashOf(expired)))
	w.apiShows("POST", "config/reload", "", 200)
	noError(t, os.WriteFile(filepath.Join(w.dir, "keys.csv"), []byte("customer,key\nacme,"+expired), 0o600))
	w.ctl(t, "api-keys import keys.csv", 0, "new keys: 0")
	w.keyGets(t, 401, expired)

	for _, path := range []string{"config", "config/sources", "changes"} {
		if _, text := w.admin("GET", "/api/v1/"+path, ""); strings.Contains(text, keyHashOf(key)[:16]) || !strings.Contains(text, keyIDOf(key)) {
			t.Errorf("%s must show a key's id, and not its hash: %s", path, text)
		}
	}

	// The stored key follows a customer that moves from the file to the store.
	w.rewrite(t, "name: acme", "name: other")
	w.apiShows("POST", "config/reload", "", 200)
	w.apiShows("GET", "changes", "", 200, `"customers.other"`)
	w.keyGets(t, 401, stored)
	noError(t, os.WriteFile(filepath.Join(w.dir, "keys.csv"), []byte("customer,key\nacme,a-further-key-0123456789"), 0o600))
	w.ctl(t, "api-keys import keys.csv --plan free", 0, "was removed from the configuration file: "+keyIDOf(stored))
	w.keyGets(t, 200, stored)
}

func TestUnreadyWithoutTheKeys(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	w.ctl(t, "customers create acme --plan free", 0)
	key := w.output(t, "api-keys create --customer acme")
	w.ctl(t, "control backup backup.json", 0)
	w.stop()
	noError(t, os.Remove(w.dataFile("control.db")))
	w = w.againUnready("would refuse every stored API key", "weir control restore")
	w.keyGets(t, 503, key)
	w.ctl(t, "customers list", 1, "control.db is missing")
	w.ctl(t, "customers create late --plan free", 1, "control.db is missing")
	w.ctl(t, "control restore backup.json", 0, "repeat any later API key revocations")
	w.waitReady()
	w.keyGets(t, 200, key)

	w.stop()
	noError(t, os.RemoveAll(filepath.Join(w.dir, "data")))
	w.rewrite(t, "plans:", fmt.Sprintf("control: {postgres: \"postgres://%s/weir\"}\nplans:", freeAddr(t)))
	w = w.againUnready("no copy of the control store")
	w.keyGets(t, 503, key)
}

// The directory testdata/customers-1 has the first format of customers, keys, archived changes and last uses. write.sh made it.
func TestStoredCustomersOpen(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	noError(t, os.CopyFS(data, os.DirFS("testdata/customers-1/data")))
	w := startWeir(t, strings.Replace(customersConfig, "data_dir: data", "data_dir: "+data, 1), nil)
	w.apiShows("GET", "api-keys/"+keyIDOf("a-working-key-0123456789"), "", 200, `"last_used"`, `"read"`)
	w.keyGets(t, 200, "a-working-key-0123456789")
	w.keyGets(t, 401, "a-revoked-key-0123456789")
	w.hasPlans(t, "acme", "free,gold")
	w.ctl(t, "customers show acme", 0, "monthly=5000")
	w.ctl(t, "changes revert 1", 0, "deleted    policy early")
}

func TestOlderControlFileIsReported(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	w.output(t, "customers create acme --plan free")
	w.stop()
	older, err := os.ReadFile(w.dataFile("control.db"))
	noError(t, err)
	w = w.again()
	w.output(t, "customers create later --plan gold")
	eventually(t, 5*time.Second, "the position is saved", func() bool {
		position, _ := os.ReadFile(w.dataFile("control-position"))
		return strings.Contains(string(position), `"revision":2`)
	})
	w.stop()
	noError(t, os.WriteFile(w.dataFile("control.db"), older, 0o600))
	w = w.again()
	w.awaitStatus("control.db is out of date", true)
}

func TestWhatKeepsACustomerFromItsLimitsShows(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig, nil)
	w.output(t, "customers create acme --plan free --limit monthly=7")
	w.output(t, "block customer=acme --for 1h")
	w.ctl(t, "customers show acme", 0, "customer=acme is blocked")
	w.writeConfig(strings.ReplaceAll(customersConfig, "monthly", "renamed"))
	w.output(t, "reload")
	w.awaitLog("there is no policy monthly, so the custom limits of acme have no effect")
	w.ctl(t, "customers show acme", 0, "a custom limit has no effect")
	w.awaitStatus("custom limits", false)
	w.stop()
	w.again().awaitLog("there is no policy monthly, so the custom limits of acme have no effect")
}
