package tests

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
			a := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if !repaired.Load() {
					broken(w, r)
				}
			})
			b := serve(t, say("b"))
			w := startWeir(t, base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@a"}, {address: "@b"}], health: {passive: {eject: 1s}}}]
routes: [{name: all, pool: up}]
`, map[string]string{"a": a.addr, "b": b.addr})
			impatient := &http.Client{Timeout: 200 * time.Millisecond}
			defer impatient.CloseIdleConnections()
			eventually(t, 20*time.Second, "the status names the endpoint", func() bool {
				for range 4 {
					tryFetch(impatient, "GET", w.url("/"), "")
				}
				status := exec.Command(weirBin, "status", "--admin", w.adminURL(""))
				out, _ := status.CombinedOutput() // it exits with 1 for trouble
				return strings.Contains(string(out), a.addr+": ")
			})
			repaired.Store(true)
			before := a.hits.Load()
			eventually(t, 20*time.Second, "the endpoint is used again", func() bool {
				fetch(t, "GET", w.url("/"), "")
				return a.hits.Load() > before+5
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
			config := permitsConfig + fmt.Sprintf(`pools:
  - name: db
    endpoints: [{address: %q}, {address: %q}, {address: %q}]
    connections: {max: 2, scope: %s, queue_timeout: 20s}
`, serve(t, work).addr, serve(t, work).addr, freeAddr(t), scope)
			f := startFleetOf(t, nil, config, []string{weirBin, weirBin}[:gateways]...)
			if scope == "cluster" {
				f.awaitShared()
			}
			var batch sync.WaitGroup
			for i := range 24 {
				batch.Go(func() {
					resp, body, err := tryFetch(http.DefaultClient, "POST", f.nodes[i%gateways].url("/"), "")
					if err != nil || resp.StatusCode != 200 {
						t.Errorf("request %d: %v %s", i, err, body)
					}
				})
			}
			batch.Wait()
			eventually(t, 10*time.Second, "the limit is that of two endpoints", func() bool {
				if scope == "cluster" {
					return f.nodes[0].queues()[0].Fleet.Limit == 4
				}
				_, body := f.nodes[0].admin("GET", "/api/v1/pools", "")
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
			stuck := serve(t, func(http.ResponseWriter, *http.Request) {
				held.Add(1)
				<-release
			})
			config := permitsConfig + fmt.Sprintf(`pools:
  - name: db
    balance: round_robin
    endpoints: [{address: %q}, {address: %q}]
    connections: {max: 1, scope: %s, queue_timeout: 5s}
`, stuck.addr, serve(t, say("ok")).addr, scope)
			f := startFleetOf(t, nil, config, []string{weirBin, weirBin}[:gateways]...)
			if scope == "cluster" {
				f.awaitShared()
			}
			var waiting sync.WaitGroup
			defer waiting.Wait()
			defer close(release)
			eventually(t, 20*time.Second, "a request is stuck", func() bool {
				waiting.Go(func() { tryFetch(http.DefaultClient, "POST", f.nodes[0].url("/"), "") })
				return held.Load() > 0
			})
			for _, w := range f.nodes {
				if status, body := w.admin("POST", "/api/v1/pools/db/endpoints/"+stuck.addr+"/drain?local=true", ""); status/100 != 2 {
					t.Fatalf("drain: %d %s", status, body)
				}
			}
			for i := range 10 {
				if resp, body := fetch(t, "POST", f.nodes[i%gateways].url("/"), ""); resp.StatusCode != 200 {
					t.Fatalf("request %d: %d %s", i, resp.StatusCode, body)
				}
			}
		})
	}
}
