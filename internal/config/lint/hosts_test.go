package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func TestWarningsOfACME(t *testing.T) {
	const base = `listeners: [{name: web, address: ':8443', tls: true}]
routes: [{name: all, respond: {body: ok}}]
tls: {acme: {enabled: true, domains: [a.example], directory: "https://127.0.0.1:1/dir"}}
`
	const etcd = "control: {etcd: ['http://127.0.0.1:1']"
	for text, want := range map[string]string{
		"":                         "",
		"cluster: {enabled: true}": "the cluster has no control store",
		etcd + "}":                 "set control.seal_keys",
		etcd + ", seal_keys: [MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=]}": "",
	} {
		if got := warned(t, base+text, time.Now()); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestUncoveredHosts(t *testing.T) {
	secure, plain, redirecting := config.Listener{Name: "s", TLS: true}, config.Listener{Name: "p"}, config.Listener{Name: "r", RedirectHTTPS: true}
	expect := func(want int, match config.Match, listeners ...config.Listener) {
		t.Helper()
		c := config.Config{Listeners: listeners, Routes: []config.Route{{Match: match}}}
		c.TLS.ACME = config.ACME{Enabled: true, Domains: []string{"*.b.test"}}
		if got := UncoveredHostWarnings(&c, []string{"a.test"}); len(got) != want {
			t.Errorf("got %q, want %d warnings", got, want)
		}
	}
	uncovered := []string{"b.test", "x.y.b.test", "*.a.test"}
	expect(0, config.Match{Hosts: []string{"A.test", "x.b.test", "*.b.test", "*.test", "[::1]"}}, secure)
	expect(3, config.Match{Hosts: uncovered}, secure)
	expect(0, config.Match{Hosts: uncovered}, secure, plain)
	expect(3, config.Match{Hosts: uncovered}, secure, plain, redirecting)
	expect(3, config.Match{Hosts: uncovered, Listeners: []string{"s"}}, secure, plain)
	expect(0, config.Match{Hosts: uncovered, Path: "/.well-known/acme-challenge/*"}, secure, redirecting)
}

func TestRouteHostsNeedAVirtualHost(t *testing.T) {
	got := warned(t, `
listeners:
  - name: web
    address: ":8443"
    tls: true
    virtual_hosts: [{host: shop.a.test, `+hostCertificates+`}, {host: "*.b.test", `+hostCertificates+`}]
routes: [{name: all, match: {hosts: [shop.a.test, "*.a.test", x.y.b.test, "*.x.b.test", c.test]}, respond: {body: ok}}]
`, time.Now())
	const want = "covers the host c.test of the route all, so TLS handshakes for that host fail: add the host to the virtual_hosts of the listener web"
	if strings.Count(got, "no certificate covers") != 1 || !strings.Contains(got, want) {
		t.Errorf("the warnings are %s", got)
	}
}
