package jwt

import (
	"crypto/elliptic"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"
)

// TestAlgorithms tries the tokens of every algorithm on every kind of key.
func TestAlgorithms(t *testing.T) {
	p384, p521 := newEC(elliptic.P384()), newEC(elliptic.P521())
	const allRSA = "RS256 RS384 RS512 PS256 PS384 PS512"
	tokens := map[string]string{}
	for algs, private := range map[string]any{
		"HS256 HS384 HS512": []byte(secret), allRSA: rsaKey(), "ES256": ecKey(), "ES384": p384, "ES512": p521, "EdDSA Ed25519": edKey(),
	} {
		for alg := range strings.FieldsSeq(algs) {
			tokens[alg] = sign(gojwt.GetSigningMethod(alg), private, named("k"), object{"sub": "ann"})
		}
	}
	f := func(o Options, want string) {
		t.Helper()
		v := must(New(o))
		for alg, token := range tokens {
			if _, err := v.Recheck(token); (err == nil) != slices.Contains(strings.Fields(want), alg) {
				t.Errorf("a key for %s, and a token with %s: %v", want, alg, err)
			}
		}
	}
	keyFor := func(private, alg any) Options {
		return Options{JWKSFile: setFile(t, jwk(private, "k", object{"alg": alg}))}
	}
	f(Options{Secret: secret}, "HS256 HS384 HS512")
	f(keyFor(rsaKey(), nil), allRSA)
	f(keyFor(rsaKey(), "RS256"), "RS256")
	f(keyFor(rsaKey(), "PS384"), "PS384")
	f(keyFor(ecKey(), nil), "ES256")
	f(keyFor(p384, "ES384"), "ES384")
	f(keyFor(p521, nil), "ES512")
	f(keyFor(edKey(), nil), "EdDSA Ed25519")
	f(keyFor(edKey(), "EdDSA"), "EdDSA Ed25519")
	f(keyFor(edKey(), "Ed25519"), "EdDSA Ed25519")
}

func TestLargeTokens(t *testing.T) {
	v := all(t)
	for _, n := range []int{200, 15_000} {
		var groups []string
		for i := range n {
			groups = append(groups, fmt.Sprintf("%036d", i))
		}
		token, err := v.Verify(sign(hs, []byte(secret), nil, object{"groups": groups}))
		if err != nil || !token.Has("groups", groups[n-1]) {
			t.Fatalf("the last of %d groups is missing: %v", n, err)
		}
		if got := v.Stats().Bytes; got < int64(36*n) {
			t.Errorf("the cache counts %d bytes for %d groups", got, n)
		}
	}
}

func TestIsCompound(t *testing.T) {
	for value, want := range map[string]bool{
		`"a"`: false, `["a"]`: false, `[]`: false, `{}`: false, `null`: false,
		`["a","b"]`: true, `[1,2]`: true, `[{"id":"a"}]`: true, `[["a"]]`: true, `{"acme":{}}`: true,
	} {
		token, _ := newToken(decode(`{"user":{"org":`+value+`}}`), 0)
		if got := token.IsCompound("user.org"); got != want {
			t.Errorf("%s: got %v", value, got)
		}
	}
}

func TestClientIDStandsInForAudience(t *testing.T) {
	v := all(t, func(o *Options) { o.Audience = "shop" })
	f := func(claims object, want error) {
		t.Helper()
		if _, err := v.Verify(sign(hs, []byte(secret), nil, claims)); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", claims, err, want)
		}
	}
	f(object{"client_id": "shop"}, nil)
	f(object{"client_id": "other", "aud": "shop"}, nil)
	f(object{"client_id": "other"}, badAudience)
	f(object{"client_id": "shop", "aud": "other"}, badAudience)
	f(object{"client_id": "shop", "aud": []string{}}, missing)
	f(object{}, missing)
}

func TestTenants(t *testing.T) {
	issuerOf := func(tenant string) string { return "https://login.test/" + tenant + "/v2.0" }
	v := must(New(Options{
		Issuer:  issuerOf("{tenantid}"),
		Tenants: []string{"a", "b"},
		JWKSFile: setFile(t,
			jwk(edKey(), "common", object{"issuer": issuerOf("{tenantid}")}),
			jwk(edKey(), "of-b", object{"issuer": issuerOf("b")})),
	}))
	f := func(kid, iss string, tid any, want error) {
		t.Helper()
		if _, err := v.Recheck(sign(ed, edKey(), named(kid), object{"iss": iss, "tid": tid})); !errors.Is(err, want) {
			t.Errorf("key %s, iss %s, tid %v: got %v, want %v", kid, iss, tid, err, want)
		}
	}
	f("common", issuerOf("a"), "a", nil)
	f("of-b", issuerOf("b"), "b", nil)
	f("of-b", issuerOf("a"), "a", unknownKey)
	f("of-b", issuerOf("a"), nil, badTenant)
	f("common", issuerOf("c"), "c", badTenant)
	f("common", issuerOf("a"), "b", badTenant)
	f("common", issuerOf(""), "", badTenant)
	f("common", issuerOf("{tenantid}"), "a", badTenant)
	f("common", "https://other.test/a/v2.0", "a", badTenant)
}

func TestTokenFileIsReadForEachFetch(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer the-second-token" {
			http.Error(w, "refused "+got, http.StatusUnauthorized)
		}
	}))
	defer echo.Close()
	file := filepath.Join(t.TempDir(), "token")
	v := must(New(Options{JWKSURL: echo.URL, TokenFile: file}))
	f := func(content, want string) {
		t.Helper()
		write(t, file, []byte(content))
		_, err := v.fetch(t.Context())
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "first-token") {
			t.Errorf("%q: got %s, want %s", content, got, want)
		}
	}
	f("the-first-token", "status 401")
	f("\n", "is empty")
	f("the-second-token\n", "<nil>")
}
