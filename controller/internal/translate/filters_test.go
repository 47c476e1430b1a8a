package translate

import (
	"regexp"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/internal/match/routing"
)

func TestPrefixRewrites(t *testing.T) {
	for _, tc := range []struct{ path, match, replacement, want string }{
		{"/old", "/old", "/new", "/new"},
		{"/old/", "/old", "/new", "/new/"},
		{"/old/a", "/old/", "/new/", "/new/a"},
		{"/%6Fld//b/a", "/old/b", "/$1", "/$1/a"},
		{"/old", "/old", "", "/"},
		{"/old/", "/old", "/", "/"},
		{"/old/a", "/old", "/", "/a"},
		{"/a", "/", "/new", "/new/a"},
		{"/a", "/", "/", "/a"},
	} {
		change, err := readPathChange(&gatewayv1.HTTPPathModifier{ReplacePrefixMatch: &tc.replacement},
			[]gatewayv1.HTTPRouteMatch{{Path: &gatewayv1.HTTPPathMatch{Value: &tc.match}}})
		if err != nil {
			t.Fatal(err)
		}
		written := change.rewrite()
		rewrite := routing.PathRewrite{Strip: written.StripPrefix, Prefix: written.Prefix, To: written.To}
		if written.Regex != "" {
			rewrite.Regex = regexp.MustCompile(written.Regex)
		}
		if got := string(rewrite.Append(nil, tc.path)); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
