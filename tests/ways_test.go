package tests

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// visitor is a client of a gateway by one protocol.
type visitor struct {
	*weir
	http   *http.Client
	origin string
}

// eachProtocol runs f side by side for HTTP/1 and HTTP/2, in clear text and over TLS, each against a gateway of its own.
// config has no listeners, and @up in it is an endpoint that serves h by HTTP/1 and h2c.
func eachProtocol(t *testing.T, config string, h http.HandlerFunc, f func(t *testing.T, v visitor)) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("a", "a.test")
	for _, name := range []string{"http1", "h2c", "https1", "h2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := new(http.Protocols)
			p.SetHTTP1(strings.HasSuffix(name, "1"))
			p.SetUnencryptedHTTP2(name == "h2c")
			p.SetHTTP2(name == "h2")
			tr := &http.Transport{Protocols: p, DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: ca.pool, ServerName: "a.test"},
				HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}}
			w := startWeir(t, strings.Replace(base, `"off"`, `"@dir/access.log"`, 1)+`
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
`+config, map[string]string{"up": serveBoth(t, h), "cert": cert, "key": key})
			defer tr.CloseIdleConnections()
			v := visitor{w, &http.Client{Transport: tr, Timeout: time.Minute}, w.url("")}
			if name == "https1" || name == "h2" {
				v.origin = "https://" + w.addr("secure")
			}
			f(t, v)
		})
	}
}

// ask sends a request without a body and reads the whole response.
func (v visitor) ask(method, path string, fields ...string) (*http.Response, string) {
	v.t.Helper()
	resp, body, err := tryFetch(v.http, method, v.origin+path, "", fields...)
	if err != nil {
		v.t.Fatalf("%s %s: %v", method, path, err)
	}
	return resp, body
}

// logged waits for a line of the access log that has both the path and the text.
func (v visitor) logged(path, text string) {
	v.t.Helper()
	eventually(v.t, 15*time.Second, "the log says of "+path+": "+text, func() bool {
		log, _ := os.ReadFile(filepath.Join(v.dir, "access.log"))
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, `"`+path+`"`) && strings.Contains(line, text) {
				return true
			}
		}
		return false
	})
}
