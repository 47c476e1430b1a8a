package transform

import (
	"testing"

	"weir/internal/config"
)

func TestRedirectedPath(t *testing.T) {
	f := func(path, strip, prefix, want string) {
		t.Helper()
		if got := redirectedPath(&config.Redirect{StripPrefix: strip, Prefix: prefix}, path); got != want {
			t.Errorf("%s with %q replaced by %q: got %s, want %s", path, strip, prefix, got, want)
		}
	}
	for _, strip := range []string{"/old", "/old/"} {
		for _, prefix := range []string{"/new", "/new/"} {
			f("/old", strip, prefix, "/new")
			f("/old/", strip, prefix, "/new/")
			f("/old/a", strip, prefix, "/new/a")
			f("/older", strip, prefix, "/new/older")
		}
		for _, prefix := range []string{"", "/"} {
			f("/old", strip, prefix, "/")
			f("/old/", strip, prefix, "/")
			f("/old/a", strip, prefix, "/a")
		}
	}
	f("/a", "/", "/new", "/new/a")
	f("*", "", "/new", "/new")
	f("/old%2Fa", "/old", "/new", "/new/a")
	f("/old%2F/other.test", "/old", "", "/other.test")
	f(`/old/\other.test`, "/old", "", "/%5Cother.test")
}
