package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/config"
)

const teamsMain = `listeners: [{name: public, address: ':8000'}, {name: internal, address: '127.0.0.1:8001'}]
include: [teams/*.yaml]
route_settings:
  keyed: {auth: {require: [key]}}
  inside: {match: {listeners: [internal]}}
  who: {auth: {require: [key], optional: true}}
  writers: {auth: {require: [key], scopes: [write]}}
  narrow: {match: {hosts: [a.test], methods: [GET], when: 'request.path != "/x"'}, rewrite: {strip_prefix: /a}, deny: [10.0.0.1]}
pools: [{name: app, endpoints: [{address: '127.0.0.1:1'}]}, {name: other, endpoints: [{address: '127.0.0.1:2'}]}]
`

// teams returns the routes a, b and so on, each in a file with its name.
func teams(main string, routes ...string) folder {
	f := folder{"main.yaml": main}
	for i, keys := range routes {
		f[fmt.Sprintf("teams/%c.yaml", 'a'+i)] = fmt.Sprintf("routes: [{name: %c, %s}]", 'a'+i, keys)
	}
	return f
}

func TestWarningsBetweenTeams(t *testing.T) {
	const (
		site   = "pool: app"
		inside = "use: [inside], pool: app"
		keyed  = "use: [keyed], pool: app"
		ops    = ", match: {hosts: [ops.test]}"
		api    = "match: {path: '/api/*'}, pool: other"
	)
	for _, c := range []struct{ a, b, want string }{
		{keyed + ops, site, "a different Host header"},
		{keyed + ops, inside, ""},

		{inside + ", match: {hosts: [ops.test], path: '/admin/*'}", site + ", match: {path: '/admin/users/*'}", ""},
		{inside, site, ""},
		{inside + ops, site, "or set `hosts` on b"},
		{inside + ops, site + ", match: {hosts: [www.test]}", ""},
		{inside + ops, site + ", match: {path: '/shop/*'}", ""},
		{inside, keyed, ""},
		{inside, "pool: other", ""},

		{api, keyed + ops, ""},
		{"match: {path: /old}, redirect: {to: /new}", site + ops, ""},
		{"match: {hosts: ['*.test'], path: '/v1/*'}, pool: other", site + ops, ""},
		{"match: {hosts: ['*.test', ops.test], path: '/v1/*'}, pool: other", site + ops, ""},
		{site + ops, "match: {hosts: ['*.test'], path: '/v1/*'}, pool: other", ""},
		{keyed + ops, api, ""},
		{keyed + ", match: {path: '/staff/*'}", site + ops, ""},
		{"match: {path: '/staff/*'}, respond: {status: 404}", site + ops, ""},

		{inside + ", match: {path: /metrics}", keyed, ""},
		{site + ", match: {path: /metrics, listeners: [public]}", keyed, ""},
		{inside + ", match: {path: '/o/*'}", keyed + ", match: {path: '/o/*', listeners: [public]}", ""},
	} {
		for _, address := range []string{":8000", "192.0.2.1:8000"} {
			files := teams(strings.Replace(teamsMain, ":8000", address, 1), c.a, c.b)
			if c.want == "" {
				files.expectWarning(t, "")
				continue
			}
			t.Chdir(t.TempDir())
			if got := files.refusal(t); len(got) != 1 || !strings.Contains(got.Error(), c.want) {
				t.Errorf("%s and %s: got %v, want %q", c.a, c.b, got, c.want)
			}
		}
	}
	teams(teamsMain+"routes: [{name: api, "+api+"}]", keyed+ops).expectWarning(t, "")
	folder{"main.yaml": teamsMain, "teams/a.yaml": "routes: [{name: a, " + inside + "}, {name: b, pool: app}]"}.expectWarning(t, "")
}

func TestWarningPointsAtTheRouteThatUsesASetting(t *testing.T) {
	teams(teamsMain, "use: [narrow], match: {path: '/b/*'}, pool: app").expectWarning(t, "teams/a.yaml:1:10: routes[0].rewrite.strip_prefix:")
}

func TestSharedSettingsCannotBeWaivedInSilence(t *testing.T) {
	const waived, dropped = "lets clients without a credential skip auth.", "would drop the shared value"
	for keys, want := range map[string]string{
		"use: [who, writers]":                          waived,
		"use: [keyed, who]":                            waived,
		"use: [who], auth: {scopes: [admin]}":          waived,
		"use: [who, writers], auth: {optional: false}": "",
		"use: [who, keyed], auth: {optional: true}":    "",
		"use: [keyed], auth: {optional: true}":         "",
		"use: [who, inside]":                           "",

		"use: [narrow], match: {hosts: []}":                      dropped,
		"use: [narrow], match: {methods: []}":                    dropped,
		"use: [narrow], match: {when: ''}":                       dropped,
		"use: [narrow], rewrite: {strip_prefix: ''}":             dropped,
		"use: [narrow], rewrite: {strip_prefix: '${NOTHING:-}'}": dropped,
		"use: [narrow], match: {}, deny: []":                     "",
	} {
		t.Chdir(t.TempDir())
		_, err := teams(teamsMain, "pool: app, "+keys).load(t)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

func TestWrongDestinationsReachTheStatus(t *testing.T) {
	const byPlan = "  - {name: a, auth: {require: [key]}, pool_by: plan, split: [{pool: app, for: [gold]}, {pool: other}]}\n"
	warnsUntil(t, twoPools+byPlan+"plans: [{name: pro}]", `has no plan "gold"`)
	warnsUntil(t, twoPools+"  - {name: a, pool: app}\n  - {name: b, match: {path: /b}, pool: other}", "no request reaches the route b")
}

func TestWarningOfAPrefixThatIsNotStripped(t *testing.T) {
	wiki := func(path, strip string) string {
		return "  - {name: wiki, match: {path: '" + path + "'}, pool: app, rewrite: {strip_prefix: '" + strip + "'}}\n"
	}
	warnsUntil(t, twoPools+wiki("/wiki/*", "/wiki/"), "write `strip_prefix: /wiki`")
	warnsNot(t, twoPools+"  - {name: slash, match: {path: /wiki}, redirect: {to: /wiki/}}\n"+wiki("/wiki/*", "/wiki/"))
	for _, path := range []string{"/docs/*", "/Wiki/*", "/wik", "/w/{id}", "~^/docs/.+"} {
		warnsUntil(t, twoPools+wiki(path, "/wiki"), "the route wiki strips nothing")
	}
	for _, path := range []string{"/*", "/wiki", "/wiki/*", "/wiki/a/*", "/{site}/a", "~^/wi.+", "~wiki"} {
		warnsNot(t, twoPools+wiki(path, "/wiki"))
	}
}

func TestWarningOfADrainWithoutItsEndpoint(t *testing.T) {
	c := mustParse(t, openRoute+`pools:
  - {name: fixed, endpoints: [{address: '10.0.0.1:80'}]}
  - {name: named, endpoints: [{address: 'app.test:80'}]}
  - {name: found, discovery: {srv: {name: app.test}}}
`)
	for drain, want := range map[string]string{
		"old 10.0.0.1:80":   "that pool no longer exists",
		"fixed 10.0.0.2:80": "POST /api/v1/pools/fixed/endpoints/10.0.0.2:80/ready",
		"named old.test:80": "that endpoint no longer exists",
		"fixed 10.0.0.1:80": "",
		"named 10.0.0.2:80": "",
		"found 10.0.0.2:80": "",
	} {
		pool, address, _ := strings.Cut(drain, " ")
		c.Drains = map[string]map[string]bool{pool: {address: true, "10.0.0.9:80": false}}
		for _, got := range []config.Faults{StoredWarnings(c), AccessWarnings(c)} {
			if len(got) != min(len(want), 1) || !strings.Contains(got.Error(), want) {
				t.Errorf("%s: got %v, want %q", drain, got, want)
			}
		}
	}
}

func TestDrainOfAServerThatHasLeftNeedsNoWarning(t *testing.T) {
	c := mustParse(t, openRoute+"pools: [{name: fixed, endpoints: [{address: '10.0.0.1:80'}]}]")
	c.Drains = map[string]map[string]bool{"fixed": {"10.0.0.2:80": true}, "old": {"10.0.0.3:80": true}}
	if got := DrainWarnings(c); got != nil {
		t.Errorf("got %v", got)
	}
}

func TestProtectedFilesAreRelativeToTheMainFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	main := teamsMain + "routes: [{name: own, use: [keyed], match: {path: /own}, pool: app}]"
	teams(main, "use: [keyed], match: {path: /a}, pool: app",
		"match: {path: /b}, pool: app", "use: [inside], pool: app").mustLoad(t)
	for _, name := range []string{"main.yaml", "./main.yaml", dir + "/main.yaml"} {
		c, err := config.Source{Name: name}.Load()
		if err != nil {
			t.Fatal(err)
		}
		if got := c.ProtectedFiles(); !slices.Equal(got, []string{"teams/a.yaml", "teams/c.yaml"}) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestWarningsAboutAnotherTeamsFile(t *testing.T) {
	const orders = "routes: [{name: orders, match: {path: '/orders/*'}, pool: p, allow: [10.0.0.1]}]"
	const takesSome = "skip the allow list of the route orders through the route a"
	for keys, want := range map[string]string{
		"match: {methods: [GET]}":       takesSome,
		"match: {hosts: [a.test]}":      takesSome,
		"match: {path: '/{t}/users'}":   takesSome,
		"match: {path: /orders/public}": "",
		"match: {methods: [OPTIONS]}":   "",

		"match: {path: '/x/{id}'}, rewrite: {regex: '^/x/.*', to: '/y/{id}'}": "{id} is not expanded",
	} {
		t.Chdir(t.TempDir())
		files := folder{"main.yaml": doorMain, "teams/a.yaml": "routes: [{name: a, pool: p, " + keys + "}]", "teams/b.yaml": orders}
		var got config.Faults
		if want == takesSome {
			got = files.refusal(t)
		} else {
			got = AccessWarnings(files.mustLoad(t))
		}
		if !strings.Contains(got.Error(), want) || want == "" && len(got) > 0 {
			t.Errorf("%s: got %v, want %q", keys, got, want)
		}
	}
	reads := "routes: [{name: a, pool: green, match: {path: '/orders/*', methods: [GET]}}]"
	hidden := folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": reads, "teams/b.yaml": strings.Replace(orders, "/*", "/admin", 1)}
	if got := AccessWarnings(hidden.mustLoad(t)); len(got) > 0 {
		t.Errorf("with a pool of its own, the warnings are %v", got)
	}
}
