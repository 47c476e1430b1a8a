package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

// warned returns the warnings about a text, one a line, without the file's name.
func warned(t *testing.T, text string, now time.Time) string {
	t.Helper()
	c, err := config.Parse("gw.yaml", []byte(text), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(strings.TrimSpace(Warnings(c, now).Error()), "gw.yaml:", "")
}

func TestWarningsOfRoutes(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := warned(t, "listeners: [{name: web, address: \":8000\"}]\n"+text, time.Now()); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
	f("", "1:1: routes: no routes are defined, so every request gets a 404; add `routes: [{name: all, pool: …}]`")
	f("routes: [{name: all, respond: {body: ok}}]", "")
	f(`routes:
- {name: all, respond: {body: ok}}
- {name: a, match: {path: /a}, respond: {body: a}}
policies:
- {name: of-a, routes: [a], limit: 5}
- {name: of-both, routes: [a, all], limit: 5}`, `4:3: routes[1]: no request reaches the route a: all on line 3 matches all of its requests first; move a above it
6:24: policies[0].routes: the policy of-a has no effect: no request reaches its routes`)
	f(`routes:
- {name: a, match: {path: /a}, respond: {body: a}}
- {name: b, match: {path: /a}, respond: {body: b}}`, "4:3: routes[1]: no request reaches the route b: a on line 3 matches the same requests first; remove one, or add a condition to a")
	f(`routes:
- {name: beta, match: {when: 'request.headers["x"] == "1"'}, respond: {body: ok}}
- {name: a, match: {path: /a}, respond: {body: a}}
- {name: all, respond: {body: ok}}`, "")
}

func TestWarningsOfStores(t *testing.T) {
	const base = "listeners: [{name: web, address: ':8000'}]\nroutes: [{name: all, respond: {body: ok}}]\ncluster: {enabled: true}\n"
	const node = "\nnode: {name: gw}" // the host name may have dots
	for text, want := range map[string]string{
		`control: {postgres: ""}`:            "",
		`control: {postgres: "${NO_DSN:-}"}`: "4:21: control.postgres: the value is empty, so this gateway uses its own file in node.data_dir",
		`control: {members: [weir-0.peers]}`: `4:21: control.members[0]: "weir-0.peers" looks like a DNS name or an IP address: use the gateway's node.name, which in a pod is the pod's name`,
		`control: {members: ["gw:7946"]}`:    `4:21: control.members[0]: "gw:7946" looks like an address: use the gateway's node.name`,
	} {
		if got := warned(t, base+text+node, time.Now()); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestWarningsOfBilling(t *testing.T) {
	const base = "listeners: [{name: web, address: ':8000'}]\nroutes: [{name: all, respond: {body: ok}}]\ndimensions: [{name: caller, from: 'header:x-api-key'}]\n"
	for text, want := range map[string]string{
		`usage: {by: [caller], hash: [caller]}`:                      "",
		`prices: [{name: p, policy: plna, currency: EUR, price: 1}]`: `no policy "plna"`,
	} {
		if got := warned(t, base+text, time.Now()); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestWarningsOfScopes(t *testing.T) {
	const (
		base  = "listeners: [{name: web, address: ':8000'}]\nroutes: [{name: all, respond: {body: ok}}]\n"
		fleet = "cluster: {enabled: true}\n"
		quota = "limit: 1, algorithm: quota, window: day"
		alone = "clustering is not enabled, so the limit applies to this gateway only"
	)
	for _, c := range []struct{ cluster, keys, want string }{
		{"", "limit: 1, scope: cluster", alone},
		{"", "limit: 1, scope: cluster, mode: 'off'", ""},
		{"", quota, ""},
		{fleet, quota, ""},
		{fleet, quota + ", parent: rate", ""},
		{fleet, quota + ", scope: local", ""},
		{fleet, quota + ", scope: cluster", ""},
		{fleet, "limit: 1", ""},
		{fleet, "limit: 1, parent: rate", ""},
	} {
		file := base + c.cluster + "policies:\n- {name: rate, limit: 1, scope: local}\n"
		conf, err := config.Parse("gw.yaml", []byte(file), noEnv)
		if err == nil {
			conf, err = conf.With([]config.Extra{{Name: "p", Text: []byte("{" + c.keys + "}")}})
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, got := range []string{warned(t, file+"- {name: p, "+c.keys+"}", time.Now()), Warnings(conf, time.Now()).Error()} {
			if c.want == "" && got != "" || c.want != "" && !(strings.Contains(got, c.want) && strings.Contains(got, "policy p:")) {
				t.Errorf("%s%s: got %q, want %q", c.cluster, c.keys, got, c.want)
			}
		}
	}
}

func TestSoundSetupsNeedNoWarning(t *testing.T) {
	const keyed = "routes: [{name: api, match: {path: '/api/*'}, pool: p, auth: {require: [key]}}, {name: site, pool: p}]\n"
	const priced = "plans: [{name: pro, prices: [{name: calls, currency: EUR, price: 0.01}]}]\n"
	const quota = "policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 5, window: month"
	for _, text := range []string{
		keyed + quota + "}]",
		keyed + priced + "cluster: {enabled: true}",
		keyed + priced + quota + ", timezone: Asia/Tokyo}]",
	} {
		if got := warned(t, doorBase+text, time.Now()); got != "" {
			t.Errorf("%s\n got %s", text, got)
		}
	}
}
