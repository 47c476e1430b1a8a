package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config/internal/routeset"
)

const twoPools = "pools: [{name: app, endpoints: [{address: '127.0.0.1:1'}]}, {name: other, endpoints: [{address: '127.0.0.1:2'}]}]\nroutes:\n"

func TestWarningOfARouteThatExposesPartOfALaterOne(t *testing.T) {
	const secrets = "  - {name: secret, match: {path: '/docs/{id}/secret'}, pool: app, allow: [10.0.0.1]}\n" +
		"  - {name: drafts, match: {path: '/docs/drafts/*'}, pool: app, allow: [10.0.0.1]}\n"
	const usual = "  - {name: docs, match: {path: '/docs/*'}, pool: app}\n"
	first := func(match, rest string) string {
		return twoPools + "  - {name: first, match: {" + match + "}, " + rest + "}\n"
	}
	for _, text := range []string{
		first("path: '/docs/*', methods: [GET]", "pool: app") + secrets,
		first("path: '/docs/*', headers: [{name: X-Canary}]", "pool: other") + secrets + usual,
	} {
		got := mustParse(t, text).AccessWarnings()
		if !slices.EqualFunc(got, []string{"secret through the route first", "drafts through the route first"}, says) {
			t.Errorf("%s\n got %v", text, got)
		}
	}
	warnsUntil(t, first("path: '/docs/{id}'", "pool: app")+secrets, "GET /docs/drafts): narrow first, or move it after drafts")
	warnsNot(t, first("path: '/docs/*', methods: [GET]", "pool: other")+secrets)
	warnsNot(t, first("path: '/docs/*', methods: [GET]", "pool: app, allow: [10.0.0.1]")+secrets)
	warnsNot(t, first("path: '/docs/*', methods: [GET]", "pool: app")+
		strings.ReplaceAll(secrets, "allow: [10.0.0.1]", "auth: {require: [key], optional: true}"))
	warnsNot(t, first("path: /docs/drafts/about", "pool: app")+secrets)
}

func TestWarningOfRoutesThatForwardAuthLetsThrough(t *testing.T) {
	const (
		listeners = "listeners: [{name: web, address: ':8000'}, {name: asked, address: '127.0.0.1:8001', decide: nginx}]\n" +
			"trusted_proxies: [127.0.0.1/32]\n" + twoPools
		billing = "  - {name: billing, match: {path: '/billing/*'}, pool: app, allow: [10.0.0.1]}\n"
		page    = "  - {name: first, match: {path: '/billing/old/*'}, respond: {body: back soon}}\n"
		docs    = "  - {name: first, match: {methods: [GET]}, pool: other}\n"
	)
	t.Chdir(t.TempDir())
	onWeb := strings.NewReplacer("match: {", "match: {listeners: [web], ").Replace
	for first, want := range map[string]string{
		page:        "GET /billing/old/example at the listener asked): forward auth treats a 2xx response as permission",
		docs:        "GET /billing/example at the listener asked): narrow first",
		onWeb(page): "",
		onWeb(docs): "",
		strings.Replace(page, "{body", "{status: 503, body", 1):       "",
		strings.Replace(page, "soon}", "soon}, allow: [10.0.0.1]", 1): "",
	} {
		got := folder{"main.yaml": listeners + first + billing}.mustLoad(t).AccessWarnings().Error()
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s got %q, want %q", first, got, want)
		}
	}
	warnsNot(t, twoPools+page+billing)
	onlyDecides := strings.Replace(listeners, "{name: web, address: ':8000'}, ", "", 1)
	for _, first := range []string{page, "  - {name: first, respond: {}}\n"} {
		got := folder{"main.yaml": onlyDecides + first + billing}.mustLoad(t).AccessWarnings().Error()
		if !strings.Contains(got, "respond with an error status such as 503") {
			t.Errorf("%s got %q", first, got)
		}
	}
}

func TestWarningOfARewrittenPathThatClientsCanSend(t *testing.T) {
	const admin = twoPools + "  - {name: admin, match: {path: '/wiki/admin/*'}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /wiki}}\n"
	const site = "  - {name: site, pool: app}\n"
	const want = "admin rewrites its paths to /admin/*, so protect site"
	public := func(match string) string {
		return "  - {name: site, match: {" + match + "}, pool: app, rewrite: {@}}\n"
	}
	warnsUntil(t, admin+public(""), want, "judge: client_path")
	warnsUntil(t, admin+public("hosts: [wiki.test]"), want, "judge: client_path")
	allowed := strings.Replace(admin, "/wiki}", "/wiki, judge: client_path}", 1)
	warnsUntil(t, allowed+site, want)

	for match, shared := range map[string]string{
		"path: '/admin/users/*'": "/admin/users/*",
		"path: /admin/export":    "/admin/export",
		"path: '/{page}/edit'":   "/admin/edit",
		"path: '~^/admin/u/.+'":  "/admin/u/*",
		"methods: [POST]":        "/admin/*",
	} {
		warnsUntil(t, admin+public(match), " "+strings.Replace(shared, "*", "example", 1)+"): "+want, "judge: client_path")
		closed := "  - {name: closed, match: {path: '" + shared + "'}, respond: {status: 404}}\n"
		if got := mustParse(t, allowed+closed+strings.Replace(public(match), "@", "", 1)).AccessWarnings(); len(got) > 0 {
			t.Errorf("%s, behind a route that rejects %s: got %v", match, shared, got)
		}
	}
	warnsUntil(t, allowed+"  - {name: closed, match: {path: '/admin/*', methods: [GET]}, respond: {status: 404}}\n"+site, want)
	warnsUntil(t, allowed+"  - {name: closed, match: {path: '/admin/{id}'}, respond: {status: 404}}\n"+site, want)
	whole := strings.Replace(admin, "/wiki/admin/*", "/wiki/*", 1)
	warnsUntil(t, whole+public("path: '/pages/*'"), "GET /pages/example", "judge: client_path")
	warnsNot(t, whole+"  - {name: health, match: {path: /health}, pool: app}\n")
	warnsNot(t, strings.Replace(whole, "routes:\n", "routes:\n  - {name: logo, match: {path: '/wiki/logo/*'}, pool: app}\n", 1))

	const plain = twoPools + "  - {name: admin, match: {path: '/wiki/admin/*'}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /wiki, judge: new_path}}\n"
	warnsNot(t, plain+"  - {name: site, pool: other}\n")
	warnsNot(t, plain+"  - {name: health, match: {path: /health}, pool: app}\n")
}

func TestTwoPathsToOneSocketAreOneServer(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	at := func(dir string) []string {
		return (&Pool{Endpoints: []Endpoint{{Address: "unix:" + dir + "/app.sock"}}}).servers()
	}
	if !routeset.Intersect(at(dir), at(link)) {
		t.Errorf("the servers are %q and %q", at(dir), at(link))
	}
}

func TestManyProtectedHostsLeaveTimeForLaterRoutes(t *testing.T) {
	var text strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&text, "  - {name: t%d, match: {hosts: [t%[1]d.test], path: '/app/*'}, pool: app, allow: [10.0.0.1]}\n", i)
	}
	text.WriteString("  - {name: read, match: {path: '/docs/*', methods: [GET]}, pool: other}\n" +
		"  - {name: drafts, match: {path: '/docs/drafts/*'}, pool: other, allow: [10.0.0.1]}\n")
	if got := mustParse(t, twoPools+text.String()).AccessWarnings().Error(); !strings.Contains(got, "of the route drafts through the route read") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestWarningOfACanaryThatSkipsGuardsOrLimits(t *testing.T) {
	const keyed = ", auth: {require: [key]}"
	file := func(field, beta, usual string) string {
		return twoPools + "  - {name: beta, match: {path: '/v1/*', headers: [{" + field + "}]}, " + beta + "}\n" +
			"  - {name: api, match: {path: '/v1/*'}, pool: app" + usual + "}\n"
	}
	warnsUntil(t, file("name: X-Beta", "pool: other", keyed), "skip the auth of the route api through the route beta")
	warnsUntil(t, file("name: X-Beta", "pool: app", keyed), "skip the auth")
	warnsUntil(t, file("name: X-Beta", "pool: other", "")+"policies: [{name: few, routes: [api], limit: 1}]", "skip the policy few")
	warnsNot(t, file("name: X-Beta", "pool: other"+keyed, keyed))
	warnsNot(t, file("name: X-Token, value: secret", "pool: app", keyed))

	const audit = "routes:\n  - {name: audit, match: {path: '/v1/{id}/audit'}, pool: app, allow: [10.0.0.1]}\n"
	warnsNot(t, strings.Replace(file("name: X-Beta", "pool: other"+keyed, keyed), "routes:\n", audit, 1))
}

// numberedRoutes repeats a route, with a number in the place of each #.
func numberedRoutes(n int, route string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString("  - " + strings.ReplaceAll(route, "#", fmt.Sprint(i)) + "\n")
	}
	return text.String()
}

func TestManyRoutesHideNoWarning(t *testing.T) {
	const office = "allow: [10.0.0.1]"
	rewriting := numberedRoutes(1100, "{name: r#, match: {path: '/v1/r#/*'}, pool: app, "+office+", rewrite: {strip_prefix: /v1}}")
	plain := numberedRoutes(1100, "{name: p#, match: {path: '/{tenant}/p#/*'}, pool: app, "+office+"}")
	for want, routes := range map[string]string{
		"GET /r1099/example": rewriting + "  - {name: open, match: {path: '/r1099/*'}, pool: app}\n",
		"of the route r7 through the route open": rewriting +
			"  - {name: open, match: {path: '/open/*'}, pool: app, rewrite: {strip_prefix: /open, prefix: /r7}}\n",
		"of the route drafts through the route read": plain + strings.NewReplacer("name: p", "name: q", "}/p", "}/q").Replace(plain) +
			"  - {name: read, match: {path: '/docs/*', methods: [GET]}, pool: other}\n" +
			"  - {name: drafts, match: {path: '/docs/drafts/*'}, pool: other, " + office + "}\n",
	} {
		if got := mustParse(t, twoPools+routes).AccessWarnings().Error(); !strings.Contains(got, want) {
			t.Errorf("got %.500q, want %q", got, want)
		}
	}
}

func TestTooManyRoutesToAuditNeedNoWarning(t *testing.T) {
	warnsNot(t, twoPools+numberedRoutes(1100, "{name: r#, match: {path: '/r#/*'}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /r#}}"))
}
