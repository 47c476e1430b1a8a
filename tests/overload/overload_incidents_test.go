package overload

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// onset is when an incident begins, after a time of ordinary traffic.
const onset = 5 * time.Second

// incident is something that happens to a pool of gunicorn servers. tests/bench describes each one in the report.
type incident struct {
	name         string
	servers      int
	size         int           // Each server works on this many requests at once.
	threaded     bool          // The servers have threads instead of sync workers.
	queueTimeout time.Duration // Zero means weir's default.
	asks         []ask         // Only the requests of "users" are measured.
	events       func(first *servers.Gunicorn) []event
	from, to     time.Duration // The requests sent in this span are measured. The load ends with it.
	recovers     bool          // The report also shows how soon after from the requests are served again.
}

var incidents = []incident{
	brokenServer("One of two servers answers 500 at once", servers.Failing),
	brokenServer("One of two servers hangs", servers.Hung),
	{
		name:     "A healthy server takes 2 s",
		servers:  1,
		size:     100,
		threaded: true,
		asks:     []ask{{who: "users", fields: sleepFor(2), rate: constantly(30), patience: 10 * time.Second}},
		to:       30 * time.Second,
	},
	{
		name:    "A server was slow for 10 s, and clients retry",
		servers: 1,
		size:    8,
		asks:    []ask{{who: "users", fields: sleepFor(0.4), rate: constantly(14), retries: 2}},
		events: func(first *servers.Gunicorn) []event {
			return []event{
				{onset, func() { first.SetFault(servers.Slow) }},
				{onset + 10*time.Second, func() { first.SetFault(servers.Healthy) }},
			}
		},
		from:     onset + 10*time.Second,
		to:       onset + 70*time.Second,
		recovers: true,
	},
	{
		name:         "One of three servers is down, and 12 requests may queue",
		servers:      3,
		size:         2,
		queueTimeout: 20 * time.Second,
		asks:         []ask{{who: "users", fields: sleepFor(0.5), rate: burstAt(onset), count: 12, patience: 25 * time.Second}},
		events:       func(first *servers.Gunicorn) []event { return []event{{0, first.Kill}} },
		from:         onset,
		to:           onset + time.Second,
	},
	{
		name:     "Thirty long polls wait at an idle server",
		servers:  1,
		size:     100,
		threaded: true,
		asks: []ask{
			{who: "users", fields: sleepFor(0.05), rate: constantly(10)},
			// The polls retry, because a gateway that refused some would have an easier task.
			{who: "polls", fields: sleepFor(25), rate: burstAt(onset), count: 30, patience: 30 * time.Second, retries: 40},
		},
		from: onset,
		to:   onset + 25*time.Second,
	},
}

// brokenServer is an incident in which one of two servers gets a lasting fault. The other has room for all requests.
func brokenServer(name string, fault servers.Fault) incident {
	return incident{
		name:    name,
		servers: 2,
		size:    8,
		asks:    []ask{{who: "users", fields: sleepFor(0.1), rate: constantly(30)}},
		events: func(first *servers.Gunicorn) []event {
			return []event{{onset, func() { first.SetFault(fault) }}}
		},
		from: onset,
		to:   onset + 30*time.Second,
	}
}

// sleepFor returns the header fields of a request that takes gunicorn this many seconds.
func sleepFor(seconds float64) []string { return []string{fmt.Sprint("X-Work: ", seconds)} }

// burstAt is the rate of an ask whose count of requests all arrive within a few milliseconds of begin.
func burstAt(begin time.Duration) func(time.Duration) float64 {
	return func(at time.Duration) float64 {
		if at < begin {
			return 0
		}
		return 10_000
	}
}

// incidentGateway is a column of the table: weir with some settings, or HAProxy.
type incidentGateway struct {
	name         string
	backpressure string
	tuned        bool // weir knows the servers' size, and checks their health.
	haproxy      bool
}

var incidentGateways = []incidentGateway{
	{name: "weir, defaults"},
	{name: "weir, gradient", backpressure: "backpressure: {concurrency: {algorithm: gradient}, load_shedding: {}}"},
	{name: "weir, tuned", tuned: true},
	{name: "HAProxy, tuned", haproxy: true},
}

const incidentWeirConfig = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools:
  - name: app
    endpoints: [@endpoints]
    connections: {@connections}
    health: {@health}
routes: [{name: all, pool: app}]
@backpressure
`

// incidentHAProxyConfig has the health checks of the tuned weir, and retries what weir retries by default.
const incidentHAProxyConfig = `
global
  maxconn 4000
defaults
  mode http
  option abortonclose
  option redispatch 1
  retry-on conn-failure empty-response 503
  timeout connect 1s
  timeout client 2m
  timeout server 30s
  timeout check 5s
listen app
  bind %s
  balance leastconn
  timeout queue %dms
  option httpchk GET /
  default-server maxconn %d check inter 1s fall 2 observe layer7 error-limit 5 on-error mark-down
`

// start runs the gateway in front of a pool, and returns its address.
func (g incidentGateway) start(t *testing.T, x incident, pool []*servers.Gunicorn) (addr string, stop func()) {
	if g.haproxy {
		addr = harness.FreeAddr(t)
		config := fmt.Sprintf(incidentHAProxyConfig, addr, cmp.Or(x.queueTimeout, maxWait).Milliseconds(), x.size)
		for i, s := range pool {
			config += fmt.Sprintf("  server gunicorn%d %s\n", i, s.Addr)
		}
		return addr, harness.StartHAProxy(t, addr, config)
	}
	var endpoints, connections []string
	for _, s := range pool {
		endpoints = append(endpoints, fmt.Sprintf("{address: %q}", s.Addr))
	}
	if x.queueTimeout > 0 {
		connections = append(connections, fmt.Sprint("queue_timeout: ", x.queueTimeout))
	}
	health := ""
	if g.tuned {
		connections = append(connections, fmt.Sprint("max: ", x.size), "on_disconnect: finish")
		health = "active: {path: /, interval: 1s, timeout: 5s, fall: 2}"
	}
	w := harness.Start(t, incidentWeirConfig, map[string]string{
		"endpoints":    strings.Join(endpoints, ", "),
		"connections":  strings.Join(connections, ", "),
		"health":       health,
		"backpressure": g.backpressure,
	})
	return w.Addr("web"), w.Kill // A graceful shutdown would wait for the hung server.
}

// incidentRun is one cell of the table: a gateway with its own servers and clients.
type incidentRun struct {
	crowd
	stop func()
}

func (x incident) prepare(t *testing.T, g incidentGateway) *incidentRun {
	var pool []*servers.Gunicorn
	for range x.servers {
		pool = append(pool, servers.StartGunicorn(t, x.size, x.threaded))
	}
	addr, stopGateway := g.start(t, x, pool)
	run := &incidentRun{crowd: crowd{addr: addr, patience: clientPatience, asks: x.asks}}
	if x.events != nil {
		run.events = x.events(pool[0])
	}
	run.stop = func() {
		stopGateway()
		for _, s := range pool {
			s.Kill()
		}
	}
	return run
}

// recovery returns how long after x.from it took until every five seconds had 90 % of their requests served.
func (x incident) recovery(c *crowd) string {
	const window = 5 * time.Second
	recovered := fmt.Sprintf("not in %.0f s", (x.to - x.from).Seconds())
	for at := x.to - window; at >= x.from && c.sent(at, at+window, "users").served() >= 0.9; at -= time.Second {
		recovered = fmt.Sprintf("%.0f s", (at - x.from).Seconds())
	}
	return recovered
}

// TestLongIncidents measures each incident with all gateways at the same time, for the report. It judges no gateway.
func TestLongIncidents(t *testing.T) {
	need.Long(t)
	if !overloadInFull {
		need.Target(t, "bench-overload")
	}
	for _, x := range incidents {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			steadily(t, x.measure)
		})
	}
}

func (x incident) measure(r *trial) {
	var runs []*incidentRun
	for _, g := range incidentGateways {
		runs = append(runs, x.prepare(r.t, g))
	}
	var wg sync.WaitGroup
	for _, c := range runs {
		wg.Go(func() { c.run(x.to) })
	}
	wg.Wait()
	for _, c := range runs {
		c.stop()
	}
	r.incidentRows(x, runs)
	r.expect(r.busy == "", "the incident was not measured reliably")
}

// incidentRows records the results of an incident. runs are in the order of incidentGateways.
func (r *trial) incidentRows(x incident, runs []*incidentRun) {
	columns := "incident"
	served := []any{x.name}
	recovery := []any{"… time until it has recovered"}
	for i, c := range runs {
		gateway := incidentGateways[i].name
		users := c.sent(x.from, x.to, "users")
		r.t.Logf("%s; %s: %d of %d served; %s", x.name, gateway, users.ok, users.sent, users.seen())
		r.checkLag(&c.crowd)
		columns += " | " + gateway
		served = append(served, share(users.served()))
		if x.recovers {
			recovery = append(recovery, x.recovery(&c.crowd))
		}
	}
	r.row("Incidents", columns, served...)
	if x.recovers {
		r.row("Incidents", columns, recovery...)
	}
}
