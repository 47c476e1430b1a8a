// Package gateway is the request pipeline, and compiles and installs the configuration that it runs on. Start with serve in
// pipeline.go: it is a request's whole way, and each step names the package that does the work.
//
// There is no middleware. Whatever a request takes (a charge, a seat, a lease) is written into its exchange, and one settle gives it
// back wherever the request ends: at a refusal, the last byte, the end of a tunnel, or a panic.
//
// [Gateway.Compile] turns a configuration into an immutable [Snapshot], and [Gateway.Install] stores one pointer. A request loads it
// once, so it never sees half of two configurations. Buckets, health and connections outlive a reload if their identity does.
package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/auth"
	"weir/gateway/cache/caching"
	"weir/gateway/client"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/relay/spool"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request/blocklist"
	"weir/gateway/request/servicecall"
	"weir/gateway/rls"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/backoff"
	"weir/internal/base/budget"
	"weir/internal/base/hugepage"
	"weir/internal/base/mono"
	"weir/internal/base/shortage"
	"weir/internal/customer"
	"weir/internal/net/conn"
	"weir/internal/net/h3"
	"weir/internal/telemetry"
	"weir/internal/telemetry/otlp"
	"weir/internal/telemetry/outcome"
	"weir/internal/telemetry/pathgroup"
	"weir/limiter"
	"weir/shaping/predict"
	"weir/tls"
)

// Options are fixed for a gateway's life.
type Options struct {
	Hub    *telemetry.Hub
	Log    *slog.Logger
	Secret [16]byte // keys the hash of dimension values; the same on all gateways of a fleet
	// HTTP01 answers ACME challenges on cleartext listeners. It may be nil.
	HTTP01 func(path, host string) (body []byte, ok bool)
	// OwnUsage answers routes with usage: true. Only those need it.
	OwnUsage OwnUsage
	// Fleet shares policies with scope: cluster among gateways. It is nil for a single one.
	Fleet *limiter.Fleet
	// Resolve looks up the host names of endpoints; nil is the system's resolver.
	Resolve func(ctx context.Context, host string) ([]string, error)
}

// Gateway serves requests. It is safe for concurrent use.
type Gateway struct {
	// The state that outlives a reload.
	Customers *customer.Directory
	Blocks    blocklist.List
	Policies  *policy.Registry
	Pools     *pool.Registry
	Cache     *caching.Registry
	Traces    *otlp.Exporter
	Needs     predict.Memory
	Peaks     predict.Memory // of the pools' demand
	auth      *auth.Registry
	shaping   pace.Registry
	tunnels   tunnel.Registry
	recoding  recode.Memory
	memory    budget.Budget
	unrouted  *budget.Account // of requests without a route
	shortages shortage.Log
	files     fileWatch
	judge     *outcome.Judge
	groups    pathgroup.Table
	calls     servicecall.Inheritance
	spool     spool.Disk
	unlimited rls.Troubles
	clients   *client.Server

	snapshot atomic.Pointer[Snapshot]
	pages    hugepage.Advisor
	access   atomic.Pointer[telemetry.AccessLog]
	hub      *telemetry.Hub
	log      *slog.Logger
	refusals []*telemetry.Counter // by reason
	http01   func(path, host string) ([]byte, bool)
	ownUsage OwnUsage
	deciding Deciding
	hasher   limiter.Hasher

	installing sync.Mutex
}

// New returns a gateway without a configuration; Install gives it one. Run must run until Close.
func New(o Options) *Gateway {
	g := &Gateway{hub: o.Hub, log: o.Log, http01: o.HTTP01, ownUsage: o.OwnUsage, hasher: limiter.NewHasher(o.Secret),
		Policies: policy.NewRegistry(o.Hub, o.Log, o.Fleet), Pools: pool.NewRegistry(o.Hub, o.Log, new(conn.FloodLog), o.Resolve), Cache: caching.NewRegistry()}
	g.Customers = g.Policies.Customers
	g.Policies.LoadSignal = g.Pools.Load.PressureSignal
	g.deciding = Deciding{Check: http.NotFoundHandler(), Unready: g.Unready}
	g.auth = auth.NewRegistry(g.Customers, o.Log)
	g.clients = client.New(client.Options{Serve: g.handle, Hub: o.Hub, Log: o.Log})
	g.Policies.HashKey = string(o.Secret[:])
	g.Pools.Secret = string(o.Secret[:])
	g.Policies.Counts.SetHome(g.hasher.Sum([]byte("home")).Lo)
	g.Policies.Needs, g.Pools.Needs = &g.Needs, &g.Needs
	g.Pools.Peaks = &g.Peaks
	g.Traces = otlp.NewExporter(o.Log)
	g.unrouted = g.memory.Account(budget.Owner{})
	g.judge = outcome.New()
	g.tunnels.OnPanic = g.panicked
	g.refusals = make([]*telemetry.Counter, verdict.Count())
	for r := verdict.Pass + 1; r < verdict.Count(); r++ {
		g.refusals[r] = o.Hub.Refusal(r.String())
	}
	return g
}

// panicked reports a panic that was recovered just now.
func (g *Gateway) panicked(where string, value any) {
	g.hub.Panics().Inc()
	g.log.Error("panic while serving a request", "in", where, "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
}

// Snapshot returns the configuration in force.
func (g *Gateway) Snapshot() *Snapshot { return g.snapshot.Load() }

// ServeConn serves the requests of a connection and closes it. listener is the name in the configuration.
func (g *Gateway) ServeConn(c *tls.Conn, listener string) { g.clients.ServeConn(c, listener) }

// ServeHTTP3 serves the requests of a QUIC connection until it ends.
func (g *Gateway) ServeHTTP3(c *h3.Conn, listener string) { g.clients.ServeHTTP3(c, listener) }

// SetAccessLog changes where requests are logged, and returns the log used so far, which the caller closes.
func (g *Gateway) SetAccessLog(l *telemetry.AccessLog) (old *telemetry.AccessLog) {
	return g.access.Swap(l)
}

// AccessLogDropped returns how many lines the access log in use has lost.
func (g *Gateway) AccessLogDropped() uint64 {
	if l := g.access.Load(); l != nil {
		return l.Dropped()
	}
	return 0
}

// TokenStats returns the metrics of token checks; false if no dimension comes from one.
func (g *Gateway) TokenStats() (telemetry.TokenStats, bool) {
	v := g.Snapshot().Rules.Tokens
	if v == nil {
		return telemetry.TokenStats{}, false
	}
	s := v.Stats()
	return telemetry.TokenStats{
		Keys:            s.Keys,
		Good:            s.Hits,
		Bad:             s.BadHits,
		Checked:         s.Misses,
		RefreshFailures: s.RefreshFailures,
		Stale:           s.FileError != "" || s.URLError != "",
	}, true
}

// Unready says why requests cannot be served, or returns "".
func (g *Gateway) Unready() string {
	switch {
	case g.Snapshot() == nil:
		return "no configuration is loaded yet"
	case g.clients.Draining() || g.clients.Leaving():
		return "draining"
	}
	return ""
}

// Run does the periodic work until ctx ends.
func (g *Gateway) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { g.recheckCallers(ctx) })
	tasks.Go(func() { g.watchClients(ctx) })
	tasks.Go(func() { g.pages.Run(ctx) })
	const sweepEvery = 250 * time.Millisecond
	sweep := time.NewTimer(sweepEvery)
	for measure := backoff.Tick(load.TickEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-measure:
			g.Pools.Load.Tick(mono.Now())
			if s := g.Snapshot(); s != nil {
				s.Switches.Tick(mono.Now(), g.Pools.Load.Level(), g.log)
			}
		case <-sweep.C:
			sweep.Reset(backoff.UntilBeat(sweepEvery))
			g.clients.Sweep()
			now := mono.Now()
			g.Pools.Tick(now)
			g.Policies.Tick(now, g.Pools.Load.Pressure(now))
		}
	}
}

// EndpointFigures returns the condition, requests and streams of every endpoint, including removed ones that are still in use.
func (g *Gateway) EndpointFigures() []pool.EndpointFigures { return g.Pools.Figures(g.OpenStreams()) }

// Leave turns the gateway unready and asks its clients to reconnect, while it keeps serving. Drain follows.
func (g *Gateway) Leave() { g.clients.Leave() }

// AwaitRequests waits until the requests that are running now have ended, or ctx ends. The gateway keeps serving. Tunnels,
// event streams that their clients resume and silent gRPC streams don't count.
func (g *Gateway) AwaitRequests(ctx context.Context) {
	g.tunnels.MarkQuietCalls()
	g.clients.AwaitRequests(ctx)
}

// AwaitLull ends the open connections after their current requests, and reports whether Drain would cut none before ctx ends.
// Call Leave before, and accept no connections meanwhile. The gateway can keep serving afterwards.
func (g *Gateway) AwaitLull(ctx context.Context) bool { return g.clients.AwaitLull(ctx) }

// Tunnels and event streams never finish by themselves, and their clients reconnect. They must not hold up a shutdown for over 5 s.
const (
	streamsWindow = 3500 * time.Millisecond // They are ended politely within this time.
	streamsCut    = 4200 * time.Millisecond // This leaves the last WebSocket its time to reply to the Close frame.
)

// Drain lets the requests in flight finish, and ends tunnels and resumable event streams in its first seconds. It returns when no
// connection is left. If ctx ends first, it cuts the rest and returns how many requests that cost.
func (g *Gateway) Drain(ctx context.Context) (lost int) {
	end, _ := ctx.Deadline()
	cancelCut := g.clients.CutResumableAfter(streamsCut)
	defer cancelCut()
	g.tunnels.Drain(min(max(0, time.Until(end)), streamsWindow))
	g.tunnels.DrainCalls(max(0, time.Until(end)))
	return g.clients.Drain(ctx)
}

// DrainListener does the same for a listener that a reload removes, without waiting.
func (g *Gateway) DrainListener(name string) {
	g.clients.DrainListener(name)
	g.tunnels.Farewell(func(p tunnel.Place) bool { return p.Listener == name }, g.Snapshot().Conf.ShutdownTimeout, tunnel.Reload)
}

// Close stops all background work and closes the connections to endpoints and stores. Drain comes first.
func (g *Gateway) Close() {
	g.installing.Lock()
	defer g.installing.Unlock()
	g.auth.Close(g.activeAuth())
	g.Pools.Close()
	g.Policies.Close()
}
