package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAFailedRoundIsRepeatedOnce(t *testing.T) {
	for failures, want := range []string{"[7 1] [7 1] <nil>", "[7 2] [7 2] <nil>", "[7 2] [7] socket error"} {
		weir, nginx := &figures{cpu: []float64{7}}, &figures{cpu: []float64{7}}
		attempt := 0
		err := (&table{rows: []*figures{weir, nginx}}).addRound(t.Context(), func() error {
			attempt++
			weir.cpu = append(weir.cpu, float64(attempt))
			if attempt <= failures {
				return errors.New("socket error")
			}
			nginx.cpu = append(nginx.cpu, float64(attempt))
			return nil
		})
		if got := fmt.Sprint(weir.cpu, nginx.cpu, err); got != want {
			t.Errorf("%d failures: got %s, want %s", failures, got, want)
		}
	}
}

func TestMissingBodiesFailALoad(t *testing.T) {
	for _, c := range []struct {
		set   settings
		bytes int64 // of ten responses
		ok    bool
	}{
		{settings{}, 0, true},
		{settings{GRPC: true}, 10 * 115, true},
		{settings{GRPC: true}, 9 * 115, false},
		{settings{Bytes: 32_000}, 322_000, true},
		{settings{Bytes: 32_000}, 3_000, false},
	} {
		if err := c.set.checkBodies(wrkResult{Requests: 10, Bytes: c.bytes}); (err == nil) != c.ok {
			t.Errorf("%d bytes for bodies of %d: %v", c.bytes, c.set.bodyBytes(), err)
		}
	}
}

func TestOnlyTheExactStatusPasses(t *testing.T) {
	for _, status := range []int{200, 302, 429, 503} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer server.Close()
		for want, set := range map[int]settings{200: {}, 429: {Refuse: true}} {
			if err := set.checkStatus(server.Listener.Addr().String()); (err == nil) != (status == want) {
				t.Errorf("status %d in place of %d: %v", status, want, err)
			}
		}
	}
}

func TestOnlyAQuietRunWritesItsReport(t *testing.T) {
	for twin, want := range map[float64]bool{101: true, 110: false} {
		opt := &options{out: filepath.Join(t.TempDir(), "report.md")}
		rows := []*figures{{leg: "weir", cpu: []float64{100}}, {leg: legTwin, cpu: []float64{twin}}}
		err := publishIfQuiet(opt, "", []*table{{name: "GET", rows: rows}})
		if _, missing := os.Stat(opt.out); (err == nil) != want || (missing == nil) != want {
			t.Errorf("a twin at %v %%: the run returned %v, and its file %v", twin, err, missing)
		}
	}
}

func TestEdgeRefusesAnUnknownScenario(t *testing.T) {
	err := runEdge(t.Context(), &options{scenarios: list{"typo"}})
	if err == nil || !strings.Contains(err.Error(), `"typo"`) {
		t.Errorf("got %v", err)
	}
	if err := checkEdgeScenarios(list{"many", "idle-tls"}); err != nil {
		t.Error(err)
	}
}
