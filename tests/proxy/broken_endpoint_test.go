package proxy

import (
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestBrokenEndpointLeavesRotation checks that the status names a server that fails or hangs, and that it returns once repaired.
func TestBrokenEndpointLeavesRotation(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string]http.HandlerFunc{
		"fails": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) },
		"hangs": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var repaired atomic.Bool
			a := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
				if !repaired.Load() {
					broken(w, r)
				}
			})
			b := harness.Serve(t, harness.Say("b"))
			w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@a"}, {address: "@b"}], health: {passive: {eject: 1s}}}]
routes: [{name: all, pool: up}]
`, map[string]string{"a": a.Addr, "b": b.Addr})
			impatient := &http.Client{Timeout: 200 * time.Millisecond}
			defer impatient.CloseIdleConnections()
			harness.Eventually(t, 20*time.Second, "the status names the endpoint", func() bool {
				for range 4 {
					harness.TryFetch(impatient, "GET", w.URL("/"), "")
				}
				status := exec.Command(harness.Bin, "status", "--admin", w.AdminURL(""))
				out, _ := status.CombinedOutput() // it exits with 1 for trouble
				return strings.Contains(string(out), a.Addr+": ")
			})
			repaired.Store(true)
			before := a.Hits.Load()
			harness.Eventually(t, 20*time.Second, "the endpoint is used again", func() bool {
				harness.Fetch(t, "GET", w.URL("/"), "")
				return a.Hits.Load() > before+5
			})
		})
	}
}

// TestQueueWhileAnEndpointIsDown sends a batch to a pool that has not noticed yet that one of its three servers is down.
func TestQueueWhileAnEndpointIsDown(t *testing.T) {
	t.Parallel()
	for scope, gateways := range map[string]int{"local": 1, "cluster": 2} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			work := func(http.ResponseWriter, *http.Request) { time.Sleep(100 * time.Millisecond) }
			config := fixtures.PermitsConfig + fmt.Sprintf(`pools:
  - name: db
    endpoints: [{address: %q}, {address: %q}, {address: %q}]
    connections: {max: 2, scope: %s, queue_timeout: 20s}
`, harness.Serve(t, work).Addr, harness.Serve(t, work).Addr, harness.FreeAddr(t), scope)
			f := harness.StartFleetOf(t, nil, config, []string{harness.Bin, harness.Bin}[:gateways]...)
			if scope == "cluster" {
				f.AwaitShared()
			}
			var batch sync.WaitGroup
			for i := range 24 {
				batch.Go(func() {
					resp, body, err := harness.TryFetch(http.DefaultClient, "POST", f.Nodes[i%gateways].URL("/"), "")
					if err != nil || resp.StatusCode != 200 {
						t.Errorf("request %d: %v %s", i, err, body)
					}
				})
			}
			batch.Wait()
			harness.Eventually(t, 10*time.Second, "the limit is that of two endpoints", func() bool {
				if scope == "cluster" {
					return f.Nodes[0].Queues()[0].Fleet.Limit == 4
				}
				_, body := f.Nodes[0].Admin("GET", "/api/v1/pools", "")
				return regexp.MustCompile(`"seats": *4,`).MatchString(body)
			})
		})
	}
}

// TestRequestsAtADrainedEndpointLeaveTheOthersTheirRoom fills one of two endpoints with requests that don't end, and drains it.
func TestRequestsAtADrainedEndpointLeaveTheOthersTheirRoom(t *testing.T) {
	t.Parallel()
	for scope, gateways := range map[string]int{"local": 1, "cluster": 2} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			release := make(chan struct{})
			var held atomic.Int64
			stuck := harness.Serve(t, func(http.ResponseWriter, *http.Request) {
				held.Add(1)
				<-release
			})
			config := fixtures.PermitsConfig + fmt.Sprintf(`pools:
  - name: db
    balance: round_robin
    endpoints: [{address: %q}, {address: %q}]
    connections: {max: 1, scope: %s, queue_timeout: 5s}
`, stuck.Addr, harness.Serve(t, harness.Say("ok")).Addr, scope)
			f := harness.StartFleetOf(t, nil, config, []string{harness.Bin, harness.Bin}[:gateways]...)
			if scope == "cluster" {
				f.AwaitShared()
			}
			var waiting sync.WaitGroup
			defer waiting.Wait()
			defer close(release)
			harness.Eventually(t, 20*time.Second, "a request is stuck", func() bool {
				waiting.Go(func() { harness.TryFetch(http.DefaultClient, "POST", f.Nodes[0].URL("/"), "") })
				return held.Load() > 0
			})
			for _, w := range f.Nodes {
				if status, body := w.Admin("POST", "/api/v1/pools/db/endpoints/"+stuck.Addr+"/drain?local=true", ""); status/100 != 2 {
					t.Fatalf("drain: %d %s", status, body)
				}
			}
			for i := range 10 {
				if resp, body := harness.Fetch(t, "POST", f.Nodes[i%gateways].URL("/"), ""); resp.StatusCode != 200 {
					t.Fatalf("request %d: %d %s", i, resp.StatusCode, body)
				}
			}
		})
	}
}
