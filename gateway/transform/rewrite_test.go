package transform

import (
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"weir/internal/config"
	"weir/internal/match/routing"
)

func compileQuery(t rapid.TB, c config.QueryRewrite) *Route {
	return compile(t, &config.Route{Rewrite: config.Rewrite{Query: c}})
}

func TestQueryRewrite(t *testing.T) {
	c := config.QueryRewrite{
		Set:    []config.QueryValue{{Name: "tenant", Value: "${tenant}"}},
		Add:    []config.QueryValue{{Name: "a b", Value: "from ${query}"}},
		Remove: []string{"debug", "x.y"},
	}
	f := func(query, want string) {
		t.Helper()
		x := tenantRequest(t, query, "a&b=é")
		if got := string(compileQuery(t, c).appendQuery([]byte("/"), x)); got != "/?"+want {
			t.Errorf("%q became %q, want %q", query, got, want)
		}
	}
	const tenant = "tenant=a%26b%3D%C3%A9&a%20b=from%20"
	f("", tenant)
	f("q=1&r", "q=1&r&"+tenant+"q%3D1%26r")
	f("tenant=x&q=1&tenant", "q=1&"+tenant+"tenant%3Dx%26q%3D1%26tenant")
	f("tenant[]=x", tenant+"tenant%5B%5D%3Dx")
	f("ten%61nt=x", tenant+"ten%2561nt%3Dx")
	f("+tenant=x", tenant+"%2Btenant%3Dx")
	f("q=1;tenant=x", tenant+"q%3D1%3Btenant%3Dx")
	f("debug&x_y=1&&xy=1", "xy=1&"+tenant+"debug%26x_y%3D1%26%26xy%3D1")
	none := compileQuery(t, config.QueryRewrite{Remove: []string{"q"}})
	if len(none.appendQuery(nil, requestFor("/", "q=1"))) != 0 {
		t.Error("a query with nothing in it has a question mark")
	}
}

// checkQuery holds a rewriting to what it promises: whatever comes, nobody reads another value than the one that is set, and what it adds is
// one parameter.
func checkQuery(t rapid.TB, query, value string) {
	q := compileQuery(t, config.QueryRewrite{Set: []config.QueryValue{{Name: "k", Value: "${tenant}"}}, Remove: []string{"gone"}})
	got := string(q.appendQuery(nil, tenantRequest(t, query, value)))
	clean := string(NewTemplate("${v}", dimNames("v")).Append(nil, requestFor("/", "", value)))
	sent := requestFor("/", got[1:])
	if v, ok := sent.Query("k"); !ok || v != clean {
		t.Fatalf("%q became %q: k is %q, want %q", query, got, v, clean)
	}
	sent.Rules = testRules(t)
	sent.Rules.GuardParam("k", true)
	if why := sent.Ambiguity(); why != "" {
		t.Fatalf("%q became %q: k %s", query, got, why)
	}
	if _, ok := sent.Query("gone"); ok {
		t.Fatalf("%q became %q", query, got)
	}
}

func TestQueryRewriteIsWhatIsRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		query := rapid.StringOf(rapid.SampledFrom([]rune("kgone%6bB[]=&;+. _"))).Draw(t, "query")
		checkQuery(t, query, string(rapid.SliceOfN(rapid.Byte(), 1, 8).Draw(t, "value")))
	})
}

func FuzzQueryRewrite(f *testing.F) {
	f.Add("k=1&gone=2&k[]=3;k=4", "v")
	f.Add("%6b=1&+k=2", "a&k=b")
	f.Fuzz(func(t *testing.T, query, value string) {
		if value != "" {
			checkQuery(t, query, value)
		}
	})
}

func TestRewriteThatClimbs(t *testing.T) {
	r := rewrite{path: routing.PathRewrite{Strip: "/api", Prefix: "/public"}}
	for path, want := range map[string]bool{"/api../admin": true, "/api..": true, "/api..;a/admin": true, "/api..%2Fadmin": true, "/api/a..b": false, "/api.../a": false} {
		if got := r.Climbs(path); got != want {
			t.Errorf("%s: %v", path, got)
		}
	}
}

func TestEncodedSlashAfterAStrippedPrefix(t *testing.T) {
	for below, path := range map[string]routing.PathRewrite{
		"":        {Strip: "/wiki"},
		"/v2":     {Strip: "/wiki", Prefix: "/v2"},
		"/public": {Strip: "/wiki", Regex: regexp.MustCompile("^/(.*)$"), To: "/public/$1"},
	} {
		r := rewrite{path: path}
		for sent, want := range map[string]string{
			"/wiki%2Fx": "/x", "/wiki%2F/x": "/x", "/wiki%2fa%2fb": "/a%2fb", "/wiki/%2Fx": "/%2Fx", "/wiki%2F": "/",
		} {
			if got := string(r.appendSentPath(nil, strings.ReplaceAll(sent, "%2f", "%2F"), sent)); got != below+want {
				t.Errorf("%s became %s, want %s", sent, got, below+want)
			}
		}
	}
}
