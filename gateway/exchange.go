package gateway

import (
	"cmp"
	"encoding/hex"

	"weir/gateway/caching"
	"weir/gateway/client"
	"weir/gateway/load"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/relay"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/gateway/verdict"
	"weir/internal/http1"
	"weir/internal/mono"
	"weir/telemetry"
)

// exchange is one request on its way: the part that each stage owns. It is reused along with the client's exchange.
type exchange struct {
	client  *client.Exchange // the client's connection or stream
	request request.Request  // who asks, and for what
	bill    policy.Bill      // what it spends
	cache   caching.Lookup   // what the cache has for it
	visit   pool.Visit       // its seat, endpoint and attempts
	relay   relay.Relay      // its bytes, and the outcome
	progress

	head http1.Head // of a response of the gateway's own
	body []byte
}

// progress is what the pipeline itself remembers of a request.
type progress struct {
	Match
	snapshot    *Snapshot
	limit       *verdict.Limit // that refused
	fellBack    bool           // to another pool
	substituted bool           // a stale or fixed response stood in for the pool's
}

// open returns the exchange for a client's request, under the configuration in force.
func (g *Gateway) open(c *client.Exchange) *exchange {
	x, ok := c.Owner.(*exchange)
	if !ok {
		x = &exchange{client: c}
		x.visit.Request, x.visit.Client = &x.request, &x.relay
		x.relay.Outgoing = transform.Outgoing{Request: &x.request, Visit: &x.visit, Bill: &x.bill}
		x.relay.Client, x.relay.Cache = c, &x.cache
		c.Owner, c.OnSlowReader = x, x.relay.SlowReader
	}
	x.snapshot, x.relay.Server, x.relay.Tunnels = g.snapshot.Load(), g.clients, &g.tunnels
	r := &x.request
	r.Rules, r.Head, r.Conn, r.Peer, r.Start = x.snapshot.Rules, c.Head, c.Conn, c.Peer, c.Start
	r.HTTP2, r.Upgrade, r.Bodiless = c.HTTP2, c.Upgrade, c.Done()
	return x
}

// owesNothing reports whether the request was charged, and then refused before anything was sent to an endpoint.
func (x *exchange) owesNothing() bool {
	return !x.visit.Sent && !x.substituted && x.relay.Reason != verdict.Pass && x.relay.Reason != verdict.Limited
}

// report tells the access log about a request that has ended. Failures are written even when load has switched the log off.
func (g *Gateway) report(x *exchange, end mono.Time, cached string, failed bool) {
	out := &x.relay.Outcome
	logged := x.visit.Degraded&load.AccessLog == 0 || failed || out.Status >= 500
	if log := g.access.Load(); log != nil && logged && log.Wants(out.Status, failed || out.Failure != "") {
		x.writeLog(log, end, cached)
	}
}

func (x *exchange) writeLog(log *telemetry.AccessLog, end mono.Time, cached string) {
	r, v, out := &x.request, &x.visit, &x.relay.Outcome
	r.Scratch = hex.AppendEncode(r.Scratch[:0], r.TraceID[:])
	e := telemetry.Entry{
		Start: r.Start.Wall(), Duration: end.Sub(r.Start), Queue: v.Queued, Limit: x.bill.Waited(),
		Client: r.Client, TLS: r.Conn.Secure, Proto: r.Proto(), RequestID: r.ID(), TraceID: http1.View(r.Scratch),
		Method: r.Method(), Host: r.Host(), Path: r.NormalPath, Query: r.RawQuery,
		Route: r.Route, Cache: cached, Endpoint: v.Endpoint, Attempts: v.Tries,
		Status: out.Status, GRPC: out.Code.Known(), GRPCStatus: out.Code.Number(), Reason: out.Reason.String(), Error: cmp.Or(out.Failure, v.Result.Error),
		BytesIn: out.BytesIn, BytesOut: out.BytesOut, MessagesIn: out.MessagesIn, MessagesOut: out.MessagesOut, CloseCode: out.CloseCode, Ended: out.Ended.String(),
	}
	if v.HeadAt > 0 && v.Result.Fault == pool.NoFault {
		e.Upstream = v.HeadAt.Sub(r.Start)
	}
	if r.Priority != request.Normal {
		e.Priority = r.Priority.String()
	}
	if v.Pool != nil {
		e.Pool = v.Pool.Name
	}
	if x.limit != nil {
		e.Policy = x.limit.Policy
	}
	e.UserAgent, _ = r.Header("user-agent")
	e.Referer, _ = r.Header("referer")
	log.Log(&e)
}
