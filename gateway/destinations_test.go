package gateway

import "testing"

func TestRedirectsThatLeadToOtherServers(t *testing.T) {
	g := newGateway(t, poolYAML("", "127.0.0.1:1")+`  - {name: same, endpoints: [{address: "127.0.0.1:1"}]}
  - {name: other, endpoints: [{address: "127.0.0.1:2"}]}
routes:
  - {name: wiki, match: {path: "/wiki/*"}, pool: api, rewrite: {strip_prefix: /wiki, fix_location: true, judge: new_path}}
  - {name: canary, match: {when: 'request.method == "PUT"'}, pool: other}
  - {name: sso, match: {path: "/sso/*"}, pool: other}
  - {name: login, match: {path: /login, hosts: [b.test]}, pool: other}
  - {name: query, match: {path: /go, query: [{name: to}]}, pool: other}
  - {name: inner, match: {path: /inner, listeners: [web]}, pool: other}
  - {name: hook, match: {path: /hook, methods: [POST]}, pool: other}
  - {name: same, match: {path: /same}, pool: same}
  - {name: fixed, match: {path: /fixed}, respond: {}}
  - {name: pages, match: {path: "/:page"}, pool: other}
  - {name: regex, match: {path: "~^/", hosts: [b.test]}, pool: other}
  - {name: site, pool: other}
`)
	f := func(listener, host, target string, want bool) {
		t.Helper()
		if got := g.Snapshot().Routes[0].Transform.LeadsAway(listener, host, target); got != want {
			t.Errorf("%s%s at %s leads away: %v, want %v", host, target, listener, got, want)
		}
	}
	f("web", "a.test", "/sso", true)
	f("web", "a.test", "/%73so/authorize?next=/wiki#top", true)
	f("web", "b.test", "/login", true)
	f("web", "a.test", "/login", false)
	f("web", "a.test", "/go?to=1", true)
	f("web", "a.test", "/go", false)
	f("web", "a.test", "/inner", true)
	f("public", "a.test", "/inner", false)
	for _, target := range []string{"", "/wiki/a", "/hook", "/same", "/fixed", "/a/b", "/sso/../a/b", "/sso/%zz"} {
		f("web", "a.test", target, false)
		f("web", "b.test", target, false)
	}
}
