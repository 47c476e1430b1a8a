package limits

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// quotaFleet is gateways with disks that share one monthly quota, and come and go.
type quotaFleet struct {
	harness.Fleet
	limit, named int
}

func startQuotaFleet(t *testing.T, limit int) *quotaFleet {
	f := &quotaFleet{Fleet: harness.Fleet{T: t}, limit: limit}
	for range 3 {
		f.add()
	}
	for i := range f.Nodes {
		harness.Eventually(t, 15*time.Second, "all hear all", func() bool { return f.View(i).Complete(3) })
	}
	return f
}

// add starts a gateway with a new name and an empty disk, and returns when it is ready.
func (f *quotaFleet) add() *harness.Weir {
	var seeds []string
	for _, w := range f.Nodes {
		seeds = append(seeds, strconv.Quote(w.Addr("cluster")))
	}
	f.named++
	config := strings.Replace(harness.FleetConfig, `data_dir: ""`, "data_dir: data", 1) +
		fmt.Sprintf("policies: [{name: plan, dimensions: [user], algorithm: quota, window: month, limit: %d, scope: cluster}]\n", f.limit)
	w := harness.Start(f.T, config, map[string]string{"node": fmt.Sprint("node-", f.named), "seeds": strings.Join(seeds, ", "), "key": harness.FleetKey})
	f.Nodes = append(f.Nodes, w)
	return w
}

// spendOnEach spends one unit of so many keys at a gateway.
func (f *quotaFleet) spendOnEach(w *harness.Weir, keys int) {
	const batch = 1000
	for first := 0; first < keys; first += batch {
		checks := make([]string, batch)
		for i := range checks {
			checks[i] = fmt.Sprintf(`{"key": "k", "metadata": {"user": "u%d"}}`, first+i)
		}
		status, body := w.Admin("POST", "/api/v1/check", `{"checks": [`+strings.Join(checks, ",")+`]}`)
		if status != 200 {
			f.T.Fatalf("check: %d %.300s", status, body)
		}
	}
}

func (f *quotaFleet) expectSpent(w *harness.Weir, key, want int) {
	f.T.Helper()
	var answer struct{ Remaining int }
	_, body := w.Admin("POST", "/api/v1/check", fmt.Sprintf(`{"key": "k", "tokens": 0, "metadata": {"user": "u%d"}}`, key))
	harness.NoError(f.T, json.Unmarshal([]byte(body), &answer))
	if spent := f.limit - answer.Remaining; spent != want {
		f.T.Errorf("key %d has spent %d, want %d", key, spent, want)
	}
}

// size returns the most that a gateway's counts take in memory and on disk.
func (f *quotaFleet) size() (memory, file float64) {
	for _, w := range f.Nodes {
		info, err := os.Stat(filepath.Join(w.Dir, "data", "quota.db"))
		harness.NoError(f.T, err)
		memory = max(memory, w.Metric("weir_limiter_memory_bytes"))
		file = max(file, float64(info.Size()))
	}
	return memory, file
}

// countsRest is how long after the last request a fleet has released its claims and swept its tables.
const countsRest = 25 * time.Second

func megabytes(n float64) string { return fmt.Sprintf("%.1f MB", n/1e6) }

func TestFleetSpendsAQuotaExactly(t *testing.T) {
	need.Long(t)
	const rate = 5000
	long := harness.Lasting(2*time.Second, 20*time.Second)
	limit := rate * int(long.Seconds())
	f := startQuotaFleet(t, limit)
	d := &drive{nodes: f.Nodes, field: "x-user", users: []string{"a"}, rate: spread(rate, 1, 1, 1)}
	d.run(t, long+time.Second)
	got, waited := d.tally(0, 0), 0.0
	for _, w := range f.Nodes {
		waited += w.Metric("weir_cluster_count_waits_total")
	}
	harness.Record(t, "Exhausting a quota", "limit | offered | admitted | waited for other gateways | as a share of the limit",
		limit, got.offered, got.admitted, waited, fmt.Sprintf("%.2f %%", 100*waited/float64(limit)))
	if got.admitted != limit || harness.InFull && waited >= float64(limit)/100 {
		t.Errorf("%d of %d admitted, and %.0f waited", got.admitted, limit, waited)
	}
}

func TestFleetWithManyKeys(t *testing.T) {
	need.Long(t)
	if !harness.InFull {
		need.Target(t, "soak-fleet")
	}
	const keys, idle = 100_000, 60 * time.Second
	f := startQuotaFleet(t, 1000)
	for _, w := range f.Nodes {
		f.spendOnEach(w, keys)
	}
	time.Sleep(countsRest)
	before := f.View(0).Sent.Wire
	time.Sleep(idle)
	perSecond := float64(f.View(0).Sent.Wire-before) / idle.Seconds()
	memory, file := f.size()

	began := time.Now()
	w := f.add()
	ready := time.Since(began)
	for key := 0; key < keys; key += keys / 100 {
		f.expectSpent(w, key, 3)
	}
	harness.Record(t, "A quota with many keys", "keys | time until a new gateway is ready | kB/s sent per idle gateway | memory | quota.db",
		keys, ready.Round(10*time.Millisecond), harness.KB(perSecond), megabytes(memory), megabytes(file))
	if ready > 3*time.Second || perSecond >= 10_000 {
		t.Errorf("ready after %v; %.0f bytes a second while idle", ready, perSecond)
	}
}

func TestFleetOfReplacedGateways(t *testing.T) {
	need.Long(t)
	if !harness.InFull {
		need.Target(t, "soak-fleet")
	}
	const keys, replaced = 20_000, 100
	f := startQuotaFleet(t, 1000)
	for _, w := range f.Nodes {
		f.spendOnEach(w, keys)
	}
	time.Sleep(countsRest)
	memory, file := f.size()
	for range replaced {
		f.spendOnEach(f.add(), keys)
		f.Nodes[0].Stop()
		f.Nodes = f.Nodes[1:]
	}
	time.Sleep(countsRest)
	for key := 0; key < keys; key += keys / 100 {
		f.expectSpent(f.Nodes[key%3], key, 3+replaced)
	}
	memoryAfter, fileAfter := f.size()
	const table, columns = "A quota after 100 gateway replacements", "maximum of three gateways | at the start | at the end | ratio"
	harness.Record(t, table, columns, "memory", megabytes(memory), megabytes(memoryAfter), fmt.Sprintf("%.2f", memoryAfter/memory))
	harness.Record(t, table, columns, "quota.db", megabytes(file), megabytes(fileAfter), fmt.Sprintf("%.2f", fileAfter/file))
	if memoryAfter > 1.5*memory || fileAfter > 1.5*file {
		t.Errorf("memory has grown %.2f times, and the file %.2f times", memoryAfter/memory, fileAfter/file)
	}
}
