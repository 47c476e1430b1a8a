package tests

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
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
	first := startWeir(t, reachConfig, map[string]string{"node": "first", "seeds": ""})
	noError(t, os.WriteFile(filepath.Join(first.dir, "keys.csv"), []byte("customer,key\nacme,"+acmeKey+"\n"), 0o600))
	noError(t, os.WriteFile(filepath.Join(first.dir, "p.yaml"), []byte("{name: p, limit: 100, window: 1m}"), 0o600))
	first.ctl(t, "api-keys import keys.csv", 0) // It has no join and no peer yet.
	first.ctl(t, "control backup backup.json", 0)

	second := startWeir(t, reachConfig, map[string]string{"node": "second", "seeds": `"` + first.addr("bind") + `"`})
	second.ctl(t, "block ip=192.0.2.1", 1, noSharedStore)
	eventually(t, time.Minute, "the first gateway knows the second", func() bool {
		_, members := first.admin("GET", "/api/v1/cluster", "")
		return strings.Contains(members, `"second"`)
	})
	for _, command := range []string{
		"api-keys import keys.csv", // It changes nothing here, but the other gateway lacks the key.
		"policies apply -f p.yaml --dry-run", "policies apply -f p.yaml", "policies delete p",
		"block ip=192.0.2.1", "changes revert 2", "customers create bolt", "control restore backup.json",
	} {
		first.ctl(t, command, 1, noSharedStore, "`control`", "--local", "local=true")
	}
	first.keyGets(t, 200, acmeKey)
	first.ctl(t, "reload", 0)

	first.apiShows("POST", "api-keys/"+keyIDOf(acmeKey)+"/revoke?local=false", "", 409, "urn:weir:problem:reach")
	first.keyGets(t, 200, acmeKey)
	first.ctl(t, "api-keys revoke "+acmeKey+" --local", 0)
	first.keyGets(t, 401, acmeKey)
	for _, command := range []string{"policies apply -f p.yaml", "policies delete p", "block ip=192.0.2.1", "control restore backup.json"} {
		first.ctl(t, command+" --local", 0)
	}
	first.ctl(t, "customers create bolt", 1, noSharedStore) // The flag holds for one call.
}

func TestLocalChangeIsRefusedByASharedStore(t *testing.T) {
	t.Parallel()
	w := startWeir(t, reachConfig+"control: {members: [only]}\n", map[string]string{"node": "only", "seeds": ""})
	w.ctl(t, "block ip=192.0.2.1 --local", 1, "a change cannot apply to it alone")
}

// A new write fails this test until it is declared with Stores, or listed here.
func TestEveryWriteDeclaresItsReach(t *testing.T) {
	t.Parallel()
	storesNothing := []string{
		"post /api/v1/config/reload", "post /api/v1/control/accept", "delete /api/v1/cache", "delete /api/v1/keys/{key}",
		"delete /api/v1/penalties/{key}", "post /api/v1/events/set-aside/resend", "delete /api/v1/events/set-aside",
		"post /api/v1/usage/gaps/accept", "post /api/v1/usage/import", "post /api/v1/invoice/close",
	}
	w := startWeir(t, reachConfig, map[string]string{"node": "only", "seeds": ""})
	type parameter struct{ Name string }
	var document struct {
		Paths map[string]map[string]struct{ Parameters []parameter }
	}
	_, text := w.admin("GET", "/api/v1/openapi.json", "")
	noError(t, json.Unmarshal([]byte(text), &document))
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
