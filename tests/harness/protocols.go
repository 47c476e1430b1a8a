package harness

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Visitor is a client of a gateway by one protocol.
type Visitor struct {
	*Weir
	HTTP   *http.Client
	Origin string
}

// EachProtocol runs f side by side for HTTP/1 and HTTP/2, in clear text and over TLS, each against a gateway of its own.
// config has no listeners, and @up in it is an endpoint that serves h by HTTP/1 and h2c.
func EachProtocol(t *testing.T, config string, h http.HandlerFunc, f func(t *testing.T, v Visitor)) {
	t.Parallel()
	ca := NewAuthority(t)
	cert, key := ca.Issue("a", "a.test")
	for _, name := range []string{"http1", "h2c", "https1", "h2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := new(http.Protocols)
			p.SetHTTP1(strings.HasSuffix(name, "1"))
			p.SetUnencryptedHTTP2(name == "h2c")
			p.SetHTTP2(name == "h2")
			tr := &http.Transport{Protocols: p, DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: ca.Pool, ServerName: "a.test"},
				HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}}
			w := Start(t, strings.Replace(Base, `"off"`, `"@dir/access.log"`, 1)+`
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
`+config, map[string]string{"up": ServeBoth(t, h), "cert": cert, "key": key})
			defer tr.CloseIdleConnections()
			v := Visitor{w, &http.Client{Transport: tr, Timeout: time.Minute}, w.URL("")}
			if name == "https1" || name == "h2" {
				v.Origin = "https://" + w.Addr("secure")
			}
			f(t, v)
		})
	}
}

// Ask sends a request without a body and reads the whole response.
func (v Visitor) Ask(method, path string, fields ...string) (*http.Response, string) {
	v.T.Helper()
	resp, body, err := TryFetch(v.HTTP, method, v.Origin+path, "", fields...)
	if err != nil {
		v.T.Fatalf("%s %s: %v", method, path, err)
	}
	return resp, body
}

// Logged waits for a line of the access log that has both the path and the text.
func (v Visitor) Logged(path, text string) {
	v.T.Helper()
	Eventually(v.T, 15*time.Second, "the log says of "+path+": "+text, func() bool {
		log, _ := os.ReadFile(filepath.Join(v.Dir, "access.log"))
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, `"`+path+`"`) && strings.Contains(line, text) {
				return true
			}
		}
		return false
	})
}

// Expect sends "METHOD /path" with the fields that follow it behind " | ". Of each wanted field the response must have the value:
// none if it is empty, and one that begins so if it ends in "…".
func (v Visitor) Expect(request string, status int, wanted ...string) {
	v.T.Helper()
	lines := strings.Split(request, " | ")
	method, path, _ := strings.Cut(lines[0], " ")
	resp, body := v.Ask(method, path, lines[1:]...)
	if resp.StatusCode != status {
		v.T.Errorf("%s: %d %s, want %d", request, resp.StatusCode, body, status)
	}
	for _, field := range wanted {
		name, want, _ := strings.Cut(field, ": ")
		want, open := strings.CutSuffix(want, "…")
		if got := strings.Join(resp.Header.Values(name), " + "); got != want && !(open && strings.HasPrefix(got, want)) {
			v.T.Errorf("%s: %s is %q, want %q", request, name, got, want)
		}
	}
}
