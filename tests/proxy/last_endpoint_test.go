package proxy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"weir/tests/harness"
)

// TestLastEndpoint checks that, with default settings, neither a broken path nor a restart makes a pool unreachable afterwards.
func TestLastEndpoint(t *testing.T) {
	t.Parallel()
	app := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/busy":
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(503)
		case "/crash":
			panic(http.ErrAbortHandler)
		}
	}
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			var endpoints []string
			var kills, starts []func()
			for range n {
				s := harness.Serve(t, app)
				endpoints = append(endpoints, fmt.Sprintf("{address: %q}", s.Addr))
				kills, starts = append(kills, s.Kill), append(starts, s.Start)
			}
			w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [`+strings.Join(endpoints, ", ")+`]}]
routes: [{name: all, pool: up}]
`, nil)
			repeat := func(path string) {
				for range 40 {
					harness.Fetch(t, "GET", w.URL(path), "")
				}
			}
			served := func(after string) {
				if resp, _ := harness.Fetch(t, "POST", w.URL("/"), ""); resp.StatusCode != 200 {
					t.Errorf("after %s: %d %s", after, resp.StatusCode, harness.ReasonOf(resp))
				}
			}
			for _, path := range []string{"/busy", "/crash"} {
				repeat(path)
				served(path)
			}
			for _, kill := range kills {
				kill()
			}
			repeat("/")
			for _, start := range starts {
				start()
			}
			served("a restart")
		})
	}
}
