package routeset

import (
	"path"
	"regexp"
	"testing"
)

func TestRegexThatSwapsAPrefix(t *testing.T) {
	for _, c := range []struct{ regex, to, want string }{
		{"^/app/(.*)", "/$1", "/ops/*"},
		{"^/app(.*)$", "$1", "/ops/*"},
		{"^/app(/.*)$", "/v2$1", "/v2/ops/*"},
		{"^/app/(.+)$", "/v2/${1}", "/v2/ops/*"},
		{"^/app/?(.*)$", "/$1", "/ops/*"},
		{"^/app(/|$)(.*)", "/$2", "/ops/*"},
		{"^/app(?:/|$)(.*)", "/$1", "/ops/*"},
		{"^/app(/.*)?$", "$1", "/ops/*"},
		{"/app(/|$)(.*)", "/$2", "/ops/*"},
		{"(?i)^/app/(.*)", "/$1", "/ops/*"},
		{"^/app/", "/", "/ops/*"},
		{"^/(.*)", "/public/$1", "/public/app/ops/*"},
		{"/app/", "/", ""},
		{"^/app/$", "/", ""},
		{"^/ap(.*)", "/$1", ""},
		{"^/other/(.*)", "/$1", ""},
		{"^/app/(.*)", "/user-$1", ""},
		{"^/app/(.*)", "/$1.php", ""},
		{"^/app/(.*)", "/$1/$1", ""},
		{"^/app(/|$)(.*)", "/$1", ""},
		{"^/app/([a-z]*)", "/$1", ""},
	} {
		r := Route{Match: Match{Path: "/app/ops/*"}, Rewrite: Rewrite{Regex: c.regex, To: c.to}}
		if r.HasOpaqueRegex() != (c.want == "") {
			t.Errorf("%+v: opaque is %v", c, r.HasOpaqueRegex())
		}
		if c.want == "" {
			continue
		}
		sent := path.Clean("/" + regexp.MustCompile(c.regex).ReplaceAllString("/app/ops/*", c.to))
		if got := r.EndpointPattern(); got != c.want || sent != c.want {
			t.Errorf("%+v: the pattern is %s, and the rewrite gives %s", c, got, sent)
		}
	}
}
