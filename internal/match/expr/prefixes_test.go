package expr

import (
	"slices"
	"testing"
)

func TestPathPrefixes(t *testing.T) {
	env, err := NewEnv(nil)
	if err != nil {
		t.Fatal(err)
	}
	for src, want := range map[string][]string{
		`request.path == "/a"`:                                  {"/a"},
		`request.path in ["/a", "/b"]`:                          {"/a", "/b"},
		`request.path.startsWith("/a/") || request.path == "/"`: {"/a/", "/"},
		`request.method == "GET" && request.path == "/a"`:       {"/a"},
		`request.method == "GET" || request.path == "/a"`:       nil,
		`!request.path.startsWith("/a")`:                        nil,
		`request.path.endsWith(".css")`:                         nil,
		`request.path in ["/a", request.host]`:                  nil,
		`request.path in request.headers`:                       nil,
		`request.host.startsWith("/a")`:                         nil,
		`request.path ==`:                                       nil,
	} {
		if got := PathPrefixes(env, src); !slices.Equal(got, want) {
			t.Errorf("PathPrefixes(%s) = %q, want %q", src, got, want)
		}
	}
}
