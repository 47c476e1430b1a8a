package pool

// FleetView is the permits and the queue that the gateways of a cluster share for one pool.
type FleetView struct {
	Coordinator string         `json:"coordinator"` // the gateway that hands out the permits
	Gateways    int            `json:"gateways"`    // that share them
	Limit       int            `json:"limit"`
	InFlight    int            `json:"in_flight"`
	Waiting     int            `json:"waiting"`
	Depth       map[string]int `json:"waiting_by_priority"`
	DelayMS     float64        `json:"delay_ms"`           // the shortest recent wait
	Problems    []string       `json:"problems,omitempty"` // why some gateways don't share the permits, and what to do
}

// TenantView is the recent work of one value of queue.by.
type TenantView struct {
	Name    string  `json:"name"`    // a secret value is shown as its hash; empty for requests without a value
	Share   float64 `json:"share"`   // of the time for which the pool's permits were held, from 0 to 1
	Permits float64 `json:"permits"` // held on average
}

// ExplainedWork is how the pool's work is divided, and where the request's tenant stands.
type ExplainedWork struct {
	Tenant  string       `json:"tenant"`            // the request's value of queue.by, as Tenants shows it
	Tenants []TenantView `json:"tenants,omitempty"` // as in QueueView
}
