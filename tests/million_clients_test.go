package tests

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
)

// TestLongMillionClients takes a million clients through the end of a period, a join and a restart of all, in the chart's 1 GiB.
func TestLongMillionClients(t *testing.T) {
	need.Long(t)
	const clients = 1_000_000
	t.Setenv("GOMEMLIMIT", "870MiB") // weir's own setting in such a container
	config := strings.Replace(fleetConfig, `data_dir: ""`, "data_dir: data", 1) + `policies:
  - {name: plan, dimensions: [user], algorithm: quota, window: month, limit: 100, scope: cluster}
  - {name: minute, dimensions: [user], algorithm: fixed_window, window: 1m, limit: 1000, scope: cluster}
`
	f := &quotaFleet{fleet: fleet{t: t, nodes: startFleetOf(t, nil, config, weirBin, weirBin, weirBin).nodes}, limit: 100}
	f.spendOnEach(f.nodes[0], clients)

	slowest := slowestRequest(t, f.nodes[1], func() {
		sweptAt := time.Now().Truncate(time.Minute).Add(2 * time.Minute)
		w := &weir{t: t, dir: t.TempDir(), exited: make(chan struct{})}
		w.vars = map[string]string{"node": "new", "seeds": strconv.Quote(f.nodes[0].addr("cluster")), "key": fleetKey}
		w.config = filepath.Join(w.dir, "config.yaml")
		w.writeConfig(config)
		w.launch(weirBin)
		w.waitReadyFor(2 * time.Minute)
		f.nodes = append(f.nodes, w)
		time.Sleep(time.Until(sweptAt))
	})

	var peak int64
	for _, w := range f.nodes {
		peak = max(peak, w.peakRSS())
		w.signal(syscall.SIGTERM)
	}
	for _, w := range f.nodes {
		w.wait(time.Minute)
	}
	began := time.Now()
	for i, w := range f.nodes {
		f.nodes[i] = &weir{t: t, dir: w.dir, vars: w.vars, config: w.config, exited: make(chan struct{})}
		f.nodes[i].launch(weirBin)
	}
	for _, w := range f.nodes {
		w.waitReadyFor(3 * time.Minute)
	}
	ready := time.Since(began)
	for _, w := range f.nodes {
		for key := 0; key < clients; key += clients / 20 {
			f.expectSpent(w, key, 1)
		}
		peak = max(peak, w.peakRSS())
	}
	t.Logf("peak %d MiB, slowest request %v, all ready again after %v", peak>>20, slowest, ready)
	if peak > 1<<30 || slowest > 250*time.Millisecond {
		t.Error("want at most 1,024 MiB and 250 ms")
	}
}

// slowestRequest sends 50 requests a second during an event.
func slowestRequest(t *testing.T, w *weir, event func()) (slowest time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			began := time.Now()
			resp, _, err := tryFetch(plainClient, "GET", w.url("/"), "", fmt.Sprint("X-User: regular-", i%499))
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
func (w *weir) peakRSS() int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", w.cmd.Process.Pid))
	noError(w.t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kB int64
	_, err = fmt.Sscan(rest, &kB)
	noError(w.t, err)
	return kB << 10
}
