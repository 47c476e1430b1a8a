package loadgen

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func serve(t *testing.T, start func(http.Handler) *httptest.Server, h http.HandlerFunc) string {
	if testing.Short() {
		t.Skip("needs a server")
	}
	t.Parallel()
	s := start(h)
	t.Cleanup(s.Close)
	return s.URL
}

// load runs for a second, and checks that the report has the given texts.
func load(ctx context.Context, t *testing.T, o Options, texts ...string) Result {
	t.Helper()
	o.Duration = time.Second
	r, err := Run(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	err = r.Print(&report)
	for _, text := range texts {
		if err != nil || !strings.Contains(report.String(), text) {
			t.Errorf("the report lacks %q (%v):\n%s", text, err, &report)
		}
	}
	return r
}

func TestOutcomesAreCountedOnce(t *testing.T) {
	var seen atomic.Int64
	url := serve(t, httptest.NewServer, func(w http.ResponseWriter, r *http.Request) {
		seen.Add(1)
		switch r.Header.Get("X-Tenant") {
		case "large":
			fmt.Fprint(w, strings.Repeat("x", 100_000))
		case "limited":
			w.Header().Set("Weir-Reason", `limited; policy="plan"`)
			w.WriteHeader(429)
		case "shed":
			w.Header().Set("Weir-Reason", "queue_full")
			w.WriteHeader(503)
		case "other": // The application's own.
			w.WriteHeader(503)
		case "short":
			w.Header().Set("Content-Length", "10")
			fmt.Fprint(w, "x")
		case "cut":
			fmt.Fprint(w, "x")
			w.(http.Flusher).Flush()
			fallthrough
		case "dropped":
			panic(http.ErrAbortHandler)
		}
	})
	tenants, _ := ParseTenants("large,limited,shed,other,short,cut,dropped", 0)
	r := load(t.Context(), t, Options{URLs: []string{url, url + "/b"}, Tenants: tenants}, "limited by: plan", "closed the connection")
	of := func(name string) int { return r.Tenants[name].Sent }
	want := Counts{int(seen.Load()), of("large"), of("limited"), of("shed"), of("other"), of("short") + of("cut") + of("dropped")}
	if r.Counts != want || r.Sent+r.Unsent != 100 || r.Tenants["large"].Bytes != int64(100_000*r.Admitted) {
		t.Errorf("%+v, %d unsent, %d bytes; want %+v", r.Counts, r.Unsent, r.Bytes, want)
	}
}

func TestRequestOverTLS(t *testing.T) {
	url := serve(t, httptest.NewTLSServer, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got := fmt.Sprintf("%s %s%s %s %s %s", r.Method, r.Host, r.RequestURI, r.Header["A"], r.Header["X-User-Id"], body)
		if got != "POST shop.test/a//%2F?q=1 [1 2] [user-1] hello" {
			t.Error(got)
		}
	})
	o := Options{URLs: []string{url + "/a//%2F?q=1"}, Rate: 3, Keys: 1, Body: []byte("hello"), Header: http.Header{"Host": {"shop.test"}, "A": {"1", "2"}}}
	load(t.Context(), t, o, "--cacert")
	o.TLS = &tls.Config{InsecureSkipVerify: true}
	load(t.Context(), t, o, "status: 200")
}

func TestStallCountsAgainstWaitingRequests(t *testing.T) {
	url := serve(t, httptest.NewServer, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	r := load(t.Context(), t, Options{URLs: []string{url}, Connections: 1, Timeout: 200 * time.Millisecond}, "Could not sustain", "--connections", "error: timeout")
	if longest := r.Latency.Quantile(1); longest < time.Duration(r.Sent)*190*time.Millisecond || r.Sent+r.Unsent != 100 {
		t.Errorf("longest latency %v, %d sent, %d unsent", longest, r.Sent, r.Unsent)
	}
}

func TestInterruptionEndsRequests(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	url := serve(t, httptest.NewServer, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	if r := load(ctx, t, Options{URLs: []string{url}, Unpaced: true, Connections: 1, Timeout: time.Hour}, "Interrupted"); r.Abandoned != 1 || r.Sent != 0 {
		t.Errorf("%d abandoned, %+v", r.Abandoned, r.Counts)
	}
}
