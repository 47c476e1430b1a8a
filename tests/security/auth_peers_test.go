package security

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

func basicField(user, password string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// TestAuthHtpasswd uses a file that Apache's htpasswd writes and changes.
func TestAuthHtpasswd(t *testing.T) {
	t.Parallel()
	need.Program(t, "htpasswd")
	file := filepath.Join(t.TempDir(), "users")
	htpasswd := func(flags string, args ...string) {
		t.Helper()
		if out, err := exec.Command("htpasswd", append([]string{flags, file}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	htpasswd("-cbB", "acme", "first:pässword")
	htpasswd("-bB", "ann", "hers")
	w := harness.Start(t, authBase+`
alerts: {after: 0s}
routes:
  - {name: kept, match: {path: /kept}, pool: up, auth: {require: [basic], basic: {file: "@users"}, keep_credentials: true}}
  - {name: api, pool: up, auth: {require: [key, basic], basic: {file: "@users", realm: Staff}}}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "users": file})
	get := func(user, password string) harness.Seen {
		t.Helper()
		return w.Send(t, "GET", "/", basicField(user, password))
	}
	await := func(user, password, status string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, user+" gets "+status, func() bool {
			time.Sleep(200 * time.Millisecond) // wrong passwords are limited
			return strings.HasPrefix(get(user, password).Text, status)
		})
	}

	// More first requests at once than an address may guess: they share one check.
	var clients sync.WaitGroup
	for range 80 {
		clients.Go(func() { get("ann", "hers").Has("Weir-Customer: ann") })
	}
	clients.Wait()
	w.Send(t, "GET", "/").Has("status 401", `Www-Authenticate: Basic realm="Staff", charset="UTF-8"`)
	get("acme", "first:pässword").Has("Weir-Customer: acme", "Weir-Plan: gold", "Weir-Auth: basic").Lacks("Authorization")
	get("acme", "hers").Has("status 401")
	get("nobody", "hers").Has("status 401")
	w.Send(t, "GET", "/", basicField("ann", "hers"), "X-Api-Key: "+fixtures.AcmeKey).Has("Weir-Auth: key").Lacks("Authorization")
	w.Send(t, "GET", "/kept", basicField("ann", "hers"), basicField("acme", "")).Has(basicField("ann", "hers")).Lacks(basicField("acme", ""))

	htpasswd("-bB", "acme", "second")
	await("acme", "first:pässword", "status 401")
	get("acme", "second").Has("status 200")
	htpasswd("-D", "ann")
	await("ann", "hers", "status 401")

	// Without options, htpasswd writes MD5.
	htpasswd("-b", "bob", "his")
	htpasswd("-b2", "cleo", "hers")
	htpasswd("-b5", "dana", "hers")
	await("dana", "hers", "status 200")
	get("cleo", "hers").Has("status 200")
	get("bob", "his").Has("status 200")
	get("bob", "hers").Has("status 401")
	out, err := exec.Command(harness.Bin, "validate", "-c", w.Config).CombinedOutput()
	harness.NoError(t, err)
	harness.Seen{T: t, Text: string(out)}.Has("easy to crack", `new passwords for "bob"`).Lacks("$apr1$", "cleo")

	htpasswd("-bp", "bob", "plain")
	w.AwaitStatus("is in plain text", true)
	get("acme", "second").Has("status 200")
	out, _ = exec.Command(harness.Bin, "validate", "-c", w.Config).CombinedOutput()
	harness.Seen{T: t, Text: string(out)}.Has(`users:2: the password for "bob" is in plain text`, "htpasswd -B")
	htpasswd("-bB", "bob", "new")
	await("bob", "new", "status 200")
	w.AwaitStatus("is in plain text", false)
}

// decide is a forward-auth service that goes by the session cookie.
func decide(w http.ResponseWriter, r *http.Request) {
	switch session := strings.TrimPrefix(r.Header.Get("Cookie"), "session="); {
	case r.Header.Get("Authorization") != "":
		w.Header().Set("WWW-Authenticate", `Bearer realm="service"`)
		w.WriteHeader(http.StatusUnauthorized)
	case session == "":
		w.Header().Set("Set-Cookie", "state=1")
		http.Redirect(w, r, "https://login.example/?back="+r.Header.Get("X-Forwarded-Uri"), http.StatusFound)
	case session == "slow":
		<-r.Context().Done()
	case session == "broken":
		w.WriteHeader(http.StatusBadGateway)
	case session == "banned":
		http.Error(w, "not you", http.StatusForbidden)
	case session == "old":
		w.Header().Set("Set-Cookie", "session=renewed")
	default:
		w.Header().Set("X-User", session)
		w.Header().Set("X-Private", "of the service")
	}
}

func TestAuthForward(t *testing.T) {
	t.Parallel()
	service := harness.Serve(t, decide)
	const forward = `url: "http://@service/verify", timeout: 1s, cache: 1h, customer: X-User, response_headers: [X-User, X-Role]`
	w := harness.Start(t, authBase+`
alerts: {after: 0s}
routes:
  - {name: public, match: {path: /public}, pool: up}
  - {name: optional, match: {path: /optional}, pool: up, auth: {require: [forward], optional: true, forward: {`+forward+`}}}
  - {name: open, match: {path: /open}, pool: up, auth: {require: [forward], forward: {`+forward+`, on_outage: open}}}
  - {name: app, pool: up, auth: {require: [key, forward], forward: {`+forward+`}}}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "service": service.Addr})
	get := func(path, session string, fields ...string) harness.Seen {
		t.Helper()
		return w.Send(t, "GET", path, append(fields, "Cookie: session="+session)...)
	}
	calls := func(want int64, f func()) {
		t.Helper()
		before := service.Hits.Load()
		if f(); service.Hits.Load()-before != want {
			t.Errorf("%d calls, want %d", service.Hits.Load()-before, want)
		}
	}

	forged := []string{"X-User: forged", "X_User: forged", "X-Role: forged", "X-Forwarded-Uri: /forged"}
	get("/", "acme", forged...).Has("X-User: acme", "Weir-Customer: acme", "Weir-Plan: gold", "Weir-Auth: forward").Lacks("forged", "X-Private")
	get("/public", "", forged...).Has("status 200").Lacks("forged")
	calls(0, func() {
		get("/", "", append(forged, "X-Api-Key: "+fixtures.AcmeKey)...).Has("Weir-Auth: key").Lacks("forged")
	})
	get("/page?a=1", "").Has("status 302", "Location: https://login.example/?back=/page?a=1", "Set-Cookie: state=1").Lacks("target")
	get("/", "banned").Has("status 403", "not you")
	get("/", "frozen").Has("status 403", "suspended")
	get("/", "", "Authorization: Bearer x").Has("status 401", `Bearer realm="service"`).Lacks(`realm="weir"`, "invalid_token")
	get("/optional", "").Has("Weir-Auth: anonymous")
	get("/optional", "", "Authorization: Bearer x").Has("status 401")

	// Only an identical call is answered from the cache, and never with a cookie.
	calls(0, func() { get("/", "acme").Has("X-User: acme") })
	calls(1, func() { get("/", "ann").Has("X-User: ann") })
	calls(1, func() { get("/?a", "acme") })
	calls(1, func() { w.Send(t, "DELETE", "/", "Cookie: session=acme") })
	for range 2 {
		calls(1, func() { get("/", "old").Has("status 200", "Set-Cookie: session=renewed") })
	}

	// The service is slow, broken, and then down.
	get("/", "slow").Has("status 503", "Retry-After")
	get("/", "broken").Has("status 503")
	service.Kill()
	get("/", "bob").Has("status 503").Lacks(service.Addr)
	get("/", "acme").Has("status 200")
	w.AwaitStatus("connection refused", true)
	if up := w.Metric("weir_auth_source_up", `kind="forward"`); up != 0 {
		t.Errorf("weir_auth_source_up is %v", up)
	}
	get("/open", "bob", forged...).Has("Weir-Auth: anonymous").Lacks("forged")
	service.Start()
	get("/", "bob").Has("status 200")
	w.AwaitStatus("connection refused", false)
}

// TestAuthForwardLeavesTheEndpointItsTime has a service that takes longer than the route's timeout.
func TestAuthForwardLeavesTheEndpointItsTime(t *testing.T) {
	t.Parallel()
	service := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(2500 * time.Millisecond) })
	w := harness.Start(t, authBase+`
routes: [{name: app, pool: up, timeout: 2s, auth: {require: [forward], forward: {url: "http://@service/", timeout: 1m}}}]
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "service": service.Addr})
	w.Send(t, "GET", "/").Has("status 200", "Weir-Auth: forward")
}

func TestAuthForwardOverTLS(t *testing.T) {
	t.Parallel()
	ca, stranger := harness.NewAuthority(t), harness.NewAuthority(t)
	cert, key := ca.Issue("weir", "weir")
	service := httptest.NewUnstartedServer(http.HandlerFunc(decide))
	service.TLS = &tls.Config{
		Certificates: []tls.Certificate{ca.Pair("service", "auth.test")},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    ca.Pool,
	}
	service.Config.ErrorLog = harness.Quiet
	service.StartTLS()
	t.Cleanup(service.Close)
	route := func(name, settings string) string {
		forward := `{url: "https://@service/", timeout: 30s, customer: X-User, ` + settings + "}"
		return fmt.Sprintf("  - {name: %s, match: {path: /%[1]s}, pool: up, auth: {require: [forward], forward: %s}}\n", name, forward)
	}
	const pair = `cert: "@cert", key: "@key"`
	w := harness.Start(t, authBase+"routes:\n"+
		route("right", `ca: "@ca", server_name: auth.test, `+pair)+
		route("wrong-name", `ca: "@ca", `+pair)+
		route("unknown-authority", `ca: "@stranger", server_name: auth.test, `+pair)+
		route("no-certificate", `ca: "@ca", server_name: auth.test`),
		map[string]string{
			"up":       harness.Serve(t, showRequest).Addr,
			"service":  service.Listener.Addr().String(),
			"ca":       ca.File,
			"stranger": stranger.File,
			"cert":     cert,
			"key":      key,
		})
	w.Send(t, "GET", "/right", "Cookie: session=acme").Has("status 200", "Weir-Customer: acme")
	w.Send(t, "GET", "/right", "Cookie: session=banned").Has("status 403", "not you")
	for _, path := range []string{"/wrong-name", "/no-certificate", "/unknown-authority"} {
		w.Send(t, "GET", path, "Cookie: session=acme").Has("status 503")
	}
	w.AwaitStatus("certificate signed by unknown authority", true)
}

// startProvider runs testdata/oidc/provider.mjs, which signs with the first of the keys.
func startProvider(t *testing.T, address, dir string, keys ...string) (stop func()) {
	t.Helper()
	_, port, _ := net.SplitHostPort(address)
	provider := exec.Command("node", append([]string{"testdata/oidc/provider.mjs", port, dir}, keys...)...)
	provider.Stderr = t.Output()
	provider.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	harness.NoError(t, provider.Start())
	stop = sync.OnceFunc(func() {
		_ = provider.Process.Signal(os.Kill)
		_ = provider.Wait()
	})
	t.Cleanup(stop)
	harness.Eventually(t, time.Minute, "the provider listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return stop
}

// TestLongOIDCProvider finds the keys of the npm package oidc-provider by discovery. The provider starts late, and rotates its key.
func TestLongOIDCProvider(t *testing.T) {
	need.Long(t)
	t.Parallel()
	need.Program(t, "node")
	need.Program(t, "npm")
	if out, err := exec.Command("make", "-s", "-C", "..", "tests/testdata/oidc/node_modules").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	address, keys := harness.FreeAddr(t), t.TempDir()
	token := func(resource, scope string) string {
		t.Helper()
		_, body := harness.Fetch(t, "POST", "http://"+address+"/token", "grant_type=client_credentials&resource="+resource+"&scope="+scope,
			basicField("acme", "secret"), "Content-Type: application/x-www-form-urlencoded")
		var got struct {
			Token string `json:"access_token"`
		}
		if err := json.Unmarshal([]byte(body), &got); err != nil || got.Token == "" {
			t.Fatalf("no token: %s", body)
		}
		return "Authorization: Bearer " + got.Token
	}
	const api = "https://api.example"
	stop := startProvider(t, address, keys, "old")
	old := token(api, "read")
	stop()

	w := harness.Start(t, authBase+`
alerts: {after: 0s}
auth: {issuers: [{name: login, issuer: "http://@provider", audience: "`+api+`", refresh: 10s}]}
routes: [{name: api, pool: up, auth: {require: [jwt], scopes: [read]}}]
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "provider": address})
	get := func(field string) harness.Seen { t.Helper(); return w.Send(t, "GET", "/", field) }
	get(old).Has("status 503", "Retry-After")
	w.AwaitStatus("requests with this issuer's tokens get a 503", true)
	if up := w.Metric("weir_auth_source_up", `name="login"`); up != 0 {
		t.Errorf("weir_auth_source_up is %v", up)
	}

	stop = startProvider(t, address, keys, "old")
	get(old).Has("Weir-Customer: acme", "Weir-Plan: gold", "Weir-Scopes: read")
	get(token(api, "write")).Has("status 403", "insufficient_scope")
	get(token("https://another.example", "read")).Has("status 401", "audience")
	stop()
	get(old).Has("status 200")

	// The first token of a new key passes. Those of the old key do as long as it is published.
	stop = startProvider(t, address, keys, "new", "old")
	fresh := token(api, "read")
	get(fresh).Has("status 200")
	get(old).Has("status 200")
	stop()
	startProvider(t, address, keys, "new")
	harness.Eventually(t, 30*time.Second, "the old key is dropped", func() bool { return strings.HasPrefix(get(old).Text, "status 401") })
	get(fresh).Has("status 200")
	w.AwaitStatus("token issuer", false)
}

func TestAuthOfSeveralGuards(t *testing.T) {
	t.Parallel()
	need.Program(t, "htpasswd")
	file := filepath.Join(t.TempDir(), "users")
	harness.NoError(t, exec.Command("htpasswd", "-cbB", file, "ann", "hers").Run())
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimPrefix(r.URL.Path, "/")
		w.Header().Set("X-"+name, "checked")
		if !strings.Contains(r.Header.Get("Cookie"), name) {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer service.Close()
	w := harness.Start(t, authBase+`
routes:
  - {name: staff, match: {path: /staff}, respond: {}, auth: {require: [basic], basic: {file: "@users"}}}
  - {name: keyed, match: {path: /keyed}, respond: {}, auth: {require: [key]}}
  - {name: sso, match: {path: /sso}, respond: {}, auth: {require: [forward], forward: {url: "@service/user", response_headers: [X-User]}}}
  - {name: two, match: {path: /two}, pool: up, auth: {require: [key]}, guards_of: [staff]}
  - name: three
    match: {path: /three}
    pool: up
    auth: {require: [forward], forward: {url: "@service/team", response_headers: [X-Team]}}
    guards_of: [keyed, sso]
  - {name: open, pool: up}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "users": file, "service": service.URL})
	key := "X-Api-Key: " + fixtures.AcmeKey
	password := basicField("ann", "hers")
	w.Send(t, "GET", "/two", key).Has("status 401", "Www-Authenticate: Basic")
	w.Send(t, "GET", "/two", password).Has("status 401", "API key")
	w.Send(t, "GET", "/two", password, key).Has("status 200", "Weir-Customer: acme").Lacks("Authorization", fixtures.AcmeKey)
	w.Send(t, "GET", "/three", key, "Cookie: a=user").Has("status 403")
	w.Send(t, "GET", "/three", key, "Cookie: a=team").Has("status 403")
	w.Send(t, "GET", "/three", key, "Cookie: a=user-team", "X-User: forged").Has("X-User: checked", "X-Team: checked").Lacks("forged", fixtures.AcmeKey)
	w.Send(t, "GET", "/open", "X-User: forged").Has("status 200").Lacks("forged")
}
