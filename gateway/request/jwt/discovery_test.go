package jwt

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestDiscover(t *testing.T) {
	f := func(document, want string) {
		t.Helper()
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/realm/.well-known/openid-configuration" {
				fmt.Fprint(w, strings.ReplaceAll(document, "SELF", "http://"+r.Host))
			} else {
				fmt.Fprint(w, "the keys at ", r.URL.Path)
			}
		}))
		defer provider.Close()
		issuer := provider.URL + "/realm/"
		v, err := New(Options{Issuer: issuer, JWKSURL: DiscoveryURL(issuer), Discover: true})
		if err != nil {
			t.Fatal(err)
		}
		text, err := v.fetch(t.Context())
		if got := fmt.Sprint(string(text), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", document, got, want)
		}
	}
	f(`{"issuer": "SELF/realm/", "jwks_uri": "SELF/certs"}`, "the keys at /certs")
	f(`{"issuer": "SELF/realm", "jwks_uri": "SELF/certs"}`, "set `issuer` exactly")
	f(`{"issuer": "SELF/realm/", "jwks_uri": "http://localhost:1/certs"}`, "does not use https")
	f(`<html>`, "is not an OpenID configuration")
}

func TestListClaims(t *testing.T) {
	var claims map[string]any
	const text = `{"scope": "a  b", "scp": ["c", 1], "realm": {"roles": ["ops", "x\u0000admin"]}, "none": [], "sub": "ann"}`
	if err := json.Unmarshal([]byte(text), &claims); err != nil {
		t.Fatal(err)
	}
	token, _ := newToken(claims, 0)
	f := func(name, value string, want bool) {
		t.Helper()
		if token.Has(name, value) != want {
			t.Errorf("Has(%q, %q) is not %v", name, value, want)
		}
	}
	f("realm.roles", "ops", true)
	f("realm.roles", "", true)
	f("realm.roles", "op", false)
	f("realm.roles", "admin", false)
	f("none", "", false)
	f("sub", "ann", true)
	f("sub", "bob", false)
	if got := token.AppendScopes(nil); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("scopes %q", got)
	}
}
