package routing

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"weir/internal/match/route"
)

func TestLiteralPath(t *testing.T) {
	f := func(sent, literal string, want error) {
		t.Helper()
		if p, err := NewRawPath(sent); p.Literal != literal || err != want {
			t.Errorf("%s: %q and %v, want %q and %v", sent, p.Literal, err, literal, want)
		}
	}
	f("/", "/", nil)
	f("/a/./b/../c/", "/a/./b/../c/", nil)
	f("/../%2e%2E//%7e", "/../../~", nil)
	f(`/a\b%5cc%2fd`, "/a%5Cb%5Cc%2Fd", nil)
	f("/100%/%zz%4", "/100%25/%25zz%254", nil)
	f("/%255C", "/%255C", nil)
	f("/%u002e", "", ErrHiddenEscape)
	f("/%%32%65", "", ErrHiddenEscape)
	f("/%2%65", "", ErrHiddenEscape)
	f("/a%00", "", route.ErrNUL)
	f("/a%0a", "", route.ErrControl)
	f("/a#b", "", route.ErrBadByte)
	f("a", "", route.ErrNotAbsolute)
}

func TestReadings(t *testing.T) {
	f := func(sent string, climbs bool, want ...string) {
		t.Helper()
		p, _ := NewRawPath(sent)
		got, err := p.readings()
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(got[1:])
		if !slices.Equal(got, want) || p.Climbs() != climbs {
			t.Errorf("%s: %q, climbs: %v", sent, got, p.Climbs())
		}
	}
	f("/a/./b", false, "/a/b", "/a/./b")
	f("/a%5Cb", false, "/a/b", "/a%5Cb")
	f("/a/..b/...", false, "/a/..b/...")
	f("/a/b//../c", true, "/a/c", "/a/b/../c", "/a/b/c")
	f("/a/b%2Fc/../d", true, "/a/b/d", "/a/b%2Fc/../d", "/a/b/c/../d", "/a/d")
	f("/a/..;x/b", true, "/a/..;x/b", "/a/../b", "/b")
	f("/../a", true, "/a", "/../a")

	long, _ := NewRawPath(strings.Repeat(`/a//./..%2F%5C\;%2e`, 200))
	if _, err := long.readings(); err != ErrTooAmbiguous {
		t.Errorf("a long path with all kinds of segments: %v", err)
	}
}

// TestReadingsIncludeThoseOfLibraries uses Go's own packages as models of servers.
func TestReadingsIncludeThoseOfLibraries(t *testing.T) {
	decode := func(p string) string {
		decoded, _ := url.PathUnescape(p)
		return decoded
	}
	resolve := func(p string) string { return new(url.URL).ResolveReference(&url.URL{Path: p}).Path }
	windows := func(p string) string { return strings.ReplaceAll(p, `\`, "/") }
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SampledFrom([]string{"/", "/", "a", "b", ".", "..", "%2e", "%2f", "%5C", `\`})
		sent := "/r/r/r/r/" + strings.Join(rapid.SliceOfN(parts, 0, 8).Draw(t, "parts"), "")
		p, _ := NewRawPath(sent)
		readings, err := p.readings()
		if err != nil {
			t.Fatal(err)
		}
		for _, seen := range []string{
			path.Clean(sent), resolve(sent), path.Clean(decode(sent)), resolve(decode(sent)), decode(path.Clean(sent)),
			path.Clean(windows(decode(sent))), decode(resolve(windows(sent))), path.Clean(decode(resolve(sent))),
		} {
			model, _ := NewRawPath(seen)
			want := strings.TrimSuffix(model.Literal, "/")
			if !slices.Contains(readings, want) && !slices.Contains(readings, want+"/") {
				t.Fatalf("%s may be read as %s, which is not among %q", sent, seen, readings)
			}
		}
	})
}
