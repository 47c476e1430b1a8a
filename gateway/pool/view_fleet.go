package pool

import (
	"math"

	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/shaping"
	"weir/shaping/work"
)

// shownTenants is how many tenants a view lists.
const shownTenants = 8

// FleetView is the permits and the queue that the gateways of a cluster share for one pool.
type FleetView struct {
	Coordinator string         `json:"coordinator" doc:"The gateway that coordinates the fleet's concurrency limit."`
	Gateways    int            `json:"gateways" doc:"The number of gateways that share the concurrency limit."`
	Limit       int            `json:"limit" doc:"The concurrency limit for the whole fleet."`
	InFlight    int            `json:"in_flight" doc:"The number of concurrency permits in use across the fleet."`
	Waiting     int            `json:"waiting" doc:"The number of queued requests across the fleet."`
	Depth       map[string]int `json:"waiting_by_priority" doc:"The number of queued requests, by priority."`
	DelayMS     float64        `json:"delay_ms" doc:"The shortest recent wait in the queue, in milliseconds."`
	Problems    []string       `json:"problems,omitempty" doc:"Why some gateways are not sharing the concurrency limit, and how to fix it."`
	Culprits    []string       `json:"-"` // the gateway that each of Problems is about
}

// TenantView is the recent work of one value of queue.by.
type TenantView struct {
	Name    string  `json:"name" doc:"The tenant's value for queue.by, hashed if it is secret. Empty for requests without a value."`
	Share   float64 `json:"share" doc:"The tenant's share of the pool's recent concurrency, from 0 to 1."`
	Permits float64 `json:"permits" doc:"The tenant's recent average number of concurrent requests."`
	Waiting float64 `json:"waiting,omitempty" doc:"The tenant's recent average number of queued requests, on all gateways. Present only in the status."`
	Refused float64 `json:"refused,omitempty" doc:"The tenant's recent requests per second that were shed for any reason, on all gateways. Present only in the status."`
	Flow    uint64  `json:"-"` // the same at all gateways, which the hash of a secret value may not be
}

// ExplainedWork is how the pool's work is divided, and where the request's tenant stands.
type ExplainedWork struct {
	Tenant  string       `json:"tenant" doc:"The request's value for queue.by, as it appears in the list of tenants."`
	Tenants []TenantView `json:"tenants,omitempty" doc:"Up to 8 of the pool's tenants, busiest first."`
}

// addSharing adds to v who shares the pool: the tenants, and the other gateways.
func (p *Pool) addSharing(v *QueueView) {
	v.Scope, v.Share = "local", "requests"
	if p.gateConf.ShareTime {
		v.Share = "time"
	}
	if p.measured {
		v.Tenants = tenantViews(p.load.Tenants())
	}
	if p.load.ShedsForEndpoints() {
		v.Utilization = p.load.Endpoints().Value
	}
	shared := p.load.Shared()
	if shared == nil {
		return
	}
	v.Scope = "cluster"
	v.Fleet = &FleetView{Depth: map[string]int{}}
	for _, problem := range shared.Problems() {
		v.Fleet.Problems = append(v.Fleet.Problems, problem.Text)
		v.Fleet.Culprits = append(v.Fleet.Culprits, problem.Peer)
	}
	s := shared.Summary()
	if s == nil {
		return
	}
	v.Forecast = s.Forecast
	f := v.Fleet
	f.Coordinator = s.Coordinator
	f.Gateways = s.Gateways
	f.Limit = s.Limit
	f.InFlight = s.Running
	f.Waiting = s.Waiting
	f.DelayMS = float64(s.Delay.Microseconds()) / 1000
	for b := range shaping.Band(shaping.Bands) {
		f.Depth[load.BandName(b)] = s.Depth[b]
	}
}

func tenantViews(all work.Summary) (views []TenantView) {
	round := func(x float64) float64 { return math.Round(1000*x) / 1000 }
	for _, t := range all.Heaviest(shownTenants).Tenants {
		views = append(views, TenantView{
			Name:    t.Name,
			Share:   round(min(1, t.Permits/all.Permits)),
			Permits: round(t.Permits),
			Flow:    t.Flow,
		})
	}
	return views
}

// explainWork names the request's tenant as the list does. A secret's hash there may be another gateway's.
func (p *Pool) explainWork(r *request.Request, class shaping.Class, tenants []TenantView) *ExplainedWork {
	if !p.measured {
		return nil
	}
	name := work.Shorten(string(p.appendTenant(nil, r)))
	for _, t := range p.load.Tenants().Tenants {
		if t.Flow == class.Flow {
			name = t.Name
		}
	}
	return &ExplainedWork{Tenant: name, Tenants: tenants}
}
