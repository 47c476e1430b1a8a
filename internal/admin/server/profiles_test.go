package server

import (
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime/pprof"
	"strings"
	"testing"
)

const (
	getCPUProfile  = "GET /api/v1/profiles/cpu"
	getHeapProfile = "GET /api/v1/profiles/heap"
)

func expectProfile(t *testing.T, w *httptest.ResponseRecorder, sampleType string) {
	t.Helper()
	expect(t, sampleType, w, http.StatusOK)
	plain, err := gzip.NewReader(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	if profile, err := io.ReadAll(plain); err != nil || !strings.Contains(string(profile), sampleType) {
		t.Errorf("the profile has %d bytes and the error %v, want samples of the type %s", len(profile), err, sampleType)
	}
}

func TestOnlyAdminsGetProfiles(t *testing.T) {
	f := newFixture(tokens)
	for _, line := range []string{getCPUProfile, getHeapProfile} {
		expect(t, line+" without a token", f.send(line, ""), http.StatusUnauthorized)
		for _, role := range []string{"metrics", "customers", "viewer", "checker"} {
			expect(t, line+" as "+role, f.send(line, "", tokenOf(role)), http.StatusForbidden)
		}
		expect(t, line+" at the probe address", serve(f.ProbeServer(), newRequest(line, "", tokenOf("admin"))), http.StatusNotFound)
	}
	expectProfile(t, f.send(getHeapProfile, "", tokenOf("admin")), "inuse_space")
}

func TestCPUProfileIsBounded(t *testing.T) {
	f := newFixture(tokens)
	for _, seconds := range []string{"0", "301", "-1", "1m"} {
		expect(t, "seconds="+seconds, f.send(getCPUProfile+"?seconds="+seconds, "", tokenOf("admin")), http.StatusBadRequest)
	}

	r := newRequest(getCPUProfile+"?seconds=300", "", tokenOf("admin"))
	left, leave := context.WithCancel(r.Context())
	leave()
	expectProfile(t, serve(f.HTTPServer(), r.WithContext(left)), "nanoseconds")

	if err := pprof.StartCPUProfile(io.Discard); err != nil {
		t.Fatalf("the profile goes on after its caller has left: %v", err)
	}
	defer pprof.StopCPUProfile()
	expect(t, "a second profile", f.send(getCPUProfile, "", tokenOf("admin")), http.StatusConflict)
}
