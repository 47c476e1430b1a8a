package billing

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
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

// plansOf returns a customer's plans, oldest first.
func plansOf(w *harness.Weir, t *testing.T, name string) string {
	t.Helper()
	var shown struct{ History []struct{ Plan string } }
	harness.NoError(t, json.Unmarshal([]byte(w.Output(t, "customers show --json "+name)), &shown))
	var plans []string
	for _, period := range shown.History {
		plans = append(plans, period.Plan)
	}
	return strings.Join(plans, ",")
}

func hasPlans(w *harness.Weir, t *testing.T, name, want string) {
	t.Helper()
	if got := plansOf(w, t, name); got != want {
		t.Errorf("%s has had the plans %q, want %q", name, got, want)
	}
}

func TestCustomerFromSignUpToDeletion(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	w.Ctl(t, "customers create acme --plan silver", 1, `no plan "silver": use one of free, gold`)
	w.Ctl(t, "api-keys create --customer acme", 1, `no customer "acme"`)
	w.Ctl(t, "customers create acme --plan free", 0)
	w.Ctl(t, "customers create acme --plan gold", 1, "already exists")
	w.APIShows("GET", "customers/acme", "", 200, `"remaining": 100`, `"keys": []`)

	key := w.Output(t, "api-keys create --customer acme --name ci --scopes read")
	w.KeyGets(t, 200, key, key, key)
	w.KeyGets(t, 401, key+"x")
	w.Ctl(t, "customers set acme --plan gold", 0)
	w.APIShows("GET", "customers/acme", "", 200, `"remaining": 997`, `"last_used"`)
	w.Ctl(t, "customers set acme --limit montly=5000", 1, `no policy "montly": use one of monthly`)
	w.Ctl(t, "customers set acme --limit monthly=5000 --until 2020-02-01", 1, "is in the past")
	w.Ctl(t, "customers set acme --limit monthly=5000 --until 2127-02-01", 0, "monthly=5000 until 2127-02-01 00:00:00 +01:00")
	w.Ctl(t, "customers show acme", 0, "4997", harness.KeyIDOf(key), "1.50 EUR")
	w.APIShows("PATCH", "customers/acme", `{"limits": {"monthly": null}}`, 200, `"plan": "gold"`)
	w.APIShows("GET", "customers/acme", "", 200, `"remaining": 997`)

	w.Ctl(t, "customers suspend acme", 0)
	w.KeyGets(t, 403, key)
	w.Ctl(t, "customers resume acme", 0)
	second := w.Output(t, "api-keys rotate --overlap 2s "+harness.KeyIDOf(key))
	w.KeyGets(t, 200, key, second)
	w.APIShows("GET", "api-keys/"+harness.KeyIDOf(second), "", 200, `"name": "ci"`, `"read"`)
	w.Ctl(t, "api-keys rotate "+harness.KeyIDOf(key), 1, "replaced by "+harness.KeyIDOf(second))
	harness.Eventually(t, 10*time.Second, "the overlap ends", func() bool {
		time.Sleep(200 * time.Millisecond) // few enough for the quota
		return w.StatusWithKey(key) == 401
	})

	w.Ctl(t, "customers delete acme", 0, "keys revoked: 1")
	w.Ctl(t, "customers create acme --plan free", 0)
	w.KeyGets(t, 401, key, second)
	hasPlans(w, t, "acme", "free,gold,,free")

	told := w.Output(t, "events --json --limit 100") + w.Output(t, "changes --json") + w.Log.String()
	for _, want := range []string{"weir.customer.created", "weir.customer.deleted", "weir.key.revoked", `"key_id":"` + harness.KeyIDOf(second)} {
		if !strings.Contains(told, want) {
			t.Errorf("no event has %s", want)
		}
	}
	for _, secret := range []string{key, second, harness.KeyHashOf(key)} {
		if strings.Contains(told, secret) {
			t.Errorf("events, changes or the log have %s", secret)
		}
	}

	w.Stop()
	w = w.Again()
	w.APIShows("GET", "api-keys/"+harness.KeyIDOf(second), "", 200, `"last_used"`, `"state": "revoked"`)
	w.Rewrite(t, "{name: free}, ", "")
	w.APIShows("POST", "config/reload", "", 200)
	harness.Eventually(t, 10*time.Second, "the status counts the customers of the missing plan", func() bool {
		return strings.Contains(w.Output(t, "status"), `plan "free" is not in the configuration file, so requests from 1 customer`)
	})
}

func TestUndoRevivesNoKeyUnasked(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	w.Ctl(t, "customers create acme --plan free", 0)
	key := w.Output(t, "api-keys create --customer acme") // change 2
	w.Ctl(t, "control backup backup.json", 0)
	w.Ctl(t, "customers set acme --plan gold", 0)
	w.Ctl(t, "api-keys revoke "+key, 0) // change 4

	w.Ctl(t, "changes revert 4", 0, "--revive-keys")
	w.Ctl(t, "changes revert 1", 1, "changed the customer acme again")
	w.Ctl(t, "changes restore 2", 0, `customers.acme.plan: "gold" -> "free"`, "--revive-keys")
	w.Ctl(t, "changes revert 1", 0, "deleted    customer acme")
	w.Ctl(t, "changes revert 6", 0, "created    customer acme")
	w.KeyGets(t, 401, key)
	hasPlans(w, t, "acme", "free,gold,free,,free")
	w.Ctl(t, "changes revert 4 --revive-keys", 0, "saved as change 8")
	w.KeyGets(t, 200, key)

	// Taking back a policy leaves those alone who have signed up since.
	w.APIShows("PUT", "policies/strict", `{"limit": 1000}`, 201)
	w.Ctl(t, "customers create late --plan gold", 0)
	late := w.Output(t, "api-keys create --customer late")
	w.Ctl(t, "changes restore 9", 0, "nothing to restore", "--customers") // a mistake for revert 9
	w.Ctl(t, "changes restore 8", 0, "deleted    policy strict", "--customers")
	w.KeyGets(t, 200, late)
	if listed := w.Output(t, "changes --only config"); strings.Contains(listed, "api-key") || !strings.Contains(listed, "put policy") {
		t.Errorf("the changes of the configuration are\n%s", listed)
	}

	w.Ctl(t, "customers set acme --plan gold", 0)
	w.Ctl(t, "api-keys revoke "+key, 0)
	w.Ctl(t, "control restore backup.json", 0)
	w.KeyGets(t, 401, key, late)
	hasPlans(w, t, "acme", "free,gold,free,,free,gold,free")
	w.Stop()
	w = w.Again()
	w.KeyGets(t, 401, key)
}

// TestSecondImportOfKeys follows a move from Kong: a trial import, and a newer export on the day.
func TestSecondImportOfKeys(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	const kept, disabled, ended, dropped = "kept-0123456789abcdef", "disabled-0123456789abcdef", "ended-0123456789abcdef", "dropped-0123456789abcdef"
	save := func(rows ...string) {
		text := "id,username,key,is_active,good_till\n" + strings.Join(rows, "\n")
		harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "keys.csv"), []byte(text), 0o600))
	}
	const first = "1,O’Neill – Europe,Bearer " + kept + ",t,2099-03-01 10:00:00+05:30"
	save(first, "2,bolt,"+disabled+",t,", "3,bolt,"+ended+",t,", "4,bolt,"+dropped+",t,")
	w.Ctl(t, "api-keys import keys.csv --plan free", 1, `"good_till", and may restrict the keys`)
	const command = "api-keys import keys.csv --plan free --column good_till=expires"
	w.Ctl(t, command, 0, "new keys: 4", `ignored: "id"`, "Bearer")

	save(first, "2,bolt,"+disabled+",f,", "3,bolt,"+ended+",t,2020-01-31 00:00:00 UTC")
	w.Ctl(t, command, 0, "differences from what was stored: 3, applied: 0", "no: add --update", "no: add --revoke-missing")
	w.KeyGets(t, 200, kept, disabled, ended, dropped)
	w.Ctl(t, command+" --update --revoke-missing", 0, "applied: 3")
	w.KeyGets(t, 200, kept)
	w.KeyGets(t, 401, disabled, ended, dropped)

	save("2,bolt,"+disabled+",t,", "3,bolt,"+ended+",t,")
	w.Ctl(t, command+" --update", 0, "applied: 0", "no: add --extend")
	w.KeyGets(t, 401, disabled, ended)
	w.Ctl(t, command+" --extend", 0, "applied: 1")
	w.KeyGets(t, 401, disabled)
	w.KeyGets(t, 200, ended)
}

func TestImportOfKeys(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	const first, second = "kong-0123456789abcdef", "tyk-0123456789abcdef"
	table := "Customer;API Key;SHA-256;Plan\r\nauth0|1/2;" + first + ";;gold\r\nada@example.com;;" + strings.ToUpper(harness.KeyHashOf(second)) + ";\r\n;;;\r\n"
	save := func(text string) {
		wide := []byte{0xff, 0xfe}
		for _, b := range []byte(text) {
			wide = append(wide, b, 0)
		}
		harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "keys.csv"), wide, 0o600))
	}
	save(table + "bob;" + first + ";;free\r\neve;another-0123456789;;silver\r\n")
	w.Ctl(t, "api-keys import keys.csv", 1, "keys.csv:3:1: there is no customer", "keys.csv:5:1: line 2 lists the same key", "keys.csv:6:1: plan:")
	save(table)
	w.Ctl(t, "api-keys import keys.csv --plan free --dry-run", 0, "new keys: 2, new customers: 2")
	w.APIShows("GET", "customers", "", 200, `"total": 0`)
	w.Ctl(t, "api-keys import keys.csv --plan free", 0, "new keys: 2, new customers: 2")
	w.KeyGets(t, 200, first, second)
	w.Ctl(t, "customers list --limit 1", 0, "ada@example.com", `--after "ada@example.com"`)
	w.Ctl(t, "customers list --after ada@example.com", 0, "auth0|1/2  gold")
	w.APIShows("GET", "api-keys?search=ADA", "", 200, harness.KeyIDOf(second))

	w.Ctl(t, "api-keys revoke "+first, 0)
	w.Ctl(t, "customers set 'auth0|1/2' --plan free", 0)
	w.Ctl(t, "customers delete ada@example.com", 0)
	w.Ctl(t, "api-keys import keys.csv --plan free", 0, "new keys: 0, new customers: 0, existing keys: 2")
	w.KeyGets(t, 401, first, second)
	hasPlans(w, t, "'auth0|1/2'", "gold,free")
}

func TestRoleForSignUps(t *testing.T) {
	t.Parallel()
	tokens := `admin: {address: "@admin", tokens: [{name: shop, token: a-sign-up-token-1234, role: customers}, {name: eyes, token: a-viewer-token-12345}]}`
	w := harness.Start(t, strings.Replace(customersConfig, `admin: {address: "@admin"}`, tokens, 1), nil)
	const shop, eyes = "Authorization: Bearer a-sign-up-token-1234", "Authorization: Bearer a-viewer-token-12345"
	status := func(want int, token, method, path, body string) {
		t.Helper()
		if resp, text := harness.Fetch(t, method, w.AdminURL(path), body, token, "Content-Type: application/json"); resp.StatusCode != want {
			t.Errorf("%s %s with %s: %d %s, want %d", method, path, token, resp.StatusCode, text, want)
		}
	}
	status(403, eyes, "POST", "/api/v1/customers", `{"name": "acme", "plan": "free"}`)
	status(201, shop, "POST", "/api/v1/customers", `{"name": "acme", "plan": "free"}`)
	status(201, shop, "POST", "/api/v1/api-keys", `{"customer": "acme"}`)
	status(200, shop, "GET", "/api/v1/customers/acme", "")
	status(200, eyes, "GET", "/api/v1/api-keys", "")

	_, index := harness.Fetch(t, "GET", w.AdminURL("/"), "", eyes)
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
	w := harness.Start(t, customersConfig+"customers: []\n", nil)
	w.Ctl(t, "customers create acme --plan free", 0)
	stored := w.Output(t, "api-keys create --customer acme")
	w.Rewrite(t, "customers: []", fmt.Sprintf(
		"customers: [{name: acme, plan: gold, since: 2026-03-01, former_plans: [{plan: free, from: 2026-01-10}], keys: [{sha256: %q}]}]", harness.KeyHashOf(key)))
	w.APIShows("POST", "config/reload", "", 200)
	w.APIShows("GET", "status", "", 200, "All is well")
	hasPlans(w, t, "acme", "free,gold")
	w.Ctl(t, "customers set acme --plan free", 1, "is defined in the configuration file")
	w.Ctl(t, "customers delete acme", 0, "keeps the API keys")
	w.Ctl(t, "customers delete acme", 1, "is defined in the configuration file")
	w.KeyGets(t, 200, key, stored)

	w.Ctl(t, "api-keys revoke "+harness.KeyIDOf(key), 0)
	w.Ctl(t, "changes revert 4", 0, "--revive-keys")
	w.APIShows("POST", "config/reload", "", 200)
	w.KeyGets(t, 401, key)
	w.Ctl(t, "changes revert 4 --revive-keys", 0)
	w.KeyGets(t, 200, key)

	// An import revives no key that has expired in the file.
	const expired = "an-expired-key-0123456789"
	w.Rewrite(t, "keys: [", fmt.Sprintf("keys: [{sha256: %q, expires: 2026-01-01}, ", harness.KeyHashOf(expired)))
	w.APIShows("POST", "config/reload", "", 200)
	harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "keys.csv"), []byte("customer,key\nacme,"+expired), 0o600))
	w.Ctl(t, "api-keys import keys.csv", 0, "new keys: 0")
	w.KeyGets(t, 401, expired)

	for _, path := range []string{"config", "config/sources", "changes"} {
		if _, text := w.Admin("GET", "/api/v1/"+path, ""); strings.Contains(text, harness.KeyHashOf(key)[:16]) || !strings.Contains(text, harness.KeyIDOf(key)) {
			t.Errorf("%s must show a key's id, and not its hash: %s", path, text)
		}
	}

	// The stored key follows a customer that moves from the file to the store.
	w.Rewrite(t, "name: acme", "name: other")
	w.APIShows("POST", "config/reload", "", 200)
	w.APIShows("GET", "changes", "", 200, `"customers.other"`)
	w.KeyGets(t, 401, stored)
	harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "keys.csv"), []byte("customer,key\nacme,a-further-key-0123456789"), 0o600))
	w.Ctl(t, "api-keys import keys.csv --plan free", 0, "was removed from the configuration file: "+harness.KeyIDOf(stored))
	w.KeyGets(t, 200, stored)
}

func TestUnreadyWithoutTheKeys(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	w.Ctl(t, "customers create acme --plan free", 0)
	key := w.Output(t, "api-keys create --customer acme")
	w.Ctl(t, "control backup backup.json", 0)
	w.Stop()
	harness.NoError(t, os.Remove(w.DataFile("control.db")))
	w = w.AgainUnready("would refuse every stored API key", "weir control restore")
	w.KeyGets(t, 503, key)
	w.Ctl(t, "customers list", 1, "control.db is missing")
	w.Ctl(t, "customers create late --plan free", 1, "control.db is missing")
	w.Ctl(t, "control restore backup.json", 0, "repeat any later API key revocations")
	w.WaitReady()
	w.KeyGets(t, 200, key)

	w.Stop()
	harness.NoError(t, os.RemoveAll(filepath.Join(w.Dir, "data")))
	w.Rewrite(t, "plans:", fmt.Sprintf("control: {postgres: \"postgres://%s/weir\"}\nplans:", harness.FreeAddr(t)))
	w = w.AgainUnready("no copy of the control store")
	w.KeyGets(t, 503, key)
}

// The directory testdata/customers-1 has the first format of customers, keys, archived changes and last uses. write.sh made it.
func TestStoredCustomersOpen(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	harness.NoError(t, os.CopyFS(data, os.DirFS("testdata/customers-1/data")))
	w := harness.Start(t, strings.Replace(customersConfig, "data_dir: data", "data_dir: "+data, 1), nil)
	w.APIShows("GET", "api-keys/"+harness.KeyIDOf("a-working-key-0123456789"), "", 200, `"last_used"`, `"read"`)
	w.KeyGets(t, 200, "a-working-key-0123456789")
	w.KeyGets(t, 401, "a-revoked-key-0123456789")
	hasPlans(w, t, "acme", "free,gold")
	w.Ctl(t, "customers show acme", 0, "monthly=5000")
	w.Ctl(t, "changes revert 1", 0, "deleted    policy early")
}

func TestOlderControlFileIsReported(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	w.Output(t, "customers create acme --plan free")
	w.Stop()
	older, err := os.ReadFile(w.DataFile("control.db"))
	harness.NoError(t, err)
	w = w.Again()
	w.Output(t, "customers create later --plan gold")
	harness.Eventually(t, 5*time.Second, "the position is saved", func() bool {
		position, _ := os.ReadFile(w.DataFile("control-position"))
		return strings.Contains(string(position), `"revision":2`)
	})
	w.Stop()
	harness.NoError(t, os.WriteFile(w.DataFile("control.db"), older, 0o600))
	w = w.Again()
	w.AwaitStatus("control.db is out of date", true)
}

func TestWhatKeepsACustomerFromItsLimitsShows(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig, nil)
	w.Output(t, "customers create acme --plan free --limit monthly=7")
	w.Output(t, "block customer=acme --for 1h")
	w.Ctl(t, "customers show acme", 0, "customer=acme is blocked")
	w.WriteConfig(strings.ReplaceAll(customersConfig, "monthly", "renamed"))
	w.Output(t, "reload")
	w.AwaitLog("there is no policy monthly, so the custom limits of acme have no effect")
	w.Ctl(t, "customers show acme", 0, "a custom limit has no effect")
	w.AwaitStatus("custom limits", false)
	w.Stop()
	w.Again().AwaitLog("there is no policy monthly, so the custom limits of acme have no effect")
}
