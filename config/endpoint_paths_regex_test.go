package config

import "testing"

func TestEndpointPatternOfARegexThatSwapsAPrefix(t *testing.T) {
	for _, c := range []struct{ path, regex, to, want string }{
		{"/app/ops/*", "^/app/(.*)", "/$1", "/ops/*"},
		{"/app/ops/*", "^/app(.*)$", "$1", "/ops/*"},
		{"/app/ops/:id", "^/app/(.+)$", "/v2/${1}", "/v2/ops/:id"},
		{"/app/*", "^/app/(.*)", "/$1", "/*"},
		{"/*", "^/app/(.*)", "/v2/$1", "/v2/*"},
		{"/app/ops/*", "^/app/([a-z]*)", "/$1", "/*"},
		{"/app/ops/*", "^/app/(.*)", "/$1.php", "/*"},
	} {
		r := Route{Match: Match{Path: c.path}, Rewrite: Rewrite{Regex: c.regex, To: c.to}}
		if got := r.endpointPattern(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
