package otlp

import (
	"net/http"
	"strings"
	"testing"
)

func TestPathAndItsAdvice(t *testing.T) {
	f := func(o Options, wantPath, wantAdvice string) {
		t.Helper()
		c := must(NewCollector(o))
		c.poster.Transport.RegisterProtocol("http", inMemory(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RequestURI() != wantPath {
				t.Errorf("%s: the path is %s", o.URL, r.URL.RequestURI())
			}
			http.NotFound(w, r)
		}))
		if got := c.send(t.Context(), nil); got.retry || !strings.Contains(got.err.Error(), wantAdvice) {
			t.Errorf("%s: %+v", o.URL, got)
		}
	}
	f(Options{URL: "http://127.0.0.1"}, "/v1/traces", "OTLP port")
	f(Options{URL: "http://127.0.0.1/otlp"}, "/otlp", "end in /v1/traces")
	f(Options{URL: "http://127.0.0.1", ExactPath: true}, "/", "end in /v1/traces")
}
