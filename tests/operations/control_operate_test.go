package operations

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const operatedConfig = `
node: {name: solo, data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
control: {}
`

func TestControlBackup(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, operatedConfig, nil)
	w.API("PUT", "/api/v1/policies/kept", `{"limit": 5}`, 201)
	w.Ctl(t, "control status", 0, "file", "revision  1", "never")
	w.Ctl(t, "control backup good.json", 0, "saved revision 1")
	w.API("PUT", "/api/v1/policies/dropped", `{"limit": 5}`, 201)

	harness.Terminal{T: t, Dir: w.Dir}.Run(`: >empty; echo >blank; printf '\xef\xbb\xbf' >bom; echo '{}' >other; head -c 90 good.json >cut; iconv -t UTF-16 good.json >wide`, 0)
	for _, bad := range []string{"empty", "blank", "bom", "other", "cut"} {
		w.Ctl(t, "control restore "+bad, 1, "backup")
	}
	w.Ctl(t, "control accept", 1, "healthy")
	w.Ctl(t, "control restore --force", 1, "healthy")
	w.Ctl(t, "control restore - --note drill <wide", 0, "revision 3", "1 in total", "control-2.json")
	w.API("GET", "/api/v1/policies/dropped", "", 404)
	w.Kill()
	w = w.Again()
	w.API("GET", "/api/v1/policies/kept", "", 200)
	w.Ctl(t, "control backup", 0, "drill")

	w.Rewrite(t, "control: {}", "control: {history: 50}")
	w.Ctl(t, "reload", 0, "after a gateway restart")
	w.Rewrite(t, "history: 50", `postgres: "postgres://127.0.0.1:x/weir"`)
	harness.Terminal{T: t, Dir: w.Dir}.Run("weir validate", 1, "config.yaml:6", "control.postgres")
	w.Rewrite(t, "127.0.0.1:x", harness.FreeAddr(t))
	w.Ctl(t, "reload", 1, "requires a gateway restart")
}

// A store that accepts connections and never answers delays neither the start nor the stop for long.
func TestControlHangingStore(t *testing.T) {
	t.Parallel()
	for backend, form := range map[string]string{"etcd": `{etcd: ["http://%s"]}`, "postgres": `{postgres: "postgres://%s/weir"}`} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			ln := harness.ListenFree(t)
			defer ln.Close()
			w := harness.Start(t, strings.Replace(operatedConfig, "{}", fmt.Sprintf(form, ln.Addr()), 1), nil)
			w.Ctl(t, "control backup", 1, "unavailable")
			w.Stop()
			if !strings.Contains(w.Log.String(), "only the configuration file applies") {
				t.Error("the gateway did not warn")
			}
		})
	}
}

// A cluster whose gateways have their own changes moves to Raft. Then a policy does not fit one gateway's file.
func TestLongControlMoveAndMisfit(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := harness.StartControlFleet(t, nil, "{}")
	f.Nodes[0].API("PUT", "/api/v1/policies/p-a?local=true", harness.PolicyOnRoute("all"), 201)
	f.Nodes[1].API("PUT", "/api/v1/policies/p-other?local=true", harness.PolicyOnRoute("all"), 201)
	f.Nodes[0].Ctl(t, "control status", 0, "separate (file)")
	for i, w := range f.Nodes {
		f.Kill(i)
		w.Rewrite(t, "control: {}", "control: "+harness.RaftMembers)
		f.Start(i)
	}
	f.Await("rewound", 0, 1, 2)
	f.Nodes[0].Ctl(t, "control restore", 1, "node-1", "--force")
	f.Nodes[0].Ctl(t, "control restore --force", 0)
	f.Agree()
	f.Has("a")

	odd := f.Nodes[2]
	odd.Rewrite(t, "name: counted", "name: renamed")
	odd.Ctl(t, "reload", 0)
	f.Nodes[0].API("PUT", "/api/v1/policies/p-a", `{"dimensions": ["counted"], "when": "counted != ''", "limit": 7}`, 200)
	f.Create(0, "b")
	f.Agree()
	f.Has("a", "b")
	f.Nodes[0].Ctl(t, "control status", 0, "node-2: policy/p-a", "counted")
	odd.Ctl(t, "status", 0, "policy/p-a")
	inForce := func(policy string, misfits float64) {
		t.Helper()
		answer, _, _ := odd.API("GET", "/api/v1/policies/p-a", "", 200)
		harness.Holds(t, answer, policy)
		if got := odd.Metric("weir_control_misfit", `key="policy/p-a"`); got != misfits {
			t.Errorf("weir_control_misfit is %v, want %v", got, misfits)
		}
	}
	inForce(`{"limit": 1}`, 1)
	odd.Rewrite(t, "name: renamed", "name: counted")
	odd.Ctl(t, "reload", 0)
	inForce(`{"limit": 7}`, 0)

	// The members follow a reload.
	for _, w := range f.Nodes {
		w.Rewrite(t, harness.RaftMembers, "{members: [node-2]}")
		w.Ctl(t, "reload", 0)
	}
	f.Until(harness.ControlPatience, "node-2 is the only member", func() bool {
		answer, _, _ := odd.API("GET", "/api/v1/control?local=true", "", 200)
		return fmt.Sprint(answer["members"]) == "[node-2]"
	})
	f.Create(0, "c")
	f.Kill(0, 1)
	f.Create(2, "d")
}
