package routing

import (
	"regexp"
	"testing"

	"pgregory.net/rapid"
)

func TestAppendPath(t *testing.T) {
	f := func(r PathRewrite, path, want string) {
		t.Helper()
		if got := string(r.Append([]byte("GET "), path)); got != "GET "+want {
			t.Errorf("%+v of %q gave %q, want %q", r, path, got[4:], want)
		}
	}
	f(PathRewrite{}, "/a%20b", "/a%20b")
	f(PathRewrite{Strip: "/v1"}, "/v1/users", "/users")
	f(PathRewrite{Strip: "/v1"}, "/v1", "/")
	f(PathRewrite{Strip: "/v1/"}, "/v1/users", "/users")
	f(PathRewrite{Strip: "/v1"}, "/v2/users", "/v2/users")
	f(PathRewrite{Prefix: "/api"}, "/users", "/api/users")
	f(PathRewrite{Prefix: "/api/"}, "/users", "/api/users")
	f(PathRewrite{Prefix: "/"}, "/users", "/users")
	f(PathRewrite{Strip: "/v1", Prefix: "/api"}, "/v1/users", "/api/users")
	f(PathRewrite{Regex: regexp.MustCompile(`^/u/(\d+)$`), To: "/users?id=$1"}, "/u/7", "/users%3Fid=7")
	f(PathRewrite{Regex: regexp.MustCompile(`^/u/(\d+)$`), To: "/users/${1}/x"}, "/u/7", "/users/7/x")
	f(PathRewrite{Regex: regexp.MustCompile(`^/u/`), To: ""}, "/u/7", "/7")
	f(PathRewrite{Regex: regexp.MustCompile(`^.*$`), To: ""}, "/u/7", "/")
	f(PathRewrite{Regex: regexp.MustCompile(`b`), To: "\r\nHost: evil #é"}, "/b", "/%0D%0AHost:%20evil%20%23%C3%A9")
	f(PathRewrite{Strip: "/v1", Prefix: "/api", Regex: regexp.MustCompile(`/api/(.*)`), To: "/$1/end"}, "/v1/x", "/x/end")
}

// TestRewrittenPathsStayPaths: no rewriting makes more of a request line than its path.
func TestRewrittenPathsStayPaths(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := PathRewrite{
			Strip:  rapid.StringMatching(`(/[a-c]{0,2}){0,2}`).Draw(t, "strip"),
			Prefix: rapid.StringMatching(`(/[a-c]{0,2}){0,2}`).Draw(t, "prefix"),
		}
		if rapid.Bool().Draw(t, "regex") {
			r.Regex = regexp.MustCompile(rapid.SampledFrom([]string{`a`, `^/`, `.*`, `(b)(c)?`, `$`}).Draw(t, "pattern"))
			r.To = string(rapid.SliceOf(rapid.Byte()).Draw(t, "to"))
		}
		got := string(r.Append(nil, rapid.StringMatching(`(/[a-c]{1,3}){0,3}/?`).Filter(func(s string) bool { return s != "" }).Draw(t, "path")))
		if got == "" || got[0] != '/' {
			t.Fatalf("%q does not begin with a slash", got)
		}
		for i := range len(got) {
			if c := got[i]; c <= ' ' || c >= 0x7f || c == '?' || c == '#' {
				t.Fatalf("byte %#x in %q", c, got)
			}
		}
	})
}
