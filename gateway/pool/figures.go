package pool

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
)

// VerdictRemoved is the verdict of an endpoint that has left its pool, and still has requests or streams.
const VerdictRemoved = "removed"

// Figures are an endpoint's condition and traffic, at one gateway or at all of them.
type Figures struct {
	Verdict  string  `json:"verdict" doc:"The endpoint's condition in one word. It is removed if the endpoint has left the pool and still has requests or streams."`
	Breaker  string  `json:"breaker" doc:"The state of the circuit breaker: closed, open or half_open."`
	Reason   string  `json:"reason,omitempty" doc:"Why the endpoint is unavailable."`
	InFlight int64   `json:"in_flight" doc:"The number of requests in flight, excluding streams."`
	Streams  int64   `json:"streams" doc:"The number of open streams that don't end by themselves: WebSockets, other tunnels, subscriptions and gRPC streams without a deadline."`
	EWMAms   float64 `json:"ewma_ms" doc:"The moving average of the endpoint's latency, in milliseconds. 0 means unknown."`
	Rate1m   *Rates  `json:"rate_1m,omitempty" doc:"The attempt and failure rates over the last minute."` // set by the caller
}

// FleetFigures are an endpoint's figures at all gateways that answered.
type FleetFigures struct {
	Figures
	Disagreement string           `json:"disagreement,omitempty" doc:"How the gateways differ in their verdicts or error rates. Omitted if they agree."`
	Gateways     []GatewayFigures `json:"gateways,omitempty" doc:"The figures of each gateway that has the endpoint. Present only if the gateways disagree."`
}

// GatewayFigures are an endpoint's figures at one gateway.
type GatewayFigures struct {
	Gateway string `json:"gateway" doc:"The gateway's name."`
	Figures
}

// MissingGateway is a gateway that a result leaves out.
type MissingGateway struct {
	Gateway string `json:"gateway" doc:"The gateway's name."`
	Reason  string `json:"reason" doc:"Why the gateway is left out."`
}

// DescribeMissing says in one line why the gateways are left out.
func DescribeMissing(missing []MissingGateway) string {
	clauses := make([]string, len(missing))
	for i, m := range missing {
		clauses[i] = m.Gateway + " " + m.Reason
	}
	return strings.Join(clauses, "; ")
}

// EndpointFigures are the figures of a pool's endpoint at one gateway. Gateways send them to each other.
type EndpointFigures struct {
	Pool, Name, Address string
	OutSince            time.Time // start of its trouble, or zero
	Figures
}

// Figures returns the endpoints of all pools, and then those that have left their pool and still have requests or streams.
// Each pool and address appears once. streams has the number of open streams by pool and address. All other leases count as requests.
func (r *Registry) Figures(streams map[string]map[string]int) []EndpointFigures {
	all := r.countLeases()
	inherited := map[string]int64{} // by address: streams whose leases were taken under a pool's former name
	for i := range all {
		e := &all[i]
		e.Streams = int64(streams[e.Pool][e.Address])
		if e.Streams > e.InFlight {
			inherited[e.Address] += e.Streams - e.InFlight
		}
		e.InFlight = max(0, e.InFlight-e.Streams)
		if e.Verdict == VerdictRemoved {
			moved := min(e.InFlight, inherited[e.Address])
			e.InFlight -= moved
			inherited[e.Address] -= moved
		}
	}
	return slices.DeleteFunc(all, func(e EndpointFigures) bool { return e.Verdict == VerdictRemoved && e.InFlight+e.Streams == 0 })
}

// countLeases returns the present and the departed endpoints, with all of their leases in InFlight.
func (r *Registry) countLeases() (all []EndpointFigures) {
	index := map[[2]string]int{}
	for _, p := range r.current.Load().pools {
		attached := p.attached()
		for _, stats := range p.stats().Endpoints {
			e := endpointView(&stats, attached[stats.ID])
			figures := e.Figures()
			figures.InFlight = e.InFlight + e.Tunnels
			index[[2]string{p.Name, e.Address}] = len(all)
			all = append(all, EndpointFigures{Pool: p.Name, Name: e.Name, Address: e.Address, OutSince: e.OutSince(), Figures: figures})
		}
	}
	for e, left := range r.departed.list() {
		key := [2]string{left.pool, e.Address()}
		if _, isListed := index[key]; !isListed {
			index[key] = len(all)
			removed := Figures{Verdict: VerdictRemoved, Breaker: "closed", Reason: "no longer in this pool"}
			all = append(all, EndpointFigures{Pool: left.pool, Name: e.Name(), Address: e.Address(), Figures: removed})
		}
		all[index[key]].InFlight += e.Leases()
	}
	return all
}

// Figures returns the endpoint's figures at this gateway, with its tunnels as its streams.
func (e *EndpointView) Figures() Figures {
	return Figures{
		Verdict:  e.Verdict,
		Breaker:  e.Breaker,
		Reason:   e.Reason,
		InFlight: e.InFlight,
		Streams:  e.Tunnels,
		EWMAms:   e.EWMAms,
		Rate1m:   e.Rate1m,
	}
}

// OutSince returns when the endpoint began to fail or left rotation, or the zero time.
func (e *EndpointView) OutSince() time.Time {
	left, err := time.Parse(time.RFC3339, e.Since)
	if err != nil || e.State == "healthy" {
		return e.FailingSince
	}
	if !e.FailingSince.IsZero() && e.FailingSince.Before(left) {
		return e.FailingSince
	}
	return left
}

// noteRemovedPools remembers the endpoints of the pools that next has dropped or replaced.
func (r *Registry) noteRemovedPools(old, next *Set, now mono.Time) {
	for _, p := range old.pools {
		if kept := next.Get(p.Name); kept != nil && kept.state == p.state {
			continue
		}
		for _, e := range p.attached() {
			r.departed.add(p.Name, e.member, now)
		}
	}
}

// departureGrace is how long an idle endpoint is remembered. A request that began before it left may still pick it.
const departureGrace = 5 * time.Second

// departed holds the endpoints that have left their pools, until their requests and streams have ended.
type departed struct {
	mu  sync.Mutex
	all map[*balancer.Endpoint]departure
}

type departure struct {
	pool   string
	usedAt mono.Time // when it left, or was last seen in use
}

func (d *departed) add(pool string, e *balancer.Endpoint, now mono.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[*balancer.Endpoint]departure{}
	}
	d.all[e] = departure{pool, now}
}

func (d *departed) list() map[*balancer.Endpoint]departure {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.all)
}

func (d *departed) expire(now mono.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for e, left := range d.all {
		if e.Leases() > 0 {
			d.all[e] = departure{left.pool, now}
		} else if now.Sub(left.usedAt) > departureGrace {
			delete(d.all, e)
		}
	}
}
