package auth

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"weir/config"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/customer"
	"weir/internal/mono"
	"weir/limiter"
	"weir/telemetry"
	"weir/tls"
)

const longKey = "a-key-that-nobody-can-guess"

// fixture is a route that accepts the keys "used", "unused" and longKey, and the users ann and bob with the password "right".
type fixture struct {
	route     *Route
	rules     *request.Rules
	guard     *guard
	customers *customer.Directory
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return fixtureWith(t, "require: [key, basic]")
}

// fixtureWith takes the route's auth, except for basic.
func fixtureWith(t *testing.T, auth string) *fixture {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	must(err)
	file := filepath.Join(t.TempDir(), "users")
	must(os.WriteFile(file, fmt.Appendf(nil, "ann:%s\nbob:%s\n", hash, hash), 0o600))
	c, err := config.Parse("test", fmt.Appendf(nil, `
listeners: [{name: web, address: "127.0.0.1:8000"}]
customers: [{name: acme, keys: [{sha256: "%x"}, {sha256: "%x"}, {sha256: "%x"}]}]
routes: [{name: api, respond: {}, auth: {%s, basic: {file: %q}}}]
`, sha256.Sum256([]byte("used")), sha256.Sum256([]byte("unused")), sha256.Sum256([]byte(longKey)), auth, file), os.LookupEnv)
	must(err)

	f := &fixture{customers: new(customer.Directory)}
	f.customers.SetFile(c.FileCustomers())
	f.rules, err = request.NewRules(c, limiter.Hasher{}, new(telemetry.Counter))
	must(err)
	registry := NewRegistry(f.customers, slog.New(slog.DiscardHandler))
	set, err := registry.Compile(c, f.rules, nil)
	must(err)
	registry.Install(set, nil)
	f.route, f.guard = set.ForRoute("api"), registry.guard
	return f
}

func (f *fixture) prove(address, field string) verdict.Verdict {
	conn := &tls.Conn{Remote: netip.AddrPortFrom(netip.MustParseAddr(address), 1)}
	r, _ := request.Parse(f.rules, conn, "GET / HTTP/1.1\r\nHost: a\r\n"+field+"\r\n\r\n")
	return f.route.Prove(r)
}

func login(user, password string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// TestGuessesAreBounded sends more guesses at once than an address may have checked.
func TestGuessesAreBounded(t *testing.T) {
	run := func(rate limiter.Rate, guess func(int) string, known, unused string) {
		synctest.Test(t, func(t *testing.T) {
			const flooder, other = "192.0.2.1", "192.0.2.2"
			f := newFixture(t)
			f.prove(flooder, known)
			most := int(rate.Burst + rate.N*int64(maxTurnWait/time.Second))
			verdicts := make([]verdict.Verdict, 2*most)
			var flood sync.WaitGroup
			for i := range verdicts {
				flood.Go(func() { verdicts[i] = f.prove(flooder, guess(i)) })
			}
			synctest.Wait()

			// If a right guess passed now, guessing would be unbounded.
			if v := f.prove(flooder, unused); v.Limit != &guessLimit {
				t.Errorf("a first use during the flood: %+v", v)
			}
			for _, valid := range [][2]string{{flooder, known}, {flooder, "X-Api-Key: " + longKey}, {other, unused}, {flooder, unused}} {
				if v := f.prove(valid[0], valid[1]); v.Refuses() {
					t.Errorf("%q: %+v", valid, v)
				}
			}
			flood.Wait()
			checked := 0
			for _, v := range verdicts {
				if v.Limit != &guessLimit {
					checked++
				}
			}
			if checked != most {
				t.Errorf("%d guesses were checked, want %d", checked, most)
			}
		})
	}
	run(keyGuessRate, func(i int) string { return fmt.Sprint("X-Api-Key: ", i) }, "X-Api-Key: used", "X-Api-Key: unused")
	run(passwordGuessRate, func(i int) string { return login("ann", fmt.Sprint(i)) }, login("ann", "right"), login("bob", "right"))
}

func TestGuessesAtAServiceSpareAcceptedCredentials(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer right" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer service.Close()
	f := fixtureWith(t, fmt.Sprintf("require: [basic, forward], forward: {url: %q, timeout: 1m}", service.URL))
	f.guard.serviceGuesses = newLimiter(limiter.Rate{N: 1, Per: time.Hour, Burst: 1}, 0)
	expect := func(token string, want verdict.Reason) {
		t.Helper()
		if v := f.prove("192.0.2.1", "Authorization: Bearer "+token); v.Reason != want {
			t.Errorf("%s: %+v, want %v", token, v, want)
		}
	}
	expect("right", verdict.Pass)
	expect("wrong", verdict.Unauthenticated)
	expect("wrong", verdict.Limited)
	expect("right", verdict.Pass)
}

func TestBusyProcessorsHoldUpOnlyNewPasswords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.prove("192.0.2.1", login("ann", "right"))
		for range cap(f.guard.bcrypts) {
			f.guard.beginBcrypt()
		}
		if v := f.prove("192.0.2.1", login("ann", "right")); v.Refuses() {
			t.Errorf("a remembered password: %+v", v)
		}
		if v := f.prove("192.0.2.1", login("bob", "right")); v.HTTPStatus() != 503 {
			t.Errorf("a new password: %+v", v)
		}
		f.guard.endBcrypt()
		if v := f.prove("192.0.2.1", login("bob", "right")); v.Refuses() {
			t.Errorf("with a free processor: %+v", v)
		}
	})
}

func TestUnknownKeyMayBeValidWithoutTheStore(t *testing.T) {
	f := newFixture(t)
	f.customers.SetIncomplete(true)
	unknown, listed := f.prove("192.0.2.1", "X-Api-Key: stored"), f.prove("192.0.2.1", "X-Api-Key: used")
	if unknown.HTTPStatus() != 503 || listed.Refuses() {
		t.Errorf("an unknown key: %+v; a key of the file: %+v", unknown, listed)
	}
}

func TestGrantCache(t *testing.T) {
	var c grantCache
	const until = mono.Time(100)
	large := &request.ServiceResponse{Endpoint: []request.Field{{Name: "A", Value: strings.Repeat("a", 1<<20)}}}
	for i := range byte(100) {
		c.put(digest{i}, large, until)
	}
	if len(c.entries) != maxGrantBytes>>20-1 || c.bytes > maxGrantBytes {
		t.Errorf("%d entries in %d bytes", len(c.entries), c.bytes)
	}
	if c.get(digest{99}, until-1) != large || c.get(digest{99}, until) != nil || c.get(digest{100}, 1) != nil {
		t.Error("the last grant must be found until it expires, and no other")
	}
}
