package security

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

func signerRS(t testing.TB, kid string) *fixtures.Signer {
	k, err := rsa.GenerateKey(rand.Reader, 2048)
	harness.NoError(t, err)
	return &fixtures.Signer{Alg: "RS256", Kid: kid, Jwk: map[string]string{"kty": "RSA", "n": fixtures.B64(k.N.Bytes()), "e": fixtures.B64(big.NewInt(int64(k.E)).Bytes())}, Sign: func(text []byte) []byte {
		sum := sha256.Sum256(text)
		sig, err := rsa.SignPKCS1v15(rand.Reader, k, crypto.SHA256, sum[:])
		harness.NoError(t, err)
		return sig
	}}
}

func signerEd(t testing.TB, kid string) *fixtures.Signer {
	pub, k, err := ed25519.GenerateKey(rand.Reader)
	harness.NoError(t, err)
	return &fixtures.Signer{Alg: "EdDSA", Kid: kid, Jwk: map[string]string{"kty": "OKP", "crv": "Ed25519", "x": fixtures.B64(pub)}, Sign: func(text []byte) []byte {
		return ed25519.Sign(k, text)
	}}
}

// unauthenticated checks a refusal for a token: 401, or 503 if it may be good.
func unauthenticated(t *testing.T, what string, resp *http.Response, status int) {
	t.Helper()
	if resp.StatusCode != status || harness.ReasonOf(resp) != "unauthenticated" {
		t.Errorf("%s: %d, Weir-Reason %q, want %d unauthenticated", what, resp.StatusCode, resp.Header.Get("Weir-Reason"), status)
	}
	if got := resp.Header.Get("WWW-Authenticate"); (status == 401) != strings.HasPrefix(got, "Bearer") {
		t.Errorf("%s: WWW-Authenticate %q", what, got)
	}
	if got := resp.Header.Get("Retry-After"); (status == 503) != (got != "") {
		t.Errorf("%s: Retry-After %q", what, got)
	}
}

// TestJWT limits by claims of tokens of each algorithm, and refuses bad tokens where they matter.
func TestJWT(t *testing.T) {
	t.Parallel()
	rs, es, ed, hs := signerRS(t, "rsa"), fixtures.SignerES(t, "ec"), signerEd(t, "ed"), fixtures.SignerHS(fixtures.TokenSecret)
	path := filepath.Join(t.TempDir(), "keys.json")
	harness.NoError(t, os.WriteFile(path, []byte(fixtures.KeySet(t, rs, es, ed)), 0o644))
	w := harness.Start(t, fixtures.TokenConfig("jwks_file: "+path), nil)
	of := func(account string, more ...any) map[string]any {
		c := map[string]any{"iss": "weir-test", "account": map[string]any{"id": account}}
		for i := 0; i < len(more); i += 2 {
			c[more[i].(string)] = more[i+1]
		}
		return c
	}
	for _, s := range []*fixtures.Signer{rs, es, ed, hs} {
		for i := range 4 { // of one account, whoever signed and whatever the token's bytes
			resp := fixtures.Bearer(t, w, "/mine", s.Token(t, of(s.Alg, "n", i)))
			if want := 200 + 229*(i/3); resp.StatusCode != want || harness.Left(resp, "mine") != max(0, 2-i) {
				t.Errorf("%s, request %d: %d, %d left, want %d", s.Alg, i, resp.StatusCode, harness.Left(resp, "mine"), want)
			}
		}
	}
	for i := range 6 {
		if resp := fixtures.Bearer(t, w, "/mine", rs.Token(t, of("rich", "plan", "gold"))); (resp.StatusCode == 200) != (i < 5) {
			t.Errorf("by the override, request %d: %d", i, resp.StatusCode)
		}
	}
	good := es.Token(t, of("x"))
	parts := strings.Split(good, ".")
	other := fixtures.SignerES(t, "ec")
	none := &fixtures.Signer{Alg: "none", Sign: func([]byte) []byte { return nil }}
	confused := fixtures.SignerHS(fixtures.KeySet(t, rs))
	confused.Kid = "rsa"
	for what, token := range map[string]string{
		"another key's signature": other.Token(t, of("x")), "no signature": none.Token(t, of("x")), "an unknown key": signerEd(t, "new").Token(t, of("x")),
		"a public key as secret": confused.Token(t, of("x")), "expired": es.Token(t, of("x", "exp", time.Now().Add(-time.Minute).Unix())),
		"not yet": es.Token(t, of("x", "nbf", time.Now().Add(time.Minute).Unix())), "another issuer": es.Token(t, of("x", "iss", "evil")),
		"altered claims": parts[0] + "." + fixtures.B64([]byte(`{"iss":"weir-test","account":{"id":"y"}}`)) + "." + parts[2],
		"no token":       "nonsense", "two parts": parts[0] + "." + parts[1],
	} {
		unauthenticated(t, what, fixtures.Bearer(t, w, "/mine", token), 401)
		unauthenticated(t, what+", default", fixtures.Bearer(t, w, "/default", token), 401) // it is never taken for nobody
		if resp := fixtures.Bearer(t, w, "/free", token); resp.StatusCode != 200 {
			t.Errorf("%s, where nothing depends on it: %d", what, resp.StatusCode)
		}
	}
	for range 5 { // without a token, or one of another scheme: the policy does not apply
		if resp := fixtures.Bearer(t, w, "/mine", ""); resp.StatusCode != 200 || resp.Header.Get("RateLimit") != "" {
			t.Errorf("no token: %d %v", resp.StatusCode, resp.Header)
		}
		if resp, _ := harness.Fetch(t, "GET", w.URL("/mine"), "", "Authorization: Basic eDp5"); resp.StatusCode != 200 {
			t.Errorf("Basic: %d", resp.StatusCode)
		}
		if resp := fixtures.Bearer(t, w, "/mine", es.Token(t, map[string]any{"iss": "weir-test"})); resp.StatusCode != 200 || resp.Header.Get("RateLimit") != "" {
			t.Errorf("without the claim: %d %v", resp.StatusCode, resp.Header)
		}
	}
	for i, token := range []string{"", es.Token(t, of("x")), ""} { // the default's bucket
		if resp := fixtures.Bearer(t, w, "/default", token); (resp.StatusCode == 200) != (i < 2) {
			t.Errorf("default, request %d: %d", i, resp.StatusCode)
		}
	}
	if strings.Contains(w.Log.String(), parts[1]) {
		t.Error("the log holds a token")
	}
}

// TestJWTRotation replaces the keys in the file.
func TestJWTRotation(t *testing.T) {
	t.Parallel()
	old, next := fixtures.SignerES(t, "2025"), signerEd(t, "2026")
	path := filepath.Join(t.TempDir(), "keys.json")
	put := func(text string) {
		t.Helper()
		harness.NoError(t, os.WriteFile(path+".new", []byte(text), 0o644))
		harness.NoError(t, os.Rename(path+".new", path))
	}
	put(fixtures.KeySet(t, old))
	w := harness.Start(t, fixtures.TokenConfig("jwks_file: "+path), nil)
	n := 0
	status := func(s *fixtures.Signer) int {
		n++
		return fixtures.Bearer(t, w, "/mine", s.Token(t, map[string]any{"iss": "weir-test", "account": map[string]any{"id": fmt.Sprint("u", n)}})).StatusCode
	}
	if a, b := status(old), status(next); a != 200 || b != 401 {
		t.Errorf("before: %d and %d", a, b)
	}
	put(fixtures.KeySet(t, old, next))
	harness.Eventually(t, 15*time.Second, "the new key is known", func() bool { return status(next) == 200 })
	if a := status(old); a != 200 {
		t.Errorf("the old one, still in the file: %d", a)
	}
	put("{") // while somebody edits it
	time.Sleep(300 * time.Millisecond)
	if a := status(next); a != 200 {
		t.Errorf("with a broken file: %d", a)
	}
	put(fixtures.KeySet(t, next))
	harness.Eventually(t, 15*time.Second, "the old key is gone", func() bool { return status(old) == 401 })
	if a := status(next); a != 200 {
		t.Errorf("the new one: %d", a)
	}
}

// TestJWTFromURL begins with the server of the keys dead.
func TestJWTFromURL(t *testing.T) {
	t.Parallel()
	s := signerRS(t, "k")
	var broken atomic.Bool
	keys := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if broken.Load() {
			w.WriteHeader(500)
			return
		}
		io.WriteString(w, fixtures.KeySet(t, s))
	})
	keys.Kill()
	w := harness.Start(t, strings.Replace(fixtures.TokenConfig(`jwks_url: "http://`+keys.Addr+`/keys"`), `secret: "`+fixtures.TokenSecret+`", `, "", 1), nil)
	ask := func(path string) *http.Response {
		return fixtures.Bearer(t, w, path, s.Token(t, map[string]any{"iss": "weir-test", "account": map[string]any{"id": fmt.Sprint(time.Now().UnixNano())}}))
	}
	unauthenticated(t, "no keys yet", ask("/mine"), 503)
	unauthenticated(t, "no keys yet, and no token", fixtures.Bearer(t, w, "/mine", "nonsense"), 401)
	if resp := ask("/free"); resp.StatusCode != 200 {
		t.Errorf("where nothing depends on it: %d", resp.StatusCode)
	}
	if resp := fixtures.Bearer(t, w, "/mine", ""); resp.StatusCode != 200 {
		t.Errorf("without a token: %d", resp.StatusCode)
	}
	keys.Start()
	harness.Eventually(t, 15*time.Second, "the keys are there", func() bool { return ask("/mine").StatusCode == 200 })
	broken.Store(true) // an outage of the issuer is not ours
	keys.Kill()
	time.Sleep(100 * time.Millisecond)
	if resp := ask("/mine"); resp.StatusCode != 200 {
		t.Errorf("with the issuer down again: %d", resp.StatusCode)
	}
}

func TestJWKSHeaders(t *testing.T) {
	t.Parallel()
	s := signerRS(t, "k")
	keys := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Api-Key") != "sesame-new" {
			http.Error(w, "no such key: "+r.Header.Get("X-Api-Key"), http.StatusForbidden)
			return
		}
		io.WriteString(w, fixtures.KeySet(t, s))
	})
	const headers = `headers: [{name: x-api-key, value: sesame-old}]`
	w := harness.Start(t, fixtures.TokenConfig(`jwks_url: "http://`+keys.Addr+`/keys", `+headers), nil)
	token := s.Token(t, map[string]any{"iss": "weir-test", "account": map[string]any{"id": "7"}})
	unauthenticated(t, "with a wrong key", fixtures.Bearer(t, w, "/mine", token), 503)

	w.Rewrite(t, "sesame-old", "sesame-new")
	harness.Eventually(t, 15*time.Second, "the keys", func() bool { return fixtures.Bearer(t, w, "/mine", token).StatusCode == 200 })
	_, shown := w.Admin("GET", "/api/v1/config", "")
	if !strings.Contains(shown, "x-api-key") || strings.Contains(shown+w.Log.String(), "sesame") {
		t.Errorf("want the header's name, and no value, in the log and in %s", shown)
	}

	// A header that the issuer refuses leaves the keys as they are, and the log has the reason.
	w.Rewrite(t, "sesame-new", "sesame-early")
	harness.Eventually(t, 15*time.Second, "a second refusal", func() bool { return strings.Count(w.Log.String(), "403: no such key") >= 2 })
	if status := fixtures.Bearer(t, w, "/mine", token).StatusCode; status != 200 {
		t.Errorf("while the issuer refuses: %d", status)
	}

	w.Rewrite(t, "x-api-key", "content-length")
	w.Ctl(t, "reload", 1, "jwt.headers[0].name", "weir sets Content-Length itself")
}
