package overlay

import (
	"encoding/json"
	"strings"
	"testing"

	"weir/internal/config/lint"
	"weir/internal/control/seal"
)

func TestStoredTextIsCanonical(t *testing.T) {
	a := start(t, plain)
	a.do(put("p", "name: p # private\r\nwhen: host == '${HOME}' && 1 < 2\r\n<<: {limit: 1, window: 1m}\r\nlimit: 5"))
	equal(t, a.State.Get("policy/p").Value, `{"limit":5,"when":"host == '${HOME}' && 1 < 2","window":"1m"}`)
	view, _ := json.Marshal(a.List(Policy)[0].View)
	equal(t, a.do(put("p", string(view))).Items, "[{policy p unchanged}]")
	a.refuses(put("p", ""), "empty")
}

func TestBatch(t *testing.T) {
	a := start(t, "switches: [{name: s}]")
	a.do(put("old", "limit: 1"))
	child, parent := File{"c.yaml", "{name: c, parent: p}"}, File{"p.yaml", "{name: p, limit: 2}"}
	a.refuses(apply(Batch{Policies: []File{child}}), "c.yaml:1:19: parent")
	for _, want := range []string{"x.yaml:1:", "y.yaml:1:", "z.yaml:1:", "c.yaml:1:"} {
		a.refuses(apply(Batch{Policies: []File{{"x.yaml", "limit: 1"}, {"y.yaml", "["}, {"z.yaml", "{name: '', limit: 1}"}, child}}), want)
	}
	a.refuses(apply(Batch{Policies: []File{parent, parent}}), "also in p.yaml")
	p := a.do(apply(Batch{Policies: []File{child, parent}, Prune: true, Backpressure: []byte(`{"load_threshold":0.5}`),
		Switches: map[string]json.RawMessage{"s": []byte(`{"state":"off"}`)}}))
	equal(t, p.Diff, "[{backpressure.load_threshold 0.8 0.5} {policies.c.parent <nil> p} {policies.old.limit 1 <nil>} {policies.p.limit <nil> 2} {switches.s.state on off} {backpressure.enabled false true}]")
	settings, _ := a.Settings()
	for _, value := range []string{"backpressure.load_threshold 0.5", "policies[1].limit 2", "switches[0].state off"} {
		contains(t, settings, value+" store, change 2 by ops")
	}
	a.do(revert(2))
	a.has("old=1")
	equal(t, []any{a.Conf.Backpressure, a.Conf.Switches[0].State}, "[<nil> on]")
}

func TestDrains(t *testing.T) {
	a := start(t, plain)
	f := func(address string, drained bool, want string) {
		t.Helper()
		a.do(apply(Batch{Drains: []Draining{{"api", address, &drained}}}))
		equal(t, a.Conf.Drains["api"], want)
	}
	a.write("edit", map[string]string{"drain/api/gone:1": "true"})
	f("gone:1", false, "map[]")
	a.refuses(apply(Batch{Drains: []Draining{{"api", "gone:1", nil}}}), "not found")
	f("a:1", true, "map[a:1:true]")
	f("host:1", true, "map[host:1:true]")
	f("a:1", false, "map[a:1:false host:1:true]")
	f("host:1", false, "map[]")
}

func TestHistory(t *testing.T) {
	a, j := start(t, plain), new(Journal)
	a.do(put("p", "limit: 1"))
	etag := a.List(Policy)[0].ETag()
	j.Add(a.Layer, Change{Action: "reload"})
	a.do(put("p", "limit: 2"))
	a.do(put("q", "limit: 3"))
	a.refuses(func(d *Draft) error { return d.Require(Policy, "p", etag) }, "change 2 by ops")
	a.refuses(func(d *Draft) error { return d.RequireRevision("2") }, "at revision 3")
	a.refuses(revert(1), "again in change 2")
	a.refuses(restore(9), "no change 9")
	a.do(revert(2))
	a.has("p=1 q=3")
	a.do(restore(2))
	a.has("p=2")
	for before, want := range map[uint64]string{0: "[5 4 3]", 3: "[2 0 1]", 1: "[]"} {
		var ids []uint64
		for _, c := range j.Changes(a.Layer, 3, before) {
			ids = append(ids, c.ID)
		}
		equal(t, ids, want)
	}
}

func TestSecretsFollowTheKeys(t *testing.T) {
	shared := func(letters ...string) string {
		for i, letter := range letters {
			letters[i] = strings.Repeat(letter, 42) + "A="
		}
		return "control: {etcd: ['http://127.0.0.1:1'], seal_keys: [" + strings.Join(letters, ", ") + "]}"
	}
	const text = `{limit: 1, when: "key == 'hunter2'"}`
	a := start(t, plain)
	p := a.do(put("p", text))
	equal(t, p.Diff[1], "{policies.p.when <nil> [redacted]}")
	equal(t, seal.Sealed(a.State.Get("policy/p").Value) && a.NeedsSecret(p.Values), "true")
	a.peer(shared()).has("p=1")
	a.peer(shared()).refuses(put("q", text), "control.seal_keys")

	for _, keys := range []string{shared("a"), shared("b", "a")} {
		a = a.peer(keys)
		a.write(ResealAction, a.Reseal(a.State))
		equal(t, a.Reseal(a.State), "map[]")
	}
	_, err := a.Rebase(file(t, shared("c")), nil)
	contains(t, err, "a key that this gateway does not have")
	a = a.peer(shared("b"))
	equal(t, a.do(restore(2)).Items, "[]")
	a.has("p=1")

	// A rotation is no conflict for a revert, even once the old key is gone.
	a.do(put("q", text))
	a.do(put("p", strings.Replace(text, "1", "2", 1)))
	a.write(ResealAction, a.peer(shared("c", "b")).Reseal(a.State))
	a = a.peer(shared("c"))
	a.refuses(revert(1), "again in change 5")
	a.do(revert(4))
	a.has("p=2")
}

func TestDiffFiles(t *testing.T) {
	old := file(t, `policies: [{name: gone, limit: 1}, {name: p, limit: 1, burst: 5, when: "key == 'a'"}]`)
	conf := file(t, "node: {zone: z}\n"+`policies: [{name: p, limit: 2, burst: 5, when: "key == 'b'"}, {name: new, limit: 1}]`)
	equal(t, DiffFiles(old, conf), "[{policies.new <nil> added} {policies.gone present <nil>} {node.zone  z} {policies.p.limit 1 2} {policies.p.when [redacted] [redacted]}]")
}

func TestTouchedLeavesOutSiblings(t *testing.T) {
	a := start(t, "policies: [{name: top, limit: 9}, {name: sibling, parent: top}]")
	a.do(put("p", "parent: top"))
	a.do(put("child", "parent: p"))
	p := a.do(put("p", "{parent: top, limit: 2}"))
	a.Conf = p.Touched()
	a.has("top=9 p=2 child=100%")
}

func TestSpellingOutTheScopeEndsItsWarning(t *testing.T) {
	n := start(t, "cluster: {enabled: true}\n")
	for _, step := range []struct{ scope, result, warnings string }{
		{"", "created", "1"},
		{"", "unchanged", "1"},
		{", scope: local", "changed", "0"},
	} {
		p := n.do(put("q", "{limit: 1000000000000000, algorithm: quota, window: day"+step.scope+"}"))
		equal(t, p.Items[0].Result, step.result)
		equal(t, len(p.Warnings), step.warnings)
		equal(t, len(lint.StoredWarnings(n.Conf)), step.warnings)
	}
}

func TestDiffFilesAlignsLists(t *testing.T) {
	old := file(t, "trusted_proxies: [10.1.0.0/16, 10.2.0.0/16, 10.3.0.0/16]")
	conf := file(t, "trusted_proxies: [10.3.0.0/16, 10.2.0.0/16]")
	equal(t, DiffFiles(old, conf), "[{trusted_proxies[0] 10.1.0.0/16 <nil>}]")
}
