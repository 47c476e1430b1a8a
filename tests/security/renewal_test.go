package security

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

// volume is a directory that changes as a mounted Kubernetes secret does.
type volume struct {
	t     *testing.T
	dir   string
	files map[string]string
}

func newVolume(t *testing.T, files map[string]string) *volume {
	v := &volume{t: t, dir: t.TempDir(), files: files}
	v.publish()
	for name := range files {
		harness.NoError(t, os.Symlink("..data/"+name, filepath.Join(v.dir, name)))
	}
	return v
}

func (v *volume) set(name, text string) {
	v.files[name] = text
	v.publish()
}

// publish swaps the link ..data. All versions of a file have the same modification time.
func (v *volume) publish() {
	version, err := os.MkdirTemp(v.dir, "..version")
	harness.NoError(v.t, err)
	for name, text := range v.files {
		harness.NoError(v.t, os.WriteFile(filepath.Join(version, name), []byte(text), 0o600))
		harness.NoError(v.t, os.Chtimes(filepath.Join(version, name), time.Unix(1, 0), time.Unix(1, 0)))
	}
	harness.NoError(v.t, os.Symlink(filepath.Base(version), filepath.Join(v.dir, "..data_tmp")))
	harness.NoError(v.t, os.Rename(filepath.Join(v.dir, "..data_tmp"), filepath.Join(v.dir, "..data")))
}

const renewalConfig = harness.Base + `
alerts: {after: 0s}
listeners: [{name: web, address: "@web"}]
`

const respondOK = "routes: [{name: all, respond: {body: ok}}]\n"

// answersWith waits until a GET of url has a status.
func answersWith(t *testing.T, status int, url string, fields ...string) {
	t.Helper()
	harness.Eventually(t, harness.RenewedWithin, fmt.Sprintf("%d from %s %v", status, url, fields), func() bool {
		res, _, err := harness.TryFetch(harness.PlainClient, "GET", url, "", fields...)
		return err == nil && res.StatusCode == status
	})
}

func TestRenewedTokens(t *testing.T) {
	t.Parallel()
	const first, second = "first-0123456789abcdef", "other-0123456789abcdef"
	v := newVolume(t, map[string]string{"token": first + "\n", "jwt": fixtures.TokenSecret + "1"})
	w := harness.Start(t, strings.Replace(renewalConfig, `"@admin"`, `"@admin", tokens: [{name: ops, role: admin, token: "file:@volume/token"}]`, 1)+
		respondOK+`
jwt: {secret: "file:@volume/jwt"}
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: all, dimensions: [user], limit: 1000}]
`, map[string]string{"volume": v.dir})
	asFirst, asSecond := "Authorization: Bearer "+first, "Authorization: Bearer "+second
	signedWith := func(suffix string) string {
		return "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret+suffix).Token(t, map[string]any{"sub": "ann"})
	}
	w.Rewrite(t, "routes:", "broken:")
	w.StatusSays("could not reload", true, asFirst)

	// An empty token keeps its value, and does not hold up the other secret.
	v.set("token", "")
	v.set("jwt", fixtures.TokenSecret+"2")
	answersWith(t, 200, w.URL("/"), signedWith("2"))
	answersWith(t, 401, w.URL("/"), signedWith("1"))
	w.StatusSays("admin.tokens[0].token is still using its previous value", true, asFirst)

	v.set("token", second+"\n")
	answersWith(t, 200, w.AdminURL("/api/v1/policies"), asSecond)
	answersWith(t, 401, w.AdminURL("/api/v1/policies"), asFirst)
	w.StatusSays("is still using its previous value", false, asSecond)
	w.StatusSays("could not reload", true, asSecond)
	w.Ctl(t, "changes --token "+second, 0, "secret file: jwt.secret", "secret file: admin.tokens[0].token")
	if log := w.Log.String(); strings.Contains(log, second) || !strings.Contains(log, "cannot use the changed secret") {
		t.Errorf("log: %s", log)
	}
}

func TestRenewedAdminCertificate(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("admin", "127.0.0.1")
	w := harness.Start(t, renewalConfig+respondOK, map[string]string{"cert": cert, "key": key})
	w.WriteConfig(strings.Replace(renewalConfig, `"@admin"`, `"@secure", cert: "@cert", key: "@key"`, 1) + respondOK)
	serves := func(name string) {
		t.Helper()
		harness.Eventually(t, harness.RenewedWithin, "a certificate for "+name, func() bool {
			conn, err := tls.Dial("tcp", w.Addr("secure"), &tls.Config{RootCAs: ca.Pool, ServerName: name})
			return err == nil && conn.Close() == nil
		})
	}
	serves("127.0.0.1")
	ca.Issue("admin", "admin.test")
	serves("admin.test")
}

// serveMutualTLS starts a server that demands a certificate from clients, and shows the one in cert.
func serveMutualTLS(t *testing.T, clients *harness.Authority, cert *atomic.Pointer[tls.Certificate], h http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = harness.Quiet
	s.Config.SetKeepAlivesEnabled(false)
	s.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{
			Certificates: []tls.Certificate{*cert.Load()},
			ClientAuth:   tls.RequireAndVerifyClientCert,
			ClientCAs:    clients.Pool,
		}, nil
	}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestRenewedPoolRoots(t *testing.T) {
	t.Parallel()
	first, second := harness.NewAuthority(t), harness.NewAuthority(t)
	var shown atomic.Pointer[tls.Certificate]
	shown.Store(new(first.Pair("app", "127.0.0.1")))
	app := serveMutualTLS(t, first, &shown, harness.Say("ok"))
	cert, key := first.Issue("weir", "weir")
	v := newVolume(t, map[string]string{"ca.pem": harness.ReadPage(t, first.File)})
	w := harness.Start(t, renewalConfig+`
pools: [{name: app, tls: {enabled: true, ca: "@volume/ca.pem", cert: "@cert", key: "@key"}, endpoints: [{address: "@app"}]}]
routes: [{name: all, pool: app}]
`, map[string]string{"volume": v.dir, "app": app, "cert": cert, "key": key})
	answersWith(t, 200, w.URL("/"))
	v.set("ca.pem", harness.ReadPage(t, second.File))
	answersWith(t, 502, w.URL("/"))
	shown.Store(new(second.Pair("app", "127.0.0.1")))
	answersWith(t, 200, w.URL("/"))

	// An unusable root is reported, though no connection has needed it yet.
	roots := harness.ReadPage(t, filepath.Join(v.dir, "ca.pem"))
	v.set("ca.pem", "")
	w.StatusSays("pools[0].tls.ca is still using its previous value", true)
	v.set("ca.pem", roots)
	w.StatusSays("is still using its previous value", false)
}

func TestKeySetAndLoadOverMutualTLS(t *testing.T) {
	t.Parallel()
	ca, issuer := harness.NewAuthority(t), signerEd(t, "a")
	var shown atomic.Pointer[tls.Certificate]
	shown.Store(new(ca.Pair("issuer", "issuer.test")))
	keys := fixtures.KeySet(t, issuer)
	addr := serveMutualTLS(t, ca, &shown, harness.Say(keys))
	cert, key := ca.Issue("weir", "weir")
	w := harness.Start(t, renewalConfig+respondOK+`
jwt:
  any_audience: true
  jwks_url: "https://@issuer/keys"
  ca: "@ca"
  cert: "@cert"
  key: "@key"
  server_name: issuer.test
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: all, dimensions: [user], limit: 1000}]
`, map[string]string{"issuer": addr, "ca": ca.File, "cert": cert, "key": key})
	answersWith(t, 200, w.URL("/"), "Authorization: Bearer "+issuer.Token(t, map[string]any{"sub": "ann"}))

	load := w.Expand("weir load https://@issuer/ --rate 10 --duration 300ms --cacert @ca --cert @cert --key @key")
	harness.Terminal{T: t, Dir: w.Dir, In: nil}.Run(load+" --server-name issuer.test", 0)
	harness.Terminal{T: t, Dir: w.Dir, In: nil}.Run(load, 1, "no request to")
}

func TestRedisWithDefaultTLSAndRenewedPassword(t *testing.T) {
	t.Parallel()
	need.Program(t, "redis-server")
	ca := harness.NewAuthority(t)
	serverCert, serverKey := ca.Issue("redis", "redis.test")
	cert, key := ca.Issue("weir", "weir")
	r := &harness.RedisServer{T: t, Addr: harness.FreeAddr(t)}
	_, port, _ := net.SplitHostPort(r.Addr)
	restart := func(password string) {
		r.Kill()
		r.Args = []string{"--port", "0", "--tls-port", port, "--tls-cert-file", serverCert, "--tls-key-file", serverKey,
			"--tls-ca-cert-file", ca.File, "--requirepass", password}
		r.Start()
	}
	t.Cleanup(r.Kill)
	restart("ends in a blank ")
	v := newVolume(t, map[string]string{"password": "ends in a blank \n"})
	w := harness.Start(t, renewalConfig+respondOK+`
redis: {addresses: ["@redis"], password: "file:@volume/password", timeout: 2s,
  tls: true, ca: "@ca", cert: "@cert", key: "@key", server_name: redis.test}
policies: [{name: all, limit: 100000, scope: strict, on_outage: closed}]
`, map[string]string{"redis": r.Addr, "volume": v.dir, "ca": ca.File, "cert": cert, "key": key})
	answersWith(t, 200, w.URL("/"))

	// Idle connections that the server has closed cost no request.
	restart("ends in a blank ")
	if resp, body := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != 200 {
		t.Errorf("the first request after a restart of Redis: %d %s", resp.StatusCode, body)
	}

	// The file changes before the server does.
	v.set("password", "second\n")
	w.StatusSays("redis.password is still using its previous value", true)
	answersWith(t, 200, w.URL("/"))
	restart("second")
	answersWith(t, 200, w.URL("/"))
	w.StatusSays("is still using its previous value", false)
}

// storesPolicy waits until the control store takes a change.
func storesPolicy(w *harness.Weir, name string) {
	w.T.Helper()
	harness.Eventually(w.T, harness.RenewedWithin, "the policy "+name+" is stored", func() bool {
		status, _ := w.Admin("POST", "/api/v1/policies", `{"name": "`+name+`", "limit": 1000}`)
		return status == http.StatusCreated || status == http.StatusConflict
	})
}

func TestRenewedPostgresPassword(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	pg.RequirePassword("app", "first")
	dsn := func(password, database string) string {
		return "postgres://app:" + password + "@" + pg.Addr + "/" + database + "?sslmode=disable\n"
	}
	rotate := func(password string) {
		pg.SQL("ALTER ROLE app PASSWORD '" + password + "'")
		pg.SQL("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
	}
	v := newVolume(t, map[string]string{"dsn": dsn("first", "postgres"), "pgpass": "*:*:*:app:first\n"})
	vars := map[string]string{"volume": v.dir, "pg": pg.Addr}
	w := harness.Start(t, renewalConfig+respondOK+`
usage: {postgres: "file:@volume/dsn"}
control: {postgres: "file:@volume/dsn"}
`, vars)
	byPassfile := harness.Start(t, renewalConfig+respondOK+`control: {postgres: "postgres://@pg/postgres?user=app&passfile=@volume/pgpass"}`, vars)
	requests := 0
	works := func() {
		t.Helper()
		requests++
		answersWith(t, 200, w.URL("/"))
		storesPolicy(w, fmt.Sprint("p", requests))
		harness.Eventually(t, harness.RenewedWithin, "usage reaches the database", func() bool {
			_, body := w.Admin("GET", "/api/v1/usage", "")
			return strings.Contains(body, fmt.Sprintf(`"requests": %d,`, requests)) && strings.Contains(body, `"complete": true`)
		})
	}
	works()
	storesPolicy(byPassfile, "before")

	// The server changes first.
	rotate("second")
	v.set("dsn", dsn("second", "postgres"))
	v.set("pgpass", "*:*:*:app:second\n")
	works()
	storesPolicy(byPassfile, "after")

	// The file changes first.
	v.set("dsn", dsn("third", "postgres"))
	w.StatusSays("control.postgres is still using its previous value", true)
	works()
	w.StatusSays("usage.postgres is still using its previous value", true)
	rotate("third")
	works()
	w.StatusSays("is still using its previous value", false)

	v.set("dsn", dsn("third", "template1"))
	w.StatusSays("requires a gateway restart", true)
	w.Ctl(t, "reload", 1, "usage.postgres cannot change")
	works()
}

func TestRenewedEtcdPassword(t *testing.T) {
	t.Parallel()
	e := servers.StartEtcd(t, 1, "--bcrypt-cost=4")[0]
	for _, command := range []string{"user add root:root", "user grant-role root root", "user add weir:first",
		"user grant-role weir root", "auth enable"} {
		e.Ctl(strings.Fields(command)...)
	}
	v := newVolume(t, map[string]string{"password": "first\n"})
	w := harness.Start(t, renewalConfig+respondOK+`control: {etcd: ["@etcd"], username: weir, password: "file:@volume/password"}`,
		map[string]string{"volume": v.dir, "etcd": e.URL})
	storesPolicy(w, "one")
	v.set("password", "second\n")
	w.StatusSays("control.password is still using its previous value", true)
	storesPolicy(w, "two")
	for _, command := range []string{"user delete weir", "user add weir:second", "user grant-role weir root"} {
		e.Ctl(strings.Fields("--user=root:root " + command)...)
	}
	storesPolicy(w, "three")
	w.StatusSays("is still using its previous value", false)
}

func TestBrokenFilesHoldUpNoSecret(t *testing.T) {
	t.Parallel()
	const first, second = "first-0123456789abcdef", "other-0123456789abcdef"
	ca := harness.NewAuthority(t)
	var shown atomic.Pointer[tls.Certificate]
	shown.Store(new(ca.Pair("app", "127.0.0.1")))
	app := serveMutualTLS(t, ca, &shown, harness.Say("ok"))
	cert, key := ca.Issue("weir", "127.0.0.1")
	const keySet = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	v := newVolume(t, map[string]string{
		"token": first, "jwt": fixtures.TokenSecret + "1", "keys.json": keySet, "body": "fixed",
		"ca.pem": harness.ReadPage(t, ca.File), "cert.pem": harness.ReadPage(t, cert), "key.pem": harness.ReadPage(t, key),
	})
	const files = `ca: "@volume/ca.pem", cert: "@volume/cert.pem", key: "@volume/key.pem"`
	tokens := `"@admin", tokens: [{name: ops, role: admin, token: "file:@volume/token"}]`
	w := harness.Start(t, strings.Replace(harness.Base, `"@admin"`, tokens, 1)+`
alerts: {after: 0s}
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: "@volume/cert.pem", key: "@volume/key.pem"}]}
jwt: {secret: "file:@volume/jwt", jwks_file: "@volume/keys.json", any_audience: true}
events: {webhooks: [{name: ops, url: "https://@app", `+files+`}]}
pools: [{name: app, tls: {enabled: true, `+files+`}, endpoints: [{address: "@app"}]}]
routes: [{name: fixed, match: {path: /fixed}, respond: {file: "@volume/body"}}, {name: all, pool: app}]
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: all, dimensions: [user], limit: 1000}]
`, map[string]string{"volume": v.dir, "app": app})
	v.files = map[string]string{"token": second, "jwt": fixtures.TokenSecret + "2", "keys.json": "{", "ca.pem": "", "cert.pem": "x"}
	v.publish()

	asSecond := "Authorization: Bearer " + second
	answersWith(t, 200, w.AdminURL("/api/v1/policies"), asSecond)
	answersWith(t, 401, w.AdminURL("/api/v1/policies"), "Authorization: Bearer "+first)
	user := "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret+"2").Token(t, map[string]any{"sub": "ann"})
	answersWith(t, 200, w.URL("/"), user)
	answersWith(t, 200, w.URL("/fixed"), user)
	w.StatusSays("pools[0].tls.ca is still using its previous value", true, asSecond)
	w.StatusSays("tls.certificates[0].cert is still using its previous value", true, asSecond)
	res, body, err := harness.TryFetch(harness.PlainClient, "PUT", w.AdminURL("/api/v1/policies/new"), `{"limit":5}`, asSecond,
		"Content-Type: application/json")
	if err != nil || res.StatusCode != http.StatusCreated {
		t.Errorf("a stored change: %s, %v", body, err)
	}
}
