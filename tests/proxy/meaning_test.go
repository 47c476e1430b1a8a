package proxy

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestSaveAfterAChangedRead(t *testing.T) {
	t.Parallel()
	docs := http.NewServeMux()
	for _, route := range []string{"/compressed", "/changed", "/cached", "/apart"} {
		docs.Handle(route+"/strong", new(document))
		docs.Handle(route+"/weak", &document{weak: "W/"})
	}
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: docs, endpoints: [{address: "@up"}]}]
routes:
  - {name: compressed, match: {path: "/compressed/*"}, pool: docs, compress: {enabled: true}}
  - {name: changed, match: {path: "/changed/*"}, pool: docs, response: {json: {remove: [cost]}}}
  - {name: cached, match: {path: "/cached/*"}, pool: docs, compress: {enabled: true}, cache: {enabled: true, ttl: 1h}}
  - {name: reads, match: {methods: [GET]}, pool: docs, compress: {enabled: true}}
  - {name: writes, pool: docs}
`, map[string]string{"up": harness.Serve(t, docs.ServeHTTP).Addr})
	for _, client := range []*http.Client{{}, harness.H2(t)} {
		for _, route := range []string{"/compressed", "/changed", "/cached", "/apart"} {
			for _, path := range []string{route + "/strong", route + "/weak"} {
				ask := func(method string, status int, fields ...string) (tag string) {
					t.Helper()
					resp, _, err := harness.TryFetch(client, method, w.URL(path), "", append(fields, "Accept-Encoding: gzip")...)
					harness.NoError(t, err)
					if resp.StatusCode != status {
						t.Errorf("%s %s by %s with %q: got %d, want %d", method, path, resp.Proto, fields, resp.StatusCode, status)
					}
					return resp.Header.Get("ETag")
				}
				tag := ask("GET", 200)
				if again := ask("GET", 304, "If-None-Match: "+tag); again != tag {
					t.Errorf("%s: the 304 has the tag %s, want %s", path, again, tag)
				}
				ask("GET", 200, "Range: bytes=10-", "If-Range: "+tag)
				ask("PUT", 204, "If-Match: "+tag)
				ask("PUT", 412, "If-Match: "+tag)
				ask("DELETE", 204, "If-Match: "+ask("GET", 200, "If-None-Match: "+tag))
			}
		}
	}
}

// eachVersion runs f with clients of HTTP/1, 2 and 3, against a gateway with default settings in front of an endpoint.
func eachVersion(t *testing.T, endpoint string, f func(t *testing.T, c *http.Client, url string)) {
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("a", "a.test")
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", tls: true, http3: true}, {name: plain, address: "@plain"}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
pools: [{name: app, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: app}]
`, map[string]string{"up": endpoint, "cert": cert, "key": key})
	rig := &harness.H3Rig{Weir: w, CA: ca}
	h3, _ := rig.Connect()
	overTLS := &http.Transport{TLSClientConfig: rig.ClientTLS()}
	overTLS.TLSClientConfig.NextProtos = nil
	defer overTLS.CloseIdleConnections()
	t.Run("http1", func(t *testing.T) { f(t, new(http.Client), "http://"+w.Addr("plain")) })
	t.Run("https1", func(t *testing.T) { f(t, &http.Client{Transport: overTLS}, "https://"+w.Addr("web")) })
	t.Run("h2c", func(t *testing.T) { f(t, harness.H2(t), "http://"+w.Addr("plain")) })
	t.Run("h3", func(t *testing.T) { f(t, h3, "https://a.test") })
}

func TestSmallBodyWithoutALengthReachesDjango(t *testing.T) {
	t.Parallel()
	eachVersion(t, harness.StartWSGI(t, "django_app.py", 2).Addr, func(t *testing.T, c *http.Client, url string) {
		for _, expect := range []string{"", "100-continue"} {
			half := strings.Repeat("x", 8<<10)
			req, err := http.NewRequest("POST", url, io.MultiReader(strings.NewReader(half), strings.NewReader(half)))
			harness.NoError(t, err)
			if expect != "" {
				req.Header.Set("Expect", expect)
			}
			resp, err := c.Do(req)
			harness.NoError(t, err)
			got, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if string(got) != "16384 bytes" {
				t.Errorf("with Expect %q, Django read %s, want 16384 bytes", expect, got)
			}
		}
	})
}

// The client sends each piece only when the endpoint has the one before, so a gateway that waits for the end gets stuck.
func TestBodyWithoutALengthStillStreams(t *testing.T) {
	t.Parallel()
	arrived := make(chan string, 16)
	up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		for piece := make([]byte, 3); ; arrived <- string(piece) {
			if _, err := io.ReadFull(r.Body, piece); err != nil {
				return
			}
		}
	})
	eachVersion(t, up.Addr, func(t *testing.T, c *http.Client, url string) {
		body, sender := io.Pipe()
		go func() {
			defer sender.Close()
			for _, piece := range []string{"one", "two"} {
				io.WriteString(sender, piece)
				select {
				case got := <-arrived:
					if got != piece {
						t.Errorf("the endpoint got %q, want %q", got, piece)
					}
				case <-time.After(harness.Patience(2 * time.Second)):
					t.Errorf("the endpoint did not get %q while the body was open", piece)
				}
			}
		}()
		resp, err := c.Post(url, "text/plain", body)
		harness.NoError(t, err)
		resp.Body.Close()
		if resp.StatusCode != 200 {
			t.Errorf("got %d, want 200", resp.StatusCode)
		}
	})
}
