package operations

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const reachConfig = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@bind", join: [@seeds]}
routes: [{name: all, respond: {body: ok}, auth: {require: [key]}}]
`

const noSharedStore = "the cluster has no shared control store"

func TestChangeReachesTheFleetOrFails(t *testing.T) {
	t.Parallel()
	first := harness.Start(t, reachConfig, map[string]string{"node": "first", "seeds": ""})
	harness.NoError(t, os.WriteFile(filepath.Join(first.Dir, "keys.csv"), []byte("customer,key\nacme,"+fixtures.AcmeKey+"\n"), 0o600))
	harness.NoError(t, os.WriteFile(filepath.Join(first.Dir, "p.yaml"), []byte("{name: p, limit: 100, window: 1m}"), 0o600))
	first.Ctl(t, "api-keys import keys.csv", 0) // It has no join and no peer yet.
	first.Ctl(t, "control backup backup.json", 0)

	second := harness.Start(t, reachConfig, map[string]string{"node": "second", "seeds": `"` + first.Addr("bind") + `"`})
	second.Ctl(t, "block ip=192.0.2.1", 1, noSharedStore)
	harness.Eventually(t, time.Minute, "the first gateway knows the second", func() bool {
		_, members := first.Admin("GET", "/api/v1/cluster", "")
		return strings.Contains(members, `"second"`)
	})
	for _, command := range []string{
		"api-keys import keys.csv", // It changes nothing here, but the other gateway lacks the key.
		"policies apply -f p.yaml --dry-run", "policies apply -f p.yaml", "policies delete p",
		"block ip=192.0.2.1", "changes revert 2", "customers create bolt", "control restore backup.json",
	} {
		first.Ctl(t, command, 1, noSharedStore, "`control`", "--local", "local=true")
	}
	first.KeyGets(t, 200, fixtures.AcmeKey)
	first.Ctl(t, "reload", 0)

	first.APIShows("POST", "api-keys/"+harness.KeyIDOf(fixtures.AcmeKey)+"/revoke?local=false", "", 409, "urn:weir:problem:reach")
	first.KeyGets(t, 200, fixtures.AcmeKey)
	first.Ctl(t, "api-keys revoke "+fixtures.AcmeKey+" --local", 0)
	first.KeyGets(t, 401, fixtures.AcmeKey)
	for _, command := range []string{"policies apply -f p.yaml", "policies delete p", "block ip=192.0.2.1", "control restore backup.json"} {
		first.Ctl(t, command+" --local", 0)
	}
	first.Ctl(t, "customers create bolt", 1, noSharedStore) // The flag holds for one call.
}

func TestLocalChangeIsRefusedByASharedStore(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, reachConfig+"control: {members: [only]}\n", map[string]string{"node": "only", "seeds": ""})
	w.Ctl(t, "block ip=192.0.2.1 --local", 1, "a change cannot apply to it alone")
}

// A new write fails this test until it is declared with Stores, or listed here.
func TestEveryWriteDeclaresItsReach(t *testing.T) {
	t.Parallel()
	storesNothing := []string{
		"post /api/v1/config/reload", "post /api/v1/control/accept", "delete /api/v1/cache", "delete /api/v1/keys/{key}",
		"delete /api/v1/penalties/{key}", "post /api/v1/events/set-aside/resend", "delete /api/v1/events/set-aside",
		"post /api/v1/usage/gaps/accept", "post /api/v1/usage/import", "post /api/v1/invoice/close",
	}
	w := harness.Start(t, reachConfig, map[string]string{"node": "only", "seeds": ""})
	type parameter struct{ Name string }
	var document struct {
		Paths map[string]map[string]struct{ Parameters []parameter }
	}
	_, text := w.Admin("GET", "/api/v1/openapi.json", "")
	harness.NoError(t, json.Unmarshal([]byte(text), &document))
	writes := 0
	for path, operations := range document.Paths {
		for method, operation := range operations {
			if !slices.Contains(operation.Parameters, parameter{"note"}) {
				continue
			}
			writes++
			want := !slices.Contains(storesNothing, method+" "+path)
			if got := slices.Contains(operation.Parameters, parameter{"local"}); got != want {
				t.Errorf("%s %s: takes local: %t, want %t", method, path, got, want)
			}
		}
	}
	if writes <= len(storesNothing) {
		t.Errorf("the document has %d writes, want more than %d", writes, len(storesNothing))
	}
}
