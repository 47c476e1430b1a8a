package outlook

import "time"

// Pool is the demand that a pool can expect in the next 24 hours, at all gateways together.
type Pool struct {
	Pool             string     `json:"pool" doc:"The pool's name."`
	PermitsPerServer int        `json:"permits_per_server,omitempty" doc:"The number of requests that the gateways together send to one server at a time. Omitted unless the pool sets connections.max."`
	Gateways         int        `json:"gateways" doc:"The number of gateways in the fleet."`
	Hours            []PoolHour `json:"hours" doc:"The hours that have at least two days of history."`
}

// PoolHour is one hour of a Pool.
type PoolHour struct {
	Start    time.Time `json:"start" doc:"The start of the hour."`
	Demand   float64   `json:"demand" doc:"The number of permits needed in the hour's busiest minute."`
	Servers  int       `json:"servers,omitempty" doc:"The number of servers that this demand takes. Omitted unless the pool sets connections.max."`
	Gateways int       `json:"gateways" doc:"The number of gateways whose history the demand includes."`
}
