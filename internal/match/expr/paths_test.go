package expr

import (
	"slices"
	"testing"
)

func TestPathLiterals(t *testing.T) {
	got := PathLiterals(`request.path == "/a" || request.path.matches('^/b/') && plan == "c/d"`)
	if !slices.Equal(got, []string{"/a", "/b/"}) {
		t.Errorf("got %q", got)
	}
}
