package auth

import (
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

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

const longKey = "a-key-that-nobody-can-guess"

// fixture is the route "api" of a gateway. The customer acme has the keys "used", "unused" and longKey, and the users ann and
// bob have the password "right".
type fixture struct {
	t         *testing.T
	passwords string // the file's path
	customers *customer.Directory
	registry  *Registry
	guard     *guard

	// These belong to the active configuration.
	conf  *config.Config
	set   *Set
	route *Route
	rules *request.Rules
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return fixtureWith(t, "require: [key, basic]")
}

// fixtureWith takes the route's auth, except for basic, and further sections of the configuration.
func fixtureWith(t *testing.T, auth string, sections ...string) *fixture {
	t.Helper()
	f := &fixture{t: t, passwords: filepath.Join(t.TempDir(), "users"), customers: new(customer.Directory)}
	f.writeUsers("right", "ann", "bob")
	f.registry = NewRegistry(f.customers, slog.New(slog.DiscardHandler))
	f.guard = f.registry.guard
	t.Cleanup(func() { f.registry.Close(f.set) })
	must(t, f.reload(auth, sections...))
	return f
}

func (f *fixture) writeUsers(password string, names ...string) {
	f.t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	must(f.t, err)
	var text []byte
	for _, name := range names {
		text = fmt.Appendf(text, "%s:%s\n", name, hash)
	}
	must(f.t, os.WriteFile(f.passwords, text, 0o600))
}

// editUsers changes the password file, and lets time pass until that is seen. It needs a synctest bubble.
func (f *fixture) editUsers(edit func(text string) string) {
	f.t.Helper()
	text, err := os.ReadFile(f.passwords)
	must(f.t, err)
	must(f.t, os.WriteFile(f.passwords, []byte(edit(string(text))), 0o600))
	time.Sleep(time.Minute)
	f.set.FollowFiles()
}

// reload compiles and installs a configuration. It returns the error of Compile.
func (f *fixture) reload(auth string, sections ...string) error {
	f.t.Helper()
	if strings.Contains(auth, "basic") {
		auth += fmt.Sprintf(", basic: {file: %q}", f.passwords)
	}
	c, err := config.Parse("test", fmt.Appendf(nil, `
listeners: [{name: web, address: "127.0.0.1:8000"}]
plans: [{name: free}, {name: pro}]
customers: [{name: acme, plan: pro, keys: [{sha256: "%x"}, {sha256: "%x"}, {sha256: "%x"}]}]
pools: [{name: app, endpoints: [{address: "127.0.0.1:8001"}]}]
routes:
  - {name: open, match: {path: /open}, pool: app}
  - {name: api, pool: app, auth: {%s}}
%s
`, customer.HashOf("used"), customer.HashOf("unused"), customer.HashOf(longKey), auth, strings.Join(sections, "\n")), os.LookupEnv)
	must(f.t, err)
	rules, err := request.NewRules(c, limiter.Hasher{}, new(telemetry.Counter))
	must(f.t, err)
	set, err := f.registry.Compile(c, rules, f.set)
	if err != nil {
		return err
	}
	f.customers.SetFile(c.FileCustomers())
	f.registry.Install(set, f.set)
	f.conf = c
	f.set = set
	f.route = set.ForRoute("api")
	f.rules = rules
	return nil
}

// request returns a request from an address. line is a method and a target, and empty fields are left out.
func (f *fixture) request(address, line string, fields ...string) *request.Request {
	conn := &tls.Conn{Remote: netip.AddrPortFrom(netip.MustParseAddr(address), 1)}
	head := line + " HTTP/1.1\r\nHost: a\r\n"
	for _, field := range fields {
		if field != "" {
			head += field + "\r\n"
		}
	}
	r, _ := request.Parse(f.rules, conn, head+"\r\n")
	r.Route = "api"
	return r
}

func (f *fixture) get(fields ...string) *request.Request {
	return f.request("192.0.2.1", "GET /", fields...)
}

func (f *fixture) prove(address, field string) verdict.Verdict {
	return f.route.ProveAt(f.request(address, "GET /", field), Entrance{})
}

// outcome describes a refusal as "status detail", and an admitted caller as "pass name/plan".
func outcome(r *request.Request, v verdict.Verdict) string {
	if v.Refuses() {
		return fmt.Sprint(v.HTTPStatus(), " ", v.Detail)
	}
	return "pass " + r.Caller.Name + "/" + r.Caller.Plan
}

// expect proves a request. want is the outcome, or for a refusal its beginning.
func (f *fixture) expect(r *request.Request, want string) {
	f.t.Helper()
	v := f.route.ProveAt(r, Entrance{})
	if got := outcome(r, v); got != want && !(v.Refuses() && strings.HasPrefix(got, want)) {
		f.t.Errorf("got %q, want %q", got, want)
	}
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
