package overload

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

// permitSettings configure gateways in front of one database.
type permitSettings struct {
	algorithm   string // the default is fixed
	scope       string // left out if empty
	size        int    // connections.max
	connections string // more keys of connections
	queue       string // more keys of the queue
	sheds       bool
	idlePools   int // further pools, which get no requests
}

func (p permitSettings) config(db *database) string {
	var b strings.Builder
	b.WriteString(fixtures.PermitsConfig + "pools:\n")
	fmt.Fprintf(&b, "  - {name: db, endpoints: [{address: %q}], connections: {max: %d, %s}}\n", db.Addr, p.size, p.connections)
	for i := range p.idlePools {
		fmt.Fprintf(&b, "  - {name: idle-%d, endpoints: [{address: %q}]}\n", i, db.Addr)
	}
	concurrency := "algorithm: " + cmp.Or(p.algorithm, "fixed")
	if p.scope != "" {
		concurrency += ", scope: " + p.scope
	}
	b.WriteString("backpressure:\n  signals: {cpu: \"off\", memory: \"off\"}\n")
	fmt.Fprintf(&b, "  concurrency: {%s}\n  queue: {by: tenant, %s}\n", concurrency, p.queue)
	if p.sheds {
		b.WriteString("  load_shedding: {}\n")
	}
	return b.String()
}

// startSharing starts n gateways in front of db. With scope cluster, it returns when they all share the permits.
// Gateway 0 is their coordinator.
func startSharing(t *testing.T, nw *harness.Network, n int, db *database, p permitSettings) *harness.Fleet {
	t.Helper()
	f := harness.StartFleetOf(t, nw, p.config(db), slices.Repeat([]string{harness.Bin}, n)...)
	if p.scope == "cluster" {
		f.AwaitShared()
	}
	return f
}

// awaitProblem waits until the status of the first pool has a sentence with all the parts.
func awaitProblem(w *harness.Weir, parts ...string) {
	w.T.Helper()
	harness.Eventually(w.T, 15*time.Second, fmt.Sprintf("the status says %q", parts), func() bool {
		return slices.ContainsFunc(w.Queues()[0].Fleet.Problems, func(problem string) bool {
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(problem, part) })
		})
	})
}

func entrances(f *harness.Fleet) (all []entrance) {
	for _, w := range f.Nodes {
		all = append(all, entrance{addr: w.Addr("web"), in: w.In})
	}
	return all
}

// bytesSent returns how much the gateways have sent each other, as weir_cluster_bytes_total counts it.
func bytesSent(f *harness.Fleet) (n int) {
	for i := range f.Nodes {
		n += f.View(i).Sent.Wire
	}
	return n
}

// reloadAll gives each gateway a new configuration, one after the other.
func reloadAll(gateways []*harness.Weir, config string) {
	for _, w := range gateways {
		w.WriteConfig(config)
		if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
			w.T.Errorf("reload: %d %s", status, body)
		}
	}
}

// fewWorkers is the size of the database in the short tests. It serves 60 requests a second.
const fewWorkers = 6

// recovery is how long a failed gateway may cost its permits.
const recovery = 3 * time.Second

// floodAt returns a crowd that offers each gateway twice what db can do. The tenants are named by the gateways' indexes.
// Its clients don't leave, because the database would go on working for them without a permit.
func floodAt(db *database, gateways ...entrance) *crowd {
	c := &crowd{patience: 20 * time.Second}
	for i, to := range gateways {
		c.asks = append(c.asks, db.queriesOf(fmt.Sprint(i), 2, usualWork, to))
	}
	return c
}

// expectPeak expects that the most requests that db had at once, from a to b of c's run, is want.
// So permits are neither exceeded nor lost.
func (r *trial) expectPeak(db *database, c *crowd, a, b time.Duration, want int, when string) {
	got := db.peak(c.begin.Add(a), c.begin.Add(b))
	r.expect(got == want, "%s: the database had up to %d requests at once, want %d", when, got, want)
}

// expectServed expects that each tenant got responses from a to b, and no errors other than refusals for overload.
func (r *trial) expectServed(c *crowd, a, b time.Duration, tenants ...string) {
	for _, tenant := range tenants {
		o := c.sent(a, b, tenant)
		r.expect(o.ok > 0 && o.odd() == 0, "from %v to %v, tenant %s had %d served, and %s", a, b, tenant, o.ok, o.seen())
	}
}

// TestPermitsFixedSize floods all gateways. The database gets exactly its number of requests, and each gateway has its turn.
func TestPermitsFixedSize(t *testing.T) {
	t.Parallel()
	for _, x := range []struct {
		name           string
		gateways, size int
	}{{"three gateways", 3, fewWorkers}, {"fewer permits than gateways", 5, 2}} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			steadily(t, func(r *trial) {
				const long = 3 * time.Second
				db := newDatabase(t, nil, x.size)
				f := startSharing(t, nil, x.gateways, db, permitSettings{scope: "cluster", size: x.size})
				c := floodAt(db, entrances(f)...)
				r.load(c, long)
				r.expectPeak(db, c, 0, long, x.size, "under load")
				r.expectServed(c, 0, long, numbered("", x.gateways)...)
				for i, w := range f.Nodes {
					v := w.Queues()[0].Fleet
					r.expect(v.Limit == x.size && v.Coordinator == "node-0", "node %d shows %+v", i, v)
				}
				f.StopAtOnce()
			})
		})
	}
}

// TestPermitsFollowTheDemand floods one gateway, and then another. Each gets all the permits, also if the pool has no queue.
func TestPermitsFollowTheDemand(t *testing.T) {
	t.Parallel()
	for name, connections := range map[string]string{"with a queue": "queue_timeout: 500ms", "without a queue": "queue: 0"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steadily(t, func(r *trial) {
				const long = 2 * time.Second
				db := newDatabase(t, nil, fewWorkers)
				f := startSharing(t, nil, 3, db, permitSettings{scope: "cluster", size: fewWorkers, connections: connections})
				for i, to := range entrances(f)[1:] {
					c := floodAt(db, to)
					r.load(c, long)
					r.expectPeak(db, c, 0, long, fewWorkers, fmt.Sprint("with a flood at node ", i+1))
					r.expectServed(c, 0, long, "0")
					o := c.sent(0, long)
					waited := o.kinds["503 queue_timeout"] > 0
					r.expect(waited == (name == "with a queue"), "the refusals at node %d are %s", i+1, o.seen())
				}
				f.StopAtOnce()
			})
		})
	}
}

// TestPermitsOfASidecar has a pool leave the fleet's scope. It has its size at each gateway, while another pool is shared.
func TestPermitsOfASidecar(t *testing.T) {
	t.Parallel()
	steadily(t, func(r *trial) {
		const long = time.Second
		db := newDatabase(t, nil, fewWorkers)
		f := startSharing(t, nil, 3, db, permitSettings{scope: "cluster", size: 2, connections: "scope: local", idlePools: 1})
		c := floodAt(db, entrances(f)...)
		r.load(c, long)
		r.expectPeak(db, c, 0, long, 3*2, "under load")
		queues := f.Nodes[1].Queues()
		r.expect(queues[0].Scope == "local" && queues[1].Scope == "cluster", "the status has %+v", queues)
		f.StopAtOnce()
	})
}

// TestPermitsReload changes the scope and the size under load. Each change holds soon, and no request fails.
func TestPermitsReload(t *testing.T) {
	t.Parallel()
	// A step has time for a slow reload, and is measured from when the gateways have settled after it.
	const hold, settle = 4 * time.Second, 1200 * time.Millisecond
	steps := []struct {
		permitSettings
		peak int
	}{
		{permitSettings{scope: "local", size: 3}, 9},
		{permitSettings{scope: "cluster", size: 3}, 3},
		{permitSettings{scope: "cluster", size: 8}, 8},
		{permitSettings{scope: "cluster", size: 2}, 2},
		{permitSettings{scope: "local", size: 2}, 6},
	}
	steadily(t, func(r *trial) {
		db := newDatabase(t, nil, fewWorkers)
		f := startSharing(t, nil, 3, db, steps[0].permitSettings)
		c := floodAt(db, entrances(f)...)
		reloaded := make([]time.Duration, len(steps)) // when each step became active on all gateways
		for i := 1; i < len(steps); i++ {
			c.events = append(c.events, event{hold * time.Duration(i), func() {
				reloadAll(f.Nodes, steps[i].config(db))
				reloaded[i] = time.Since(c.begin)
			}})
		}
		long := hold * time.Duration(len(steps))
		r.load(c, long)
		for i, s := range steps {
			end := hold * time.Duration(i+1)
			r.expectPeak(db, c, reloaded[i]+settle, end, s.peak, fmt.Sprintf("with scope %s and size %d", s.scope, s.size))
		}
		r.expectServed(c, 0, long, "0", "1", "2")
		f.StopAtOnce()
	})
}

// TestPermitsCoordinatorFails kills or pauses the coordinator under load. The others go on serving, and soon have all
// the permits. When a paused coordinator comes back, the fleet keeps its size again.
func TestPermitsCoordinatorFails(t *testing.T) {
	t.Parallel()
	const (
		fails   = time.Second
		returns = fails + recovery + time.Second
	)
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "paused": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steadily(t, func(r *trial) {
				db := newDatabase(t, nil, fewWorkers)
				f := startSharing(t, nil, 3, db, permitSettings{scope: "cluster", size: fewWorkers})
				first := f.Nodes[0]
				c := floodAt(db, entrances(f)...)
				c.asks[0] = endingAt(fails, c.asks[0])
				c.events = []event{{fails, func() { first.Signal(signal) }}}
				long := returns
				if signal == syscall.SIGSTOP {
					c.events = append(c.events, event{returns, func() { first.Signal(syscall.SIGCONT) }})
					long += recovery + time.Second
				}
				r.load(c, long)
				r.expectPeak(db, c, 0, returns, fewWorkers, "until the coordinator returns")
				r.expectPeak(db, c, fails+recovery, returns, fewWorkers, "without the coordinator")
				r.expect(c.goodput(fails+5*usualWork, fails+2*time.Second) > 0, "nothing was served after the failure")
				r.expectServed(c, fails, long, "1", "2")
				if signal == syscall.SIGSTOP {
					r.expectPeak(db, c, returns+recovery, long, fewWorkers, "after the coordinator's return")
					f.AwaitShared()
				} else {
					first.Kill()
					f.Nodes = f.Nodes[1:]
					coordinator := f.Nodes[1].Queues()[0].Fleet.Coordinator
					r.expect(coordinator == "node-1", "the coordinator is %q", coordinator)
				}
				f.StopAtOnce()
			})
		})
	}
}

// TestPermitsSplit cuts one gateway off from the others, but not from the database. Each side then has the whole size,
// and says so. When they meet again, they have it together.
func TestPermitsSplit(t *testing.T) {
	t.Parallel()
	steadily(t, func(r *trial) {
		const long = recovery + time.Second
		nw := harness.NewNetwork(t, 4)
		db := newDatabase(t, nw.Spaces[3], 2*fewWorkers)
		f := startSharing(t, nw, 3, db, permitSettings{scope: "cluster", size: fewWorkers})
		cut := func(loss float64) {
			nw.Rule(2, 0, harness.Rule{Loss: loss})
			nw.Rule(2, 1, harness.Rule{Loss: loss})
		}

		// Each gateway is offered twice its permits. The peaks count until the last response, because the load may run late.
		permitted := &database{workers: fewWorkers}
		c := floodAt(permitted, entrances(f)[1:]...)
		c.events = []event{{500 * time.Millisecond, func() { cut(1) }}}
		r.load(c, 500*time.Millisecond+long)
		r.expectPeak(db, c, 0, time.Since(c.begin), 2*fewWorkers, "in the split")
		r.expectServed(c, recovery, long, "0", "1")
		awaitProblem(f.Nodes[1], "node-2 ", "does not share the concurrency limit")
		awaitProblem(f.Nodes[2], "node-0 ", "does not share the concurrency limit")

		cut(0)
		f.AwaitShared()

		// Gateway 2 still gossips that the coordinator is dead. Gateway 1 may reconnect because of that, and its permits are
		// then reserved for a while. So the load goes on until all permits are in use. They must never be exceeded.
		for healed := time.Now(); ; {
			c = floodAt(permitted, entrances(f)[1:]...)
			r.load(c, time.Second)
			if db.peak(healed, time.Now()) >= fewWorkers || time.Since(healed) >= recovery {
				break
			}
		}
		r.expectPeak(db, c, 0, time.Since(c.begin), fewWorkers, "after the split")
		f.StopAtOnce()
	})
}

// TestPermitsIdlePools checks that a thousand idle pools cause no more traffic between the gateways than one.
func TestPermitsIdlePools(t *testing.T) {
	// It runs alone, because starting 3,000 pools would starve the other tests.
	gateways, seconds := either(3, 5), either(4, 15)
	db := newDatabase(t, nil, fewWorkers)
	pools := []int{1, 1000}
	var fleets []*harness.Fleet
	for _, n := range pools {
		p := permitSettings{algorithm: "gradient", scope: "cluster", size: fewWorkers, idlePools: n - 1}
		fleets = append(fleets, startSharing(t, nil, gateways, db, p))
	}
	time.Sleep(either(0, 2*time.Second)) // the report leaves out the end of the start

	// Other parts of a cluster send in bursts, so the quietest seconds are compared.
	quietest := []float64{math.Inf(1), math.Inf(1)}
	means := make([]float64, len(fleets))
	var wg sync.WaitGroup
	for i, f := range fleets {
		wg.Go(func() {
			first, begin := bytesSent(f), time.Now()
			last, then := first, begin
			for range seconds {
				time.Sleep(time.Second)
				sent, now := bytesSent(f), time.Now()
				quietest[i] = min(quietest[i], float64(sent-last)/now.Sub(then).Seconds())
				last, then = sent, now
			}
			means[i] = float64(last-first) / then.Sub(begin).Seconds()
		})
	}
	wg.Wait()
	for i, n := range pools {
		fleets[i].StopAtOnce()
		harness.Record(t, "Traffic between idle gateways", "pools | mean | quietest second", n, harness.KB(means[i])+" kB/s", harness.KB(quietest[i])+" kB/s")
	}
	// Two bytes a second for each pool and gateway would exceed this margin.
	if margin := float64(gateways) * 1500; quietest[0] == 0 || quietest[1] > quietest[0]+margin {
		t.Errorf("the gateways send %.0f B/s with one pool, and %.0f B/s with a thousand", quietest[0], quietest[1])
	}
}

// TestAdaptiveSettingsMatchTheLastRelease checks that neither version, as coordinator, reports the same file as different.
func TestAdaptiveSettingsMatchTheLastRelease(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	const config = fixtures.PermitsConfig + `
pools: [{name: db, endpoints: [{address: "127.0.0.1:1"}], connections: {max: 5000}}]
backpressure: {concurrency: {algorithm: gradient, min: 8, scope: cluster}}
`
	for _, binaries := range [][]string{{released, harness.Bin}, {harness.Bin, released}} {
		f := harness.StartFleetOf(t, nil, config, binaries...)
		f.AwaitShared()
		f.StopAtOnce()
	}
}
