package limits

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

const latePolicies = `
policies:
  - {name: rate, dimensions: [user], limit: 2, window: 1h, scope: cluster}
  - {name: window, dimensions: [user], algorithm: sliding_window, limit: 2, window: 1h, scope: cluster}
  - {name: permits, dimensions: [user], algorithm: concurrency, limit: 1, scope: cluster}
  - {name: paths, dimensions: [user], distinct: path, limit: 2, window: 1h, scope: cluster}
  - {name: credit, when: 'request.path == "/paid"', dimensions: [user], algorithm: quota, limit: 2, window: never, scope: cluster}
`

func TestFrozenGatewayRefusesOnlyMoney(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, harness.FleetConfig+latePolicies, harness.Bin, harness.Bin, harness.Bin)
	for range 2 {
		passesAs(t, f.Nodes[0], "login", "greedy")
	}
	f.Nodes[2].Signal(syscall.SIGSTOP)
	defer f.Nodes[2].Signal(syscall.SIGCONT)
	// On a busy machine, some threads may go on answering for a moment.
	_, err := syscall.Wait4(f.Nodes[2].Cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
	harness.NoError(t, err)
	var requests sync.WaitGroup
	expect := func(w *harness.Weir, path, user string, want bool) {
		requests.Go(func() {
			if got := passesAs(t, w, path, user); got != want {
				t.Errorf("/%s as %s: passed is %v", path, user, got)
			}
		})
	}
	expect(f.Nodes[0], "login", "greedy", false)
	expect(f.Nodes[0], "paid", "customer", false)
	for i := range 20 {
		expect(f.Nodes[i%2], "login", fmt.Sprint("user", i), true)
	}
	requests.Wait()
	if f.Nodes[0].Metric("weir_cluster_late_decisions_total") == 0 {
		t.Error("no late decision was counted")
	}
}

func TestSlowGatewayIsLeftOut(t *testing.T) {
	t.Parallel()
	config := strings.Replace(harness.FleetConfig, "name: test,", "name: test, max_wait: 10s,", 1) + latePolicies
	f := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin)
	slow, healthy := f.Nodes[0], f.Nodes[1]
	var starving sync.WaitGroup
	var hasEnded atomic.Bool
	defer starving.Wait()
	defer hasEnded.Store(true)
	starving.Go(func() {
		for !hasEnded.Load() {
			slow.Signal(syscall.SIGSTOP)
			time.Sleep(300 * time.Millisecond)
			slow.Signal(syscall.SIGCONT)
			time.Sleep(100 * time.Millisecond)
		}
	})
	harness.Eventually(t, 5*time.Second, "the gateway is marked slow", func() bool {
		return strings.Contains(healthy.ListAt("cluster", "members", "address slow"), slow.Addr("cluster")+" true")
	})
	harness.Eventually(t, 10*time.Second, "the status says so", func() bool {
		_, body := healthy.Admin("GET", "/api/v1/status", "")
		return strings.Contains(body, "is slow")
	})

	// It still serves its clients, and even strict limits stay exact.
	for user := range 6 {
		for i := range 4 {
			if got := passesAs(t, f.Nodes[(user+i)%3], "paid", fmt.Sprint("user", user)); got != (i < 2) {
				t.Errorf("request %d of user %d: passed is %v", i+1, user, got)
			}
		}
	}
}
