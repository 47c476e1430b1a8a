package tests

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/base/need"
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
	w := startWeir(t, operatedConfig, nil)
	w.api("PUT", "/api/v1/policies/kept", `{"limit": 5}`, 201)
	w.ctl(t, "control status", 0, "file", "revision  1", "never")
	w.ctl(t, "control backup good.json", 0, "saved revision 1")
	w.api("PUT", "/api/v1/policies/dropped", `{"limit": 5}`, 201)

	terminal{t: t, dir: w.dir}.run(`: >empty; echo >blank; printf '\xef\xbb\xbf' >bom; echo '{}' >other; head -c 90 good.json >cut; iconv -t UTF-16 good.json >wide`, 0)
	for _, bad := range []string{"empty", "blank", "bom", "other", "cut"} {
		w.ctl(t, "control restore "+bad, 1, "backup")
	}
	w.ctl(t, "control accept", 1, "healthy")
	w.ctl(t, "control restore --force", 1, "healthy")
	w.ctl(t, "control restore - --note drill <wide", 0, "revision 3", "1 in total", "control-2.json")
	w.api("GET", "/api/v1/policies/dropped", "", 404)
	w.kill()
	w = w.again()
	w.api("GET", "/api/v1/policies/kept", "", 200)
	w.ctl(t, "control backup", 0, "drill")

	w.rewrite(t, "control: {}", "control: {history: 50}")
	w.ctl(t, "reload", 0, "after a gateway restart")
	w.rewrite(t, "history: 50", `postgres: "postgres://127.0.0.1:x/weir"`)
	terminal{t: t, dir: w.dir}.run("weir validate", 1, "config.yaml:6", "control.postgres")
	w.rewrite(t, "127.0.0.1:x", freeAddr(t))
	w.ctl(t, "reload", 1, "requires a gateway restart")
}

// A store that accepts connections and never answers delays neither the start nor the stop for long.
func TestControlHangingStore(t *testing.T) {
	t.Parallel()
	for backend, form := range map[string]string{"etcd": `{etcd: ["http://%s"]}`, "postgres": `{postgres: "postgres://%s/weir"}`} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			ln := listenFree(t)
			defer ln.Close()
			w := startWeir(t, strings.Replace(operatedConfig, "{}", fmt.Sprintf(form, ln.Addr()), 1), nil)
			w.ctl(t, "control backup", 1, "unavailable")
			w.stop()
			if !strings.Contains(w.log.String(), "only the configuration file applies") {
				t.Error("the gateway did not warn")
			}
		})
	}
}

// A cluster whose gateways have their own changes moves to Raft. Then a policy does not fit one gateway's file.
func TestLongControlMoveAndMisfit(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startControlFleet(t, nil, "{}")
	f.nodes[0].api("PUT", "/api/v1/policies/p-a?local=true", policyOnRoute("all"), 201)
	f.nodes[1].api("PUT", "/api/v1/policies/p-other?local=true", policyOnRoute("all"), 201)
	f.nodes[0].ctl(t, "control status", 0, "separate (file)")
	for i, w := range f.nodes {
		f.kill(i)
		w.rewrite(t, "control: {}", "control: "+raftMembers)
		f.start(i)
	}
	f.await("rewound", 0, 1, 2)
	f.nodes[0].ctl(t, "control restore", 1, "node-1", "--force")
	f.nodes[0].ctl(t, "control restore --force", 0)
	f.agree()
	f.has("a")

	odd := f.nodes[2]
	odd.rewrite(t, "name: counted", "name: renamed")
	odd.ctl(t, "reload", 0)
	f.nodes[0].api("PUT", "/api/v1/policies/p-a", `{"dimensions": ["counted"], "when": "counted != ''", "limit": 7}`, 200)
	f.create(0, "b")
	f.agree()
	f.has("a", "b")
	f.nodes[0].ctl(t, "control status", 0, "node-2: policy/p-a", "counted")
	odd.ctl(t, "status", 0, "policy/p-a")
	inForce := func(policy string, misfits float64) {
		t.Helper()
		answer, _, _ := odd.api("GET", "/api/v1/policies/p-a", "", 200)
		holds(t, answer, policy)
		if got := odd.metric("weir_control_misfit", `key="policy/p-a"`); got != misfits {
			t.Errorf("weir_control_misfit is %v, want %v", got, misfits)
		}
	}
	inForce(`{"limit": 1}`, 1)
	odd.rewrite(t, "name: renamed", "name: counted")
	odd.ctl(t, "reload", 0)
	inForce(`{"limit": 7}`, 0)

	// The members follow a reload.
	for _, w := range f.nodes {
		w.rewrite(t, raftMembers, "{members: [node-2]}")
		w.ctl(t, "reload", 0)
	}
	f.until(controlPatience, "node-2 is the only member", func() bool {
		answer, _, _ := odd.api("GET", "/api/v1/control?local=true", "", 200)
		return fmt.Sprint(answer["members"]) == "[node-2]"
	})
	f.create(0, "c")
	f.kill(0, 1)
	f.create(2, "d")
}
