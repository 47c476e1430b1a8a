package influx

import (
	"compress/gzip"
	"context"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/telemetry"
)

// inMemory answers a target's writes without a socket.
type inMemory http.HandlerFunc

func (h inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

// withReading returns an exporter that holds one reading of n lines.
func withReading(n int, server inMemory) (*Exporter, *target) {
	e := &Exporter{Log: slog.New(slog.DiscardHandler), Samples: slices.Values(slices.Repeat([]telemetry.Sample{{Name: "a_b"}, {Name: "a_c"}, {Name: "d_e"}}, n))}
	e.backlog.Store(newBacklog(e.Log))
	to, _ := newTarget(Options{URL: "test://db/write", Buffer: 1 << 20, Metrics: []string{"a_*"}, Exclude: []string{"*_c"}}, e.Log)
	to.poster.Transport.RegisterProtocol("test", server)
	e.read(to)
	return e, to
}

func TestOnlyRejectedLinesAreDropped(t *testing.T) {
	for status, kept := range map[int]int64{200: 1, 301: 1, 401: 1, 404: 1, 429: 1, 503: 1, 400: 0, 413: 0, 422: 0} {
		e, to := withReading(1, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(status)
			io.WriteString(w, "<html>")
		})
		e.flush(t.Context(), to)
		if s := e.Stats()[0]; s.Pending != kept || s.Dropped != uint64(1-kept) || s.Error == "" || !s.LastSuccess.IsZero() {
			t.Errorf("%d: %+v", status, s)
		}
	}
}

func TestLargeReadingIsSplit(t *testing.T) {
	writes, lines := 0, 0
	e, to := withReading(15000, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := gzip.NewReader(r.Body)
		text, _ := io.ReadAll(body)
		writes, lines = writes+1, lines+strings.Count(string(text), "a b=0 ")
	})
	if e.flush(t.Context(), to); writes != 2 || lines != 15000 {
		t.Errorf("%d lines in %d writes", lines, writes)
	}
}

func TestRetriesSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at []float64
		begin := time.Now()
		e, to := withReading(1, func(w http.ResponseWriter, _ *http.Request) {
			if at = append(at, time.Since(begin).Seconds()); len(at) == 3 {
				w.Header().Set("Retry-After", "20")
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		e.keepWriting(ctx, to, nil)
		for i, bounds := range [][2]float64{{0.125, 0.25}, {0.25, 0.5}, {20, 20.1}, {1, 2}, {2, 4}, {4, 8}, {5, 10}} {
			if pause := at[i+1] - at[i]; pause < bounds[0] || pause > bounds[1] {
				t.Errorf("pause %d is %v s, want %v", i, pause, bounds)
			}
		}
		if e.Stats()[0].Lag != time.Minute {
			t.Errorf("%+v", e.Stats())
		}
	})
}

func TestDropDuringWriteKeepsNewerBatch(t *testing.T) {
	q := newBacklog(slog.New(slog.DiscardHandler))
	old, newer := &batch{gzipped: []byte("old"), lines: 1}, &batch{gzipped: []byte("newer"), lines: 2}
	if q.add(old, 4) || !q.add(newer, 4) {
		t.Error("only the second batch should fill the backlog")
	}
	if q.settle(old, outcome{}); q.oldest() != newer || q.read().Pending != 2 {
		t.Errorf("%+v", q.read())
	}
}

func TestCredentialsOverTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != r.FormValue("want") {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, o := range []Options{
		{URL: "/write?want=Basic+dTpw", Username: "u", Password: "p"},
		{URL: "/api/v2/write?want=Token+t", Token: "t"},
		{URL: "/api/v3/write_lp?want=Bearer+t", Token: "t"},
	} {
		o.URL, o.CA, o.Interval = server.URL+o.URL, ca, time.Hour
		e, _ := withReading(1, nil)
		apply, err := e.Prepare(o)
		if err != nil {
			t.Fatal(err)
		}
		apply()
		if e.Close(t.Context()); e.Stats()[0].LastSuccess.IsZero() {
			t.Errorf("%s: %+v", o.URL, e.Stats())
		}
	}
}
