package routeset

import (
	"slices"
	"testing"

	"weir/internal/match/route"
)

func TestRouteIndexFindsEveryOverlap(t *testing.T) {
	paths := []string{
		"", "/*", "/", "/a", "/A/", "/a;v=1/b", "/a/*", "/a/b", "/a/b/*", "/a/{x}", "/:x/b/*", "/{x}/{y}/c", "/b/*", "/a%40b/*", "/a@b/c",
		"~^/a", "~^/a/b(/|$)", "~^/A/b/", "~c$",
	}
	header := func(name, value string) Match {
		return Match{Headers: []route.FieldMatch{{Name: name, Value: value, Exact: value != ""}}}
	}
	var routes []Route
	var rules []route.Rule
	var index Index
	for _, path := range paths {
		for _, m := range []Match{
			{}, {Hosts: []string{"a.test"}}, {Hosts: []string{"b.test"}}, {Hosts: []string{"*.test"}}, {Hosts: []string{"a.test", "c.test"}},
			header("X-A", "1"), header("x-a", "1"), header("X-A", "2"), header("X-A", ""), header("X-B", "2"),
		} {
			m.Path = path
			r := Route{Match: m}
			index.AddMatch(&r.Match, len(routes))
			routes = append(routes, r)
			rules = append(rules, r.Match.Rule())
		}
	}
	table, err := route.Compile(rules)
	if err != nil {
		t.Fatal(err)
	}
	overlap := table.Overlap()
	for i, r := range routes {
		found := index.FindMatch(&r.Match)
		for j, other := range routes {
			if overlap(i, j) && !slices.Contains(found, j) {
				t.Errorf("%v misses %v", r.Match, other.Match)
			}
		}
	}
}
