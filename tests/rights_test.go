package tests

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const loginSecret = "0123456789abcdef0123456789abcdef"

// loginConfig has a route that takes API keys and JWTs.
var loginConfig = strings.Replace(customersConfig, "require: [key]", "require: [key, jwt]", 1) +
	`auth: {issuers: [{name: login, issuer: "https://login.test", audience: api, secret: ` + loginSecret + "}]}\n"

// loginsGet checks the status of requests with the customers' JWTs.
func (w *weir) loginsGet(t *testing.T, status int, customers ...string) {
	t.Helper()
	for _, name := range customers {
		claims := map[string]any{"iss": "https://login.test", "aud": "api", "sub": name, "exp": time.Now().Add(time.Hour).Unix()}
		w.send(t, "GET", "/", "Authorization: Bearer "+signerHS(loginSecret).token(t, claims)).has(fmt.Sprint("status ", status))
	}
}

func TestNoWayBackLetsInUnasked(t *testing.T) {
	t.Parallel()
	w := startWeir(t, loginConfig, nil)
	for _, name := range []string{"acme", "late", "gone"} {
		w.output(t, "customers create --plan free "+name)
	}
	leaked := w.output(t, "api-keys create --customer acme --expires 2127-02-01") // change 4
	w.output(t, "control backup backup.json")
	w.output(t, "customers suspend late")
	w.output(t, "customers delete gone")
	w.ctl(t, "api-keys rotate "+leaked, 0, "is valid until 2127-02-01")
	allStaySo := func() {
		t.Helper()
		w.ctl(t, "api-keys list --search "+leaked, 0, "replaced by")
		w.loginsGet(t, 403, "late", "gone")
	}
	w.ctl(t, "changes restore 4", 0, "remain inactive (gone, late): pass --revive-customers", "remain inactive ("+keyIDOf(leaked)+"): pass --revive-keys")
	allStaySo()
	w.ctl(t, "changes restore 4 --revive-customers --dry-run", 0, "restores access for: the customer gone, the customer late")

	w.output(t, "block ip=203.0.113.7")
	w.ctl(t, "control restore backup.json", 0, "restores access for: ip=203.0.113.7",
		"still apply to the customer gone, the customer late, the key "+keyIDOf(leaked)+" of acme: weir changes revert 5 --revive-keys",
		"restores access for all of them, and removes the keys that the rotations created (")
	w.stop()
	w = w.again()
	allStaySo()
	w.loginsGet(t, 200, "acme", "stranger")

	// The restore's advice works, and so does creating a customer again.
	w.ctl(t, "changes revert 5 --revive-keys", 0, "restores access for: the customer gone")
	w.loginsGet(t, 200, "late", "gone")
	w.output(t, "customers delete gone")
	w.loginsGet(t, 403, "gone")
	w.output(t, "customers create gone --plan free")
	w.loginsGet(t, 200, "gone")
}

func TestRestoreNamesEarlierPlans(t *testing.T) {
	t.Parallel()
	w := startWeir(t, strings.Replace(loginConfig, "{name: free}", "{name: free}, {name: platinum}", 1), nil)
	for _, name := range []string{"again", "down", "late"} {
		w.output(t, "customers create --plan platinum "+name)
	}
	key := w.output(t, "api-keys create --customer down") // change 4
	w.output(t, "control backup backup.json")
	w.output(t, "customers set down --plan free")
	w.output(t, "customers delete again")
	w.output(t, "customers create again --plan free")
	w.output(t, "customers suspend late")
	w.ctl(t, "control restore backup.json", 0, "changes the plan of again from free to platinum, down from free to platinum.",
		"warning: suspensions and deletions still apply to the customer late: weir changes revert 5 restores access for all of them\n")

	w.output(t, "customers resume late")
	w.output(t, "api-keys revoke "+key)
	w.ctl(t, "control restore backup.json", 0, "warning: revocations and rotations still apply to the key "+keyIDOf(key)+" of down: ",
		" --revive-keys restores access for all of them\n")
}

func TestSuccessOfACommandMeansItsEffect(t *testing.T) {
	t.Parallel()
	w := startWeir(t, customersConfig+`cluster: {enabled: true, bind: "@gossip"}`, nil)
	noError(t, os.WriteFile(filepath.Join(w.dir, "keys.csv"), []byte("customer,key\nacme,"+acmeKey+"\nbolt,NULL\n"), 0o600))
	w.ctl(t, "api-keys import keys.csv --plan free", 0, "new keys: 1, new customers: 2")
	w.keyGets(t, 401, "NULL")

	w.ctl(t, "block 'path=/export/*'", 0)
	w.send(t, "GET", "/Export;v=1/all/", "X-Api-Key: "+acmeKey).has("status 403")
	w.send(t, "GET", "/exports", "X-Api-Key: "+acmeKey).has("status 200")
	w.ctl(t, "block 'path=/export*'", 1, "use one such as /export/*")
	w.ctl(t, "block 'customer=ac*'", 0, "only for paths and hosts")
	w.ctl(t, "block route=nope", 0, "file has no such route")
	w.ctl(t, "unblock path=/export/all", 1, "the block on /export/* covers it")
	w.ctl(t, "customers suspend bolt", 0)

	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"ok":true}`)
	}))
	defer application.Close()
	for _, address := range []string{application.URL, w.addr("web")} {
		for _, command := range []string{"api-keys revoke " + acmeKey, "customers delete acme", "reload", "status"} {
			terminal{t, w.dir, w.in}.run("weir "+command+" --admin "+address, 1, "is not the admin address of a weir gateway")
		}
	}
	w.keyGets(t, 200, acmeKey)
	w.ctl(t, "api-keys revoke "+acmeKey, 0)
	w.apiShows("POST", "api-keys/"+keyIDOf(acmeKey)+"/revoke", "", 200)

	w.rewrite(t, "{name: free}, ", "")
	w.ctl(t, "reload", 0, `the plan "free" is not in the configuration file, so requests from 2 customers (acme, bolt)`)
	w.ctl(t, "status", 0, `the plan "free" is not in the configuration file, so requests from 2 customers (acme, bolt)`)
}
