package pool

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/balancer"
	"weir/gateway/pool/load"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/telemetry"
	"weir/internal/telemetry/responses"
	"weir/shaping"
	"weir/shaping/predict"
)

// View is a pool as the admin API shows it.
type View struct {
	Name           string         `json:"name" doc:"The pool's name."`
	Balance        string         `json:"balance" doc:"The load balancing algorithm."`
	Healthy        int            `json:"healthy" doc:"The number of healthy endpoints."`
	Panic          bool           `json:"panic" doc:"Whether the pool is also using unhealthy endpoints because too few are healthy."`
	Seats          int            `json:"seats" doc:"The current concurrency limit. 0 means unlimited."`
	InUse          int            `json:"seats_in_use" doc:"The number of concurrency permits in use."`
	Waiting        int            `json:"waiting" doc:"The number of queued requests."`
	Tunnels        int            `json:"tunnels" doc:"The number of open tunnels, such as WebSockets."`
	MaxTunnels     int            `json:"max_tunnels" doc:"The maximum number of open tunnels."`
	Demand         float64        `json:"demand" doc:"The number of permits that this gateway's traffic needs, including queued requests and those refused for lack of room."`
	DemandForecast *float64       `json:"demand_forecast,omitempty" doc:"The peak demand expected at this gateway in the next ten minutes. Omitted without a history."`
	Queue          QueueView      `json:"queue" doc:"The state of the pool's concurrency limit and queue."`
	Endpoints      []EndpointView `json:"endpoints" doc:"The pool's endpoints."`
	Lookups        []LookupView   `json:"lookups,omitempty" doc:"The latest DNS or service discovery lookups."`
	Pause          *PauseView     `json:"pause,omitempty" doc:"The pause that the pool's servers have asked for with a 429. Present only while it lasts."`

	Down     bool               `json:"down" doc:"Whether every endpoint is down, unhealthy or ejected, apart from drained ones. The alert pool_down has the same condition."`
	WaitsFor string             `json:"waits_for,omitempty" doc:"The full pool at which this pool's own calls have recently waited. Requires service_calls."`
	Shedding map[string]float64 `json:"shedding,omitempty" doc:"The requests per second that all gateways have shed for any reason over about ten seconds, by priority. Omits priorities without any."` // set by the caller

	Recent *responses.View `json:"recent,omitempty" doc:"What clients got on all gateways in the last 30 seconds. Omitted if there were no requests."` // set by the caller

	// The caller sets these too.
	Gateways int              `json:"gateways" doc:"The number of gateways that the endpoints' fleet figures include."`
	Missing  []MissingGateway `json:"missing_gateways,omitempty" doc:"The gateways that the endpoints' fleet figures leave out."`
	Absent   bool             `json:"absent,omitempty" doc:"Whether this gateway lacks the pool. Such a pool is listed only with all=true."`
}

// LookupView is the last look-up of a host name or a discovery source, as the admin API shows it.
type LookupView struct {
	Source  string `json:"source" doc:"The host name or discovery source that was looked up."`
	Problem string `json:"problem,omitempty" doc:"Why the lookup returned no endpoints."`
	Stale   bool   `json:"stale" doc:"Whether the lookup failed and the pool is still using the previous endpoints."`
}

// LookupProblem returns the first problem of the pool's look-ups, or "".
func (v View) LookupProblem() string {
	for _, l := range v.Lookups {
		if l.Problem != "" {
			return l.Source + ": " + l.Problem
		}
	}
	return ""
}

// EndpointView is an endpoint as the admin API shows it.
type EndpointView struct {
	Name     string  `json:"name" doc:"The endpoint's name."`
	Address  string  `json:"address" doc:"The endpoint's network address."`
	Zone     string  `json:"zone,omitempty" doc:"The endpoint's zone, if it has one."`
	Weight   int     `json:"weight" doc:"The endpoint's relative weight for load balancing."`
	State    string  `json:"state" doc:"The endpoint's state: healthy, unhealthy, ejected, draining or resting."`
	Since    string  `json:"since" doc:"When the endpoint entered its current state, in RFC 3339 format."`
	Breaker  string  `json:"breaker" doc:"The state of the circuit breaker: closed, open or half_open."`
	Resting  float64 `json:"resting_s,omitempty" doc:"Currently never set. Use retry_at to see when an endpoint that requested a pause will receive requests again."`
	InFlight int64   `json:"in_flight" doc:"The number of requests in flight, excluding tunnels."`
	Tunnels  int64   `json:"tunnels" doc:"The number of open tunnels, such as WebSockets."`
	Idle     int     `json:"idle_connections" doc:"The number of idle connections to the endpoint."`
	EWMAms   float64 `json:"ewma_ms" doc:"The moving average of the endpoint's latency, in milliseconds. 0 means unknown."`
	Requests uint64  `json:"requests" doc:"The number of attempts that this gateway has sent to the endpoint."`
	Failures uint64  `json:"failures" doc:"The number of attempts that failed."`

	ServerErrors uint64 `json:"server_errors" doc:"The number of attempts that got a server error which is not counted in failures, such as a 500."`

	Verdict      string    `json:"verdict" doc:"The endpoint's condition in one word. It equals state, unless a healthy endpoint is down (its recent requests have all failed) or recovering (its breaker has not closed yet, or it has yet to respond after an ejection)."`
	FailingSince time.Time `json:"failing_since,omitzero" doc:"When the endpoint began to fail requests. Omitted after a good response, and while it fails its probes."`

	Reason  string    `json:"reason,omitempty" doc:"Why the endpoint is unavailable."`
	RetryAt time.Time `json:"retry_at,omitzero" doc:"When the endpoint can receive requests again after an open breaker, an ejection or a requested pause."`
	Rate1m  *Rates    `json:"rate_1m,omitempty" doc:"The attempt and failure rates over the last minute."` // set by the caller

	Fleet *FleetFigures `json:"fleet,omitempty" doc:"The totals of all gateways, with the worst of their verdicts. The other fields are this gateway's."` // set by the caller
}

// Rates are an endpoint's attempts per second.
type Rates struct {
	Requests float64 `json:"requests" doc:"The number of attempts per second."`
	Failures float64 `json:"failures" doc:"The number of failures and other server errors per second."`
}

// QueueView is a pool's seats and queue as the admin API shows them.
type QueueView struct {
	Pool      string                       `json:"pool" doc:"The pool's name."`
	Algorithm string                       `json:"algorithm" doc:"The algorithm that adjusts the concurrency limit, or fixed."`
	Limit     int                          `json:"limit" doc:"The current concurrency limit. 0 means unlimited."`
	HardLimit int                          `json:"hard_limit" doc:"The maximum for the concurrency limit: connections.max for each usable endpoint. 0 means unlimited."`
	InFlight  int                          `json:"in_flight" doc:"The number of concurrency permits in use."`
	Waiting   int                          `json:"waiting" doc:"The number of queued requests."`
	Depth     map[string]int               `json:"waiting_by_priority" doc:"The number of queued requests, by priority."`
	MaxLength int                          `json:"max_length" doc:"The maximum number of queued requests."`
	WaitMS    float64                      `json:"wait_ms" doc:"How long a request may wait in the queue now, in milliseconds. Unless a wait is configured, it is short while clients give up."`
	ShortWait string                       `json:"short_wait,omitempty" doc:"Which clients have the short wait, and why. Omitted if none has."`
	Flows     int                          `json:"flows" doc:"The number of tenants with queued requests, counted once per priority."`
	DelayMS   float64                      `json:"delay_ms" doc:"The shortest recent wait in the queue, in milliseconds."`
	Waited    uint64                       `json:"waited" doc:"The total number of requests that were admitted after waiting in the queue."`
	Refused   map[string]map[string]uint64 `json:"refused,omitempty" doc:"The number of requests that the queue has rejected, by reason and then by priority."`
	Load      float64                      `json:"load" doc:"The pool's load, where 1 means full capacity."`
	Shed      map[string]load.ShedView     `json:"shed,omitempty" doc:"Load shedding statistics for tenants that exceed their share, by priority."`
	Forecast  predict.View                 `json:"forecast,omitzero" doc:"The prediction for an adaptive concurrency limit. Omitted if prediction is off."`
	Overload  *OverloadView                `json:"overload,omitempty" doc:"Whether the pool is being limited, and why. Omitted if the limit is fixed."`
	Scope     string                       `json:"scope" doc:"The scope of the concurrency limit: cluster if gateways share permits, otherwise local."`
	Share     string                       `json:"share" doc:"How the queue measures each tenant's fair share: requests (by request count) or time (by processing time)."`
	Fleet     *FleetView                   `json:"fleet,omitempty" doc:"The state of the concurrency limit and queue shared by the fleet. Present only if the scope is cluster."`
	Tenants   []TenantView                 `json:"tenants,omitempty" doc:"Up to 8 tenants, busiest first. Requires queue.by."`

	Utilization float64 `json:"-"` // what the endpoints report, if the pool sheds because of it

	ShedTotal map[string]uint64 `json:"-"` // requests shed for any reason, by priority
	Strays    uint64            `json:"-"` // see shaping.GateStats
	Crowd     CrowdView         `json:"-"`
}

// each maps the pools of s. It never returns nil, so that JSON shows a list.
func each[T any](s *Set, f func(*Pool) T) []T {
	all := make([]T, len(s.pools))
	for i, p := range s.pools {
		all[i] = f(p)
	}
	return all
}

// Views returns the pools with their endpoints.
func (s *Set) Views() []View { return each(s, (*Pool).view) }

// Queues returns the pools' seats and queues.
func (s *Set) Queues() []QueueView { return each(s, (*Pool).queueView) }

// Stats returns the metrics of the pools' endpoints.
func (s *Set) Stats() []balancer.PoolStats {
	return each(s, (*Pool).stats)
}

// Troubled is Stats without the pools that have nothing to report: see [balancer.Pool.IsWell].
func (s *Set) Troubled() (stats []balancer.PoolStats) {
	for _, p := range s.pools {
		if !p.balancer.IsWell() || (p.watcher != nil && p.watcher.State().Stale) {
			stats = append(stats, p.stats())
		}
	}
	return stats
}

// GateStats returns the metrics of the pools' seats and queues.
func (s *Set) GateStats() []telemetry.GateStats {
	return each(s, func(p *Pool) telemetry.GateStats { return telemetry.GateStats{Pool: p.Name, GateStats: p.gate.Stats()} })
}

func (p *Pool) view() View {
	s := p.stats()
	q := p.queueView()
	attached := p.attached()
	v := View{Name: s.Name, Balance: s.Balance.String(), Healthy: s.Healthy, Panic: s.Panic, Seats: q.Limit, InUse: q.InFlight,
		Waiting: q.Waiting, Tunnels: int(p.tunnels.Load()), MaxTunnels: int(p.maxTunnels.Load()), Queue: q, Endpoints: make([]EndpointView, 0, len(s.Endpoints))}
	needed := p.demandStats()
	v.Demand, v.DemandForecast = needed.Permits, needed.Forecast
	now := mono.Now()
	v.Pause = p.pauseView(now)
	v.Down = s.IsDown()
	v.WaitsFor = p.callees.latest(now)
	for _, l := range s.Lookups {
		v.Lookups = append(v.Lookups, LookupView(l))
	}
	for i := range s.Endpoints {
		v.Endpoints = append(v.Endpoints, endpointView(&s.Endpoints[i], attached[s.Endpoints[i].ID]))
	}
	return v
}

// endpointView describes an endpoint. attached may be nil.
func endpointView(e *balancer.EndpointStats, attached *endpoint) EndpointView {
	v := EndpointView{Name: e.Name, Address: e.Address, Zone: e.Zone, Weight: e.Weight, State: e.State, Verdict: e.Verdict,
		Since: e.Since.Wall().UTC().Format(time.RFC3339), Breaker: e.BreakerState, InFlight: e.InFlight, Tunnels: e.Tunnels,
		EWMAms: float64(e.EWMA.Microseconds()) / 1000, Requests: e.Leases, Failures: e.Failures + e.Faults, ServerErrors: e.ServerErrors,
		Reason: e.Reason}
	if e.RetryAt != 0 {
		v.RetryAt = e.RetryAt.Wall().UTC().Truncate(time.Millisecond)
	}
	if e.FailingSince != 0 && e.State != "unhealthy" { // Since has the time at which the probes failed.
		v.FailingSince = e.FailingSince.Wall().UTC().Truncate(time.Second)
	}
	if attached == nil {
		return v
	}
	v.Idle = attached.conns.Idle()
	rejectedLast := e.FailedAt != 0 && mono.Time(attached.rejectedAt.Load()) >= e.FailedAt
	if rejectedLast && balancer.IsOut(e.Verdict) {
		v.Reason = "the endpoint rejects the pool's client certificate: check tls.cert"
	}
	return v
}

func (p *Pool) queueView() QueueView {
	s := p.gate.Stats()
	v := QueueView{Pool: p.Name, Algorithm: "fixed", Limit: s.Limit, HardLimit: s.HardLimit, InFlight: s.InFlight, Waiting: s.Waiting,
		MaxLength: s.MaxLength, Flows: s.Flows, DelayMS: float64(s.Delay.Microseconds()) / 1000, Waited: s.Waited,
		Depth: map[string]int{}, Refused: map[string]map[string]uint64{}}
	if p.tuning != nil {
		v.Algorithm, v.Forecast = p.tuning.Algorithm.String(), p.forecast.View()
	}
	v.Strays = s.Strays
	wait := p.gate.WaitState(mono.Now())
	v.WaitMS = float64(wait.Wait.Microseconds()) / 1000
	v.ShortWait = describeShortWait(wait, p.gateConf.LongWait)
	v.Load, v.Shed = p.load.View()
	p.addSharing(&v)
	p.crowd.addTo(&v)
	if p.tuning != nil {
		v.Overload = overloadView(p.gate.Overload(), &v, p.tuning.Max)
	}
	for b := range shaping.Band(shaping.Bands) {
		v.Depth[load.BandName(b)] = s.Depth[b]
		for r := shaping.OK + 1; r < shaping.Refusals; r++ {
			if n := s.Refused[r][b]; n > 0 {
				if v.Refused[r.String()] == nil {
					v.Refused[r.String()] = map[string]uint64{}
				}
				v.Refused[r.String()][load.BandName(b)] = n
			}
		}
	}
	return v
}

// ErrUnknown says that there is no pool or endpoint of that name.
var ErrUnknown = errors.New("unknown")

// Endpoint looks up an endpoint as [balancer.Pool.Find] does. Its errors wrap ErrUnknown.
func (s *Set) Endpoint(pool, address string) (name string, resolved []string, err error) {
	p := s.Get(pool)
	if p == nil {
		names := strings.Join(slices.Sorted(maps.Keys(s.byName)), ", ")
		return "", nil, fmt.Errorf("%w pool %q: the configuration has %s", ErrUnknown, pool, cmp.Or(names, "no pools"))
	}
	if name, resolved, err = p.balancer.Find(address); err != nil {
		err = fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return name, resolved, err
}

// Explained is what a pool would do with a request.
type Explained struct {
	Pool       string              `json:"pool" doc:"The pool's name."`
	Share      float64             `json:"share" doc:"The fraction of the route's requests that go to this pool, from 0 to 1."` // set by the caller
	Healthy    int                 `json:"healthy" doc:"The number of healthy endpoints."`
	Panic      bool                `json:"panic,omitempty" doc:"Whether the pool is also using unhealthy endpoints because too few are healthy."`
	InUse      int                 `json:"seats_in_use" doc:"The number of concurrency permits in use."`
	Seats      int                 `json:"seats" doc:"The current concurrency limit. 0 means unlimited."`
	Waiting    int                 `json:"waiting" doc:"The number of queued requests."`
	Tunnels    int                 `json:"tunnels" doc:"The number of open tunnels, such as WebSockets."`
	MaxTunnels int                 `json:"max_tunnels" doc:"The maximum number of open tunnels."`
	Queue      ExplainedQueue      `json:"queue" doc:"How the pool's queue would handle the request."`
	Call       *ExplainedCall      `json:"grpc,omitempty" doc:"How the pool would handle the call. Present only for gRPC calls."`
	Endpoints  []ExplainedEndpoint `json:"endpoints" doc:"The pool's endpoints."`
	Pause      *PauseView          `json:"pause,omitempty" doc:"The pause that the pool's servers have asked for with a 429. Present only while it lasts."`
}

// ExplainedEndpoint is an endpoint that the request might go to.
type ExplainedEndpoint struct {
	Endpoint string `json:"endpoint" doc:"The endpoint's name."`
	State    string `json:"state" doc:"The endpoint's state: healthy, unhealthy, ejected, draining or resting."`
	Verdict  string `json:"verdict" doc:"The endpoint's condition in one word, as in GET /api/v1/pools."`
	Breaker  string `json:"breaker" doc:"The state of the circuit breaker: closed, open or half_open."`
	InFlight int64  `json:"in_flight" doc:"The number of requests in flight, excluding tunnels."`
	Tunnels  int64  `json:"tunnels" doc:"The number of open tunnels, such as WebSockets."`
}

// ExplainedQueue is how the request would fare in the queue.
type ExplainedQueue struct {
	Priority string  `json:"priority" doc:"The request's priority."`
	Shed     float64 `json:"shed_probability,omitempty" doc:"The probability that the request would be shed, from 0 to 1."`
	AtOnce   bool    `json:"at_once" doc:"Whether the request would be admitted without queuing."`
	Before   int     `json:"before,omitempty" doc:"The number of queued requests that would be served first."`
	WaitMS   float64 `json:"expected_wait_ms,omitempty" doc:"The expected time in the queue, in milliseconds. -1 means unknown."`
	Refused  string  `json:"refused,omitempty" doc:"The reason that the queue would reject the request, if any."`

	Fleet *FleetView     `json:"fleet,omitempty" doc:"The state of the concurrency limit and queue shared by the fleet. Present only if the scope is cluster."`
	Work  *ExplainedWork `json:"work,omitempty" doc:"How tenants share the pool. Present only if the pool tracks tenants."`
}

// ExplainedCall is how the pool would treat a gRPC call.
type ExplainedCall struct {
	Deadline string `json:"deadline" doc:"The timeout for response headers and the setting that it comes from, or none."`
	Retries  string `json:"retries" doc:"A description of which failures are retried, or none."`
	Failures string `json:"failures" doc:"A description of the gRPC statuses that circuit breakers and passive health checks count as failures."`
}

// Explain says what p would do with the request, and what Lease would answer. It takes nothing. SetDeadline comes first.
func (v *Visit) Explain(p *Pool, hasFallback bool) (Explained, verdict.Verdict) {
	r, s := v.Request, p.view()
	class := p.tenants.Class(r)
	e := Explained{Pool: s.Name, Healthy: s.Healthy, Panic: s.Panic, InUse: s.InUse, Seats: s.Seats, Waiting: s.Waiting,
		Tunnels: s.Tunnels, MaxTunnels: s.MaxTunnels, Endpoints: []ExplainedEndpoint{}, Pause: s.Pause}
	for _, ep := range s.Endpoints {
		e.Endpoints = append(e.Endpoints, ExplainedEndpoint{
			Endpoint: ep.Name, State: ep.State, Verdict: ep.Verdict, Breaker: ep.Breaker, InFlight: ep.InFlight, Tunnels: ep.Tunnels,
		})
	}
	f, refused := p.previewQueue(r, class)
	e.Queue = ExplainedQueue{Priority: r.Priority.String(), Shed: p.load.Odds(class), AtOnce: f.AtOnce, Before: f.Position,
		Refused: refused.Reason.String(), Fleet: s.Queue.Fleet, Work: p.explainWork(r, class, s.Queue.Tenants)}
	if !f.AtOnce {
		e.Queue.WaitMS = float64(f.Wait.Milliseconds())
		if f.Wait < 0 || p.gateConf.ShareTime { // the wait then depends on the length of the tenant's requests, not on its position
			e.Queue.WaitMS = -1
		}
	}
	if r.IsGRPC() {
		e.Call = v.explainCall(p)
	}
	if !v.CanAwaitPause(p) {
		refused = cmp.Or(p.Paused(), refused)
	}
	return e, cmp.Or(refused, p.missVerdict(p.balancer.Peek(hasFallback, r.Start), r.Start))
}

func (v *Visit) explainCall(pool *Pool) *ExplainedCall {
	p := pool.Conf
	c := &ExplainedCall{Deadline: "none", Retries: "none", Failures: "grpc-status 4, 14"}
	least, by := mono.Never.Sub(0), ""
	v.setCallAt(pool, p.Protocol != "http1")
	if v.Due != 0 {
		least, by = v.Due.Sub(v.Request.Start), "the route's timeout"
	}
	if v.ByClient {
		by, c.Failures = v.TimeoutName(), "grpc-status 14; 4 means that the client's own deadline expired"
	}
	if d := v.Extend(v.Overrides.headTimeout(pool)); d > 0 && d < least {
		least, by = d, "the pool's timeout.response_header"
		if v.Overrides.hasAttemptTimeout() {
			by = "the route's attempt_timeout"
		}
	}
	if d := p.Timeout.Total; d > 0 && d < least {
		least, by = d, "the pool's timeout.total"
	}
	if by != "" {
		c.Deadline = fmt.Sprintf("%v, %s", least, by)
	}
	attempts := v.Overrides.attempts(pool)
	on := slices.DeleteFunc(slices.Clone(v.Overrides.conditionNames(pool)), func(s string) bool { return retryCodes[s] == grpc.NoCall && s != "connect" && s != "reset" })
	if p.Protocol == "http1" {
		const none = "none: gRPC needs protocol h2, h2c or auto"
		c.Retries, c.Failures = none, none
	} else if attempts > 1 && v.Degraded&load.Retries == 0 && len(on) > 0 {
		c.Retries = fmt.Sprintf("%s: %d attempts in total", strings.Join(on, ", "), attempts)
	}
	return c
}
