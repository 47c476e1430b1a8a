package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// folder holds texts by their path. The text "-" removes a file.
type folder map[string]string

const (
	doorBase = "listeners: [{name: web, address: ':8000'}]\npools: [{name: p, endpoints: [{address: '127.0.0.1:9'}]}]\n"
	doorMain = doorBase + "include: [teams/*.yaml]\n"
	routeA   = "routes: [{name: a, match: {path: /a}, pool: p}]\n"
)

// load writes the files into the working directory, and loads main.yaml.
func (f folder) load(t *testing.T) (*Config, error) {
	t.Helper()
	for name, text := range f {
		os.MkdirAll(filepath.Dir(name), 0o755)
		if save(t, ".", name, text); text == "-" {
			os.Remove(name)
		}
	}
	return Source{Name: "main.yaml"}.Load()
}

func (f folder) mustLoad(t *testing.T) *Config {
	t.Helper()
	c, err := f.load(t)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestComposedEqualsOneFile(t *testing.T) {
	t.Chdir(t.TempDir())
	c := folder{
		"main.yaml": doorBase + `include: [teams/*.yaml, "*/*.yaml", "*.yaml"]
x-auth: &auth {require: [key], scopes: [read]}
route_settings:
  keyed: {auth: *auth, deny: ["file:bad.txt"], timeout: 5s}
  web: {timeout: 6s, response: {set: [{name: X-A, value: a}, {name: X-B, value: b}]}}
routes: [{name: first, match: {path: /first}, pool: p, use: keyed}]`,
		"bad.txt": "\ufeff# scanners\r\n192.0.2.0/24 ; one\r\n\r\n2001:db8::1\r\n",
		"teams/b.yaml": `x-own: &own {pool: p, use: [keyed, web], auth: {require: [key]}}
routes:
  - {<<: *own, name: b, match: {path: /b}, timeout: 7s, deny: [10.0.0.1], response: {set: [{name: x-b, value: c}]}}`,
		"teams/a.yaml":  routeA + "policies: [{name: l, limit: 5}]\nplans: [{name: free}]\ncustomers: [{name: acme, plan: free}]",
		"teams/.a.yaml": routeA,
		"teams/a.yaml~": routeA,
		"..data/a.yaml": routeA,
		"last.yaml":     `{"routes": [{"name": "last", "pool": "p"}]}`,
	}.mustLoad(t)
	want := mustParse(t, `
pools: [{name: p, endpoints: [{address: "127.0.0.1:9"}]}]
policies: [{name: l, limit: 5}]
plans: [{name: free}]
customers: [{name: acme, plan: free}]
routes:
  - {name: first, match: {path: /first}, pool: p, auth: &k {require: [key], scopes: [read]}, timeout: 5s, deny: [192.0.2.0/24, "2001:db8::1"]}
  - {name: a, match: {path: /a}, pool: p}
  - {name: b, match: {path: /b}, pool: p, auth: *k, timeout: 7s, deny: [192.0.2.0/24, "2001:db8::1", 10.0.0.1],
     response: {set: [{name: X-A, value: a}, {name: x-b, value: c}]}}
  - {name: last, pool: p}`)
	if c.Hash() != want.Hash() {
		t.Errorf("got %+v, want %+v", c.Routes, want.Routes)
	}
	limits, err := ParseLimits([]Source{{Name: "main.yaml", Text: c.source.text}}, nil)
	if err != nil || len(limits.Policies) != 1 || len(limits.Routes) != 4 {
		t.Errorf("a simulation must see the included files: %v", err)
	}

	// Positions and renewals of secrets don't depend on the disk.
	os.RemoveAll("teams")
	os.Remove("bad.txt")
	if renewed, err := c.WithSecrets(); err != nil || renewed.Hash() != c.Hash() {
		t.Errorf("a renewal changed the configuration: %v", err)
	}
	settings, _ := c.Settings()
	for key, source := range map[string]string{"timeout": "teams/b.yaml:3", "deny[1]": "bad.txt:4", "auth.scopes[0]": "main.yaml:4"} {
		if !slices.ContainsFunc(settings, func(s Setting) bool { return s.Key == "routes[2]."+key && s.Source == source }) {
			t.Errorf("%s comes from %s, want %s", key, c.Where("routes[2]."+key), source)
		}
	}
}

func TestComposeMessages(t *testing.T) {
	t.Setenv("NOTHING", "")
	team := func(text string) folder {
		return folder{"main.yaml": doorMain, "teams/a.yaml": routeA, "teams/b.yaml": text}
	}
	twice := func(text string) folder {
		return folder{"main.yaml": doorMain + routeA, "teams/a.yaml": text, "teams/b.yaml": text}
	}
	main := func(text string) folder { return folder{"main.yaml": doorBase + text} }
	shared := func(settings, own string) folder {
		return main("route_settings: {" + settings + "}\nroutes: [{name: r, pool: p, " + own + "}]")
	}
	list := func(key, text string) folder {
		f := shared("", key+": ['file:l.txt']")
		f["l.txt"] = text
		return f
	}
	var many strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&many, "\n- {name: r%d, pool: p, use: s}", i)
	}
	for _, c := range []struct {
		files folder
		want  string
	}{
		{team("\n" + routeA), `teams/b.yaml:2:17: routes[1].name: the name "a" is already used by routes[0] on line 1 of teams/a.yaml`},
		{team("pools: [{name: p, demo: {}}]"), "on line 2 of main.yaml"},
		{twice("policies: [{name: x, limit: 1}]"), "policies[0] on line 1 of teams/a.yaml"},
		{twice("plans: [{name: x}]"), "plans[0] on line 1 of teams/a.yaml"},
		{twice("customers: [{name: x}]"), "customers[0] on line 1 of teams/a.yaml"},
		{team("x-a: 1"), "the file has none of"},
		{team("rou"), "must start with a key"},
		{team("routes:"), "may be incomplete"},
		{team("routes: ["), "teams/b.yaml:1:1: invalid YAML"},
		{team("routes: []\nroutes: []"), "appears twice"},
		{team("routes:\n- name: b\n  pool: p\n  auth:"), "teams/b.yaml:4:8: routes[1].auth: is empty"},
		{team("include: [x.yaml]"), "cannot include others"},
		{team("admin: {}"), `cannot have the key "admin"`},
		{main("include: [a.yaml]"), "main.yaml:3:11: include[0]: the file a.yaml does not exist"},
		{main("include: [teams/*.yaml]"), "the directory teams/ does not exist"},
		{main("include: ['**/a.yaml']"), "not a valid pattern"},
		{main("include: ['${NOTHING}*.yaml']"), "NOTHING is empty"},
		{main("include:"), "is empty"},
		{main("includes: [a]"), "did you mean include?"},
		{folder{"main.yaml": doorMain + "routes: [{name: all, pool: p}]", "teams/a.yaml": routeA},
			"warning: teams/a.yaml:1:10: routes[1]: no request reaches the route a: all on line 4 of main.yaml"},
		{shared("staff: {via: true}", "use: [staf]"), "did you mean staff?"},
		{shared("", "use: []"), "use: is empty"},
		{shared("", "use: "), "use: is empty"},
		{shared("s: ", "use: s"), "has no settings"},
		{shared("s: {auth: }", "use: s"), "route_settings.s.auth: is empty"},
		{shared("s: {auth: {require: [key], scopes: }}", "use: s"), "auth.scopes: is empty"},
		{shared("s: {auht: 1}", "via: true"), `unknown route key "auht"`},
		{shared("s: {use: s}", "use: s"), "cannot be shared"},
		{shared("s: {auth: {require: [key]}}", "use: s, auth: "), "would drop the shared value"},
		{shared("s: {allow: [10.0.0.1]}, t: {allow: [10.0.0.2]}", "use: [s, t]"), "conflicting values for allow"},
		{main("route_settings: {s: {deny: [" + strings.Repeat("a,", 5000) + "]}}\nroutes:" + many.String()), "exceed the limit of"},
		{list("deny", "-"), "the file l.txt does not exist"},
		{list("allow", ""), "l.txt contains no addresses"},
		{folder{"main.yaml": doorBase + routeA + "trusted_proxies: ['file:l.txt']", "l.txt": ""}, "l.txt contains no addresses"},
		{folder{"main.yaml": doorBase + "routes: [{name: a, pool: p, deny: ['file:l.txt', x]}]", "l.txt": "::1\n::2"}, "main.yaml:3:50: routes[0].deny[1]"},
		{list("deny", "10.0.0.1\n10.0."), "l.txt:2:1: routes[0].deny: this line is not a valid address"},
		{list("allow", "10.1.0.0/1"), "has host bits set"},
		{list("allow", "# none"), "l.txt contains no addresses"},
	} {
		t.Chdir(t.TempDir())
		conf, err := c.files.load(t)
		got := fmt.Sprint(err)
		if err == nil {
			got = "warning: " + conf.AccessWarnings().Error()
			if !strings.Contains(conf.Warnings(time.Time{}).Error(), strings.TrimPrefix(c.want, "warning: ")) {
				t.Errorf("validate does not say %q", c.want)
			}
		}
		if !strings.Contains(got, c.want) || (err == nil) != strings.HasPrefix(c.want, "warning") {
			t.Errorf("got %s\nwant %s", got, c.want)
		}
	}
}

const guardedTeam = `routes:
  - name: staff
    pool: p
    match:
      hosts: [staff.test]
    auth:
      require: [key]
      scopes:
        - read
        - write
    deny: ["file:l.txt"]
policies:
  - {name: all, limit: 5}
`

func loadGuardedTeam(t *testing.T) *Config {
	t.Chdir(t.TempDir())
	return folder{
		"main.yaml":    doorMain,
		"l.txt":        "10.0.0.1\n10.0.0.2\n",
		"teams/a.yaml": guardedTeam,
		"teams/z.yaml": "routes: [{name: rest, pool: p}]",
	}.mustLoadWithHoles(t)
}

func TestIncludedFileCutAtEveryByte(t *testing.T) {
	whole := loadGuardedTeam(t)
	for n := range len(guardedTeam) - 1 {
		cut, err := folder{"teams/a.yaml": guardedTeam[:n]}.loadWithHoles(t)
		if err == nil && cut.ExposedSince(whole) == nil {
			t.Errorf("no exposure is reported for\n%s", guardedTeam[:n])
		}
	}
}

func TestExposuresOfAnIncludedFile(t *testing.T) {
	edit := func(old, with string) folder {
		return folder{"teams/a.yaml": strings.Replace(guardedTeam, old, with, 1)}
	}
	for _, c := range []struct {
		change  folder
		want    string
		suspect bool
	}{
		{folder{"teams/a.yaml": "-"}, "removed route staff can pass through the route rest", true},
		{folder{"teams/a.yaml": "-", "teams/z.yaml": "routes: [{name: no, respond: {status: 404}}]"}, "policy all no longer", false},
		{folder{"teams/a.yaml": "-", "teams/b.yaml": guardedTeam}, "", false},
		{edit("name: staff", "name: crew"), "", false},
		{edit("deny:", "#"), "lost its deny list", false},
	} {
		before := loadGuardedTeam(t)
		all, suspect := c.change.mustLoadWithHoles(t).exposedSince(before)
		if !strings.Contains(all.Error(), c.want) || (c.want == "") != (all == nil) || c.suspect != (suspect != nil) {
			t.Errorf("%v: got %v and %v", c.change, all, suspect)
		}
		if !before.Inputs().Changed() {
			t.Errorf("%v is not seen as a change", c.change)
		}
	}
}

func TestProtectedRouteThatMovesToAnotherHost(t *testing.T) {
	admin := func(hosts string) string {
		return "{name: admin, match: {hosts: [" + hosts + "], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}, "
	}
	site := func(routes string) folder {
		return folder{"teams/z.yaml": "-", "teams/a.yaml": "routes: [" + routes + "{name: site, match: {hosts: [a.test]}, pool: p}]"}
	}
	const old = "{name: old, match: {hosts: [a.test], path: '/admin/*'}, "
	for routes, want := range map[string]string{
		admin("admin.a.test"): "route admin can pass through the route site without the original access controls (for example, GET /admin/example on a.test)",
		admin("admin.a.test") + old + "redirect: {to: 'https://admin.a.test/'}}, ": "GET /ADMIN/example on a.test",
		admin("admin.a.test") + old + "respond: {body: moved}}, ":                  "GET /ADMIN/example on a.test",
		admin("admin.a.test") + old + "respond: {status: 404}}, ":                  "",
		admin("A.test, admin.a.test"):                                              "",
		admin("'*.test'"):                                                          "",
	} {
		loadGuardedTeam(t)
		before := site(admin("a.test")).mustLoadWithHoles(t)
		all, suspect := site(routes).mustLoadWithHoles(t).exposedSince(before)
		if !strings.Contains(all.Error(), want) || (want == "") != (all == nil) || suspect != nil {
			t.Errorf("%s: got %v and %v", routes, all, suspect)
		}
	}
}

func TestEndOfMaintenanceOpensNothing(t *testing.T) {
	const added = "routes: [{name: shop, match: {path: '/shop/*'}, pool: p}, {name: new, match: {path: /new}, pool: p}, {name: rest, pool: p}]"
	for match, opens := range map[string]bool{"": false, "listeners: [web]": false, "path: '/shop/*'": false, "path: '/secret/*'": true} {
		loadGuardedTeam(t)
		during := folder{
			"teams/0.yaml": "routes: [{name: maintenance, match: {" + match + "}, respond: {status: 503}}]",
			"teams/z.yaml": strings.Replace(added, "{name: new, match: {path: /new}, pool: p}, ", "", 1),
		}.mustLoadWithHoles(t)
		all, suspect := folder{"teams/0.yaml": "-", "teams/z.yaml": added}.mustLoadWithHoles(t).exposedSince(during)
		if (all != nil) != opens || (suspect != nil) != opens {
			t.Errorf("%s: got %v and %v", match, all, suspect)
		}
	}
}

func TestProtectedRouteMayReplaceItsMaintenancePage(t *testing.T) {
	loadGuardedTeam(t)
	during := folder{"teams/a.yaml": "routes: [{name: down, match: {path: '/staff/*'}, respond: {status: 503}}]"}.mustLoadWithHoles(t)
	after := folder{"teams/a.yaml": "routes: [{name: staff, match: {path: '/staff/*'}, pool: p, allow: [10.0.0.1]}]"}.mustLoadWithHoles(t)
	if all, _ := after.exposedSince(during); all != nil {
		t.Errorf("got %v", all)
	}
}

func TestMaintenancePageHidesNoMoveToAnotherPool(t *testing.T) {
	loadGuardedTeam(t)
	during := folder{
		"main.yaml":    withGreenPool(doorMain),
		"teams/0.yaml": "routes: [{name: down, respond: {status: 503}}]",
		"teams/a.yaml": "routes: [{name: a, match: {path: /a}, pool: p, allow: [10.0.0.1]}]",
	}.mustLoadWithHoles(t)
	all, _ := folder{"teams/z.yaml": "routes: [{name: rest, pool: green}]"}.mustLoadWithHoles(t).exposedSince(during)
	if !strings.Contains(all.Error(), "no longer use the same pool") {
		t.Errorf("got %v", all)
	}
}

func TestExposuresAtOtherListeners(t *testing.T) {
	loadGuardedTeam(t)
	tied := folder{
		"main.yaml":    withListener("address: ':8001'"),
		"teams/a.yaml": "routes: [{name: a, match: {path: /a, listeners: [web]}, pool: p}]",
	}.mustLoadWithHoles(t)
	for text, want := range map[string]string{routeA: "lost its listeners", "-": "through the route rest"} {
		if all, _ := (folder{"teams/a.yaml": text}).mustLoadWithHoles(t).exposedSince(tied); !strings.Contains(all.Error(), want) {
			t.Errorf("got %v, want %q", all, want)
		}
	}
}

func TestRemovalBeforeAnEqualGuardOpensNothing(t *testing.T) {
	loadGuardedTeam(t)
	before := folder{
		"teams/a.yaml": "routes: [{name: a, match: {path: /admin/a}, pool: p, allow: [10.0.0.1]}]",
		"teams/b.yaml": "routes: [{name: b, match: {path: '/admin/*'}, pool: p, allow: [10.0.0.1]}]",
	}.mustLoadWithHoles(t)
	if all, _ := (folder{"teams/a.yaml": "-"}).mustLoadWithHoles(t).exposedSince(before); all != nil {
		t.Error(all)
	}
}

func TestSharedRefusalsJoinByStatus(t *testing.T) {
	t.Chdir(t.TempDir())
	c := folder{"main.yaml": doorBase + `
route_settings:
  a: {refusals: [{status: 401, body: a}]}
  b: {refusals: [{status: 403, body: b}]}
routes: [{name: r, pool: p, use: [a, b], refusals: [{status: 401, body: own}]}]
`}.mustLoad(t)
	if got := c.Routes[0].Refusals; len(got) != 2 || got[0].Body != "b" || got[1].Body != "own" {
		t.Errorf("the refusals are %v", got)
	}
}

func TestAnotherReleaseDirectory(t *testing.T) {
	loadGuardedTeam(t)
	folder{
		"next/main.yaml":    doorMain,
		"next/l.txt":        "10.0.0.1\n",
		"next/teams/z.yaml": "routes: [{name: rest, pool: p, deny: ['file:l.txt']}]",
	}.mustLoadWithHoles(t)
	next, err := Source{Name: "next/main.yaml"}.Load()
	if err != nil {
		t.Fatal(err)
	}
	for _, got := range []Faults{next.AccessWarnings(), next.Warnings(time.Time{})} {
		if !strings.Contains(got.Error(), "and ignores next/l.txt") {
			t.Errorf("the hidden list is not reported: %v", got)
		}
	}
}

// expectWarning loads the files in a new directory. They must have one warning that contains want, or none if want is empty.
func (f folder) expectWarning(t *testing.T, want string) {
	t.Helper()
	t.Chdir(t.TempDir())
	got := f.mustLoad(t).AccessWarnings()
	if !strings.Contains(got.Error(), want) || len(got) != min(len(want), 1) {
		t.Errorf("%v\n got %v\nwant %q", f, got, want)
	}
}

// An exception to a guard needs no lasting warning. The edit that adds it is an exposure if it opens the guard's application.
func TestExceptionToAGuard(t *testing.T) {
	const (
		office   = ", allow: [10.0.0.1]"
		orders   = "- {name: orders, match: {path: '/orders/*'}, pool: p" + office + "}\n"
		export   = "- {name: export, match: {path: '/orders/export/*'}, pool: p}\n"
		internal = "- {name: orders, match: {path: '/orders/*', listeners: [other]}, pool: p}\n"
		rest     = "- {name: rest, pool: p" + office + "}\n"
		health   = "- {name: health, match: {path: /health}, pool: p}\n"
		api      = "- {name: api, match: {path: '/api/*'}, rewrite: {strip_prefix: /api}, pool: p" + office + "}\n"
		public   = "- {name: pub, match: {path: '/pub/*'}, rewrite: {strip_prefix: /pub, prefix: /orders}, pool: p}\n"
	)
	edit := func(text, from, to string) string { return strings.Replace(text, from, to, 1) }
	for _, c := range []struct{ exception, guards, want string }{
		{export, orders, "GET /orders/export/example"},
		{export, edit(orders, "'}", "', methods: [POST]}"), " /orders/export/example"},
		{edit(export, "'}", "', hosts: [a.test]}"), orders, "GET /orders/export/example on a.test"},
		{export, orders + rest, "GET /orders/export/example"},
		{export, internal, "GET /orders/export/example at the listener web"},
		{edit(export, "'}", "', listeners: [web]}"), internal, "GET /orders/export/example at the listener web"},
		{health, api, "GET /health"},
		{public, api, "GET /pub/example"},
		{edit(export, "pool: p", "pool: p"+office), orders, ""},
		{edit(export, "pool: p", "pool: p, auth: {require: [key]}"), orders, ""},
		{edit(export, "pool: p", "pool: green"), orders, ""},
		{export, "- {name: closed, respond: {status: 404}}", ""},
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": withGreenPool(withListener("address: '127.0.0.1:1'")), "teams/b.yaml": "routes:\n" + c.guards}.mustLoad(t)
		after := folder{"teams/a.yaml": "routes:\n" + c.exception}.mustLoad(t)
		if got := faultsOf(after.ExposedSince(before)); !strings.Contains(got.Error(), c.want) || (got == nil) != (c.want == "") {
			t.Errorf("%+v: the edit exposes %v", c, got)
		}
		if got := after.AccessWarnings(); len(got) > 0 {
			t.Errorf("%+v: the warnings are %v", c, got)
		}
	}
}

func TestMediaTypesOfSharedSettingsAreChecked(t *testing.T) {
	_, err := Parse("test.yaml", []byte(`
listeners: [{name: web, address: ":8000"}]
pools: [{name: app, demo: {}}]
route_settings: {small: {compress: {enabled: true, types: [text]}}}
routes: [{name: app, pool: app, use: [small]}]
`), noEnv)
	if err == nil || !strings.Contains(err.Error(), `"text" is not a valid media type`) {
		t.Errorf("got %v, want an error about the media type", err)
	}
}
