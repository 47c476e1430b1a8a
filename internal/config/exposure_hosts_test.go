package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var twoPoolsAndListeners = strings.Replace(withGreenPool(doorMain), "listeners: [", "listeners: [{name: inner, address: '127.0.0.1:8001'}, ", 1)

func says(f Fault, part string) bool { return strings.Contains(f.Message, part) }

func TestNewHostThatReachesAProtectedPath(t *testing.T) {
	const (
		admin   = "{name: admin, match: {hosts: [a.test], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}, "
		refusal = "{name: admin, match: {hosts: [a.test], path: '/admin/*'}, respond: {status: 404}}, "
		ops     = "{name: admin, match: {hosts: [a.test], path: '/admin/*', listeners: [inner]}, pool: p}, "
		site    = "{name: site, match: {hosts: [a.test]}, pool: p}, "
		alias   = "{name: alias, match: {hosts: [b.test]}, pool: p}, "
		third   = "{name: third, match: {hosts: [c.test]}, pool: p}, "
		exposed = "/example on b.test at the listener web)"
	)
	replace := func(text, old, with string) string { return strings.Replace(text, old, with, 1) }
	wholeHost := replace(admin, ", path: '/admin/*'", "")
	narrow := replace(alias, "]}", "], path: '/static/*'}")
	mount := replace(alias, "]}", "], path: '/t/*'}, rewrite: {strip_prefix: /t}")
	tied := replace(admin, "]", "], headers: [{name: X-Staff}]")
	onAlias := strings.NewReplacer("name: admin", "name: staff", "a.test", "b.test").Replace(admin)
	otherGuard := replace(onAlias, "10.0.0.1", "10.0.0.2")
	redirect := replace(onAlias, "pool: p, allow: [10.0.0.1]", "redirect: {to: 'https://a.test/'}")
	mounted := strings.NewReplacer("/admin", "/wiki/admin", "pool: p", "pool: p, rewrite: {strip_prefix: /wiki}").Replace(admin)
	hidden := "{name: old, match: {hosts: [b.test], path: '/admin/*'}, pool: green}, "
	stripping := strings.NewReplacer("name: admin", "name: tools", "a.test", "c.test", "pool: p", "pool: p, rewrite: {strip_prefix: /admin}").Replace(admin)
	onBoth := strings.NewReplacer("a.test", "old.test, a.test").Replace
	onGreen := strings.NewReplacer("pool: p", "pool: green").Replace
	canary := replace(site, "pool: p", "split: [{pool: p, weight: 9}, {pool: green, weight: 1}]")
	judged := "{name: wiki, match: {hosts: [a.test], path: '/wiki/*'}, pool: p, rewrite: {strip_prefix: /wiki, judge: new_path}}, "
	renamed := strings.NewReplacer("name: ", "name: new-").Replace
	for name, c := range map[string]struct{ before, after, want string }{
		"an alias":                            {admin + site, admin + site + alias, exposed},
		"an alias that comes first":           {admin + site, alias + admin + site, exposed},
		"a site that moves":                   {admin + site, admin + replace(site, "a.test", "b.test"), exposed},
		"a path that is refused":              {refusal + site, refusal + site + alias, exposed},
		"a host protected as a whole":         {wholeHost, wholeHost + alias, exposed},
		"a mount of a protected host":         {wholeHost, wholeHost + mount, exposed},
		"a mount of an internal host":         {replace(ops, ", path: '/admin/*'", ""), replace(ops, ", path: '/admin/*'", "") + mount, exposed},
		"an alias that is widened":            {admin + site + narrow, admin + site + alias, exposed},
		"a host that joins the pool":          {admin + site + replace(alias, "pool: p", "pool: green"), admin + site + alias, exposed},
		"a site that leaves its guard":        {admin + site, replace(site, "a.test", "b.test"), exposed},
		"a move with a redirect":              {admin + site, replace(site, "pool: p", "redirect: {to: 'https://b.test/'}") + alias, exposed},
		"a move to a new host and pool":       {admin + site, replace(replace(site, "a.test", "b.test"), "pool: p", "pool: green"), exposed},
		"a second host beside a refusal":      {refusal + site, refusal + replace(site, "a.test", "a.test, b.test"), exposed},
		"a guard that gets hosts":             {replace(admin, "hosts: [a.test], ", "") + site + alias, admin + site + alias, exposed},
		"a site with a guard of its own":      {admin + site, admin + site + otherGuard + alias, ""},
		"an old alias that goes":              {onBoth(admin + site), renamed(admin + site), ""},
		"an alias for one method":             {admin + site, admin + site + replace(alias, "]}", "], methods: [POST]}"), exposed},
		"an alias on one listener":            {admin + site, admin + site + replace(alias, "]}", "], listeners: [web]}"), exposed},
		"an alias for a part of the path":     {admin + site, admin + site + replace(narrow, "static", "admin/users"), exposed},
		"an alias under the site's name":      {refusal + site, refusal + site + replace(alias, "pool: p", "pool: p, rewrite: {host: a.test}"), exposed},
		"an alias with a deny list":           {refusal + site, refusal + site + replace(alias, "pool: p", "pool: p, deny: [10.0.0.2]"), exposed},
		"an alias beside a narrow one":        {wholeHost + narrow, wholeHost + replace(narrow, "alias", "assets") + alias, exposed},
		"a guard with a condition":            {tied + site, replace(tied, "a.test", "a.test, b.test") + site + alias, ""},
		"an alias during a move":              {admin + site, onGreen(admin + site + alias), exposed},
		"a move to the servers of an alias":   {refusal + site + onGreen(alias), onGreen(refusal + site + alias), exposed},
		"two sites that move together":        {admin + site + alias, onGreen(admin + site + alias), ""},
		"a host that moves by itself":         {onBoth(admin + site), onBoth(admin) + site + onGreen(replace(alias, "b.test", "old.test")), "GET /ADMIN/example on old.test"},
		"a canary on the servers of an alias": {admin + site + onGreen(alias), admin + canary + onGreen(alias), exposed},
		"a host that moves without its guard": {onBoth(admin + site), admin + site + onGreen(replace(alias, "b.test", "old.test")), "GET /admin/example on old.test"},
		"an alias that is judged":             {mounted + judged, mounted + replace(judged, "a.test", "a.test, b.test"), ""},
		"an alias with a redirect":            {refusal + site, refusal + site + redirect + alias, exposed},
		"an alias that guards one method":     {admin + site, admin + site + replace(onAlias, "]", "], methods: [POST]") + alias, exposed},
		"an application that was mounted":     {mounted, mounted + alias, "GET /admin" + exposed},
		"a mounted application's guard":       {mounted, mounted + onAlias + alias, ""},
		"a guard after one that rewrites":     {stripping + admin + site, stripping + admin + site + alias, "of the route tools\n" + exposed},
		"a route that is hidden":              {admin + otherGuard + hidden, admin + otherGuard + hidden + narrow, ""},
		"an alias with the guard":             {admin + site, replace(admin, "a.test", "a.test, b.test") + site + alias, ""},
		"an alias for other paths":            {admin + site, admin + site + narrow, ""},
		"a site on other servers":             {admin + site, admin + site + replace(alias, "pool: p", "pool: green"), ""},
		"a site under its own name":           {admin + site, admin + site + replace(alias, "pool: p", "pool: p, rewrite: {host: inner}"), ""},
		"a third site on the servers":         {admin + site + alias, admin + site + alias + third, "on c.test"},
		"a third host of a second site":       {admin + site + alias, admin + site + replace(alias, "b.test", "b.test, c.test"), "on c.test"},
		"a host that a wildcard had":          {admin + site + replace(alias, "b.test", "'*.b.test'"), admin + site + replace(alias, "b.test", "www.b.test"), ""},
		"a catch-all that gets hosts":         {admin + replace(site, "match: {hosts: [a.test]}, ", ""), admin + site + alias, ""},
		"an alias of an internal path":        {ops + site, ops + site + alias, ""},
		"a canary that leaves an alias":       {ops + canary + onGreen(alias), ops + site + onGreen(alias), exposed},
		"an internal path that leaves a site": {ops + site + alias, onGreen(ops+site) + alias, exposed},
		"an internal path that moves along":   {ops + site + alias, onGreen(ops + site + alias), ""},
		"an internal path that is widened":    {replace(ops, "/*", "/users/*") + site + alias, ops + site + alias, ""},
		"an internal path that is published":  {ops + site, ops + site + replace(narrow, "static", "admin"), exposed},
		"a public alias of an internal site":  {replace(ops, ", path: '/admin/*'", ""), replace(ops, ", path: '/admin/*'", "") + alias, exposed},
		"a guard beside a second site":        {site + alias, admin + site + alias, ""},
		"a refusal on a site with listeners":  {refusal + replace(site, "]}", "], listeners: [web]}"), refusal + replace(site, "]}", ", b.test], listeners: [web]}"), exposed},
		"a guard for both sites":              {site + alias, replace(admin, "a.test", "a.test, b.test") + site + alias, ""},
		"a guard for a third site":            {admin + site + alias + third, admin + replace(onAlias, "b.test", "c.test") + site + alias + third, ""},
	} {
		t.Chdir(t.TempDir())
		with := func(routes string) *Config {
			return folder{"main.yaml": twoPoolsAndListeners, "teams/a.yaml": "routes: [" + routes + "]"}.mustLoadWithHoles(t)
		}
		before := with(c.before)
		after := with(c.after)
		if lasting, _ := after.exposedSince(after); lasting != nil {
			t.Errorf("%s: no reload can clear %v", name, lasting)
		}
		all, suspect := after.exposedSince(before)
		if !slices.EqualFunc(all, strings.FieldsFunc(c.want, func(r rune) bool { return r == '\n' }), says) || suspect != nil {
			t.Errorf("%s: got %v and %v", name, all, suspect)
		}
	}
}

func TestNewHostAmongManySitesOnOnePool(t *testing.T) {
	var sites strings.Builder
	for n := range 2000 {
		fmt.Fprintf(&sites, "- {name: admin%d, match: {hosts: [s%[1]d.test], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}\n", n)
		fmt.Fprintf(&sites, "- {name: site%d, match: {hosts: [s%[1]d.test]}, pool: p}\n", n)
	}
	t.Chdir(t.TempDir())
	before := folder{"main.yaml": doorMain, "teams/a.yaml": "routes:\n" + sites.String()}.mustLoad(t)
	after := folder{"teams/b.yaml": "routes: [{name: new, match: {hosts: [new.test]}, pool: p}]"}.mustLoad(t)
	if all, _ := after.exposedSince(before); len(all) != 1 || !strings.Contains(all.Error(), "on new.test") {
		t.Errorf("got %v", all)
	}
}

func TestProtectedRouteThatIsRenamedAndMovedWithoutItsGuard(t *testing.T) {
	for keys, want := range map[string]string{
		"match: {path: '/admin/*'}":                    "removed route admin can pass through the route console",
		"match: {path: '/admin/users/*'}":              "removed route admin can pass through the route console",
		"match: {path: '/admin/*'}, allow: [10.0.0.1]": "",
		"match: {path: '/admin/*', methods: [GET]}":    "removed route admin can pass through the route console",
		"match: {path: '/console/*'}":                  "",
	} {
		t.Chdir(t.TempDir())
		before := folder{
			"main.yaml":    withGreenPool(doorMain),
			"teams/a.yaml": "routes: [{name: admin, match: {path: '/admin/*'}, pool: p, allow: [10.0.0.1]}]",
		}.mustLoad(t)
		all, _ := folder{"teams/a.yaml": "routes: [{name: console, pool: green, " + keys + "}]"}.mustLoad(t).exposedSince(before)
		if !strings.Contains(all.Error(), want) || (want == "") != (all == nil) {
			t.Errorf("%s: got %v", keys, all)
		}
	}
}

func TestMaintenancePageNeedsNoWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	c := folder{
		"main.yaml":    doorMain,
		"teams/0.yaml": "routes: [{name: down, respond: {status: 503}}]",
		"teams/a.yaml": "routes: [{name: a, match: {path: /a}, pool: p}, {name: b, pool: p}]\npolicies: [{name: few, limit: 5, routes: [a]}]",
	}.mustLoad(t)
	if got := c.Warnings(time.Now()); len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestRefusalForAllHostsThatIsNarrowedOrRemoved(t *testing.T) {
	const (
		staff = "{name: staff, match: {hosts: [own.test], path: '/staff/*'}, pool: p, allow: [10.0.0.1]}, "
		sites = "{name: api, match: {hosts: [api.test]}, pool: green, auth: {require: [key]}}, " +
			"{name: site, match: {hosts: [own.test]}, pool: p}, {name: customers, match: {hosts: [a.test, b.test]}, pool: p}"
	)
	closed := func(hosts string) string {
		return "{name: closed, match: {" + hosts + "path: '/staff/*'}, respond: {status: 404}}, "
	}
	for refusal, want := range map[string][]string{
		"":                          {"removed route closed can pass through the route api", "removed route closed can pass through the route customers"},
		closed("hosts: [a.test], "): {"GET /staff/example on api.test", "GET /staff/example on b.test"},
		closed("hosts: [a.test, b.test, api.test], "): nil,
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": "routes: [" + staff + closed("") + sites + "]"}.mustLoad(t)
		all, _ := folder{"teams/a.yaml": "routes: [" + staff + refusal + sites + "]"}.mustLoad(t).exposedSince(before)
		if !slices.EqualFunc(all, want, says) {
			t.Errorf("%s: got %v", refusal, all)
		}
	}
}

func TestNewHostNamesEachProtectedPath(t *testing.T) {
	const guards = "{name: staff, match: {hosts: [a.test], path: '/staff/*'}, pool: p, allow: [10.0.0.1]}, " +
		"{name: metrics, match: {hosts: [a.test], path: /metrics}, respond: {status: 404}}, "
	t.Chdir(t.TempDir())
	with := func(hosts string) *Config {
		return folder{"main.yaml": doorMain, "teams/a.yaml": "routes: [" + guards + "{name: site, match: {hosts: [" + hosts + "]}, pool: p}]"}.mustLoadWithHoles(t)
	}
	before := with("a.test")
	all, _ := with("a.test, b.test").exposedSince(before)
	if !strings.Contains(all.Error(), "/staff/example on b.test") || !strings.Contains(all.Error(), "/metrics on b.test") {
		t.Errorf("got %v", all)
	}
}

func TestTooManyRoutesToLookForAliases(t *testing.T) {
	sites := func(pool string) string {
		var b strings.Builder
		for n := range 1100 {
			fmt.Fprintf(&b, "- {name: admin%d, match: {hosts: [s%[1]d.test], path: '/admin%[1]d/*'}, pool: %s, allow: [10.0.0.1]}\n", n, pool)
			fmt.Fprintf(&b, "- {name: site%d, match: {hosts: [s%[1]d.test]}, pool: %s, rewrite: {host: site%[1]d}}\n", n, pool)
		}
		return "routes:\n" + b.String()
	}
	t.Chdir(t.TempDir())
	before := folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": sites("p")}.mustLoad(t)
	all, _ := folder{"teams/a.yaml": sites("green")}.mustLoad(t).exposedSince(before)
	if len(all) != 1 || !strings.Contains(all.Error(), "too many routes to check them all") {
		t.Errorf("got %v", all)
	}
}

func TestNewRouteThatSkipsAPolicy(t *testing.T) {
	const lab = "{name: lab, match: {hosts: [a.test], path: '/lab/*'}, pool: p, auth: {require: [key]}}, "
	alias := strings.NewReplacer("name: lab", "name: alias", "a.test", "b.test").Replace(lab)
	t.Chdir(t.TempDir())
	with := func(routes, limited string) *Config {
		policies := "policies: [{name: monthly, limit: 5, routes: [" + limited + "]}]"
		return folder{"main.yaml": doorMain, "teams/a.yaml": "routes: [" + routes + "]\n" + policies}.mustLoad(t)
	}
	before := with(lab, "lab")
	reader := strings.NewReplacer("name: lab", "name: alias", "'}", "', methods: [GET]}").Replace(lab)
	for _, routes := range []string{lab + alias, reader + lab} {
		for limited, want := range map[string][]string{"lab": {"policy monthly"}, "lab, alias": nil} {
			if all, _ := with(routes, limited).exposedSince(before); !slices.EqualFunc(all, want, says) {
				t.Errorf("%s with a policy for %s: got %v", routes, limited, all)
			}
		}
	}
}

func TestNewServiceWithALimitOfItsOwn(t *testing.T) {
	const (
		app     = "{name: app, pool: p}"
		service = "{name: reports, match: {path: '/reports/*'}, pool: green, auth: {require: [key]}}, "
		own     = "{name: own, limit: 1, dimensions: [customer], routes: [reports]}"
	)
	replace := func(text, old, with string) string { return strings.Replace(text, old, with, 1) }
	t.Chdir(t.TempDir())
	with := func(routes, policy string) *Config {
		policies := "policies: [{name: rate, limit: 5, dimensions: [ip], routes: [app]}, " + policy + "]"
		return folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": "routes: [" + routes + "]\n" + policies}.mustLoad(t)
	}
	before := with(app, "")
	for _, c := range []struct {
		name, route, policy string
		isLost              bool
	}{
		{"other servers and its own limit", service, own, false},
		{"the same servers", replace(service, "green", "p"), own, true},
		{"some of the same servers", replace(service, "pool: green", "split: [{pool: green, weight: 1}, {pool: p, weight: 1}]"), own, true},
		{"a fallback to the same servers", replace(service, "pool: green", "pool: green, fallback: {pool: p, on: [timeout]}"), own, true},
		{"no limit", service, "", true},
		{"a limit in shadow mode", service, replace(own, "limit:", "mode: shadow, limit:"), true},
		{"a limit that is off", service, replace(own, "limit:", "mode: 'off', limit:"), true},
	} {
		all, _ := with(c.route+app, c.policy).exposedSince(before)
		if got := strings.Contains(all.Error(), "policy rate"); got != c.isLost || (len(all) > 0) != c.isLost {
			t.Errorf("%s: got %v, want a lost limit: %v", c.name, all, c.isLost)
		}
	}
}

func TestEditThatLiftsThePolicyOfAPublicRoute(t *testing.T) {
	const data = "{name: data, match: {hosts: [a.test], path: '/d/*'}, pool: p}, "
	const site = "{name: site, match: {hosts: [a.test]}, pool: p}, "
	replace := func(text, old, with string) string { return strings.Replace(text, old, with, 1) }
	part := func(name, path string) string { return replace(replace(data, "data", name), "/d/*", path) }
	t.Chdir(t.TempDir())
	with := func(routes string) *Config {
		const policies = "policies: [{name: daily, limit: 5, routes: [data]}, {name: few, limit: 1, routes: [bulk]}]"
		if !strings.Contains(routes, "name: bulk") {
			routes = part("bulk", "/bulk/*") + routes
		}
		return folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": "routes: [" + routes + "]\n" + policies}.mustLoad(t)
	}
	before := with(data + site)
	for routes, example := range map[string]string{
		part("big", "/d/big/*") + data + site:                           "GET /d/big/example on a.test",
		replace(data, "/*", "/{id}") + site:                             "GET /d/example/example on a.test",
		replace(data, "'}", "', methods: [POST]}") + site:               "GET /d/example on a.test",
		data + replace(site, "a.test", "a.test, b.test"):                "GET /d/example on b.test",
		data + replace(site, "pool: p", "pool: green"):                  "GET /D/example on a.test",
		part("health", "/d/health") + data + site:                       "GET /d/health on a.test",
		part("bulk", "/d/bulk/*") + data + replace(site, "site", "web"): "",
		data + part("news", "/news/*") + site:                           "",
	} {
		all, _ := with(routes).exposedSince(before)
		all = slices.DeleteFunc(all, func(f Fault) bool { return says(f, "policy few") }) // One case moves that route.
		if !strings.Contains(all.Error(), example) || len(all) != min(len(example), 1) {
			t.Errorf("%s: got %v", routes, all)
		}
	}
}
