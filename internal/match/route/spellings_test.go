package route

import (
	"fmt"
	"strings"
	"testing"
)

func (h *head) SetPath(path string) { h.path = path }

// lookalikes describes what Find returns when all rules count.
func lookalikes(t *testing.T, path string, rules ...Rule) string {
	t.Helper()
	table, h := mustCompile(t, rules...), &head{method: "GET", host: "api.example.com", path: path}
	var found []string
	for _, l := range table.Spellings(func(int) bool { return true }).Find(h, table.Match(h)) {
		found = append(found, fmt.Sprint(l.Rule, " ", l.Path))
	}
	if h.path != path {
		t.Errorf("Find has left the path %s as %s", path, h.path)
	}
	return strings.Join(found, ", ")
}

func TestSpellingsOfOnePattern(t *testing.T) {
	for _, c := range []struct{ pattern, path, want string }{
		{"/admin/*", "/admin/users", ""},
		{"/admin/*", "/Admin/Users/", "/admin/Users/"},
		{"/admin/*", "/ADMIN", "/admin"},
		{"/admin/*", "/admin;a/users;b", "/admin/users"},
		{"/admin/*", "/admin%3Ba/users", "/admin/users"},
		{"/admin/*", "/Administration", ""},
		{"/Admin/*", "/admin/users", "/Admin/users"},
		{"/export", "/export/", "/export"},
		{"/export/", "/export", "/export/"},
		{"/export", "/export/a", ""},
		{"/", "/;a", "/"},
		{"/users/:id/bills", "/Users/Ann/bills/", "/users/Ann/bills"},
		{"/users/:id/bills", "/Users/;7/bills", "/users/;7/bills"},
		{"/users/:id", "/Users/", ""},
		{"/%C3%A4rzte", "/%C3%84rzte", "/%C3%A4rzte"},
		{"~^/admin/", "/Admin/users", "/admin/users"},
		{"~^/admin/", "/admin", "/admin/"},
		{"~^/v[12]/Export$", "/V1/export/", "/V1/export"},
		{"~^/orders/[A-Z]+$", "/Orders/AB", "/orders/AB"},
		{"~^/users/[a-z]+$", "/users/ANN", "/users/ann"},
		{`~\.php$`, "/index.PHP", "/index.php"},

		// A rule that is about a spelling does not take the others.
		{"~[A-Z]", "/items", ""},
		{"~/$", "/items", ""},
		{"~[^/]$", "/items/", ""},
		{"~^/api/.*/$", "/api/items", ""},
	} {
		if got := strings.TrimPrefix(lookalikes(t, c.path, Rule{Path: c.pattern}, Rule{}), "0 "); got != c.want {
			t.Errorf("%s for %s: %q, want %q", c.path, c.pattern, got, c.want)
		}
	}
}

func TestSpellingsKeepOrderAndConditions(t *testing.T) {
	f := func(path, want string, rules ...Rule) {
		t.Helper()
		if got := lookalikes(t, path, rules...); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	f("/A/b", "0 /a/b, 1 /a/b", Rule{Path: "/a/b"}, Rule{Path: "/a/*"}, Rule{})
	f("/api/docs/", "", Rule{Path: "/api/docs/*"}, Rule{Path: "/api/:name"})
	f("/files/a;v=1", "", Rule{Path: "/files/*"}, Rule{})
	f("/Admin/a.css", "", Rule{Path: `~\.css$`}, Rule{Path: "/admin/*"})
	f("/admin/users;.css", "1 /admin/users", Rule{Path: `~\.css$`}, Rule{Path: "/admin/*"})
	f("/A", "", Rule{Path: "/a", Methods: []string{"POST"}}, Rule{})
	f("/A", "1 /a", Rule{Path: "/a", Hosts: []string{"example.com"}}, Rule{Path: "/a", Hosts: []string{"*.example.com"}}, Rule{})
	f("/A/", "0 /a", Rule{When: func(h Head) bool { return h.Path() == "/a" }}, Rule{})
	f("/A", "0 /a", Rule{Path: "/a"})
}

func TestSpellingsOfOtherPathsCostNoMemory(t *testing.T) {
	if race {
		t.Skip("the race detector empties sync.Pool")
	}
	table := mustCompile(t, Rule{Path: "/admin/*"}, Rule{Path: "/orders/:id", Methods: []string{"POST"}}, Rule{})
	s, h := table.Spellings(func(int) bool { return true }), &head{method: "GET", host: "a", path: "/orders/AB12/"}
	if n := testing.AllocsPerRun(100, func() { s.Find(h, 2) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
