package config_test

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"
	"golang.org/x/crypto/bcrypt"

	"weir/gateway"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/telemetry"
	"weir/tls"
)

// guardedFile uses every kind of guard, and has no warning. Words in capitals are filled in.
const guardedFile = `
admin: {tokens: [{name: ops, token: "file:testdata/pki/token.txt", role: admin}]}
listeners:
  - {name: web, address: ":8000", deny: [203.0.113.0/24]}
  - {name: office, address: ":8001", allow: [10.0.0.0/8]}
  - {name: secure, address: ":8443", tls: true}
  - {name: moved, address: ":8002", redirect_https: true}
  - {name: nginx, address: ":8003", decide: nginx}
trusted_proxies: [10.0.0.1/32]
tls:
  certificates: [{cert: testdata/pki/a.pem, key: testdata/pki/a.key}]
  client_auth: {mode: require, ca: testdata/pki/a.pem}
jwt: {secret: SECRET-of-the-top-level-section, issuer: "https://old.test", audience: api}
auth:
  issuers:
    - {name: login, issuer: "https://login.test", audience: api, secret: SECRET-of-the-login-provider, customer: org, shares_customers: true}
    - {name: partner, issuer: "https://partner.test", audience: api, secret: SECRET-of-the-partner-provider, prefix: partner/}
plans: [{name: free, routes: [api, open]}, {name: gold}]
customers:
  - {name: acme, plan: gold, keys: [{sha256: WRITER, scopes: [write]}, {sha256: READER, scopes: [read]}, {sha256: EXPIRED, expires: 2020-01-01}]}
  - {name: small, plan: free, keys: [{sha256: SMALL, scopes: [write]}]}
  - {name: gone, plan: gold, suspended: true, keys: [{sha256: GONE}]}
routes:
  - {name: closed, match: {path: /api/closed}, respond: {status: 403}}
  - name: hook
    match:
      hosts: [hooks.test]
      path: /hook
      methods: [POST]
      headers: [{name: x-secret, value: right}]
      query: [{name: id, regex: "^[0-9]+$"}]
      when: '!("x-debug" in request.headers)'
    respond: {body: ok}
  - {name: intranet, match: {path: /intranet}, respond: {body: ok}, allow: [10.0.0.0/8], deny: [10.9.0.0/16]}
  - name: orders
    match: {path: /orders}
    respond: {body: ok}
    auth: {require: [key, basic], basic: {file: USERS}, scopes: [write], without_scopes: deny, default_plan: gold}
  - name: staff
    match: {path: /staff}
    respond: {body: ok}
    auth: {require: [jwt], default_plan: gold, jwt: {issuers: [login], claims: [{name: roles, values: [ops]}]}}
  - name: members
    match: {path: /members}
    respond: {body: ok}
    auth: {require: [jwt, mtls], unknown_customer: deny, jwt: {customer: team}, mtls: {customer: o}}
  - name: export
    match: {path: /export}
    respond: {body: ok}
    auth: {require: [key, basic], basic: {file: USERS}, optional: true, anonymous_plan: free, default_plan: free}
  - name: portal
    match: {path: /portal}
    respond: {body: ok}
    auth: {require: [forward], default_plan: gold, forward: {url: SERVICE, customer: X-User, on_outage: closed}}
  - {name: api, match: {path: /api/*}, respond: {body: ok}, auth: {require: [key, jwt]}}
  - {name: open, match: {path: /open}, respond: {body: ok}}
  - {name: rest, respond: {status: 404}}
`

const secretStart = "0123456789abcdef"

// probe is a request. Its zero values are a GET for the host api.test, from 192.0.2.7 at the listener web.
type probe struct {
	target, field          string
	method, host           string
	listener, from, holder string // holder: the organization in the client's certificate
}

func key(name string) string { return "X-Api-Key: the-api-key-that-is-called-" + name }

func token(provider, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(`{"exp":4000000000,`+claims+"}"))
	mac := hmac.New(sha256.New, []byte(secretStart+"-of-the-"+provider))
	mac.Write([]byte(text))
	return "Authorization: Bearer " + text + "." + encode(mac.Sum(nil))
}

// probes returns requests that guardedFile allows, and similar ones that it refuses for one reason each.
func probes() (allowed, refused []probe) {
	const (
		login    = `"iss":"https://login.test","aud":"api","sub":"ann",`
		partner  = `"iss":"https://partner.test","aud":"api","sub":"ann",`
		password = "Authorization: Basic YW5uOnJpZ2h0" // ann:right
		secret   = "X-Secret: right"
	)
	allowed = []probe{
		{target: "/open"},
		{target: "/open", listener: "office", from: "10.1.1.1"},
		{target: "/open", listener: "secure", holder: "acme"},
		{target: "/open", listener: "nginx", from: "10.0.0.1"},
		{target: "/hook?id=1", method: "POST", host: "hooks.test", field: secret},
		{target: "/intranet", from: "10.1.1.1"},
		{target: "/orders", field: key("WRITER")},
		{target: "/staff", field: token("login-provider", login+`"org":"us","roles":["ops"]`)},
		{target: "/members", holder: "acme", listener: "secure"},
		{target: "/export", field: key("READER")},
		{target: "/portal", field: "Cookie: acme"},
		{target: "/api/a", field: token("top-level-section", `"iss":"https://old.test","aud":"api","sub":"ann"`)},
	}
	refused = []probe{
		{target: "/open", from: "203.0.113.5"},
		{target: "/open", listener: "office"},
		{target: "/open", listener: "secure"},
		{target: "/open", listener: "moved"},
		{target: "/open", listener: "nginx"},
		{target: "/api/closed", field: key("READER")},
		{target: "/api/closed", field: key("READER"), listener: "nginx", from: "10.0.0.1"},
		{target: "/hook?id=1", method: "POST", field: secret},
		{target: "/other?id=1", method: "POST", host: "hooks.test", field: secret},
		{target: "/hook?id=1", host: "hooks.test", field: secret},
		{target: "/hook?id=1", method: "POST", host: "hooks.test", field: "X-Secret: wrong"},
		{target: "/hook?id=x", method: "POST", host: "hooks.test", field: secret},
		{target: "/hook?id=1", method: "POST", host: "hooks.test", field: secret + "\r\nX-Debug: 1"},
		{target: "/intranet"},
		{target: "/intranet", from: "10.9.1.1"},
		{target: "/intranet", from: "10.0.0.1", field: "X-Forwarded-For: 192.0.2.7"},
		{target: "/orders"},
		{target: "/orders", field: key("READER")},
		{target: "/orders", field: key("SMALL")},
		{target: "/orders", field: password},
		{target: "/staff", field: token("login-provider", login+`"org":"us","roles":["guest"]`)},
		{target: "/staff", field: token("login-provider", login+`"org":"us"`)},
		{target: "/staff", field: token("partner-provider", partner+`"roles":["ops"]`)},
		{target: "/members", field: token("login-provider", login+`"org":"acme","team":"gone"`)},
		{target: "/members", field: token("login-provider", login+`"org":"acme","team":"nobody"`)},
		{target: "/members", field: token("partner-provider", partner+`"team":"acme"`)},
		{target: "/members", listener: "secure", holder: "gone"},
		{target: "/export"},
		{target: "/export", field: password},
		{target: "/portal"},
		{target: "/portal", field: "Cookie: gone"},
		{target: "/portal", field: "Cookie: outage"},
		{target: "/api/a"},
		{target: "/api/a", field: key("EXPIRED")},
		{target: "/api/a", field: key("GONE")},
		{target: "/api/a", field: token("login-provider", login+`"org":"gone"`)},
		{target: "/api/a", field: token("login-provider", `"iss":"https://login.test","aud":"other","org":"us"`)},
		{target: "/api/a", field: token("top-level-section", `"iss":"https://old.test","aud":"other","sub":"ann"`)},
		{target: "/api/a", field: token("top-level-section", `"iss":"https://other.test","aud":"api","sub":"ann"`)},
	}
	return allowed, refused
}

// passes reports whether a gateway answers the probe with a 2xx. It stands in for the TLS handshake.
func (p probe) passes(t *testing.T, g *gateway.Gateway, c *config.Config) bool {
	t.Helper()
	listener := c.Listeners[slices.IndexFunc(c.Listeners, func(l config.Listener) bool { return l.Name == cmp.Or(p.listener, "web") })]
	if listener.TLS && c.TLS.ClientAuth.Mode == "require" && p.holder == "" {
		return false
	}
	near, far := net.Pipe()
	defer near.Close()
	conn := &tls.Conn{Conn: far, Remote: netip.AddrPortFrom(netip.MustParseAddr(cmp.Or(p.from, "192.0.2.7")), 1), Secure: listener.TLS}
	if listener.TLS && p.holder != "" {
		conn.ClientCert = &x509.Certificate{Subject: pkix.Name{CommonName: "acme", Organization: []string{p.holder}}}
	}
	go g.ServeConn(conn, listener.Name)

	method, host := cmp.Or(p.method, "GET"), cmp.Or(p.host, "api.test")
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n", method, p.target, host)
	if p.listener == "nginx" {
		head += fmt.Sprintf("X-Original-Method: %s\r\nX-Original-Uri: %s\r\nX-Forwarded-For: 192.0.2.7\r\n", method, p.target)
	}
	if _, err := io.WriteString(near, strings.TrimSpace(head+p.field)+"\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	all, _ := io.ReadAll(near) // a refusal may end in a reset
	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(all)), nil)
	if err != nil {
		t.Fatalf("%+v: %v", p, err)
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusMultipleChoices
}

// passing returns the probes that pass a new gateway. None does if it can't run the configuration.
func passing(t *testing.T, c *config.Config, all []probe) []probe {
	t.Helper()
	g := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})
	defer g.Close()
	snapshot, err := g.Compile(c)
	if err != nil {
		return nil
	}
	g.Customers.SetFile(c.FileCustomers())
	g.Install(snapshot)
	return slices.DeleteFunc(slices.Clone(all), func(p probe) bool { return !p.passes(t, g, c) })
}

// fillGuardedFile returns guardedFile with its keys, its password file and its service.
func fillGuardedFile(t *testing.T) string {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user := r.Header.Get("Cookie"); user {
		case "":
			w.WriteHeader(http.StatusUnauthorized)
		case "outage":
			w.WriteHeader(http.StatusBadGateway)
		default:
			w.Header().Set("X-User", user)
		}
	}))
	t.Cleanup(service.Close)
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	users := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(users, append([]byte("ann:"), hash...), 0o600); err != nil {
		t.Fatal(err)
	}
	words := []string{"SECRET", secretStart, "USERS", users, "SERVICE", `"` + service.URL + `"`}
	for _, name := range []string{"WRITER", "READER", "EXPIRED", "SMALL", "GONE"} {
		_, secret, _ := strings.Cut(key(name), " ")
		words = append(words, name, fmt.Sprintf("%x", sha256.Sum256([]byte(secret))))
	}
	return strings.NewReplacer(words...).Replace(guardedFile)
}

// eachValue visits the values below n: those of keys, and the items of lists.
func eachValue(n *yaml.Node, path string, visit func(value *yaml.Node, path string)) {
	for i, child := range n.Content {
		at := fmt.Sprintf("%s[%d]", path, i)
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			continue
		} else if n.Kind == yaml.MappingNode {
			at = path + "." + n.Content[i-1].Value
		}
		visit(child, at)
		eachValue(child, at, visit)
	}
}

// Whichever value of a guarded file is emptied, and however: the file is refused or warned of, or the gateway refuses what it did.
func TestEmptyValuesOpenNothing(t *testing.T) {
	parseNode := func(text string) *yaml.Node {
		var document yaml.Node
		if err := yaml.Unmarshal([]byte(text), &document); err != nil {
			t.Fatal(err)
		}
		return document.Content[0]
	}
	root := parseNode(fillGuardedFile(t))
	load := func() (*config.Config, error) {
		text, err := yaml.Marshal(root)
		if err != nil {
			t.Fatal(err)
		}
		return config.Parse("guarded.yaml", text, func(name string) (string, bool) { return "", name == "EMPTY" })
	}
	c, err := load()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	if warnings := lint.Warnings(c, now); len(warnings) > 0 {
		t.Fatal(warnings)
	}
	allowed, refused := probes()
	if got := passing(t, c, slices.Concat(allowed, refused)); !slices.Equal(got, allowed) {
		t.Fatalf("the whole file lets these pass:\n%+v\nwant\n%+v", got, allowed)
	}

	// An empty deny file is the exception: it bans nobody.
	unbanned := map[string]string{".listeners[0].deny[0]": "203.0.113.5", ".routes[2].deny[0]": "10.9.1.1"}
	judged := 0
	eachValue(root, "", func(value *yaml.Node, path string) {
		whole := *value
		defer func() { *value = whole }()
		spellings := []string{"null", `""`, "[]", "{}", "${EMPTY}", "${UNSET:-}"}
		if strings.Contains(whole.Value, "/") {
			spellings = append(spellings, "testdata/pki/empty.txt", "file:testdata/pki/empty.txt")
		}
		for _, empty := range spellings {
			*value = *parseNode(empty)
			c, err := load()
			if err != nil || len(lint.Warnings(c, now)) > 0 {
				continue
			}
			judged++
			got := passing(t, c, refused)
			if client := unbanned[path]; client != "" && strings.HasPrefix(empty, "file:") {
				if len(got) != 1 || got[0].from != client {
					t.Errorf("%s: an empty file lets these pass: %+v; want only %s", path, got, client)
				}
			} else if len(got) > 0 {
				t.Errorf("%s: %s lets these pass: %+v", path, empty, got)
			}
			if len(c.Admin.Tokens) == 0 {
				t.Errorf("%s: %s opens the admin API", path, empty)
			}
		}
	})
	if judged < 30 {
		t.Errorf("only %d files loaded without a warning, though most empty values keep their defaults", judged)
	}
}
