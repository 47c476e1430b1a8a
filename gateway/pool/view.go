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
	"weir/config"
	"weir/gateway/grpc"
	"weir/gateway/load"
	"weir/gateway/verdict"
	"weir/internal/mono"
	"weir/predict"
	"weir/shaping"
	"weir/telemetry"
)

// View is a pool as the admin API shows it.
type View struct {
	Name       string         `json:"name"`
	Balance    string         `json:"balance"`
	Healthy    int            `json:"healthy"`
	Panic      bool           `json:"panic"`
	Seats      int            `json:"seats"` // requests that may be in progress at once
	InUse      int            `json:"seats_in_use"`
	Waiting    int            `json:"waiting"`
	Tunnels    int            `json:"tunnels"` // WebSockets and the like
	MaxTunnels int            `json:"max_tunnels"`
	Queue      QueueView      `json:"queue"`
	Endpoints  []EndpointView `json:"endpoints"`
	Lookups    []LookupView   `json:"lookups,omitempty"` // of its host names, or its discovery
}

// LookupView is the last look-up of a host name or a discovery source, as the admin API shows it.
type LookupView struct {
	Source  string `json:"source"`
	Problem string `json:"problem,omitempty"` // why it has given no endpoints
	Stale   bool   `json:"stale"`             // it failed, so the pool keeps the endpoints from before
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
	Name     string  `json:"name"`
	Address  string  `json:"address"`
	Zone     string  `json:"zone,omitempty"`
	Weight   int     `json:"weight"`
	State    string  `json:"state"`
	Since    string  `json:"since"`
	Breaker  string  `json:"breaker"`
	Resting  float64 `json:"resting_s,omitempty"` // what is left of the rest it asked for
	InFlight int64   `json:"in_flight"`           // requests
	Tunnels  int64   `json:"tunnels"`
	Idle     int     `json:"idle_connections"`
	EWMAms   float64 `json:"ewma_ms"`
	Requests uint64  `json:"requests"`
	Failures uint64  `json:"failures"`

	Reason  string    `json:"reason,omitempty"`  // why it is out
	RetryAt time.Time `json:"retry_at,omitzero"` // when its breaker, ejection or rest lets requests pass again
	Rate1m  *Rates    `json:"rate_1m,omitempty"` // set by the caller
}

// Rates are an endpoint's attempts per second.
type Rates struct {
	Requests float64 `json:"requests"`
	Failures float64 `json:"failures"`
}

// QueueView is a pool's seats and queue as the admin API shows them.
type QueueView struct {
	Pool      string                       `json:"pool"`
	Algorithm string                       `json:"algorithm"`
	Limit     int                          `json:"limit"` // seats at present
	HardLimit int                          `json:"hard_limit"`
	InFlight  int                          `json:"in_flight"`
	Waiting   int                          `json:"waiting"`
	Depth     map[string]int               `json:"waiting_by_priority"`
	MaxLength int                          `json:"max_length"`
	Flows     int                          `json:"flows"`
	DelayMS   float64                      `json:"delay_ms"` // the shortest recent wait
	Waited    uint64                       `json:"waited"`
	Refused   map[string]map[string]uint64 `json:"refused,omitempty"` // by reason and priority
	Load      float64                      `json:"load"`
	Shed      map[string]load.ShedView     `json:"shed,omitempty"` // from flows that exceed their share
	Forecast  predict.View                 `json:"forecast,omitzero"`
	Scope     string                       `json:"scope"`             // cluster if the gateways share the permits, otherwise local
	Share     string                       `json:"share"`             // requests or time
	Fleet     *FleetView                   `json:"fleet,omitempty"`   // only with scope cluster
	Tenants   []TenantView                 `json:"tenants,omitempty"` // the heaviest first; counted with scope cluster or share time

	Utilization float64 `json:"-"` // what the endpoints report, if the pool sheds because of it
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
	for _, l := range s.Lookups {
		v.Lookups = append(v.Lookups, LookupView(l))
	}
	for i, e := range s.Endpoints {
		v.Endpoints = append(v.Endpoints, EndpointView{Name: e.Name, Address: e.Address, Zone: e.Zone, Weight: e.Weight, State: e.State,
			Since: e.Since.Wall().UTC().Format(time.RFC3339), Breaker: e.BreakerState, InFlight: e.InFlight, Tunnels: e.Tunnels,
			EWMAms: float64(e.EWMA.Microseconds()) / 1000, Requests: e.Leases, Failures: e.Failures + e.Faults, Reason: e.Reason})
		if e.RetryAt != 0 {
			v.Endpoints[i].RetryAt = e.RetryAt.Wall().UTC().Truncate(time.Millisecond)
		}
		if a := attached[e.ID]; a != nil {
			v.Endpoints[i].Idle = a.conns.Idle()
		}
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
	v.Load, v.Shed = p.load.View()
	p.addSharing(&v)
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
		return "", nil, fmt.Errorf("%w pool %q: there are %s", ErrUnknown, pool, cmp.Or(names, "no pools"))
	}
	if name, resolved, err = p.balancer.Find(address); err != nil {
		err = fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return name, resolved, err
}

// Explained is what a pool would do with a request.
type Explained struct {
	Pool       string              `json:"pool"`
	Share      float64             `json:"share"` // of the route's requests; set by the caller
	Healthy    int                 `json:"healthy"`
	Panic      bool                `json:"panic,omitempty"`
	InUse      int                 `json:"seats_in_use"`
	Seats      int                 `json:"seats"`
	Waiting    int                 `json:"waiting"`
	Tunnels    int                 `json:"tunnels"`
	MaxTunnels int                 `json:"max_tunnels"`
	Queue      ExplainedQueue      `json:"queue"`
	Call       *ExplainedCall      `json:"grpc,omitempty"` // only for a gRPC call
	Endpoints  []ExplainedEndpoint `json:"endpoints"`
}

// ExplainedEndpoint is an endpoint that the request might go to.
type ExplainedEndpoint struct {
	Endpoint string `json:"endpoint"`
	State    string `json:"state"`
	Breaker  string `json:"breaker"`
	InFlight int64  `json:"in_flight"`
	Tunnels  int64  `json:"tunnels"`
}

// ExplainedQueue is how the request would fare in the queue.
type ExplainedQueue struct {
	Priority string  `json:"priority"`
	Shed     float64 `json:"shed_probability,omitempty"`
	AtOnce   bool    `json:"at_once"`
	Before   int     `json:"before,omitempty"`           // requests that are served first
	WaitMS   float64 `json:"expected_wait_ms,omitempty"` // -1: not known
	Refused  string  `json:"refused,omitempty"`

	Fleet *FleetView     `json:"fleet,omitempty"` // only with scope cluster
	Work  *ExplainedWork `json:"work,omitempty"`  // only if Tenants are counted
}

// ExplainedCall is how the pool would treat a gRPC call.
type ExplainedCall struct {
	Deadline string `json:"deadline"` // for the response head
	Retries  string `json:"retries"`
	Failures string `json:"failures"` // what breakers and passive health count
}

// Explain says what p would do with the request, and what Lease would answer. It takes nothing. SetDeadline comes first.
func (v *Visit) Explain(p *Pool, hasFallback bool) (Explained, verdict.Verdict) {
	r, class, s := v.Request, p.class(v.Request), p.view()
	e := Explained{Pool: s.Name, Healthy: s.Healthy, Panic: s.Panic, InUse: s.InUse, Seats: s.Seats, Waiting: s.Waiting,
		Tunnels: s.Tunnels, MaxTunnels: s.MaxTunnels, Endpoints: []ExplainedEndpoint{}}
	for _, ep := range s.Endpoints {
		e.Endpoints = append(e.Endpoints, ExplainedEndpoint{ep.Name, ep.State, ep.Breaker, ep.InFlight, ep.Tunnels})
	}
	f := p.peek(class, r.Start)
	e.Queue = ExplainedQueue{Priority: r.Priority.String(), Shed: p.load.Odds(class), AtOnce: f.AtOnce, Before: f.Position,
		Refused: queueVerdicts[f.Refusal].Reason.String(), Fleet: s.Queue.Fleet, Work: p.explainWork(r, class, s.Queue.Tenants)}
	if !f.AtOnce {
		e.Queue.WaitMS = float64(f.Wait.Milliseconds())
		if f.Wait < 0 || p.gateConf.ShareTime { // the wait then depends on the length of the tenant's requests, not on its position
			e.Queue.WaitMS = -1
		}
	}
	if r.IsGRPC() {
		e.Call = v.explainCall(p.Conf)
	}
	return e, missVerdicts[p.balancer.Peek(hasFallback, r.Start)]
}

func (v *Visit) explainCall(p *config.Pool) *ExplainedCall {
	c := &ExplainedCall{Deadline: "none", Retries: "none", Failures: "grpc-status 4, 14"}
	least, by := mono.Never.Sub(0), ""
	if v.Due != 0 {
		least, by = v.Due.Sub(v.Request.Start), "timeout of the route"
	}
	if v.ByClient {
		by, c.Failures = v.TimeoutName(), "grpc-status 14; 4 is of the client's own deadline"
	}
	if d := p.Timeout.ResponseHeader; d > 0 && d < least {
		least, by = d, "timeout.response_header of the pool"
	}
	if d := p.Timeout.Total; d > 0 && d < least {
		least, by = d, "timeout.total of the pool"
	}
	if by != "" {
		c.Deadline = fmt.Sprintf("%v, %s", least, by)
	}
	on := slices.DeleteFunc(slices.Clone(p.Retry.On), func(s string) bool { return retryCodes[s] == grpc.NoCall && s != "connect" && s != "reset" })
	if p.Protocol == "http1" {
		const none = "none: gRPC needs protocol h2, h2c or auto"
		c.Retries, c.Failures = none, none
	} else if p.Retry.Attempts > 1 && v.Degraded&load.Retries == 0 && len(on) > 0 {
		c.Retries = fmt.Sprintf("%s: %d attempts in all", strings.Join(on, ", "), p.Retry.Attempts)
	}
	return c
}
