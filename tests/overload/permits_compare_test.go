package overload

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// These tests put gateways in front of an overloaded database. A short run has five weirs that share their permits.
// A full run, as `make bench-overload` makes it, has all the setups at the same time, each with a database of its own.

// These give a capacity of 200 requests a second.
const (
	databaseWorkers = 20
	usualWork       = 100 * time.Millisecond
)

// setup is one way to protect a database. The chart of the report finds its lines by these names.
type setup struct {
	name      string
	gateways  int
	algorithm string // of weir; empty for HAProxy
	scope     string
}

var setups = []setup{
	{name: "1 weir, gradient", gateways: 1, algorithm: "gradient", scope: "cluster"},
	{name: "5 weirs, gradient", gateways: 5, algorithm: "gradient", scope: "cluster"},
	{name: "5 weirs, gradient, scope local", gateways: 5, algorithm: "gradient", scope: "local"},
	{name: "5 weirs, fixed", gateways: 5, algorithm: "fixed", scope: "cluster"},
	{name: "5 HAProxies", gateways: 5},
}

// comparison is the traffic and the settings that all setups get.
type comparison struct {
	algorithm string   // the setups with scope cluster and this algorithm are judged
	queue     string   // more keys of weir's queue
	sheds     bool     // weir has load shedding
	backends  []string // HAProxy divides its maxconn among these tenants
	patience  time.Duration
	long      time.Duration
	traffic   func(c *contender) // adds asks and events
}

// contender is a setup that runs.
type contender struct {
	setup
	crowd
	judged bool
	db     *database
	all    []entrance // always five; a single gateway is all of them
	stop   func()
}

// compare loads all setups at the same time, and returns them after they have stopped.
func (r *trial) compare(x comparison) (contenders []*contender) {
	for _, s := range setups {
		judged := s.scope == "cluster" && s.algorithm == x.algorithm
		if !overloadInFull && (!judged || s.gateways == 1) {
			continue
		}
		c := &contender{setup: s, judged: judged, db: newDatabase(r.t, nil, databaseWorkers)}
		if s.algorithm == "" {
			c.startHAProxies(r.t, x)
		} else {
			c.startWeirs(r.t, x)
		}
		c.all = slices.Repeat(c.all, 5/s.gateways)
		c.patience = x.patience
		x.traffic(c)
		contenders = append(contenders, c)
	}
	var wg sync.WaitGroup
	for _, c := range contenders {
		wg.Go(func() { c.run(x.long) })
	}
	wg.Wait()
	for _, c := range contenders {
		r.checkLag(&c.crowd)
		c.db.dropQueries()
		c.stop()
	}
	return contenders
}

func (c *contender) startWeirs(t *testing.T, x comparison) {
	p := permitSettings{algorithm: c.algorithm, scope: c.scope, size: 1024, queue: x.queue, sheds: x.sheds}
	if c.algorithm == "fixed" {
		p.size = databaseWorkers
	}
	f := startSharing(t, nil, c.gateways, c.db, p)
	c.all = entrances(f)
	c.stop = f.StopAtOnce
}

// haproxyConfig has the priorities and the longest wait that weir has. It drops the requests of clients that have left.
const haproxyConfig = `
global
  maxconn 4000
defaults
  mode http
  option abortonclose
  http-reuse always
  timeout connect 5s
  timeout client 30s
  timeout server 30s
  timeout queue 500ms
frontend web
  bind %s
  http-request set-priority-class int(-1) if { req.hdr(x-priority) -m str critical }
  http-request set-priority-class int(1) if { req.hdr(x-priority) -m str low }
  use_backend %%[req.hdr(x-tenant)]
  default_backend %s
`

// startHAProxies divides the database's workers evenly among the proxies and their backends.
func (c *contender) startHAProxies(t *testing.T, x comparison) {
	backends := x.backends
	if backends == nil {
		backends = []string{"everybody"}
	}
	maxconn := databaseWorkers / c.gateways / len(backends)
	var stops []func()
	for range c.gateways {
		addr := harness.FreeAddr(t)
		config := fmt.Sprintf(haproxyConfig, addr, backends[0])
		for _, name := range backends {
			config += fmt.Sprintf("backend %s\n  server database %s maxconn %d\n", name, c.db.Addr, maxconn)
		}
		stops = append(stops, harness.StartHAProxy(t, addr, config))
		c.all = append(c.all, entrance{addr: addr})
	}
	c.stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// useful returns the work of the timely responses that some tenants got from a to b, as a share of the capacity.
func (c *contender) useful(a, b, work time.Duration, tenants ...string) float64 {
	return c.goodput(a, b, tenants...) * work.Seconds() / databaseWorkers
}

// withPriority returns a, whose requests have a priority.
func withPriority(a ask, priority string) ask {
	a.fields = append(a.fields, "X-Priority: "+priority)
	return a
}

// TestLongPermitsGoodput offers the database more and more. The fleet finds its size, and keeps it working.
func TestLongPermitsGoodput(t *testing.T) {
	need.Long(t)
	t.Run("even", func(t *testing.T) { goodputBySteps(t, "Goodput with even traffic", 1) })
	if overloadInFull {
		t.Run("uneven", func(t *testing.T) { goodputBySteps(t, "Goodput with uneven traffic", 16) })
	}
}

// goodputBySteps sends the last gateway weight times as many requests as each of the others.
func goodputBySteps(t *testing.T, table string, weight int) {
	steps := either([]float64{3}, []float64{0.5, 1, 2, 3})
	const hold, settle = 16 * time.Second, 8 * time.Second
	work := either(usualWork, 2*usualWork) // With all setups at once, the usual rate would exhaust two cores.
	columns := "offered, × the capacity"
	for _, step := range steps {
		columns += fmt.Sprint(" | ", step)
	}
	steadily(t, func(r *trial) {
		x := comparison{algorithm: "gradient", patience: clientPatience, long: hold * time.Duration(len(steps))}
		x.traffic = func(c *contender) {
			to := slices.Concat(c.all[:4], slices.Repeat(c.all[4:], weight))
			a := c.db.queriesOf("flood", 1, work, to...)
			capacity := a.rate(0)
			a.rate = func(at time.Duration) float64 { return capacity * steps[min(int(at/hold), len(steps)-1)] }
			c.asks = []ask{a}
		}
		for _, c := range r.compare(x) {
			cells := []any{c.name}
			for i, step := range steps {
				begin := hold * time.Duration(i)
				good := c.useful(begin+settle, begin+hold, work)
				cells = append(cells, share(good))
				r.expect(!c.judged || good >= 0.8*min(1, step), "%s, %g × the capacity: goodput is %s", c.name, step, share(good))
			}
			r.row(table, columns, cells...)
		}
	})
}

// measuredSpan returns when a comparison at a constant load is measured. Before that, an adaptive limit finds its size.
func measuredSpan() (from, to time.Duration) {
	return either(7*time.Second, 10*time.Second), either(15*time.Second, 25*time.Second)
}

// TestLongPermitsCritical sends critical requests to one gateway, while the other four are flooded and shed load.
func TestLongPermitsCritical(t *testing.T) {
	need.Long(t)
	from, to := measuredSpan()
	steadily(t, func(r *trial) {
		x := comparison{algorithm: "gradient", sheds: true, patience: clientPatience, long: to}
		x.traffic = func(c *contender) {
			c.asks = []ask{
				withPriority(c.db.queriesOf("flood", 3, usualWork, c.all[:4]...), "low"),
				withPriority(c.db.queriesOf("critical", 0.3, usualWork, c.all[4]), "critical"),
			}
		}
		for _, c := range r.compare(x) {
			critical := c.sent(from, to, "critical")
			good := c.useful(from, to, usualWork)
			r.row("Critical requests at a quiet gateway", "gateways | critical requests served | critical p50 | critical p99 | goodput",
				c.name, share(critical.served()), whole(critical.p50), whole(critical.p99), share(good))
			if c.judged {
				r.expect(critical.served() >= 0.99, "%s: the critical requests got %s", c.name, critical.seen())
				r.expect(c.sent(from, to, "flood").kinds["503 shed"] > 0, "%s: nothing was shed", c.name)
				r.expect(good >= 0.75, "%s: goodput is %s", c.name, share(good))
			}
		}
	})
}

// TestLongPermitsSpread has one tenant use all gateways and another tenant only one. They get equal shares.
func TestLongPermitsSpread(t *testing.T) {
	need.Long(t)
	from, to := measuredSpan()
	steadily(t, func(r *trial) {
		x := comparison{algorithm: "gradient", patience: clientPatience, long: to}
		x.traffic = func(c *contender) {
			c.asks = []ask{
				c.db.queriesOf("spread", 1.5, usualWork, c.all...),
				c.db.queriesOf("sticky", 1.5, usualWork, c.all[4]),
			}
		}
		for _, c := range r.compare(x) {
			spread := c.useful(from, to, usualWork, "spread")
			sticky := c.useful(from, to, usualWork, "sticky")
			good := spread + sticky
			r.row("A tenant that uses all gateways, and one that doesn't", "gateways | tenant using all gateways | tenant using one gateway | goodput",
				c.name, share(spread), share(sticky), share(good))
			if c.judged {
				r.expect(sticky >= 0.44*good && sticky <= 0.56*good, "%s: the tenants got %s and %s", c.name, share(spread), share(sticky))
				r.expect(good >= 0.8, "%s: goodput is %s", c.name, share(good))
			}
		}
	})
}

// TestLongPermitsSlowAndFast has one tenant's requests take ten times as long as the other's. With share: time, they
// get equal shares of the work. When the slow tenant stops, the fast one gets all of it.
func TestLongPermitsSlowAndFast(t *testing.T) {
	need.Long(t)
	const slowWork = 10 * usualWork
	from, to := 10*time.Second, either(19*time.Second, 25*time.Second) // The queue has its long wait until clients give up.
	alone := to + 2*time.Second
	end := alone + either(2*time.Second, 5*time.Second)
	steadily(t, func(r *trial) {
		x := comparison{algorithm: "fixed", queue: "share: time", backends: []string{"slow", "fast"}, patience: 3 * time.Second, long: end}
		x.traffic = func(c *contender) {
			c.asks = []ask{
				endingAt(to, c.db.queriesOf("slow", 3, slowWork, c.all...)),
				c.db.queriesOf("fast", 1.5, usualWork, c.all...),
			}
		}
		for _, c := range r.compare(x) {
			slow := c.useful(from, to, slowWork, "slow")
			fast := c.useful(from, to, usualWork, "fast")
			good := slow + fast
			later := c.useful(alone, end, usualWork, "fast")
			r.row("Slow and fast requests", "gateways | slow tenant | fast tenant | goodput | fast tenant, once it is alone",
				c.name, share(slow), share(fast), share(good), share(later))
			if c.judged {
				r.expect(fast >= 0.42*good && fast <= 0.58*good, "%s: the tenants got %s and %s", c.name, share(slow), share(fast))
				r.expect(min(good, later) >= 0.85, "%s: goodput is %s, and later %s", c.name, share(good), share(later))
			}
		}
	})
}

// endingAt returns a, which sends nothing from end on.
func endingAt(end time.Duration, a ask) ask {
	rate := a.rate
	a.rate = func(at time.Duration) float64 {
		if at >= end {
			return 0
		}
		return rate(at)
	}
	return a
}
