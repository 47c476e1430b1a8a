package main

import (
	"os"
	"strings"
	"testing"
)

func TestAddedLatency(t *testing.T) {
	upstream := &figures{leg: direct, p50: []float64{40, 50, 60}, p99: []float64{100, 100, 100}}
	weir := &figures{leg: "weir", p50: []float64{130, 130, 160}, p99: []float64{1600, 1100, 2100}}
	got := latencyTable(upstream, []*figures{weir})
	if want := "| weir | 90 µs (80 µs–100 µs) | 1.50 ms (1.00 ms–2.00 ms) |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("the table does not end with %q:\n%s", want, got)
	}
}

func TestGeneratorTable(t *testing.T) {
	got := generatorTable([]*generator{
		{name: "a", perSecond: []float64{100}, perCPU: []float64{400}},
		{name: "b", perSecond: []float64{80}, perCPU: []float64{100}},
	})
	if want := "| b | **80** (80–80) | 0.80 | **100** (100–100) | 0.25 |"; !strings.Contains(got, want) {
		t.Errorf("%s lacks %q", got, want)
	}
}

func TestTemplatesFill(t *testing.T) {
	r := &rig{dir: t.TempDir()}
	for _, name := range []string{"upstream.conf", "edge-nginx.conf", "edge-haproxy.cfg", "edge-weir.yaml", "weir.yaml"} {
		for _, set := range []settings{{Dir: "d", Listen: 1, Upstream: 2}, {Refuse: true, Extra: upTo(2), Others: []other{{N: 1, Route: 1}, {N: 2, ByValue: true}}}} {
			if _, err := r.write("out", name, set); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestVerify(t *testing.T) {
	f := func(check func(wrkResult) error, r wrkResult, ok bool) {
		t.Helper()
		if err := check(r); (err == nil) != ok {
			t.Errorf("%+v: %v", r, err)
		}
	}
	f(noErrors, wrkResult{Requests: 10}, true)
	f(noErrors, wrkResult{Requests: 10, NonOK: 1}, false)
	f(noErrors, wrkResult{Requests: 10, SocketErrors: 1}, false)
	f(nearlyAllRefused, wrkResult{Requests: 10_000, NonOK: 9_995}, true)
	f(nearlyAllRefused, wrkResult{Requests: 10_000, NonOK: 9_000}, false)
	f(nearlyAllRefused, wrkResult{Requests: 10_000, NonOK: 10_000, SocketErrors: 1}, false)
}

func TestOtherPoliciesApplyToNoRequest(t *testing.T) {
	r := &rig{dir: t.TempDir()}
	path, err := r.write("out", "weir.yaml", settings{Extra: upTo(2), Others: []other{{N: 4, Route: 1}, {N: 5, ByValue: true}}})
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"name: other-4, ", "window: 1s, routes: [extra-1]}\n", "name: other-5, ", "window: 1s, when: \"tenant == 'nobody-5'\"}\n"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("lacks %q", want)
		}
	}
}
