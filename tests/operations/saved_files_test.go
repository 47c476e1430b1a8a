package operations

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// powerShell returns ASCII text as Windows PowerShell saves it: UTF-16 with a byte order mark and CRLF.
func powerShell(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(strings.ReplaceAll(text, "\n", "\r\n"), ""), "\x00") + "\x00"
}

// A request passes mutual TLS twice. Every file is UTF-16, joined without newlines, and beside the configuration.
func TestSavedCertificates(t *testing.T) {
	t.Parallel()
	ca, other := harness.NewAuthority(t), harness.NewAuthority(t)
	cert, key := ca.Issue("own", "127.0.0.1")
	w := harness.StartAs(t, fixtures.Answers("a"), nil, "env", "-C", t.TempDir(), harness.Bin)
	for name, parts := range map[string][]string{"chain": {ca.File, cert}, "key": {key}, "roots": {other.File, ca.File}} {
		var joined []byte
		for _, part := range parts {
			text, err := os.ReadFile(part)
			harness.NoError(t, err)
			joined = append(joined, powerShell(strings.TrimSpace(string(text)))...)
		}
		harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, name), joined, 0o600))
	}
	w.WriteConfig(powerShell(w.Expand(harness.Base + `
listeners: [{name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: chain, key: key}], client_auth: {mode: require, ca: roots}}
pools: [{name: self, endpoints: [{address: "@secure"}], tls: {enabled: true, ca: roots, cert: chain, key: key}}]
routes:
  - {name: outer, match: {path: /outer/*}, rewrite: {strip_prefix: /outer}, pool: self}
  - {name: inner, respond: {status: 202}}
`)))
	if status, said := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Fatal(said)
	}
	client := http.Client{Timeout: harness.Patience(10 * time.Second), Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: ca.Pool, Certificates: []tls.Certificate{ca.Pair("client", "client")}}}}
	resp, err := client.Get("https://" + w.Addr("secure") + "/outer/a")
	harness.NoError(t, err)
	resp.Body.Close()
	if resp.StatusCode != 202 {
		t.Errorf("status %d", resp.StatusCode)
	}
}

func TestSavedPolicies(t *testing.T) {
	t.Parallel()
	w, dir := harness.Start(t, fixtures.Answers("a"), nil), t.TempDir()
	for name, text := range map[string]string{
		"a.YAML":   powerShell("name: a\nlimit: 5\n"),
		"b.yml":    "name: b\rlimit: 5\r",
		"c.Json":   "\ufeff\t" + `{"name": "c", "limit": 5, "when": "path != '\/\ud83d\ude00'"}`,
		"._a.YAML": "\x00\x05\x16\x07",
	} {
		harness.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	out, err := exec.Command(harness.Bin, "policies", "apply", "--admin", w.AdminURL(""), "-f", dir).CombinedOutput()
	if err != nil || strings.Count(string(out), "created") != 3 {
		t.Errorf("%v: %s", err, out)
	}
	if resp, said := harness.Fetch(t, "POST", w.AdminURL("/api/v1/check"), powerShell(`{"key": "k"}`), "Content-Type: application/json"); resp.StatusCode != 200 {
		t.Errorf("a body in UTF-16: %s", said)
	}
}

func TestKeyPublishedAMomentAgo(t *testing.T) {
	t.Parallel()
	var published atomic.Value
	published.Store("")
	issuer := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, published.Load().(string)) })
	w := harness.Start(t, fixtures.TokenConfig(`jwks_url: "http://`+issuer.Addr+`/keys"`), nil)
	for i := range 2 {
		s := fixtures.SignerES(t, fmt.Sprint(i))
		published.Store(fixtures.KeySet(t, s))
		if resp := fixtures.Bearer(t, w, "/mine", s.Token(t, map[string]any{"iss": "weir-test"})); resp.StatusCode != 200 {
			t.Errorf("key %d: status %d", i, resp.StatusCode)
		}
	}
}
