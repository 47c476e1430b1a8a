package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/internal/config/routeset"
)

const twoPools = "pools: [{name: app, endpoints: [{address: '127.0.0.1:1'}]}, {name: other, endpoints: [{address: '127.0.0.1:2'}]}]\nroutes:\n"

func TestRefusalOfARouteThatExposesPartOfALaterOne(t *testing.T) {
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
		got := refusalOf(text)
		if !slices.EqualFunc(got, []string{"secret through the route first", "drafts through the route first"}, says) {
			t.Errorf("%s\n got %v", text, got)
		}
	}
	refusesUntil(t, first("path: '/docs/{id}'", "pool: app")+secrets, "GET /docs/drafts): narrow first, or move it after drafts")
	warnsNot(t, first("path: '/docs/*', methods: [GET]", "pool: other")+secrets)
	warnsNot(t, first("path: '/docs/*', methods: [GET]", "pool: app, allow: [10.0.0.1]")+secrets)
	warnsNot(t, first("path: '/docs/*', methods: [GET]", "pool: app")+
		strings.ReplaceAll(secrets, "allow: [10.0.0.1]", "auth: {require: [key], optional: true}"))
	warnsNot(t, first("path: /docs/drafts/about", "pool: app")+secrets)
}

func TestRefusalOfRoutesThatForwardAuthLetsThrough(t *testing.T) {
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
		got := folder{"main.yaml": listeners + first + billing}.refusal(t).Error()
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s got %q, want %q", first, got, want)
		}
	}
	warnsNot(t, twoPools+page+billing)
	onlyDecides := strings.Replace(listeners, "{name: web, address: ':8000'}, ", "", 1)
	for _, first := range []string{page, "  - {name: first, respond: {}}\n"} {
		got := folder{"main.yaml": onlyDecides + first + billing}.refusal(t).Error()
		if !strings.Contains(got, "respond with an error status such as 503") {
			t.Errorf("%s got %q", first, got)
		}
	}
}

func TestRefusalOfARewrittenPathThatClientsCanSend(t *testing.T) {
	const admin = twoPools + "  - {name: admin, match: {path: '/wiki/admin/*'}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /wiki}}\n"
	const site = "  - {name: site, pool: app}\n"
	const want = "admin rewrites its paths to /admin/*, so protect site"
	public := func(match string) string {
		return "  - {name: site, match: {" + match + "}, pool: app, rewrite: {@}}\n"
	}
	refusesUntil(t, admin+public(""), want, "judge: client_path")
	refusesUntil(t, admin+public("hosts: [wiki.test]"), want, "judge: client_path")
	allowed := strings.Replace(admin, "/wiki}", "/wiki, judge: client_path}", 1)
	refusesUntil(t, allowed+site, want)

	for match, shared := range map[string]string{
		"path: '/admin/users/*'": "/admin/users/*",
		"path: /admin/export":    "/admin/export",
		"path: '/{page}/edit'":   "/admin/edit",
		"path: '~^/admin/u/.+'":  "/admin/u/*",
		"methods: [POST]":        "/admin/*",
	} {
		refusesUntil(t, admin+public(match), " "+strings.Replace(shared, "*", "example", 1)+"): "+want, "judge: client_path")
		closed := "  - {name: closed, match: {path: '" + shared + "'}, respond: {status: 404}}\n"
		if got := mustParse(t, allowed+closed+strings.Replace(public(match), "@", "", 1)).AccessWarnings(); len(got) > 0 {
			t.Errorf("%s, behind a route that rejects %s: got %v", match, shared, got)
		}
	}
	refusesUntil(t, allowed+"  - {name: closed, match: {path: '/admin/*', methods: [GET]}, respond: {status: 404}}\n"+site, want)
	refusesUntil(t, allowed+"  - {name: closed, match: {path: '/admin/{id}'}, respond: {status: 404}}\n"+site, want)
	whole := strings.Replace(admin, "/wiki/admin/*", "/wiki/*", 1)
	refusesUntil(t, whole+public("path: '/pages/*'"), "GET /pages/example", "judge: client_path")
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
	if got := refusalOf(twoPools + text.String()).Error(); !strings.Contains(got, "of the route drafts through the route read") {
		t.Errorf("the errors are %q", got)
	}
}

func TestRefusalOfACanaryThatSkipsGuardsOrLimits(t *testing.T) {
	const keyed = ", auth: {require: [key]}"
	file := func(field, beta, usual string) string {
		return twoPools + "  - {name: beta, match: {path: '/v1/*', headers: [{" + field + "}]}, " + beta + "}\n" +
			"  - {name: api, match: {path: '/v1/*'}, pool: app" + usual + "}\n"
	}
	refusesUntil(t, file("name: X-Beta", "pool: other", keyed), "skip the auth of the route api through the route beta")
	refusesUntil(t, file("name: X-Beta", "pool: app", keyed), "skip the auth")
	warnsUntil(t, file("name: X-Beta", "pool: other", "")+"policies: [{name: few, routes: [api], limit: 1}]", "skip the policy few")
	warnsNot(t, file("name: X-Beta", "pool: other"+keyed, keyed))
	warnsNot(t, file("name: X-Token, value: secret", "pool: app", keyed))
	warnsNot(t, file("name: X-From, value: 0123456789abcdef", "pool: app", keyed))
	for _, field := range []string{"name: Upgrade, value: websocket", "name: Accept, value: text/event-stream", "name: X-Canary, regex: '.+'"} {
		refusesUntil(t, file(field, "pool: app", keyed), "skip the auth of the route api through the route beta")
	}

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

func TestManyRoutesHideNoError(t *testing.T) {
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
		if got := refusalOf(twoPools + routes).Error(); !strings.Contains(got, want) {
			t.Errorf("got %.500q, want %q", got, want)
		}
	}
}

func TestRefusalOfSpellingsThroughAnotherPool(t *testing.T) {
	const (
		want    = "of the route staff through the route rest (for example, GET /STAFF/example): use one pool for both routes"
		key     = "auth: {require: [key]}"
		address = "endpoints: [{address: '127.0.0.1:1'}]"
	)
	file := func(one, two, guard, rest string) string {
		return "pools: [{name: one, " + one + "}, {name: two, " + two + "}]\nroutes:\n" +
			"- {name: staff, match: {path: /staff/*, @}, pool: two, " + guard + "}\n- {name: rest, " + rest + "}\n"
	}
	refuses := func(text string) {
		t.Helper()
		refusesUntil(t, text, want, "exact_spelling: true")
	}
	silent := func(text string) {
		t.Helper()
		warnsNot(t, strings.Replace(text, "@", "", 1))
	}
	for _, guard := range []string{key, "allow: [10.0.0.0/8]", "deny: [10.0.0.0/8]"} {
		refuses(file(address, address, guard, "pool: one"))
		silent(file(address, address, guard, "pool: one, "+guard))
	}
	for _, source := range []string{"discovery: {srv: {name: app.test}}", "discovery: {kubernetes: {service: app}}"} {
		refuses(file(source, source, key, "pool: one"))
		silent(file(source, strings.Replace(source, "app", "other", 1), key, "pool: one"))
	}
	refuses(file(address, "endpoints: [{address: 'a.test:1'}, {address: 'localhost:1'}]", key, "split: [{pool: one, weight: 1}]"))
	refuses(file(address, address, key, "pool: one, auth: {require: [key], optional: true}"))

	silent(file(address, "endpoints: [{address: '127.0.0.1:2'}]", key, "pool: one"))
	silent(file(address, address, "", "pool: one"))
	silent(file(address, address, key, "pool: two"))
	silent(file(address, address, key, "split: [{pool: one, weight: 1}, {pool: two, weight: 1}]"))
	silent(file(address, address, key, "pool: one, match: {path: /public/*}"))
}

func TestRefusalOfAGuardThatAMissingHeaderSkips(t *testing.T) {
	route := func(when string) string {
		return "routes: [{name: no, match: {when: '" + when + "'}, respond: {status: 403}}, {name: api, respond: {}}]\n"
	}
	refusesUntil(t, route(`request.headers["x-client"] != "ours"`), "fails without the header x-client, so such a request skips the route no")
	refusesUntil(t, route(`!request.query["v"].startsWith("2")`), "skips the route no")
	warnsNot(t, route(`request.headers[?"x-client"].orValue("") != "ours"`))
	warnsNot(t, route(`!("x-client" in request.headers) || request.headers["x-client"] != "ours"`))
	warnsNot(t, route(`request.headers["x-client"] == "theirs"`))
	warnsNot(t, route(`"x-client" in request.headers && request.headers["x-client"] != "ours"`))
	const parsed = `request.headers["authorization"].split(" ")[1] != "ours"`
	refusesUntil(t, route("@"+parsed), "skips the route no",
		`!("authorization" in request.headers) ||`, `"authorization" in request.headers &&`)
	refusesUntil(t, route(`!(request.headers.role in ["staff", "ops"])`), "fails without the header role")

	const others = `routes: [{name: no, match: {when: 'request.headers["x-client"] != "ours"'}, respond: {status: 403}}`
	warnsNot(t, others+"]")
	warnsNot(t, others+", {name: ours, match: {headers: [{name: X-Client, value: ours}]}, respond: {}}]")
	warnsNot(t, others+", {name: rest, respond: {status: 404}}]")
}

func TestRefusalOfAProtectedPathThatLooksLikeAPrefix(t *testing.T) {
	file := func(path, last string) string {
		return "routes: [{name: staff, match: {path: '" + path + "'}, respond: {}, allow: [10.0.0.1]}, {name: rest, respond: {" + last + "}}]\n"
	}
	refusesUntil(t, file("/staff/", ""), "write /staff/* to protect those too")
	warnsNot(t, file("/staff/*", ""))
	warnsNot(t, file("/staff", ""))
	warnsNot(t, file("/staff/", "status: 404"))

	const staff = twoPools + "  - {name: staff, match: {path: /staff/, hosts: [a.test]}, pool: app, allow: [10.0.0.1]}\n"
	const site = "  - {name: site, match: {hosts: [a.test]}, pool: app}\n"
	refusesUntil(t, staff+"  - {name: posts, match: {hosts: [a.test], methods: [POST]}, pool: other}", "go to the route posts")
	refusesUntil(t, staff+"  - {name: users, match: {hosts: [a.test], path: '/{part}/users'}, pool: app}", "go to the route users")
	warnsNot(t, staff+"  - {name: below, match: {hosts: [a.test], path: '/staff/*'}, pool: app, allow: [10.0.0.1]}\n"+site)
	warnsNot(t, staff+strings.Replace(site, "a.test", "b.test", 1))
}

func TestRefusalOfAHiddenGuard(t *testing.T) {
	const all = twoPools + "  - {name: all, pool: app}\n"
	staff := func(keys string) string { return "  - {name: staff, match: {path: '/staff/*'}, " + keys + "}\n" }
	for keys, guard := range map[string]string{
		"pool: app, auth: {require: [key]}": "auth",
		"pool: other, allow: [10.0.0.1]":    "allow list",
		"pool: app, deny: [10.0.0.1]":       "deny list",
		"respond: {status: 403}":            "refusal",
	} {
		refusesUntil(t, all+staff(keys), "requests skip the "+guard+" of the route staff, because all on line 4 matches all")
	}
	const unreachable = "no request reaches the route staff"
	keyed := staff("pool: app, auth: {require: [key]}")
	warnsUntil(t, twoPools+"  - {name: all, pool: app, auth: {require: [key], scopes: [a]}}\n"+keyed, unreachable)
	warnsUntil(t, twoPools+"  - {name: all, respond: {status: 404}}\n"+keyed, unreachable)
	warnsUntil(t, twoPools+"  - {name: all, match: {path: '/staff/*'}, redirect: {to: /}}\n"+keyed, unreachable)
	warnsUntil(t, all+staff("pool: app, auth: {require: [key], optional: true}"), unreachable)
}

func TestRefusalOfTrustingEveryAddressBesideLists(t *testing.T) {
	refusesUntil(t, "routes: [{name: a, respond: {}, allow: [10.0.0.1]}]\ntrusted_proxies: ['::/0']", "any client can skip `allow`")
	warnsUntil(t, "routes: [{name: a, respond: {}, allow: [0.0.0.0/0, '::/0']}]\ntrusted_proxies: ['::/0']", "trusts every client")
}

func TestSkippedLimitsCrowdOutNoError(t *testing.T) {
	routes := numberedRoutes(30, "{name: c#, match: {path: '/r#/*', headers: [{name: X-Beta}]}, pool: other}") +
		numberedRoutes(30, "{name: r#, match: {path: '/r#/*'}, pool: app}")
	policies := "policies:\n" + numberedRoutes(30, "{name: p#, routes: [r#], limit: 1}")
	if got := mustParse(t, twoPools+routes+policies).AccessWarnings(); len(got) < 20 {
		t.Errorf("the skipped limits have %d warnings, want at least 20", len(got))
	}
	hole := "  - {name: read, match: {path: '/docs/*', methods: [GET]}, pool: app}\n" +
		"  - {name: drafts, match: {path: '/docs/drafts/*'}, pool: app, allow: [10.0.0.1]}\n"
	refusesUntil(t, twoPools+routes+hole+policies, "of the route drafts through the route read")
}

func TestEarlierRouteDeclaresAnOverlap(t *testing.T) {
	const admin = "  - {name: admin, match: {path: '/admin/*'}, pool: app, auth: {require: [key]}}\n"
	for broad, overlap := range map[string]string{
		"methods: [GET]":           "path: '/admin/*', methods: [GET]",
		"hosts: [a.test]":          "path: '/admin/*', hosts: [a.test]",
		`path: '~\.css$'`:          `path: '~^/admin/.*\.css$'`,
		`when: 'ip == "10.0.0.1"'`: `path: '/admin/*', when: 'ip == "10.0.0.1"'`,
	} {
		routes := "  - {name: broad, match: {" + broad + "}, pool: app}\n" + admin
		refusesUntil(t, twoPools+routes, "add an earlier route that matches only these requests")
		warnsNot(t, twoPools+"  - {name: meant, match: {"+overlap+"}, pool: app}\n"+routes)
	}
}

func TestConditionThatConfinesThePath(t *testing.T) {
	file := func(when string) string {
		return twoPools + "  - {name: open, match: {when: '" + when + "'}, pool: app}\n" +
			"  - {name: admin, match: {path: '/admin/*'}, pool: app, auth: {require: [key]}}\n"
	}
	warnsNot(t, file(`request.path in ["/health", "/ready"]`))
	warnsNot(t, file(`request.path.startsWith("/public/")`))
	refusesUntil(t, file(`request.path.startsWith("/a")`), "skip the auth of the route admin")
	refusesUntil(t, file(`request.path.endsWith(".css")`), "skip the auth of the route admin")
}
