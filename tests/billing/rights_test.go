package billing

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

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const loginSecret = "0123456789abcdef0123456789abcdef"

// loginConfig has a route that takes API keys and JWTs.
var loginConfig = strings.Replace(customersConfig, "require: [key]", "require: [key, jwt]", 1) +
	`auth: {issuers: [{name: login, issuer: "https://login.test", audience: api, secret: ` + loginSecret + "}]}\n"

// loginsGet checks the status of requests with the customers' JWTs.
func loginsGet(w *harness.Weir, t *testing.T, status int, customers ...string) {
	t.Helper()
	for _, name := range customers {
		claims := map[string]any{"iss": "https://login.test", "aud": "api", "sub": name, "exp": time.Now().Add(time.Hour).Unix()}
		w.Send(t, "GET", "/", "Authorization: Bearer "+fixtures.SignerHS(loginSecret).Token(t, claims)).Has(fmt.Sprint("status ", status))
	}
}

func TestNoWayBackLetsInUnasked(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, loginConfig, nil)
	for _, name := range []string{"acme", "late", "gone"} {
		w.Output(t, "customers create --plan free "+name)
	}
	leaked := w.Output(t, "api-keys create --customer acme --expires 2127-02-01") // change 4
	w.Output(t, "control backup backup.json")
	w.Output(t, "customers suspend late")
	w.Output(t, "customers delete gone")
	w.Ctl(t, "api-keys rotate "+leaked, 0, "is valid until 2127-02-01")
	allStaySo := func() {
		t.Helper()
		w.Ctl(t, "api-keys list --search "+leaked, 0, "replaced by")
		loginsGet(w, t, 403, "late", "gone")
	}
	w.Ctl(t, "changes restore 4", 0, "remain inactive (gone, late): pass --revive-customers", "remain inactive ("+harness.KeyIDOf(leaked)+"): pass --revive-keys")
	allStaySo()
	w.Ctl(t, "changes restore 4 --revive-customers --dry-run", 0, "restores access for: the customer gone, the customer late")

	w.Output(t, "block ip=203.0.113.7")
	w.Ctl(t, "control restore backup.json", 0, "restores access for: ip=203.0.113.7",
		"still apply to the customer gone, the customer late, the key "+harness.KeyIDOf(leaked)+" of acme: weir changes revert 5 --revive-keys",
		"restores access for all of them, and removes the keys that the rotations created (")
	w.Stop()
	w = w.Again()
	allStaySo()
	loginsGet(w, t, 200, "acme", "stranger")

	// The restore's advice works, and so does creating a customer again.
	w.Ctl(t, "changes revert 5 --revive-keys", 0, "restores access for: the customer gone")
	loginsGet(w, t, 200, "late", "gone")
	w.Output(t, "customers delete gone")
	loginsGet(w, t, 403, "gone")
	w.Output(t, "customers create gone --plan free")
	loginsGet(w, t, 200, "gone")
}

func TestRestoreNamesEarlierPlans(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(loginConfig, "{name: free}", "{name: free}, {name: platinum}", 1), nil)
	for _, name := range []string{"again", "down", "late"} {
		w.Output(t, "customers create --plan platinum "+name)
	}
	key := w.Output(t, "api-keys create --customer down") // change 4
	w.Output(t, "control backup backup.json")
	w.Output(t, "customers set down --plan free")
	w.Output(t, "customers delete again")
	w.Output(t, "customers create again --plan free")
	w.Output(t, "customers suspend late")
	w.Ctl(t, "control restore backup.json", 0, "changes the plan of again from free to platinum, down from free to platinum.",
		"warning: suspensions and deletions still apply to the customer late: weir changes revert 5 restores access for all of them\n")

	w.Output(t, "customers resume late")
	w.Output(t, "api-keys revoke "+key)
	w.Ctl(t, "control restore backup.json", 0, "warning: revocations and rotations still apply to the key "+harness.KeyIDOf(key)+" of down: ",
		" --revive-keys restores access for all of them\n")
}

func TestSuccessOfACommandMeansItsEffect(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, customersConfig+`cluster: {enabled: true, bind: "@gossip"}`, nil)
	harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "keys.csv"), []byte("customer,key\nacme,"+fixtures.AcmeKey+"\nbolt,NULL\n"), 0o600))
	w.Ctl(t, "api-keys import keys.csv --plan free", 0, "new keys: 1, new customers: 2")
	w.KeyGets(t, 401, "NULL")

	w.Ctl(t, "block 'path=/export/*'", 0)
	w.Send(t, "GET", "/Export;v=1/all/", "X-Api-Key: "+fixtures.AcmeKey).Has("status 403")
	w.Send(t, "GET", "/exports", "X-Api-Key: "+fixtures.AcmeKey).Has("status 200")
	w.Ctl(t, "block 'path=/export*'", 1, "use one such as /export/*")
	w.Ctl(t, "block 'customer=ac*'", 0, "only for paths and hosts")
	w.Ctl(t, "block route=nope", 0, "file has no such route")
	w.Ctl(t, "unblock path=/export/all", 1, "the block on /export/* covers it")
	w.Ctl(t, "customers suspend bolt", 0)

	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"ok":true}`)
	}))
	defer application.Close()
	for _, address := range []string{application.URL, w.Addr("web")} {
		for _, command := range []string{"api-keys revoke " + fixtures.AcmeKey, "customers delete acme", "reload", "status"} {
			harness.Terminal{T: t, Dir: w.Dir, In: w.In}.Run("weir "+command+" --admin "+address, 1, "is not the admin address of a weir gateway")
		}
	}
	w.KeyGets(t, 200, fixtures.AcmeKey)
	w.Ctl(t, "api-keys revoke "+fixtures.AcmeKey, 0)
	w.APIShows("POST", "api-keys/"+harness.KeyIDOf(fixtures.AcmeKey)+"/revoke", "", 200)

	w.Rewrite(t, "{name: free}, ", "")
	w.Ctl(t, "reload", 0, `the plan "free" is not in the configuration file, so requests from 2 customers (acme, bolt)`)
	w.Ctl(t, "status", 0, `the plan "free" is not in the configuration file, so requests from 2 customers (acme, bolt)`)
}
