package route

import (
	"maps"
	"testing"

	"pgregory.net/rapid"
)

func TestUnreachable(t *testing.T) {
	f := func(want map[int]int, rules ...Rule) {
		t.Helper()
		if got := mustCompile(t, rules...).Unreachable(); !maps.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", rules, got, want)
		}
	}
	all, none := Rule{}, map[int]int{}
	f(none)
	f(none, Rule{Path: "/a"}, all)
	f(map[int]int{1: 0}, all, Rule{Path: "/a"})
	f(map[int]int{1: 0, 2: 0}, all, all, Rule{Hosts: []string{"a"}, Methods: []string{"GET"}})
	f(map[int]int{1: 0}, Rule{Path: "/a/*"}, Rule{Path: "/a"})
	f(map[int]int{1: 0}, Rule{Path: "/:x"}, Rule{Path: "/a"})
	f(none, Rule{Path: "/:x"}, Rule{Path: "/"}, Rule{Path: "/a/b"}, Rule{Path: "/a/*"})
	f(map[int]int{1: 0}, Rule{Path: "/users/*"}, Rule{Path: "~^/users/[0-9]+$"})
	f(none, Rule{Path: "/users/*"}, Rule{Path: "~/users/[0-9]+$"})
	f(map[int]int{1: 0}, Rule{Path: "~^/v[12]/"}, Rule{Path: "/v1/a"})
	f(none, Rule{Path: "~^/v[12]/"}, Rule{Path: "/v1/*"})
	f(map[int]int{1: 0}, Rule{Hosts: []string{"*.b"}}, Rule{Hosts: []string{"a.b", "*.c.b"}})
	f(none, Rule{Hosts: []string{"*.b"}}, Rule{Hosts: []string{"a.b", "b"}})
	f(map[int]int{1: 0}, Rule{Methods: []string{"GET"}}, Rule{Methods: []string{"HEAD"}})
	f(none, Rule{Methods: []string{"GET"}}, Rule{})
	f(none, Rule{Headers: []FieldMatch{{Name: "x"}}}, Rule{})
	f(map[int]int{1: 0}, Rule{Headers: []FieldMatch{{Name: "x"}}}, Rule{Headers: []FieldMatch{{Name: "X", Value: "1", Exact: true}}})
	f(none, Rule{When: func(Head) bool { return true }}, all)
}

// What is said to be unreachable gets no request, and the rule that is named takes what would have come.
func TestUnreachableIsNeverReached(t *testing.T) {
	unreachable, taken := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		rules := rapid.SliceOfN(rapid.Custom(drawRule), 0, 12).Draw(t, "rules")
		table, err := Compile(rules)
		if err != nil {
			t.Fatal(err)
		}
		found := table.Unreachable()
		unreachable += len(found)
		for range 30 {
			h := drawHead(t)
			if got := table.Match(h); got >= 0 {
				if by, ok := found[got]; ok {
					t.Fatalf("%+v: matches rule %d, which is said to be behind %d", h, got, by)
				}
			}
			for rule, by := range found {
				if naiveMatch(rules[rule:rule+1], h) == 0 {
					taken++
					if naiveMatch(rules[by:by+1], h) != 0 {
						t.Fatalf("%+v: rule %d would take it, and %d would not", h, rule, by)
					}
				}
			}
		}
	})
	if unreachable < 10 || taken < 10 {
		t.Errorf("the draw is too thin: %d rules unreachable, %d requests for them", unreachable, taken)
	}
}
