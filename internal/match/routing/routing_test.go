package routing

import (
	"cmp"
	"slices"
	"testing"

	"weir/internal/match/route"
)

// head is a request that also implements Requests for its own type.
type head struct{ listener, route, path string }

func (h *head) Method() string               { return "GET" }
func (h *head) Host() string                 { return "a.test" }
func (h *head) Path() string                 { return h.path }
func (h *head) SetPath(path string)          { h.path = path }
func (h *head) Header(string) (string, bool) { return "", false }
func (h *head) Query(string) (string, bool)  { return "", false }

func (*head) Origin(h route.Head) (string, string) { return h.(*head).listener, h.(*head).route }

func (*head) Match(h route.Head, set PathSet, path, _ string) PathMatch {
	q := *h.(*head)
	q.path = path
	rule := set.Table.Match(&q)
	return PathMatch{Rule: rule, Lookalikes: set.Spellings.Find(&q, rule), Path: path}
}

// toApp returns a route for a path to one application. sent is the pattern that its endpoints get, if that differs.
func toApp(name, app, path, sent string) Route {
	return Route{
		Name: name, Rule: route.Rule{Path: path}, HasPool: true, Applications: []string{app}, Servers: []string{app},
		EndpointRule: func(rule route.Rule) (route.Rule, bool) {
			rule.Path = cmp.Or(sent, path)
			return rule, true
		},
	}
}

func stripping(app string) Route {
	r := toApp("v1", app, "/v1/*", "/*")
	r.NewPath = func(path string) []byte { return (&PathRewrite{Strip: "/v1"}).Append(nil, path) }
	return r
}

func mustCompile(t *testing.T, routes ...Route) *Router {
	t.Helper()
	router, err := Compile(routes, (*head)(nil), func(listener string) bool { return listener != "asked" })
	if err != nil {
		t.Fatal(err)
	}
	return router
}

func TestRespell(t *testing.T) {
	guarded := toApp("admin", "app", "/admin/*", "")
	guarded.IsGuarded = true
	refusal := Route{Name: "closed", Rule: route.Rule{Path: "/admin/x"}, IsGuarded: true, OnlyRefuses: true, TurnsAway: true}
	exact := guarded
	exact.ExactSpelling = true
	site, elsewhere := toApp("site", "app", "", ""), toApp("site", "other", "", "")
	for name, c := range map[string]struct {
		routes []Route
		byPool bool
		want   int
		others []int
	}{
		"the guard serves it":              {[]Route{guarded, site}, true, 0, []int{1}},
		"another application is no matter": {[]Route{guarded, elsewhere}, true, -1, nil},
		"another proxy chooses the pool":   {[]Route{guarded, elsewhere}, false, 0, []int{1}},
		"a refusal comes first":            {[]Route{guarded, refusal, elsewhere}, true, 1, nil},
		"the guard tells spellings apart":  {[]Route{exact, site}, true, -1, nil},
	} {
		router := mustCompile(t, c.routes...)
		own := len(c.routes) - 1
		got, ok := router.Respell(own, router.Spellings.Find(&head{path: "/Admin/x"}, own), c.byPool)
		if ok != (c.want >= 0) || ok && (got.Rule != c.want || got.Path != "/admin/x" || !slices.Equal(got.Others, c.others)) {
			t.Errorf("%s: got %+v, %v", name, got, ok)
		}
	}
}

func TestInternalOwner(t *testing.T) {
	ops := toApp("ops", "app", "/ops/*", "")
	ops.Listeners = []string{"inner"}
	ops.AtAnyListener = ops.Rule
	router := mustCompile(t, ops, toApp("status", "app", "/ops/status", ""), stripping("app"), toApp("site", "app", "", ""),
		toApp("blog", "other", "", ""))
	for q, want := range map[head]int{
		{"web", "site", "/ops/x"}:        0,
		{"web", "site", "/OPS/x"}:        0,
		{"web", "v1", "/v1/ops/x"}:       0,
		{"web", "", "/ops/x"}:            0,
		{"asked", "blog", "/ops/x"}:      0,
		{"web", "blog", "/ops/x"}:        -1,
		{"web", "status", "/ops/status"}: -1,
		{"web", "site", "/shop"}:         -1,
		{"inner", "ops", "/ops/x"}:       -1,
	} {
		if got := router.InternalOwner(&q, q.path); got != want {
			t.Errorf("%+v: got %d, want %d", q, got, want)
		}
	}
}

func TestNewPathGuard(t *testing.T) {
	router := mustCompile(t, toApp("help", "app", "/admin/help", ""), toApp("admin", "app", "/admin/*", ""), stripping("app"))
	guard, err := router.NewPathGuard(2, []Neighbor{{Route: 0, Path: "/admin/help"}, {Route: 1, Path: "/admin/*", Lacks: "auth"}})
	if err != nil {
		t.Fatal(err)
	}
	for path, isClosed := range map[string]bool{"/admin/x": true, "/Admin/x": true, "/admin/help": false, "/shop": false} {
		newPath, closedBy, err := guard.Judge(&head{}, "/v1"+path)
		if err != nil || newPath != path || (closedBy != nil) != isClosed || isClosed && closedBy.Route != 1 {
			t.Errorf("%s: got %s, %v, %v", path, newPath, closedBy, err)
		}
	}
}
