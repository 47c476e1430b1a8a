package jwt

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// following returns a running Verifier that fetches from i. It belongs in a bubble.
func following(t *testing.T, i *issuer) *Verifier {
	v := must(New(Options{JWKSURL: "https://issuer/keys", Client: &http.Client{Transport: i}}))
	t.Cleanup(running(v))
	return v
}

func expectAfter(t *testing.T, v *Verifier, token string, want fault, wait time.Duration) {
	t.Helper()
	start := time.Now()
	expect(t, v, token, want)
	if got := time.Since(start); got != wait {
		t.Errorf("waited %v, want %v", got, wait)
	}
}

func TestTokenWaitsForItsKey(t *testing.T) {
	const fetch = 300 * time.Millisecond
	for kid, header := range map[string]object{"new": named("new"), "old": named("old"), "": nil} {
		// The key is published during the first fetch, soon after it, and long after it.
		for after, wait := range map[time.Duration]time.Duration{0: time.Second + fetch, fetch: time.Second, time.Minute: fetch} {
			synctest.Test(t, func(t *testing.T) {
				i, key := &issuer{text: set(jwk(edKey(), "old")), slow: fetch}, newEd()
				v := following(t, i)
				pass(after)
				i.set(set(jwk(key, kid)))
				expectAfter(t, v, sign(ed, key, header, object{}), "", wait)
			})
		}
	}
}

func TestWaitIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &issuer{text: set(jwk(edKey(), "d")), slow: time.Millisecond}
		v := following(t, i)
		expectAfter(t, v, sign(ed, edKey(), named("d"), object{}), "", time.Millisecond) // the first fetch is enough
		i.mu.Lock()
		i.slow = time.Hour
		i.mu.Unlock()
		unknown := sign(ed, newEd(), named("x"), object{})
		expectAfter(t, v, unknown, unknownKey, 4*time.Second)
		expectAfter(t, v, sign(ed, edKey(), named("d"), object{"sub": "a"}), "", 0)
		expectAfter(t, v, sign(ed, newEd(), named("x"), object{"exp": 1}), unknownKey, 0)
	})
}

func TestBadTokensCauseOneFetchASecond(t *testing.T) {
	for _, text := range [][]byte{set(jwk(edKey(), "d")), nil} {
		synctest.Test(t, func(t *testing.T) {
			i := &issuer{text: text}
			v := following(t, i)
			var wg sync.WaitGroup
			for n := range 500 {
				wg.Go(func() {
					if _, err := v.Verify(sign(ed, edKey(), named(fmt.Sprint(n)), object{})); err == nil {
						t.Error("accepted")
					}
				})
				pass(10 * time.Millisecond)
			}
			wg.Wait()
			if n := i.times(); n != 6 {
				t.Errorf("%d fetches from 0 to 5 s", n)
			}
		})
	}
}

func TestNewKeyInFileWithBOM(t *testing.T) {
	path, key := setFile(t, jwk(edKey(), "d")), newEd()
	synctest.Test(t, func(t *testing.T) {
		v := must(New(Options{JWKSFile: path}))
		v.watcher.PollOnly = true
		defer running(v)()
		token := sign(ed, key, named("new"), object{})
		expectAfter(t, v, token, unknownKey, 0)
		write(t, path, append([]byte("\ufeff"), set(jwk(key, "new"))...))
		expectAfter(t, v, token, "", 0)
	})
}

func TestSecretAsTextAndAsSaved(t *testing.T) {
	for saved, want := range map[string]fault{secret: "", secret[:30]: badSignature} {
		v := must(New(Options{Secret: "\ufeff" + saved + " \r\n"}))
		expect(t, v, sign(hs, []byte(saved), nil, object{}), want)
		expect(t, v, sign(hs, []byte(v.o.Secret), nil, object{}), "")
	}
}
