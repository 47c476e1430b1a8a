package lint

import (
	"strings"
	"testing"
	"time"
)

func TestWarningsOfARewriteOntoAGuardedPath(t *testing.T) {
	const pools = "pools: [{name: app, endpoints: [{address: '127.0.0.1:1'}]}, {name: other, endpoints: [{address: '127.0.0.1:2'}]}]\nroutes:\n"
	const admin = "  - {name: admin, match: {path: '/admin/*'}, pool: app, allow: [10.0.0.0/8]}\n"
	const hidden = "  - {name: hidden, match: {path: '/admin/*'}, respond: {status: 404}}\n"
	open := func(path, rewrite string) string {
		return "  - {name: open, match: {path: '" + path + "'}, pool: app, rewrite: {" + rewrite + "}}\n"
	}
	for _, guard := range []string{admin, hidden} {
		for _, route := range []string{
			open("/v1/*", "strip_prefix: /v1, @"),
			open("/*", "strip_prefix: /v1, @"),
			open("~^/v1/", "regex: '^/v1/(.*)', to: '/$1', @"),
			open(`~^/v1/.*\.pdf$`, "strip_prefix: /v1, @"),
			open("/files/*", `regex: '^/files/(\d+)$', to: '/Admin/$1.pdf', @`),
			open("/old/*", "regex: '^/old/([^/]+)/([^/]+)$', to: '/$2/$1', @"),
		} {
			refusesUntil(t, pools+guard+route, "through the route open", "judge: new_path", "judge: client_path")
		}
		onlyOntoIt := pools + guard + open("/v1/*", "strip_prefix: /v1, prefix: /admin, @")
		refusesUntil(t, onlyOntoIt, "GET /v1/example", "judge: client_path")
	}
	stripping := open("/v1/*", "strip_prefix: /v1")
	onlyGets := strings.Replace(hidden, "'/admin/*'", "'/v1/admin/*', methods: [GET]", 1)
	login := "  - {name: login, match: {path: /login}, pool: app}\n" + stripping
	shield := strings.Replace(hidden, "/admin", "/v1/admin", 1)
	refusesUntil(t, pools+admin+shield+open("~^/v[0-9]+/", "regex: '^/v[0-9]+/(.*)', to: '/$1'"), "through the route open")
	refusesUntil(t, pools+admin+shield+open("/*", "strip_prefix: /v1"), "GET /v1admin/example")
	refusesUntil(t, pools+strings.Replace(admin, "/admin/*", "~^/admin(/|$)", 1)+stripping, "skip the allow list")
	refusesUntil(t, pools+admin+onlyGets+stripping, "skip the allow list")
	warnsUntil(t, pools+login+"policies: [{name: logins, routes: [login], limit: 1}]", "skip the policy logins")
	warnsNot(t, pools+login+"policies: [{name: each, dimensions: [path], limit: 1}]")
	refusesUntil(t, strings.Replace(pools, ":2", ":1", 1)+admin+strings.Replace(stripping, "pool: app", "pool: other", 1), "skip the allow list")
	warnsUntil(t, pools+login+"prices: [{name: logins, routes: [login], currency: EUR, price: 1}]", "skip the price")
	warnsUntil(t, pools+strings.Replace(login, "pool: app", "pool: app, request: {json: {remove: [admin]}}", 1), "skip the JSON changes")
	judged := pools + open("/v1/*", "strip_prefix: /v1, judge: new_path")
	warnsUntil(t, judged+`policies: [{name: sends, when: 'request.path == "/v1/send"', limit: 1}]`, "refers to the path /v1/send")
	warnsNot(t, judged+`policies: [{name: sends, when: 'request.path == "/send"', limit: 1}]`)
	warnsNot(t, pools+stripping+strings.NewReplacer("open", "next", "v1", "v2").Replace(stripping)+"policies: [{name: a, routes: [next], limit: 1}]")
	warnsNot(t, pools+strings.Replace(admin, "path: '/admin/*'", "hosts: [admin.test]", 1)+stripping)
	warnsNot(t, pools+admin+strings.Replace(stripping, "pool: app", "pool: app, allow: [10.0.0.1]", 1))
	warnsNot(t, pools+admin+open("/files/*", "regex: '^/files/(.*)', to: '/public/$1'"))
	warnsNot(t, pools+strings.Replace(admin, "'/admin/*'}", "'/v1/admin/*'}, rewrite: {strip_prefix: /v1}", 1)+stripping)
	warnsNot(t, pools+admin+strings.Replace(hidden, "/admin", "/v1/admin", 1)+open("/v1/*", "strip_prefix: /v1"))
	warnsNot(t, pools+admin+strings.Replace(stripping, "pool: app", "pool: other", 1))
	warnsNot(t, pools+admin+strings.Replace(stripping, "pool: app", "pool: app, allow: [10.0.0.0/8]", 1))
	warnsNot(t, pools+admin+open("/v1/*", "strip_prefix: /v1, prefix: /public"))
}

func TestWarningOfRequestsThatEnvoyMayReportTwice(t *testing.T) {
	const text = `
policies: [{name: tokens, dimensions: [descriptor], limit: 10}]
rls: [{domain: api, rules: [{match: [{key: model}], policy: tokens, after_response: true}]}]
prices: [{name: calls, measure: requests, currency: EUR, price: 1}]
`
	for measure, want := range map[string]bool{"requests": true, "units": false} {
		got := Warnings(mustParse(t, strings.Replace(text, "requests", measure, 1)), time.Now())
		if strings.Contains(got.Error(), "a cost of 0 reported by Envoy") != want {
			t.Errorf("%s: %v", measure, got)
		}
	}
}

func TestHiddenGuardIsAnAccessWarning(t *testing.T) {
	c := mustParse(t, "routes: [{name: all, respond: {}}, {name: spare, respond: {}}, {name: staff, respond: {}, allow: [10.0.0.1]}]")
	if got := AccessWarnings(c); len(got) != 1 || !strings.Contains(got.Error(), "no request reaches the route staff") {
		t.Errorf("the warnings are %v", got)
	}
}
