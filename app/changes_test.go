package app

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

// BenchmarkChange replaces one of 1,000 policies through the API, without a disk.
func BenchmarkChange(b *testing.B) {
	const policies = 1000
	api := startApp(b, write(b, file("127.0.0.1:0", "localhost:0", hello))).admin.server.HTTPServer().Handler
	n := 0
	put := func() {
		n++
		body := fmt.Sprintf(`{"limit": %d, "dimensions": ["ip"], "when": "host == 'h%d'"}`, n, n%policies)
		r, w := httptest.NewRequest("PUT", fmt.Sprint("http://localhost/api/v1/policies/p", n%policies), strings.NewReader(body)), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		if api.ServeHTTP(w, r); w.Code > 201 {
			b.Fatal(w.Body)
		}
	}
	for range policies {
		put()
	}
	for b.Loop() {
		put()
	}
}
