package sample

import (
	"regexp"
	"slices"
	"testing"
)

func TestCommonPaths(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"/admin/*", "", "/admin"},
		{"/admin/*", "", "/admin/example"},
		{"", "/admin", "/admin"},
		{"/", "/*", "/"},
		{"/{tenant}/admin", "/acme/*", "/acme/admin"},
		{"/users/:id", "/users/*", "/users/example"},
		{"~^/(admin|staff)/", "/*", "/staff/example"},
		{"/admin/users/*", "~^/admin/", "/admin/users/example"},
		{"/app/*", `~\.env$`, "/app/.env"},
		{`~^/v[12]/users/\d+$`, "/v2/*", "/v2/users/1"},
		{"~(?i)^/admin(/|$)", "~^/admin/logs", "/admin/logs"},
		{`~^/api/v\d+/admin/`, "/api/v2/*", "/api/v2/admin/"},
		{"/en/*", "~^/[a-z]{2}/admin", "/en/admin"},
		{`~\.php$`, "~^/blog/", "/blog/.php"},
		{"~[;%]", "", "/;"},
		{"/admin/*", "/shop/*", ""},
		{"/admin", "/admin/{id}", ""},
	} {
		got := NewPaths().Common(c.a, c.b)
		if c.want == "" && got != nil || c.want != "" && !slices.Contains(got, c.want) {
			t.Errorf("%s and %s: got %q, want %q", c.a, c.b, got, c.want)
		}
	}
}

func TestTextsMatchTheirRegex(t *testing.T) {
	for regex, count := range map[string]int{
		`^Bearer .+`: 1, `^[0-9a-f]{8}-\w+$`: 1, `^/(a|bc|def)/?$`: 6, `(?i)^beta$`: 1, `^[^/]+\.php$`: 1, `^[a-d]{9}$`: maxTexts,
	} {
		texts := Texts(regex)
		misses := func(text string) bool { return !regexp.MustCompile(regex).MatchString(text) }
		if len(texts) != count || slices.ContainsFunc(texts, misses) {
			t.Errorf("%s: got %q, want %d matches", regex, texts, count)
		}
	}
}

func TestSpellings(t *testing.T) {
	want := []string{"/API/1/admin/example", "/api/1/admin/example", "/API/1/ADMIN/example", "/API/1/admin/example/"}
	if got := Spellings(want[0]); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
