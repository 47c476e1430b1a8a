package config

import (
	"fmt"
	"strings"
	"testing"
)

// withListener returns doorMain with a second listener, which is named other.
func withListener(keys string) string {
	return strings.Replace(doorMain, "listeners: [", "listeners: [{name: other, "+keys+"}, ", 1)
}

func TestRemovalOfATiedRoute(t *testing.T) {
	for _, c := range []struct {
		other, tiedTo, rest string
		opens               bool
	}{
		{other: "address: '127.0.0.1:1'", tiedTo: "other", rest: "/*", opens: true},
		{other: "address: ':1'", tiedTo: "web", rest: "/*", opens: true},
		{other: "address: '127.0.0.1:1'", tiedTo: "web", rest: "/*"},
		{other: "address: ':1', redirect_https: true", tiedTo: "web", rest: "/*"},
		{other: "address: ':1'", tiedTo: "web, other", rest: "/*"},
		{other: "address: ':1'", tiedTo: "other", rest: "/a/health"},
	} {
		t.Chdir(t.TempDir())
		before := folder{
			"main.yaml":    withListener(c.other),
			"teams/a.yaml": "routes: [{name: a, match: {path: '/a/*', listeners: [" + c.tiedTo + "]}, pool: p}]",
			"teams/z.yaml": "routes: [{name: rest, match: {path: '" + c.rest + "'}, pool: p}]",
		}.mustLoad(t)
		if _, suspect := (folder{"teams/a.yaml": "-"}).mustLoad(t).exposedSince(before); (suspect != nil) != c.opens {
			t.Errorf("%+v: got %v", c, suspect)
		}
	}
}

func TestDeletedFileOfAGuard(t *testing.T) {
	const admin = "match: {path: '/admin/*'}, allow: [10.0.0.1]"
	for _, c := range []struct{ other, guard, rest string }{
		{"address: '127.0.0.1:1', decide: nginx", admin, "listeners: [other]"},
		{"address: '10.0.0.5:1'", admin, "listeners: [other]"},
		{"address: ':1'", `match: {path: '~^/api/v\d+/admin/'}, allow: [10.0.0.1]`, "path: '/api/v2/*'"},
		{"address: ':1'", `match: {path: '~\.php$'}, allow: [10.0.0.1]`, "path: '~^/blog/'"},
		{"address: ':1'", "match: {path: '/api/*'}, auth: {require: [key], optional: true, anonymous_plan: free}", ""},
		{"address: ':1'", "match: {path: '/r/{id}'}, rewrite: {regex: '^/r/(.*)', to: '/my reports/$1'}, allow: [10.0.0.1]", ""},
	} {
		t.Chdir(t.TempDir())
		before := folder{
			"main.yaml":    withListener(c.other) + "plans: [{name: free}]\ntrusted_proxies: [127.0.0.1/32]",
			"teams/a.yaml": "routes: [{name: a, pool: p, " + c.guard + "}]",
			"teams/z.yaml": "routes: [{name: rest, match: {" + c.rest + "}, pool: p}]",
		}.mustLoadWithHoles(t)
		if _, suspect := (folder{"teams/a.yaml": "-"}).mustLoadWithHoles(t).exposedSince(before); len(suspect) != 1 {
			t.Errorf("%+v: got %v", c, suspect)
		}
	}
}

func TestDeletedFileBesideOtherHostsAndRewrites(t *testing.T) {
	const v1 = "{name: v1, match: {path: '/v1/*'}, pool: p, rewrite: {strip_prefix: /v1, judge: new_path%s}}"
	const admin = "{name: %s, match: {hosts: [%[1]s.test], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}, "
	const api = "{name: api, match: {hosts: [www.test], path: '/api/*'}, pool: p}, "
	for _, c := range []struct {
		deleted, before, after string
		isRefused              bool
	}{
		{deleted: "{name: a, match: {path: '/admin/*'}, respond: {status: 404}}", before: fmt.Sprintf(v1, ""), isRefused: true},
		{deleted: fmt.Sprintf(admin, "a") + fmt.Sprintf(admin, "b"), before: fmt.Sprintf(v1, ", host: b.test"), isRefused: true},
		{deleted: "{name: a, match: {path: '~[;%]'}, respond: {status: 400}}", before: "{name: rest, pool: p}", isRefused: true},
		{deleted: "{name: a, match: {hosts: [staff.test]}, pool: p, allow: [10.0.0.1]}", before: api, after: strings.ReplaceAll(api, "api", "new")},
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": doorMain, "teams/a.yaml": "routes: [" + c.deleted + "]", "teams/z.yaml": "routes: [" + c.before + "]"}.mustLoad(t)
		after := folder{"teams/a.yaml": "-", "teams/z.yaml": "routes: [" + c.before + c.after + "]"}.mustLoad(t)
		if _, suspect := after.exposedSince(before); (suspect != nil) != c.isRefused {
			t.Errorf("%+v: got %v", c, suspect)
		}
	}
}

func TestLimitThatIsLostWithItsRoute(t *testing.T) {
	const rest = "routes: [{name: rest, pool: p, auth: {require: [key]}}]\n"
	const bulk = "routes: [{name: bulk, match: {path: /bulk}, pool: p, auth: {require: [key]}}]\n"
	const policy = "policies: [{name: few, limit: 5, routes: [bulk]}]"
	for _, c := range []struct {
		own, others, edited, want string
		isRefused                 bool
	}{
		{own: bulk + policy, others: rest, edited: "-", want: "without the original policy few"},
		{own: bulk + policy, others: rest, edited: "routes: []", want: "without the original policy few"},
		{own: bulk, others: rest + "plans: [{name: free, routes: [rest]}]", edited: "-", want: "exclusion from the plan free", isRefused: true},
		{own: bulk, others: rest + "plans: [{name: free, routes: [rest]}]", edited: "routes: []", want: "exclusion from the plan free"},
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": doorMain, "teams/a.yaml": c.own, "teams/z.yaml": c.others}.mustLoad(t)
		all, suspect := folder{"teams/a.yaml": c.edited}.mustLoad(t).exposedSince(before)
		if !strings.Contains(all.Error(), c.want) || len(all) != min(len(c.want), 1) || (suspect != nil) != c.isRefused {
			t.Errorf("%+v: got %v and %v", c, all, suspect)
		}
	}
}

func TestProtectedHostBesideManyRoutes(t *testing.T) {
	t.Chdir(t.TempDir())
	const staff = "routes: [{name: staff, match: {hosts: [staff.test], methods: [GET, POST, PUT]}, pool: p, allow: [10.0.0.1]}]"
	public := "routes:\n" + numberedRoutes(10_000, "{name: r#, match: {hosts: [www.test], path: '/api/v1/r#/*'}, pool: p}")
	before := folder{"main.yaml": withListener("address: ':1'"), "teams/a.yaml": staff, "teams/b.yaml": public}.mustLoad(t)
	if all, suspect := (folder{"teams/a.yaml": "-"}).mustLoad(t).exposedSince(before); all != nil || suspect != nil {
		t.Errorf("got %v and %v", all, suspect)
	}
}

func TestChallengesDoNotSkipClientCertificates(t *testing.T) {
	var c Config
	c.TLS.ClientAuth.Mode = "require"
	if c.TakesChallenges(&Route{Pool: "p"}) || !c.TakesChallenges(&Route{Match: Match{Path: "/.well-known/acme-challenge/*"}}) {
		t.Error("only a route that is written for challenges may get them without a client certificate")
	}
}

func TestPolicyOrPlanThatLosesItsRoutes(t *testing.T) {
	for text, want := range map[string]string{
		"policies: [{name: few, limit: 5%s}]": "",
		"plans: [{name: free%s}]":             "so it now allows all of them",
	} {
		loadGuardedTeam(t)
		before := folder{"teams/b.yaml": fmt.Sprintf(text, ", routes: [rest]")}.mustLoadWithHoles(t)
		if all, _ := (folder{"teams/b.yaml": fmt.Sprintf(text, "")}).mustLoadWithHoles(t).exposedSince(before); !strings.Contains(all.Error(), want) || len(all) != min(len(want), 1) {
			t.Errorf("got %v, want %q", all, want)
		}
	}
}

func TestListenerThatLosesItsList(t *testing.T) {
	loadGuardedTeam(t)
	before := folder{"main.yaml": withListener("address: ':1', allow: [10.0.0.0/8]")}.mustLoadWithHoles(t)
	all, _ := folder{"main.yaml": withListener("address: ':1'")}.mustLoadWithHoles(t).exposedSince(before)
	if !strings.Contains(all.Error(), "the listener other has lost") {
		t.Errorf("got %v", all)
	}
}

func TestSharedAuthBecomesOptional(t *testing.T) {
	t.Chdir(t.TempDir())
	const main = doorBase + "route_settings: {s: {auth: {require: [key]}}}\nroutes: [{name: a, pool: p, use: s}]"
	before := folder{"main.yaml": main}.mustLoad(t)
	all, suspect := folder{"main.yaml": strings.Replace(main, "[key]", "[key], optional: true", 1)}.mustLoad(t).exposedSince(before)
	if !strings.Contains(all.Error(), "auth.optional is now true") || suspect != nil {
		t.Errorf("got %v and %v, want only a warning", all, suspect)
	}
}

func TestGuardsThatGoWithAnotherChange(t *testing.T) {
	const main = `listeners: [{name: web, address: ':8000'}]
pools: [{name: blue, endpoints: [{address: 'blue.test:80'}]}]
include: [teams/*.yaml]
auth: {issuers: [{name: id, issuer: 'https://id.test', audience: weir}]}
route_settings:
  login: {auth: {require: [jwt]}}
  hr: {auth: {jwt: {claims: [{name: role, values: [hr]}]}}}
  audited:
    auth:
      scopes:
      - read
`
	const scope, ownRoute = "      - audit\n", "routes: [{name: own, match: {path: /own}, pool: blue, allow: [10.0.0.1]}]\n"
	const pay, rest = "routes: [{name: pay, match: {path: /pay}, pool: blue, use: [login, hr, audited]}]", "routes: [{name: rest, pool: blue}]"
	green := strings.NewReplacer("blue", "green").Replace
	for _, c := range []struct {
		change  folder
		want    string
		suspect bool
	}{
		{change: folder{"main.yaml": main + scope}, want: "in main.yaml, requests for the removed route own"},
		{change: folder{"teams/a.yaml": strings.Replace(pay, "hr, ", "", 1)}, want: "pay has lost a required claim"},
		{change: folder{"teams/a.yaml": strings.Replace(pay, "use:", "auth: {jwt: {claims: [{name: sub, values: [ann]}]}}, use:", 1)}},
		{change: folder{"main.yaml": strings.Replace(main, ", values: [hr]", "", 1) + scope + ownRoute}, want: "pay has lost a required claim"},
		{folder{"main.yaml": green(main + scope + ownRoute), "teams/a.yaml": "-", "teams/z.yaml": green(rest)}, "removed route pay", true},
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": main + scope + ownRoute, "teams/a.yaml": pay, "teams/z.yaml": rest}.mustLoad(t)
		all, suspect := c.change.mustLoad(t).exposedSince(before)
		if !strings.Contains(all.Error(), c.want) || (c.want == "") != (all == nil) || c.suspect != (suspect != nil) {
			t.Errorf("got %v and %v, want %q", all, suspect, c.want)
		}
	}
}

func TestMoveToAnotherPoolFileByFile(t *testing.T) {
	main := withGreenPool(withListener("address: '127.0.0.1:1'"))
	for keys, want := range map[string]string{
		"match: {path: /a, listeners: [other]}":                      "no longer use the same pool (for example, GET /a at the listener web)",
		"match: {path: /a}, allow: [10.0.0.1]":                       "no longer use the same pool (for example, GET /A at the listener web)",
		"match: {path: /a, exact_spelling: true}, allow: [10.0.0.1]": "",
		"match: {path: /a}":                                          "",
	} {
		t.Chdir(t.TempDir())
		on := func(own, rest string) *Config {
			return folder{
				"main.yaml":    main,
				"teams/a.yaml": "routes: [{name: a, pool: " + own + ", " + keys + "}]",
				"teams/z.yaml": "routes: [{name: rest, pool: " + rest + "}]",
			}.mustLoad(t)
		}
		before := on("p", "p")
		for after, want := range map[*Config]string{on("green", "p"): want, on("p", "green"): want, on("green", "green"): ""} {
			if all, _ := after.exposedSince(before); !strings.Contains(all.Error(), want) || want == "" && all != nil {
				t.Errorf("%s: got %v, want %q", keys, all, want)
			}
		}
	}
}

func TestMoveToAnotherPoolWithOtherEdits(t *testing.T) {
	main := withGreenPool(doorMain)
	const guarded = "routes: [{name: a, match: {path: /a}, pool: p, auth: {require: [key]}}]"
	for rest, warns := range map[string]bool{
		"routes: [{name: rest2, pool: green}]": true,
		"routes: [{name: beta, match: {headers: [{name: X-Beta}]}, pool: green}, {name: rest, pool: p}]":     false, // A canary route keeps the guards.
		"routes: [{name: no, match: {path: /a}, respond: {status: 404}}, {name: rest, pool: green}]":         false,
		"routes: [{name: rest, pool: green, auth: {require: [key]}}]":                                        false,
		"routes: [{name: rest, pool: green, auth: {require: [key]}}]\nplans: [{name: free, routes: [rest]}]": true,
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": main, "teams/a.yaml": guarded, "teams/z.yaml": "routes: [{name: rest, pool: p}]"}.mustLoad(t)
		after := folder{"teams/z.yaml": rest}.mustLoad(t)
		if all, _ := after.exposedSince(before); (all != nil) != warns {
			t.Errorf("%s: got %v", rest, all)
		}
		if got := after.AccessWarnings().Error(); strings.Contains(got, "no request reaches") {
			t.Errorf("%s: got %s", rest, got)
		}
	}
}

// withGreenPool adds a second pool to a main file.
func withGreenPool(main string) string {
	return strings.Replace(main, "pools: [", "pools: [{name: green, endpoints: [{address: 'green.test:80'}]}, ", 1)
}

func TestRenamingRoutesIsNoMoveToAnotherPool(t *testing.T) {
	const routes = `routes:
- {name: %s, match: {path: /a, methods: [GET]}, pool: green, allow: [10.0.0.1]}
- {name: %s, match: {path: /a}, pool: p, allow: [10.0.0.1]}
- {name: %s, pool: p}
`
	t.Chdir(t.TempDir())
	before := folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": fmt.Sprintf(routes, "r1", "r2", "r3")}.mustLoad(t)
	for _, names := range [][]any{{"read", "write", "rest"}, {"r2", "r1", "r3"}} {
		after := folder{"teams/a.yaml": fmt.Sprintf(routes, names...)}.mustLoad(t)
		if all, _ := after.exposedSince(before); all != nil {
			t.Errorf("with the names %v: got %v", names, all)
		}
	}
}

func TestMoveToAnotherPoolBehindForwardAuth(t *testing.T) {
	t.Chdir(t.TempDir())
	const routes = "routes: [{name: a, match: {path: /a}, pool: p, auth: {require: [key]}}, {name: rest, pool: %s}]"
	main := withGreenPool(strings.Replace(doorMain, "name: web,", "name: web, decide: nginx,", 1)) + "trusted_proxies: [10.0.0.0/8]"
	before := folder{"main.yaml": main, "teams/a.yaml": fmt.Sprintf(routes, "p")}.mustLoad(t)
	if all, _ := (folder{"teams/a.yaml": fmt.Sprintf(routes, "green")}).mustLoad(t).exposedSince(before); all != nil {
		t.Errorf("got %v", all)
	}
}

func TestMoveOfManyRoutesToAnotherPool(t *testing.T) {
	t.Chdir(t.TempDir())
	on := func(guarded, open string) *Config {
		var text strings.Builder
		text.WriteString("routes:\n")
		for i := range 1001 {
			fmt.Fprintf(&text, "- {name: a%d, match: {path: /a/%[1]d}, pool: %s, allow: [10.0.0.1]}\n", i, guarded)
		}
		for i := range 1001 {
			fmt.Fprintf(&text, "- {name: b%d, match: {path: /b/%[1]d}, pool: %s}\n", i, open)
		}
		return folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": text.String()}.mustLoad(t)
	}
	before := on("p", "p")
	if all, _ := on("p", "green").exposedSince(before); all != nil { // No public route overlaps a protected one.
		t.Errorf("halfway through the move: got %v", all)
	}
	if all, _ := on("green", "green").exposedSince(before); all != nil {
		t.Errorf("after the move: got %v", all)
	}
}

func TestInternalPathBehindARewrite(t *testing.T) {
	const ops = "routes: [{name: metrics, match: {path: /metrics, listeners: [other]}, pool: p}]"
	const api = "routes: [{name: api, match: {path: '/v1/*'}, rewrite: {strip_prefix: /v1}, %s}]"
	canary := fmt.Sprintf(api, "split: [{pool: p, weight: 9}, {pool: green, weight: 1}]")
	for _, opsFile := range []string{"teams/a.yaml", "teams/z.yaml"} {
		t.Chdir(t.TempDir())
		main := withGreenPool(withListener("address: '127.0.0.1:1'"))
		before := folder{"main.yaml": main, opsFile: ops, "teams/m.yaml": canary}.mustLoad(t)
		all, _ := folder{"teams/m.yaml": fmt.Sprintf(api, "pool: green")}.mustLoad(t).exposedSince(before)
		if !strings.Contains(all.Error(), "the route api can now reach the application's /metrics") {
			t.Errorf("%s, after the rollout: got %v", opsFile, all)
		}
		_, suspect := folder{"teams/m.yaml": canary, opsFile: "-"}.mustLoad(t).exposedSince(before)
		if !strings.Contains(suspect.Error(), "removed route metrics (for example, GET /v1/metrics") {
			t.Errorf("%s, after its deletion: got %v", opsFile, suspect)
		}
		if all, _ = (folder{opsFile: strings.Replace(ops, "name: metrics", "name: ops", 1)}).mustLoad(t).exposedSince(before); all != nil {
			t.Errorf("%s, after a rename: got %v", opsFile, all)
		}
	}
}

func TestRemovalOfManyRoutesBehindRewrites(t *testing.T) {
	t.Chdir(t.TempDir())
	const internal = "{name: i#, match: {path: '/i#/ops/*', listeners: [other]}, pool: p}"
	const rewriting = "{name: r#, match: {path: '/v1/r#/*'}, rewrite: {strip_prefix: /v1}, pool: p}"
	before := folder{
		"main.yaml":    withListener("address: '127.0.0.1:1'"),
		"teams/a.yaml": "routes:\n" + numberedRoutes(1001, internal),
		"teams/b.yaml": "routes:\n" + numberedRoutes(1000, rewriting),
		"teams/c.yaml": "routes: [{name: last, match: {path: '/v2/i1000/*'}, rewrite: {strip_prefix: /v2}, pool: p}]",
	}.mustLoad(t)
	_, suspect := folder{"teams/a.yaml": "-"}.mustLoad(t).exposedSince(before)
	if !strings.Contains(suspect.Error(), "removed route i1000 (for example, GET /v2/i1000/ops/example") {
		t.Errorf("got %v", suspect)
	}
}
