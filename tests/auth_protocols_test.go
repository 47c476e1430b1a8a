package tests

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
)

// TestAuthKeysByEveryProtocol repeats the main cases of keys over HTTP/2, HTTP/3 and the engine fasthttp.
func TestAuthKeysByEveryProtocol(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("a", "a.test")
	up := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/endless" {
			endless(nil)(w, r)
		} else {
			showRequest(w, r)
		}
	})
	listeners := `"@web", tls: true, http3: true}, {name: plain, address: "@plain", engine: fasthttp`
	w := startWeir(t, strings.Replace(authBase, `"@web"`, listeners, 1)+`
tls: {certificates: [{cert: "@cert", key: "@key"}]}
dimensions: [{name: user, from: "header:x-user"}]
routes:
  - {name: placed, match: {path: /placed}, pool: up, auth: {require: [key], key: {query: k, cookie: c}}}
  - {name: api, pool: up, auth: {require: [key]}}
`, map[string]string{"up": up.addr, "cert": cert, "key": key})
	overH2 := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.pool, ServerName: "a.test"}, ForceAttemptHTTP2: true}
	t.Cleanup(overH2.CloseIdleConnections)
	overH3, _ := (&h3Rig{weir: w, ca: ca}).connect()

	var ending, staying []openStream
	f := func(proto string, client *http.Client, origin string) {
		t.Log(proto)
		get := func(path string, fields ...string) seen {
			t.Helper()
			return see(t, client, "GET", origin+path, fields...)
		}
		send := func(r *http.Request, user string) *http.Response {
			r.Header.Set("X-Api-Key", acmeKey)
			r.Header.Set("X-User", user)
			resp, err := client.Do(r)
			noError(t, err)
			t.Cleanup(func() { resp.Body.Close() })
			if resp.Proto != proto {
				t.Errorf("the protocol is %s, want %s", resp.Proto, proto)
			}
			return resp
		}
		for _, field := range []string{"X-Api-Key: " + acmeKey, "Authorization: Bearer " + acmeKey} {
			get("/", field, "Weir-Plan: forged", "Weir_Customer: forged").has("Weir-Customer: acme", "Weir-Plan: gold").lacks(acmeKey, "forged")
		}
		get("/placed?a=1&k=" + acmeKey).has("target /placed?a=1\n").lacks(acmeKey)
		get("/placed", "Cookie: a=1; c="+acmeKey+"; b=2").has("Cookie: a=1; b=2\r\n").lacks(acmeKey)
		get("/").has("status 401", "Www-Authenticate: Bearer")
		get("/", "X-Api-Key: wrong").has("status 401", "not recognized")
		get("/", "X-Api-Key: "+frozenKey).has("status 403", "suspended")

		trailed, err := http.NewRequest("POST", origin, io.MultiReader(strings.NewReader("of unknown length")))
		noError(t, err)
		trailed.Trailer = http.Header{"Weir-Customer": {"forged"}, "X-Api-Key": {"forged"}, "Sum": {"1"}}
		shown, err := io.ReadAll(send(trailed, "ann").Body) //nolint:bodyclose // send closes it
		noError(t, err)
		seen{t, string(shown)}.has("Weir-Customer: acme", "Sum: 1").lacks("forged")

		open := func(user string) openStream {
			r, err := http.NewRequest("GET", origin+"/endless", nil)
			noError(t, err)
			resp := send(r, user) //nolint:bodyclose // send closes it
			return watchStream(resp.Header, resp.Body)
		}
		ending = append(ending, open("eve"))
		staying = append(staying, open("ann"))
	}
	f("HTTP/1.1", plainClient, "http://"+w.addr("plain"))
	f("HTTP/2.0", &http.Client{Transport: overH2}, "https://"+w.addr("web"))
	f("HTTP/3.0", overH3, "https://a.test")

	w.ctl(t, "block user=eve", 0)
	expectEnds(t, ending, staying)
}
