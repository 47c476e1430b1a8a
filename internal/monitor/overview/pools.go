package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
)

// This file finds what is wrong with the pools, and with the gateway's own load.

const (
	slowQueueMS = 50
	fullFor     = 3 * time.Second // until a pool that only queues briefly is worth a look
)

// held returns since when a condition of a pool has held at a gateway, or the zero time.
func (f *facts) held(node string, kind *finding.Kind, pool string) (since time.Time) {
	for _, c := range f.health[node].Conditions {
		if c.Kind == kind.Name && c.Labels["pool"] == pool {
			since = earlier(since, c.Since)
		}
	}
	return since
}

// peersWith returns the other gateways at which a condition of a pool has held for at least long.
func (f *facts) peersWith(kind *finding.Kind, pool string, long time.Duration) (nodes []string) {
	for node := range f.health {
		if since := f.held(node, kind, pool); node != f.node && !since.IsZero() && max(0, f.now.Sub(since)) >= long {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// judgePool adds the worst that can be said about a pool.
func (f *facts) judgePool(p busyPool) {
	absent, queue := f.absences(p), f.crowding(p)
	full := f.held(f.node, finding.PoolFull, p.Name)
	downAt := f.peersWith(finding.PoolDown, p.Name, 0)
	openAt := f.peersWith(finding.BreakerOpen, p.Name, 0)
	waiting := printable.Clause(queue.waiting, "request is waiting", "requests are waiting")

	labels := finding.Labels{"pool": p.Name}
	if waiting != "" {
		labels["waiting"] = ": " + waiting
	}
	add := func(kind *finding.Kind, since time.Time, why ...string) *entry {
		e := f.add(kind, labels, since, why...)
		e.related = f.calleesOf(p.Name)
		return e
	}
	addAt := func(gateways []string, kind *finding.Kind, why string) {
		labels["gateways"] = strings.Join(gateways, ", ")
		add(kind, f.held(gateways[0], kind, p.Name), f.node+" "+why)
	}

	// If lost endpoints have filled the pool, they lead, and no tenant is blamed.
	addFull := func(kind *finding.Kind, why string) *entry {
		if !f.lossFills(p, absent, full) {
			return add(kind, full, why, queue.flooder, absent.String())
		}
		f.addLoss(p, absent)
		return add(kind, full, why, absent.String())
	}

	sheds := queue.shedding.total() > 0
	shedsByLoad := sheds && mayShed(p.Queue.Shed)
	overflows := queue.overflow > 0 && !full.IsZero()
	slowQueue := queue.waiting > 0 && queue.delayMS > slowQueueMS
	refusals := ", and the pool is shedding " + queue.shedding.String()
	if !sheds { // A fallback or the cache serves them.
		refusals = ", and its queue is turning away " + number(queue.overflow) + " requests per second"
	}
	switch {
	case p.Down:
		add(finding.PoolDown, absent.since, cmp.Or(absent.reason, p.LookupProblem()))
	case absent.drained == len(p.Endpoints):
		add(finding.PoolDrained, absent.since, "No endpoints are accepting new requests")
	case shedsByLoad && p.Queue.Utilization > 0:
		reported := "The endpoints report a utilization of " + number(100*p.Queue.Utilization) + "%"
		addFull(finding.EndpointsOverloaded, reported+refusals)
	case shedsByLoad, overflows:
		addFull(finding.PoolFull, queue.size+refusals).Level = Serious
	case p.Panic:
		add(finding.PoolInPanic, absent.since, absent.String())
	case len(downAt) > 0:
		addAt(downAt, finding.PoolDownElsewhere, "has seen no such failures")
	case absent.out > 0 && (len(absent.gateways) == 0 || len(openAt) == 0):
		f.addLoss(p, absent, waiting)
	case slowQueue && queue.testing:
		add(finding.PoolMayBeFull, full, "Requests are waiting while weir tests a concurrency limit")
	case slowQueue, !full.IsZero() && f.now.Sub(full) >= fullFor: // Waiting becomes a problem once clients are refused or give up.
		addFull(finding.PoolFull, queue.size)
	case len(queue.fullAt) > 0:
		addAt(queue.fullAt, finding.PoolFullElsewhere, "still has capacity")
	case absent.recovering > 0:
		trials := printable.Clause(absent.recovering, "endpoint is", "endpoints are") + " accepting trial requests"
		add(finding.BreakerOpen, absent.since, trials, "Full traffic resumes after enough requests succeed")
	case len(openAt) > 0:
		addAt(openAt, finding.BreakerOpenElsewhere, "has no open breakers for this pool")
	}
}

// calleesOf returns the pools at which a pool's own calls wait, as related labels.
func (f *facts) calleesOf(pool string) map[string][]string {
	var called []string
	for _, p := range f.pools {
		if p.Name == pool {
			called = append(called, p.WaitsFor)
		}
	}
	for _, other := range f.others {
		called = append(called, other.Pools[pool].WaitsFor)
	}
	return map[string][]string{finding.CalledPool: called}
}

// judgeLoad adds this gateway, if its own load is too high.
func (f *facts) judgeLoad() {
	own := shedding{}
	for _, p := range f.pools {
		own.add(p.shedding)
	}
	sheds := mayShed(f.load.Shed) && own.total() > 0
	isFull := f.load.Level >= 1 && f.load.Pool == ""
	if !sheds && !isFull {
		return
	}
	labels, why := finding.Labels{"peer": f.node}, ""
	if f.load.Worst != "" {
		labels["signal"] = ": " + f.load.Worst
	}
	if sheds {
		why = "This gateway is shedding " + own.String()
	}
	f.add(finding.GatewayOverloaded, labels, time.Time{}, why)
}
