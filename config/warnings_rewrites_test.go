package config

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
		for route, sent := range map[string]string{
			open("/v1/*", "strip_prefix: /v1, @"):                 "/v1/admin/*",
			open("/*", "strip_prefix: /v1, @"):                    "/v1/admin/*",
			open("/v1/*", "strip_prefix: /v1, prefix: /admin, @"): "/v1/*",
			open("~^/v1/", "regex: '^/v1/(.*)', to: '/$1', @"):    "/v1/admin/*",
		} {
			warnsUntil(t, pools+guard+route, "rewrites "+sent+" to /admin/*", "skip_guards: true")
		}
	}
	stripping := open("/v1/*", "strip_prefix: /v1")
	versions := open("~^/v[0-9]+/", "regex: '^/v[0-9]+/(.*)', to: '/$1'")
	onlyGets := strings.Replace(hidden, "'/admin/*'", "'/v1/admin/*', methods: [GET]", 1)
	limited := "  - {name: login, match: {path: /login}, pool: app}\n" + stripping + "policies: [{name: logins, routes: [login], limit: 1}]"
	warnsUntil(t, pools+admin+versions, "rewrites /v9/admin/*")
	warnsUntil(t, pools+strings.Replace(admin, "/admin/*", "~^/admin(/|$)", 1)+stripping, "rewrites /v1/admin/*")
	warnsUntil(t, pools+admin+onlyGets+stripping, "rewrites /v1/admin/*")
	shield := func(path string) string { return strings.Replace(hidden, "/admin/*", path, 1) }
	warnsUntil(t, pools+admin+shield("/v9/admin/*")+versions, "rewrites /v999/admin/*")
	warnsUntil(t, pools+admin+shield("/old/admin/*")+open("/*", "regex: '^/(old|new)/(.*)', to: '/$2'"), "rewrites /new/admin/*")
	warnsUntil(t, pools+strings.Replace(admin, "/admin/*", "~^/(admin|ops)/", 1)+shield("/v1/admin/*")+stripping, "rewrites /v1/ops/*")
	warnsNot(t, pools+admin+shield("/:version/admin/*")+versions)
	warnsNot(t, pools+admin+shield("~^/v[0-9]+/admin/")+versions)
	warnsUntil(t, pools+limited, "rewrites /v1/login")
	warnsNot(t, pools+admin+strings.Replace(hidden, "/admin", "/v1/admin", 1)+open("/v1/*", "strip_prefix: /v1"))
	warnsNot(t, pools+admin+strings.Replace(stripping, "pool: app", "pool: other", 1))
	warnsNot(t, pools+admin+strings.Replace(stripping, "pool: app", "pool: app, allow: [10.0.0.0/8]", 1))
	warnsNot(t, pools+admin+open("/v1/*", "strip_prefix: /v1, prefix: /public"))
}

func TestWarningOfAQuotaByPath(t *testing.T) {
	const text = "routes: [{name: all, respond: {}}]\n" +
		"policies: [{name: each, dimensions: [ip, path], algorithm: quota, window: day, limit: 1, @}]"
	warnsUntil(t, text, "clients can multiply it", "path_spellings: together", "path_spellings: apart")
}

func TestWarningOfRequestsThatEnvoyMayReportTwice(t *testing.T) {
	const text = `
policies: [{name: tokens, dimensions: [descriptor], limit: 10}]
rls: [{domain: api, rules: [{match: [{key: model}], policy: tokens, after_response: true}]}]
prices: [{name: calls, measure: requests, currency: EUR, price: 1}]
`
	for measure, want := range map[string]bool{"requests": true, "units": false} {
		got := mustParse(t, strings.Replace(text, "requests", measure, 1)).Warnings(time.Now())
		if strings.Contains(got.Error(), "a reported cost of 0") != want {
			t.Errorf("%s: %v", measure, got)
		}
	}
}
