package route

import "testing"

func TestOverlap(t *testing.T) {
	f := func(guarded, other Rule, want bool) {
		t.Helper()
		if got := mustCompile(t, guarded, other).Overlap()(0, 1); got != want {
			t.Errorf("%+v before %+v: got %v", guarded, other, got)
		}
	}
	for _, c := range []struct {
		guarded, other string
		want           bool
	}{
		{"/staff/*", "", true},
		{"/staff/*", "/Staff/users", true},
		{"/staff/*", "/:section/users", true},
		{"/staff/*", `~\.css$`, true},
		{"/staff", "/staff/*", true},
		{"~^/Staff(/|$)", "/*", true},
		{"~^/Staff(/|$)", "/staff/users", true},
		{"/staff/*", "/public/*", false},
		{"/staff/*", "/staff/users", true},
		{"/staff/*", "/", false},
		{"/staff", "/staff/users", false},
		{"", "", true},
		{"~^/staff(/|$)", "/public/*", false},
		{"~^/staff(/|$)", "~^/public", false},
		{"~^/staff(/|$)", "/", false},
	} {
		f(Rule{Path: c.guarded}, Rule{Path: c.other}, c.want)
	}
	version := func(v string) []FieldMatch { return []FieldMatch{{Name: "v", Value: v, Exact: true}} }
	staff := Rule{Path: "/staff", Hosts: []string{"a.test"}, Methods: []string{"POST"}, Headers: version("1"), Query: version("1")}
	f(staff, Rule{Hosts: []string{"*.test"}, Methods: []string{"GET", "POST"}, Headers: version("1")}, true)
	f(staff, Rule{Hosts: []string{"b.test"}}, false)
	f(staff, Rule{Methods: []string{"GET"}}, false)
	f(staff, Rule{Headers: version("2")}, false)
	f(staff, Rule{Query: version("2")}, false)
}
