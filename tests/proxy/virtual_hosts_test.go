package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"weir/tests/harness"
)

var httpVersions = []string{"http/1.1", "h2", "h3"}

// connectOnce returns a client of one connection, which never reconnects.
func connectOnce(t *testing.T, addr, protocol string, conf *tls.Config) (*http.Client, error) {
	conf.InsecureSkipVerify = true
	conf.NextProtos = []string{protocol}
	if protocol == "h3" {
		c, err := quic.DialAddr(t.Context(), addr, conf, &quic.Config{HandshakeIdleTimeout: 30 * time.Second})
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { c.CloseWithError(0x100, "") })
		return harness.H3Client(c), nil
	}
	transport := &http.Transport{TLSClientConfig: conf, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(protocol != "h2")
	transport.Protocols.SetHTTP2(protocol == "h2")
	c, err := transport.NewClientConn(t.Context(), "https", addr)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { c.Close() })
	return &http.Client{Transport: c, Timeout: time.Minute}, nil
}

// outcomeFor returns the status of a request, and then the reason of a refusal or the body. It returns "" if the request fails.
func outcomeFor(c *http.Client, host string) string {
	resp, body, err := harness.TryFetch(c, "GET", "https://"+host+"/", "")
	if err != nil {
		return ""
	}
	if resp.StatusCode != http.StatusOK {
		body = harness.ReasonOf(resp)
	}
	return fmt.Sprint(resp.StatusCode, " ", body)
}

// servedName returns the common name of the certificate that a server name gets, or "" if the handshake fails.
func servedName(addr, serverName string) string {
	conn, leaf, err := dialTLS(addr, &tls.Config{InsecureSkipVerify: true, ServerName: serverName})
	if err != nil {
		return ""
	}
	conn.Close()
	return leaf.Subject.CommonName
}

// virtualHost issues a certificate that has only a common name, and returns a line of virtual_hosts.
func virtualHost(a *harness.Authority, host, team string) string {
	cert, key := a.Issue(team, "team "+team)
	return fmt.Sprintf("      - {host: %q, certificates: [{cert: %q, key: %q}]}\n", host, cert, key)
}

const virtualHostsConfig = `
routes: [{name: all, respond: {body: ok}}]
listeners:
  - name: web
    address: "@web"
    tls: true
    http3: true
    virtual_hosts:
`

func TestVirtualHosts(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	config := harness.Base + virtualHostsConfig + virtualHost(ca, "shop.a.test", "shop") + virtualHost(ca, "*.a.test", "wild")
	ca.Age = 48 * time.Hour
	expired := virtualHost(ca, "h.old.test", "old")
	ca.Age = 0
	for i := range 300 {
		config += strings.Replace(expired, "h.old", fmt.Sprintf("h%d.old", i), 1)
	}
	w := harness.Start(t, config, nil)
	for name, want := range map[string]string{"shop.a.test": "team shop", "x.y.a.test": "team wild", "h7.old.test": "team old", "a.test": "", "": ""} {
		if got := servedName(w.Addr("web"), name); got != want {
			t.Errorf("%q gets the certificate %q, want %q", name, got, want)
		}
	}

	for _, protocol := range httpVersions {
		if _, err := connectOnce(t, w.Addr("web"), protocol, &tls.Config{ServerName: "b.test"}); err == nil {
			t.Errorf("%s: an unknown name completes the handshake", protocol)
		}
		c, err := connectOnce(t, w.Addr("web"), protocol, &tls.Config{ServerName: "x.a.test"})
		harness.NoError(t, err)
		for _, step := range [][2]string{
			{"x.a.test", "200 ok"},
			{"shop.a.test", "421 misdirected"},
			{"SHOP.a.test.:443", "421 misdirected"},
			{"b.test", "404 no_route"},
			{"y.a.test", "200 ok"},
		} {
			if got := outcomeFor(c, step[0]); got != step[1] {
				t.Errorf("%s: %s gets %q, want %q", protocol, step[0], got, step[1])
			}
		}
	}
	if n := w.Metric("weir_refusals_total", `reason="misdirected"`); n != 6 {
		t.Errorf("%v requests count as misdirected, want 6", n)
	}
	for host, isRefused := range map[string]bool{"b.test": true, "shop.a.test": false} {
		_, body := w.Admin("POST", "/api/v1/explain", `{"method":"GET","url":"https://`+host+`/","listener":"web"}`)
		if strings.Contains(body, "no virtual host") != isRefused {
			t.Errorf("the explanation for %s is %s", host, body)
		}
	}

	if end := w.Metric("weir_tls_certificate_expiry_seconds", "old.pem"); end == 0 || end > float64(time.Now().Unix()) {
		t.Errorf("the expired certificate ends at %v", end)
	}
	harness.Eventually(t, 30*time.Second, "an alert names the expired certificate", w.AlertsShow("old.pem expired on"))
	if status, body := w.Admin("GET", "/readyz", ""); status != http.StatusOK {
		t.Errorf("the gateway is not ready: %s", body)
	}
	ca.Issue("shop", "team renewed")
	harness.Eventually(t, 30*time.Second, "the new file is served", func() bool { return servedName(w.Addr("web"), "shop.a.test") == "team renewed" })
}

func reloadWith(w *harness.Weir, config string) {
	w.T.Helper()
	w.WriteConfig(config)
	if status, answer := w.Admin("POST", "/api/v1/config/reload", ""); status != http.StatusOK {
		w.T.Fatalf("reload: %d %s", status, answer)
	}
}

// A reload ends only the connections whose server name now selects another virtual host.
func TestVirtualHostsReload(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	lasting := harness.Base + virtualHostsConfig + virtualHost(ca, "*.a.test", "wild")
	w := harness.Start(t, lasting+virtualHost(ca, "b.test", "b"), nil)
	clients := map[string][]*http.Client{}
	for _, name := range []string{"x.a.test", "shop.a.test", "b.test"} {
		for _, protocol := range httpVersions {
			c, err := connectOnce(t, w.Addr("web"), protocol, &tls.Config{ServerName: name})
			harness.NoError(t, err)
			if got := outcomeFor(c, name); got != "200 ok" {
				t.Fatalf("%s: %s gets %q", protocol, name, got)
			}
			clients[name] = append(clients[name], c)
		}
	}

	reloadWith(w, lasting+virtualHost(ca, "shop.a.test", "shop")+virtualHost(ca, "*", "rest"))
	for name, want := range map[string]string{"shop.a.test": "team shop", "b.test": "team rest", "": "team rest"} {
		if got := servedName(w.Addr("web"), name); got != want {
			t.Errorf("%q gets the certificate %q, want %q", name, got, want)
		}
	}
	for i, protocol := range httpVersions {
		for _, name := range []string{"shop.a.test", "b.test"} {
			hasEnded := func() bool { return outcomeFor(clients[name][i], name) == "" }
			harness.Eventually(t, 30*time.Second, protocol+": the connection for "+name+" ends", hasEnded)
		}
		for host, want := range map[string]string{"x.a.test": "200 ok", "shop.a.test": "421 misdirected"} {
			if got := outcomeFor(clients["x.a.test"][i], host); got != want {
				t.Errorf("%s: on the connection that stays, %s gets %q, want %q", protocol, host, got, want)
			}
		}
	}
}

func TestClientCertificatesPerListener(t *testing.T) {
	t.Parallel()
	ca, other := harness.NewAuthority(t), harness.NewAuthority(t)
	cert, key := ca.Issue("server", "a.test")
	config := harness.Base + `
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: require, ca: "@ca"}}
listeners:
  - {name: web, address: "@web", tls: true, http3: true}
  - {name: own, address: "@own", tls: true, http3: true, client_auth: {mode: require, ca: "@other"}}
  - {name: open, address: "@open", tls: true, http3: true, client_auth: {mode: none}}
  - {name: lax, address: "@lax", tls: true, http3: true, client_auth: {mode: unverified, ca: "@ca"}}
dimensions: [{name: cn, from: "cert:cn", default: nobody}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: private, match: {hosts: [private.test]}, auth: {require: [mtls]}, respond: {body: ok}}
  - {name: all, pool: up, request: {set: [{name: x-cn, value: "${cn}"}]}}
`
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Header.Get("X-Cn")) })
	w := harness.Start(t, config, map[string]string{"up": up.Addr, "cert": cert, "key": key, "ca": ca.File, "other": other.File})
	certificates := []tls.Certificate{{}, ca.Pair("alice", "alice"), other.Pair("bob", "bob")}
	f := func(listener, host string, want ...string) {
		t.Helper()
		for _, protocol := range httpVersions {
			for i := range certificates {
				send := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificates[i], nil }
				got := ""
				if c, err := connectOnce(t, w.Addr(listener), protocol, &tls.Config{ServerName: "a.test", GetClientCertificate: send}); err == nil {
					got = outcomeFor(c, host)
				}
				if got != want[i] {
					t.Errorf("%s, %s, %s: client %d gets %q, want %q", listener, protocol, host, i, got, want[i])
				}
			}
		}
	}
	f("web", "a.test", "", "200 alice", "")
	f("own", "a.test", "", "", "200 bob")
	f("open", "a.test", "200 nobody", "200 nobody", "200 nobody")
	f("lax", "a.test", "200 nobody", "200 alice", "200 nobody")
	f("lax", "private.test", "401 unauthenticated", "200 ok", "401 unauthenticated")

	anonymous, err := connectOnce(t, w.Addr("open"), "h2", &tls.Config{ServerName: "a.test"})
	harness.NoError(t, err)
	if got := outcomeFor(anonymous, "a.test"); got != "200 nobody" {
		t.Fatalf("before the reload: %q", got)
	}
	reloadWith(w, strings.Replace(config, ", client_auth: {mode: none}", "", 1))
	f("open", "a.test", "", "200 alice", "")
	harness.Eventually(t, 30*time.Second, "the connection without a certificate ends", func() bool { return outcomeFor(anonymous, "a.test") == "" })
}

func TestPoolSubjectAltNames(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http1", "h2"} {
		t.Run(protocol, func(t *testing.T) {
			ca := harness.NewAuthority(t)
			srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprint(w, r.TLS.ServerName, " ", r.RemoteAddr)
			}))
			srv.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair("up", "up.test", "spiffe://cluster/ns/up")}}
			srv.EnableHTTP2 = protocol == "h2"
			srv.Config.ErrorLog = harness.Quiet
			srv.StartTLS()
			t.Cleanup(srv.Close)
			config := func(names, more string) string {
				return harness.Base + `
listeners: [{name: web, address: "@web"}]
pools:
  - name: up
    endpoints: [{address: "@up"}]
    protocol: ` + protocol + `
    tls: {enabled: true, ca: "@ca", server_name: sni.test, subject_alt_names: [` + names + `]}
    ` + more + `
routes: [{name: all, pool: up}]
`
			}
			const uri, probes = `other.test, "spiffe://cluster/ns/up"`, "health: {active: {path: /, interval: 100ms}}"
			w := harness.Start(t, config(uri, ""), map[string]string{"up": srv.Listener.Addr().String(), "ca": ca.File})
			_, first := harness.Fetch(t, "GET", w.URL("/"), "")
			if !strings.HasPrefix(first, "sni.test ") {
				t.Fatalf("the endpoint says %q", first)
			}
			reloadWith(w, config(uri, "")+"shutdown_timeout: 7s\n")
			if _, second := harness.Fetch(t, "GET", w.URL("/"), ""); second != first {
				t.Errorf("an unrelated reload has replaced the connection: %q, then %q", first, second)
			}
			reloadWith(w, config(`"spiffe://cluster/ns/other"`, ""))
			if resp, body := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != http.StatusBadGateway {
				t.Errorf("with other names: %d %s", resp.StatusCode, body)
			}

			available := func(n float64) func() bool {
				return func() bool { return w.Metric("weir_upstream_healthy") == n }
			}
			reloadWith(w, config("other.test", probes))
			harness.Eventually(t, 30*time.Second, "the probes fail", available(0))
			reloadWith(w, config("up.test", probes))
			harness.Eventually(t, 30*time.Second, "the probes pass", available(1))
		})
	}
}
