package security

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestAuthKeysByEveryProtocol repeats the main cases of keys over HTTP/2, HTTP/3 and the engine fasthttp.
func TestAuthKeysByEveryProtocol(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("a", "a.test")
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/endless" {
			harness.Endless(nil)(w, r)
		} else {
			showRequest(w, r)
		}
	})
	listeners := `"@web", tls: true, http3: true}, {name: plain, address: "@plain", engine: fasthttp`
	w := harness.Start(t, strings.Replace(authBase, `"@web"`, listeners, 1)+`
tls: {certificates: [{cert: "@cert", key: "@key"}]}
dimensions: [{name: user, from: "header:x-user"}]
routes:
  - {name: placed, match: {path: /placed}, pool: up, auth: {require: [key], key: {query: k, cookie: c}}}
  - {name: api, pool: up, auth: {require: [key]}}
`, map[string]string{"up": up.Addr, "cert": cert, "key": key})
	overH2 := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool, ServerName: "a.test"}, ForceAttemptHTTP2: true}
	t.Cleanup(overH2.CloseIdleConnections)
	overH3, _ := (&harness.H3Rig{Weir: w, CA: ca}).Connect()

	var ending, staying []harness.OpenStream
	f := func(proto string, client *http.Client, origin string) {
		t.Log(proto)
		get := func(path string, fields ...string) harness.Seen {
			t.Helper()
			return harness.See(t, client, "GET", origin+path, fields...)
		}
		send := func(r *http.Request, user string) *http.Response {
			r.Header.Set("X-Api-Key", fixtures.AcmeKey)
			r.Header.Set("X-User", user)
			resp, err := client.Do(r)
			harness.NoError(t, err)
			t.Cleanup(func() { resp.Body.Close() })
			if resp.Proto != proto {
				t.Errorf("the protocol is %s, want %s", resp.Proto, proto)
			}
			return resp
		}
		for _, field := range []string{"X-Api-Key: " + fixtures.AcmeKey, "Authorization: Bearer " + fixtures.AcmeKey} {
			get("/", field, "Weir-Plan: forged", "Weir_Customer: forged").Has("Weir-Customer: acme", "Weir-Plan: gold").Lacks(fixtures.AcmeKey, "forged")
		}
		get("/placed?a=1&k=" + fixtures.AcmeKey).Has("target /placed?a=1\n").Lacks(fixtures.AcmeKey)
		get("/placed", "Cookie: a=1; c="+fixtures.AcmeKey+"; b=2").Has("Cookie: a=1; b=2\r\n").Lacks(fixtures.AcmeKey)
		get("/").Has("status 401", "Www-Authenticate: Bearer")
		get("/", "X-Api-Key: wrong").Has("status 401", "not recognized")
		get("/", "X-Api-Key: "+fixtures.FrozenKey).Has("status 403", "suspended")

		trailed, err := http.NewRequest("POST", origin, io.MultiReader(strings.NewReader("of unknown length")))
		harness.NoError(t, err)
		trailed.Trailer = http.Header{"Weir-Customer": {"forged"}, "X-Api-Key": {"forged"}, "Sum": {"1"}}
		shown, err := io.ReadAll(send(trailed, "ann").Body) //nolint:bodyclose // send closes it
		harness.NoError(t, err)
		harness.Seen{T: t, Text: string(shown)}.Has("Weir-Customer: acme", "Sum: 1").Lacks("forged")

		open := func(user string) harness.OpenStream {
			r, err := http.NewRequest("GET", origin+"/endless", nil)
			harness.NoError(t, err)
			resp := send(r, user) //nolint:bodyclose // send closes it
			return harness.WatchStream(resp.Header, resp.Body)
		}
		ending = append(ending, open("eve"))
		staying = append(staying, open("ann"))
	}
	f("HTTP/1.1", harness.PlainClient, "http://"+w.Addr("plain"))
	f("HTTP/2.0", &http.Client{Transport: overH2}, "https://"+w.Addr("web"))
	f("HTTP/3.0", overH3, "https://a.test")

	w.Ctl(t, "block user=eve", 0)
	harness.ExpectEnds(t, ending, staying)
}
