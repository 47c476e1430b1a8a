package translate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/config"
	weirroute "weir/internal/match/route"
	"weir/internal/match/routing"
)

// servePaths translates one rule for each path. The rules are named a, b, c and so on, and a path with .* is an expression.
func servePaths(t *testing.T, paths string, policies ...string) *served {
	t.Helper()
	rules := "HTTPRoute: " + toApp + "matches: [{path: {type: Exact, value: /admin/exact}}]"
	for i, path := range strings.Fields(paths) {
		kind := "PathPrefix"
		if strings.Contains(path, ".*") {
			kind = matchRegex
		}
		rules += fmt.Sprintf("}, {name: %c, %s matches: [{path: {type: %s, value: %q}}]", 'a'+i, toApp, kind, path)
	}
	return serve(t, rules, policies...)
}

type pathRequest struct {
	weirroute.Head
	path string
}

func (r *pathRequest) Host() string        { return "" }
func (r *pathRequest) Path() string        { return r.path }
func (r *pathRequest) SetPath(path string) { r.path = path }

// ruleFor returns the name of the first rule that matches a path as it is spelled.
func (s *served) ruleFor(path string) string {
	i := slices.IndexFunc(s.config.Routes, func(r config.Route) bool {
		table, err := weirroute.Compile([]weirroute.Rule{{Path: r.Match.Path}})
		return err == nil && table.Match(&pathRequest{path: path}) == 0
	})
	return strings.TrimPrefix(s.config.Routes[i].Name, "shop_app_")
}

func TestConvertedPathYieldsToLongerPrefix(t *testing.T) {
	for _, c := range []struct{ paths, want, warning string }{
		{paths: "(?i)/.* /admin /", want: "/admin=b /admin/x=b /administrator=a /=a /admin/exact=one"},
		{paths: "(?i)/api.* /api/v2 /api /", want: "/api/v2=b /api=a /APIx=a /API/V2=a /x=d"},
		{paths: `(?i)/A\.b.* /a.B/c`, want: "/a.B/c=b /a.b=a"},
		{paths: "(?i)/.* /a (?i)/a/b.* /a/b/c /a/x", want: "/a=b /a/b=c /a/b/c=d /a/x=e"},
		{paths: "(?i)/.* /a /a/.*png", want: "/a/x=b /a/x.png=c"},
		{paths: "(?i)/assets.* /assets/x /v.*", want: "/assets/x=b"},
		{paths: "(?i)/assets.* /assets/x /.*png", want: "/assets/x/y.png=a", warning: "make the path of rule c of the HTTPRoute shop/app a PathPrefix"},
		{paths: "/.* /admin", want: "/admin=a"},
		{paths: "(?i)/api(/|$)(.*).* /api/v2", want: "/api/v2=a"},
	} {
		s := servePaths(t, c.paths)
		s.says(kindHTTPRoute, c.warning)
		for pair := range strings.FieldsSeq(c.want) {
			if path, want, _ := strings.Cut(pair, "="); s.ruleFor(path) != want {
				t.Errorf("among %s, %s got rule %s, want %s", c.paths, path, s.ruleFor(path), want)
			}
		}
	}
}

func TestConvertedPathKeepsItsGuards(t *testing.T) {
	const limit = "limits: [{name: all, limit: 1, window: 1s}]"
	for _, guard := range []string{"allow: [10.0.0.1]", "deny: [10.0.0.1]", "allow: [typo]", "use: [sso]", "use: [typo]", limit} {
		t.Run(guard, func(t *testing.T) {
			s := servePaths(t, "(?i)/api.* /api/v2", "HTTPRoute/a: "+guard, "HTTPRoute/b: use: [keyed]")
			s.is("a", s.ruleFor("/api/v2"))
			s.says(kindHTTPRoute, "give this rule the Policies of rule a of the HTTPRoute shop/app")
		})
	}
	for _, harmless := range []string{"HTTPRoute: " + limit, "Gateway: use: [sso]", "HTTPRoute/a: body: 50Mi, use: [patient]"} {
		t.Run(harmless, func(t *testing.T) {
			s := servePaths(t, "(?i)/api.* /api/v2", harmless)
			s.is("b", s.ruleFor("/api/v2"))
			s.says(kindHTTPRoute, "")
		})
	}
	s := servePaths(t, "(?i)/.* (?i)/public.* /x", "HTTPRoute/a: use: [sso]")
	s.is("b a", s.ruleFor("/public"), s.ruleFor("/x"))

	s = serve(t, "HTTPRoute: "+toApp+`matches: [{path: {type: RegularExpression, value: "(?i)/.*"}}],
  filters: [{type: ExtensionRef, extensionRef: {group: weir.dev, kind: Policy, name: missing}}]},
  {`+toApp+"matches: [{path: {value: /x}}]")
	s.is("one", s.ruleFor("/x"))
}

func TestConvertedPathOnAnotherHostIsNoObstacle(t *testing.T) {
	const everything = `matches: [{path: {type: RegularExpression, value: "(?i)/.*"}}]`
	for host, wantFirst := range map[string]bool{"other.example": true, "bad.example": false} {
		guarded := strings.Replace(badRoute("app", everything), "bad.example", host, 1)
		view := newCluster(t, sharedGateway, badRoute("site", everything), guarded, badPolicy("p", "HTTPRoute", "deny: [10.0.0.1]"),
			badRoute("admin", "matches: [{path: {value: /admin}}]")).viewOf("bad")
		if isFirst := strings.Index(view, "bad_admin_") < strings.Index(view, "bad_site_"); isFirst != wantFirst {
			t.Errorf("with a guard on %s, the prefix is first: %t, want %t\n%s", host, isFirst, wantFirst, view)
		}
	}
}

func TestConvertedPathOnCrowdedHost(t *testing.T) {
	matches := `{path: {type: RegularExpression, value: "(?i)/.*"}}` + strings.Repeat(", {path: {value: /long}}", maxRivals-1)
	s := serve(t, "HTTPRoute: matches: ["+matches+", {path: {value: /x}}]")
	s.is("one_Match1 one", s.ruleFor("/long"), s.ruleFor("/x"))
	s.says(kindHTTPRoute, "the host has over 1000 matches")
}

const (
	matchConverted = `matches: [{path: {type: RegularExpression, value: "(?i)/.*"}}], `
	matchAdmin     = "matches: [{path: {value: /admin}}], "
)

func TestConvertedRuleAsGuard(t *testing.T) {
	const remove = "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [X-User]}}]"
	for name, c := range map[string]struct{ converted, prefix, advice string }{
		"unsupported filter": {converted: toApp + "filters: [{type: ExternalAuth}]", advice: "fix rule one"},
		"unknown field":      {converted: toApp + "future: true", advice: "fix rule one"},
		"no backend":         {advice: "add a valid backendRef"},
		"redirect":           {converted: "filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]", advice: "without the redirect"},
		"header":             {converted: toApp + remove, advice: "remove the same"},
		"backend's header":   {converted: "backendRefs: [{name: app, port: 80, " + remove + "}]", advice: "remove the same"},
		"same header":        {converted: toApp + remove, prefix: remove},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, "HTTPRoute: "+matchConverted+c.converted+"}, {name: admin, "+toApp+matchAdmin+c.prefix)
			want := "one"
			if c.advice == "" {
				want = "admin"
			}
			s.is(want, s.ruleFor("/admin"))
			s.says(kindHTTPRoute, c.advice)
		})
	}
}

func TestConvertedPathKeepsItsBodySize(t *testing.T) {
	for _, c := range []struct{ converted, prefix, want string }{
		{"body: 1Ki", "timeout: 1s", "a"},
		{"max: {body: 1Ki}", "timeout: 1s", "a"},
		{"use: [uploads]", "body: 0", "a"},
		{"body: 1Ki", "body: 1024", "b"},
		{"body: 0", "timeout: 1s", "b"},
	} {
		t.Run(c.converted+" and "+c.prefix, func(t *testing.T) {
			s := servePaths(t, "(?i)/.* /admin", "HTTPRoute/a: "+c.converted, "HTTPRoute/b: "+c.prefix)
			s.is(c.want, s.ruleFor("/admin"))
		})
	}
}

func TestConvertedPathOnAnotherPortIsNoObstacle(t *testing.T) {
	route := func(name, listener, match string) string {
		return fmt.Sprintf(`{kind: HTTPRoute, metadata: {namespace: shop, name: %s},
  spec: {parentRefs: [{name: app, sectionName: %s}], rules: [{%s}]}}`, name, listener, match)
	}
	for listener, wantFirst := range map[string]bool{"open": true, "staff": false} {
		view := newCluster(t, twoListeners, route("site", "staff", matchConverted+toApp),
			route("wall", listener, matchConverted), route("admin", "staff", matchAdmin+toApp)).viewOf("shop")
		if isFirst := strings.Index(view, "shop_admin_") < strings.Index(view, "shop_site_"); isFirst != wantFirst {
			t.Errorf("with a guard on %s, the prefix is first: %t, want %t\n%s", listener, isFirst, wantFirst, view)
		}
	}
}

func TestGuardedPrefixBesideOpenConvertedPath(t *testing.T) {
	s := servePaths(t, "(?i)/.* /admin", "HTTPRoute/b: use: [sso]")
	s.says(kindHTTPRoute, "")
	var routes []routing.Route
	for _, r := range s.config.Routes {
		if strings.HasPrefix(r.Name, "shop_app_") {
			routes = append(routes, routing.Route{
				Rule:          weirroute.Rule{Path: r.Match.Path},
				ExactSpelling: r.Match.ExactSpelling,
				IsGuarded:     r.IsGuarded(),
				HasPool:       true,
				Applications:  []string{r.Pool},
			})
		}
	}
	router, err := routing.Compile(routes, nil, func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"/admin": true, "/ADMIN": true, "/Admin/x": true, "/admin;x": true, "/admins": false, "/": false} {
		request := &pathRequest{path: path}
		i := router.Table.Match(request)
		if respelled, ok := router.Respell(i, router.Spellings.Find(request, i), true); ok {
			i = respelled.Rule
		}
		if routes[i].IsGuarded != want {
			t.Errorf("%s is guarded: %t, want %t", path, routes[i].IsGuarded, want)
		}
	}
}
