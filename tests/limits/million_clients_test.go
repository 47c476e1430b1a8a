package limits

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongMillionClients takes a million clients through the end of a period, a join and a restart of all, in the chart's 1 GiB.
func TestLongMillionClients(t *testing.T) {
	need.Long(t)
	const clients = 1_000_000
	t.Setenv("GOMEMLIMIT", "870MiB") // weir's own setting in such a container
	config := strings.Replace(harness.FleetConfig, `data_dir: ""`, "data_dir: data", 1) + `policies:
  - {name: plan, dimensions: [user], algorithm: quota, window: month, limit: 100, scope: cluster}
  - {name: minute, dimensions: [user], algorithm: fixed_window, window: 1m, limit: 1000, scope: cluster}
`
	f := &quotaFleet{Fleet: harness.Fleet{T: t, Nodes: harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin).Nodes}, limit: 100}
	f.spendOnEach(f.Nodes[0], clients)

	slowest := slowestRequest(t, f.Nodes[1], func() {
		sweptAt := time.Now().Truncate(time.Minute).Add(2 * time.Minute)
		w := &harness.Weir{T: t, Dir: t.TempDir(), Exited: make(chan struct{})}
		w.Vars = map[string]string{"node": "new", "seeds": strconv.Quote(f.Nodes[0].Addr("cluster")), "key": harness.FleetKey}
		w.Config = filepath.Join(w.Dir, "config.yaml")
		w.WriteConfig(config)
		w.Launch(harness.Bin)
		w.WaitReadyFor(2 * time.Minute)
		f.Nodes = append(f.Nodes, w)
		time.Sleep(time.Until(sweptAt))
	})

	var peak int64
	for _, w := range f.Nodes {
		peak = max(peak, peakRSS(w))
		w.Signal(syscall.SIGTERM)
	}
	for _, w := range f.Nodes {
		w.Wait(time.Minute)
	}
	began := time.Now()
	for i, w := range f.Nodes {
		f.Nodes[i] = &harness.Weir{T: t, Dir: w.Dir, Vars: w.Vars, Config: w.Config, Exited: make(chan struct{})}
		f.Nodes[i].Launch(harness.Bin)
	}
	for _, w := range f.Nodes {
		w.WaitReadyFor(3 * time.Minute)
	}
	ready := time.Since(began)
	for _, w := range f.Nodes {
		for key := 0; key < clients; key += clients / 20 {
			f.expectSpent(w, key, 1)
		}
		peak = max(peak, peakRSS(w))
	}
	t.Logf("peak %d MiB, slowest request %v, all ready again after %v", peak>>20, slowest, ready)
	if peak > 1<<30 || slowest > 250*time.Millisecond {
		t.Error("want at most 1,024 MiB and 250 ms")
	}
}

// slowestRequest sends 50 requests a second during an event.
func slowestRequest(t *testing.T, w *harness.Weir, event func()) (slowest time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			began := time.Now()
			resp, _, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/"), "", fmt.Sprint("X-User: regular-", i%499))
			if err != nil || resp.StatusCode != 200 {
				t.Errorf("a regular client gets %v, %v", resp, err)
				return
			}
			took := time.Since(began)
			if took > 100*time.Millisecond {
				t.Logf("a request at %s took %v", began.Format(time.StampMilli), took)
			}
			slowest = max(slowest, took)
			time.Sleep(20 * time.Millisecond)
		}
	}()
	event()
	cancel()
	<-done
	return slowest
}

// peakRSS includes mapped files, which a container's limit would evict.
func peakRSS(w *harness.Weir) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", w.Cmd.Process.Pid))
	harness.NoError(w.T, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kB int64
	_, err = fmt.Sscan(rest, &kB)
	harness.NoError(w.T, err)
	return kB << 10
}
