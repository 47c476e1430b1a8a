package tests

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
	"weir/tests/servers"
)

// renewedWithin is how soon a changed file must take effect.
const renewedWithin = 15 * time.Second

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
		noError(t, os.Symlink("..data/"+name, filepath.Join(v.dir, name)))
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
	noError(v.t, err)
	for name, text := range v.files {
		noError(v.t, os.WriteFile(filepath.Join(version, name), []byte(text), 0o600))
		noError(v.t, os.Chtimes(filepath.Join(version, name), time.Unix(1, 0), time.Unix(1, 0)))
	}
	noError(v.t, os.Symlink(filepath.Base(version), filepath.Join(v.dir, "..data_tmp")))
	noError(v.t, os.Rename(filepath.Join(v.dir, "..data_tmp"), filepath.Join(v.dir, "..data")))
}

const renewalConfig = base + `
alerts: {after: 0s}
listeners: [{name: web, address: "@web"}]
`

const respondOK = "routes: [{name: all, respond: {body: ok}}]\n"

// statusSays waits until weir status has, or lacks, a text.
func (w *weir) statusSays(text string, want bool, fields ...string) {
	w.t.Helper()
	eventually(w.t, renewedWithin, fmt.Sprintf("%q in the status is %v", text, want), func() bool {
		_, body, err := tryFetch(plainClient, "GET", w.adminURL("/api/v1/status"), "", fields...)
		return err == nil && strings.Contains(body, text) == want
	})
}

// answersWith waits until a GET of url has a status.
func answersWith(t *testing.T, status int, url string, fields ...string) {
	t.Helper()
	eventually(t, renewedWithin, fmt.Sprintf("%d from %s %v", status, url, fields), func() bool {
		res, _, err := tryFetch(plainClient, "GET", url, "", fields...)
		return err == nil && res.StatusCode == status
	})
}

func TestRenewedTokens(t *testing.T) {
	t.Parallel()
	const first, second = "first-0123456789abcdef", "other-0123456789abcdef"
	v := newVolume(t, map[string]string{"token": first + "\n", "jwt": tokenSecret + "1"})
	w := startWeir(t, strings.Replace(renewalConfig, `"@admin"`, `"@admin", tokens: [{name: ops, role: admin, token: "file:@volume/token"}]`, 1)+
		respondOK+`
jwt: {secret: "file:@volume/jwt"}
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: all, dimensions: [user], limit: 1000}]
`, map[string]string{"volume": v.dir})
	asFirst, asSecond := "Authorization: Bearer "+first, "Authorization: Bearer "+second
	signedWith := func(suffix string) string {
		return "Authorization: Bearer " + signerHS(tokenSecret+suffix).token(t, map[string]any{"sub": "ann"})
	}
	w.rewrite(t, "routes:", "broken:")
	w.statusSays("could not reload", true, asFirst)

	// An empty token keeps its value, and does not hold up the other secret.
	v.set("token", "")
	v.set("jwt", tokenSecret+"2")
	answersWith(t, 200, w.url("/"), signedWith("2"))
	answersWith(t, 401, w.url("/"), signedWith("1"))
	w.statusSays("admin.tokens[0].token is still using its previous value", true, asFirst)

	v.set("token", second+"\n")
	answersWith(t, 200, w.adminURL("/api/v1/policies"), asSecond)
	answersWith(t, 401, w.adminURL("/api/v1/policies"), asFirst)
	w.statusSays("is still using its previous value", false, asSecond)
	w.statusSays("could not reload", true, asSecond)
	w.ctl(t, "changes --token "+second, 0, "secret file: jwt.secret", "secret file: admin.tokens[0].token")
	if log := w.log.String(); strings.Contains(log, second) || !strings.Contains(log, "cannot use the changed secret") {
		t.Errorf("log: %s", log)
	}
}

func TestRenewedAdminCertificate(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("admin", "127.0.0.1")
	w := startWeir(t, renewalConfig+respondOK, map[string]string{"cert": cert, "key": key})
	w.writeConfig(strings.Replace(renewalConfig, `"@admin"`, `"@secure", cert: "@cert", key: "@key"`, 1) + respondOK)
	serves := func(name string) {
		t.Helper()
		eventually(t, renewedWithin, "a certificate for "+name, func() bool {
			conn, err := tls.Dial("tcp", w.addr("secure"), &tls.Config{RootCAs: ca.pool, ServerName: name})
			return err == nil && conn.Close() == nil
		})
	}
	serves("127.0.0.1")
	ca.issue("admin", "admin.test")
	serves("admin.test")
}

// serveMutualTLS starts a server that demands a certificate from clients, and shows the one in cert.
func serveMutualTLS(t *testing.T, clients *authority, cert *atomic.Pointer[tls.Certificate], h http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = quiet
	s.Config.SetKeepAlivesEnabled(false)
	s.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{
			Certificates: []tls.Certificate{*cert.Load()},
			ClientAuth:   tls.RequireAndVerifyClientCert,
			ClientCAs:    clients.pool,
		}, nil
	}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestRenewedPoolRoots(t *testing.T) {
	t.Parallel()
	first, second := newAuthority(t), newAuthority(t)
	var shown atomic.Pointer[tls.Certificate]
	shown.Store(new(first.pair("app", "127.0.0.1")))
	app := serveMutualTLS(t, first, &shown, say("ok"))
	cert, key := first.issue("weir", "weir")
	v := newVolume(t, map[string]string{"ca.pem": readPage(t, first.file)})
	w := startWeir(t, renewalConfig+`
pools: [{name: app, tls: {enabled: true, ca: "@volume/ca.pem", cert: "@cert", key: "@key"}, endpoints: [{address: "@app"}]}]
routes: [{name: all, pool: app}]
`, map[string]string{"volume": v.dir, "app": app, "cert": cert, "key": key})
	answersWith(t, 200, w.url("/"))
	v.set("ca.pem", readPage(t, second.file))
	answersWith(t, 502, w.url("/"))
	shown.Store(new(second.pair("app", "127.0.0.1")))
	answersWith(t, 200, w.url("/"))

	// An unusable root is reported, though no connection has needed it yet.
	roots := readPage(t, filepath.Join(v.dir, "ca.pem"))
	v.set("ca.pem", "")
	w.statusSays("pools[0].tls.ca is still using its previous value", true)
	v.set("ca.pem", roots)
	w.statusSays("is still using its previous value", false)
}

func TestKeySetAndLoadOverMutualTLS(t *testing.T) {
	t.Parallel()
	ca, issuer := newAuthority(t), signerEd(t, "a")
	var shown atomic.Pointer[tls.Certificate]
	shown.Store(new(ca.pair("issuer", "issuer.test")))
	keys := keySet(t, issuer)
	addr := serveMutualTLS(t, ca, &shown, say(keys))
	cert, key := ca.issue("weir", "weir")
	w := startWeir(t, renewalConfig+respondOK+`
jwt:
  any_audience: true
  jwks_url: "https://@issuer/keys"
  ca: "@ca"
  cert: "@cert"
  key: "@key"
  server_name: issuer.test
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: all, dimensions: [user], limit: 1000}]
`, map[string]string{"issuer": addr, "ca": ca.file, "cert": cert, "key": key})
	answersWith(t, 200, w.url("/"), "Authorization: Bearer "+issuer.token(t, map[string]any{"sub": "ann"}))

	load := w.expand("weir load https://@issuer/ --rate 10 --duration 300ms --cacert @ca --cert @cert --key @key")
	terminal{t, w.dir, nil}.run(load+" --server-name issuer.test", 0)
	terminal{t, w.dir, nil}.run(load, 1, "no request to")
}

func TestRedisWithDefaultTLSAndRenewedPassword(t *testing.T) {
	t.Parallel()
	need.Program(t, "redis-server")
	ca := newAuthority(t)
	serverCert, serverKey := ca.issue("redis", "redis.test")
	cert, key := ca.issue("weir", "weir")
	r := &redisServer{t: t, addr: freeAddr(t)}
	_, port, _ := net.SplitHostPort(r.addr)
	restart := func(password string) {
		r.kill()
		r.args = []string{"--port", "0", "--tls-port", port, "--tls-cert-file", serverCert, "--tls-key-file", serverKey,
			"--tls-ca-cert-file", ca.file, "--requirepass", password}
		r.start()
	}
	t.Cleanup(r.kill)
	restart("ends in a blank ")
	v := newVolume(t, map[string]string{"password": "ends in a blank \n"})
	w := startWeir(t, renewalConfig+respondOK+`
redis: {addresses: ["@redis"], password: "file:@volume/password", timeout: 2s,
  tls: true, ca: "@ca", cert: "@cert", key: "@key", server_name: redis.test}
policies: [{name: all, limit: 100000, scope: strict, on_outage: closed}]
`, map[string]string{"redis": r.addr, "volume": v.dir, "ca": ca.file, "cert": cert, "key": key})
	answersWith(t, 200, w.url("/"))

	// Idle connections that the server has closed cost no request.
	restart("ends in a blank ")
	if resp, body := fetch(t, "GET", w.url("/"), ""); resp.StatusCode != 200 {
		t.Errorf("the first request after a restart of Redis: %d %s", resp.StatusCode, body)
	}

	// The file changes before the server does.
	v.set("password", "second\n")
	w.statusSays("redis.password is still using its previous value", true)
	answersWith(t, 200, w.url("/"))
	restart("second")
	answersWith(t, 200, w.url("/"))
	w.statusSays("is still using its previous value", false)
}

// storesPolicy waits until the control store takes a change.
func (w *weir) storesPolicy(name string) {
	w.t.Helper()
	eventually(w.t, renewedWithin, "the policy "+name+" is stored", func() bool {
		status, _ := w.admin("POST", "/api/v1/policies", `{"name": "`+name+`", "limit": 1000}`)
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
	w := startWeir(t, renewalConfig+respondOK+`
usage: {postgres: "file:@volume/dsn"}
control: {postgres: "file:@volume/dsn"}
`, vars)
	byPassfile := startWeir(t, renewalConfig+respondOK+`control: {postgres: "postgres://@pg/postgres?user=app&passfile=@volume/pgpass"}`, vars)
	requests := 0
	works := func() {
		t.Helper()
		requests++
		answersWith(t, 200, w.url("/"))
		w.storesPolicy(fmt.Sprint("p", requests))
		eventually(t, renewedWithin, "usage reaches the database", func() bool {
			_, body := w.admin("GET", "/api/v1/usage", "")
			return strings.Contains(body, fmt.Sprintf(`"requests": %d,`, requests)) && strings.Contains(body, `"complete": true`)
		})
	}
	works()
	byPassfile.storesPolicy("before")

	// The server changes first.
	rotate("second")
	v.set("dsn", dsn("second", "postgres"))
	v.set("pgpass", "*:*:*:app:second\n")
	works()
	byPassfile.storesPolicy("after")

	// The file changes first.
	v.set("dsn", dsn("third", "postgres"))
	w.statusSays("control.postgres is still using its previous value", true)
	works()
	w.statusSays("usage.postgres is still using its previous value", true)
	rotate("third")
	works()
	w.statusSays("is still using its previous value", false)

	v.set("dsn", dsn("third", "template1"))
	w.statusSays("requires a gateway restart", true)
	w.ctl(t, "reload", 1, "usage.postgres cannot change")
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
	w := startWeir(t, renewalConfig+respondOK+`control: {etcd: ["@etcd"], username: weir, password: "file:@volume/password"}`,
		map[string]string{"volume": v.dir, "etcd": e.URL})
	w.storesPolicy("one")
	v.set("password", "second\n")
	w.statusSays("control.password is still using its previous value", true)
	w.storesPolicy("two")
	for _, command := range []string{"user delete weir", "user add weir:second", "user grant-role weir root"} {
		e.Ctl(strings.Fields("--user=root:root " + command)...)
	}
	w.storesPolicy("three")
	w.statusSays("is still using its previous value", false)
}

func TestBrokenFilesHoldUpNoSecret(t *testing.T) {
	t.Parallel()
	const first, second = "first-0123456789abcdef", "other-0123456789abcdef"
	ca := newAuthority(t)
	var shown atomic.Pointer[tls.Certificate]
	shown.Store(new(ca.pair("app", "127.0.0.1")))
	app := serveMutualTLS(t, ca, &shown, say("ok"))
	cert, key := ca.issue("weir", "127.0.0.1")
	const keySet = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	v := newVolume(t, map[string]string{
		"token": first, "jwt": tokenSecret + "1", "keys.json": keySet, "body": "fixed",
		"ca.pem": readPage(t, ca.file), "cert.pem": readPage(t, cert), "key.pem": readPage(t, key),
	})
	const files = `ca: "@volume/ca.pem", cert: "@volume/cert.pem", key: "@volume/key.pem"`
	tokens := `"@admin", tokens: [{name: ops, role: admin, token: "file:@volume/token"}]`
	w := startWeir(t, strings.Replace(base, `"@admin"`, tokens, 1)+`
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
	v.files = map[string]string{"token": second, "jwt": tokenSecret + "2", "keys.json": "{", "ca.pem": "", "cert.pem": "x"}
	v.publish()

	asSecond := "Authorization: Bearer " + second
	answersWith(t, 200, w.adminURL("/api/v1/policies"), asSecond)
	answersWith(t, 401, w.adminURL("/api/v1/policies"), "Authorization: Bearer "+first)
	user := "Authorization: Bearer " + signerHS(tokenSecret+"2").token(t, map[string]any{"sub": "ann"})
	answersWith(t, 200, w.url("/"), user)
	answersWith(t, 200, w.url("/fixed"), user)
	w.statusSays("pools[0].tls.ca is still using its previous value", true, asSecond)
	w.statusSays("tls.certificates[0].cert is still using its previous value", true, asSecond)
	res, body, err := tryFetch(plainClient, "PUT", w.adminURL("/api/v1/policies/new"), `{"limit":5}`, asSecond,
		"Content-Type: application/json")
	if err != nil || res.StatusCode != http.StatusCreated {
		t.Errorf("a stored change: %s, %v", body, err)
	}
}
