package api

import "weir/gateway/pool"

// The endpoints about drains.
var (
	DrainEndpoint = endpoint[DrainRequest, Drained](Spec{
		Pattern: "POST /api/v1/pools/{pool}/endpoints/{address}/drain",
		Role:    Admin,
		Summary: "Drain an endpoint so that it receives no new requests",
		Audit:   "drain",
		Stores:  true,
	})

	GetDrain = endpoint[PoolEndpoint, DrainProgress](Spec{
		Pattern: "GET /api/v1/pools/{pool}/endpoints/{address}/drain",
		Role:    Viewer,
		Summary: "Show what all gateways have left on a drained endpoint",
	})

	ResumeEndpoint = endpoint[PoolEndpoint, Drained](Spec{
		Pattern: "POST /api/v1/pools/{pool}/endpoints/{address}/ready",
		Role:    Admin,
		Summary: "Return a drained endpoint to service",
		Audit:   "ready",
		Stores:  true,
	})
)

// PoolEndpoint names an endpoint of a pool.
type PoolEndpoint struct {
	Pool    string `path:"pool" doc:"The pool's name."`
	Address string `path:"address" doc:"The endpoint's address, such as 10.0.0.1:8080."`
}

// DrainRequest begins a drain, or repeats it.
type DrainRequest struct {
	PoolEndpoint
	CloseStreams bool `query:"close_streams" doc:"Also end the endpoint's open streams on all gateways, as at a shutdown. The endpoint may be drained already."`
}

// Drained is the response to the start or the end of a drain.
type Drained struct {
	Done     string         `json:"done" doc:"The action that was performed: drain or ready."`
	Endpoint string         `json:"endpoint" doc:"The endpoint's address."`
	Pool     string         `json:"pool" doc:"The pool's name."`
	Closing  *ClosedStreams `json:"closing,omitempty" doc:"The result of close_streams. Omitted without that parameter."`
}

// ClosedStreams is the result of closing an endpoint's streams.
type ClosedStreams struct {
	Streams int64                 `json:"streams" doc:"The number of streams that the gateways are closing."`
	Missing []pool.MissingGateway `json:"missing" doc:"The gateways that may keep their streams open. Repeat the request to reach them."`
}

// DrainProgress is what the fleet has left on a server.
type DrainProgress struct {
	Pool     string                `json:"pool" doc:"The pool's name."`
	Endpoint string                `json:"endpoint" doc:"The endpoint's address."`
	Idle     bool                  `json:"idle" doc:"Whether the server can be stopped: every gateway has answered, sends it no new requests through any pool, and has nothing left on it."`
	InFlight int64                 `json:"in_flight" doc:"The number of requests in flight on the gateways that answered, through all pools, excluding streams."`
	Streams  int64                 `json:"streams" doc:"The number of open streams on the gateways that answered, through all pools."`
	Gateways []GatewayDrain        `json:"gateways" doc:"The gateways that answered."`
	Missing  []pool.MissingGateway `json:"missing" doc:"The gateways that did not answer. They may still use the server."`
	Isolated string                `json:"isolated,omitempty" doc:"Why this gateway can't ask any others, although there may be some."`
}

// GatewayDrain is what one gateway has left on a server.
type GatewayDrain struct {
	Gateway   string   `json:"gateway" doc:"The gateway's name."`
	Drained   bool     `json:"drained" doc:"Whether the gateway has applied the drain."`
	InService []string `json:"in_service" doc:"The pools through which the gateway still sends new requests to the server."`
	InFlight  int64    `json:"in_flight" doc:"The number of requests in flight, excluding streams."`
	Streams   int64    `json:"streams" doc:"The number of open streams."`
}

// DrainRoutes returns the routes that begin and end a drain.
func DrainRoutes(drain func(w *Write, pool, endpoint string, drained bool) error, closeStreams func(*Write, PoolEndpoint) *ClosedStreams) []Route {
	set := func(c *Call, p PoolEndpoint, drained bool) (Drained, error) {
		c.Audit("pool", p.Pool, "endpoint", p.Address)
		return Drained{Done: c.spec.Audit, Endpoint: p.Address, Pool: p.Pool}, drain(c.Write, p.Pool, p.Address, drained)
	}
	return []Route{
		Handle(DrainEndpoint, func(c *Call, x DrainRequest) (Drained, error) {
			done, err := set(c, x.PoolEndpoint, true)
			if err == nil && x.CloseStreams && !c.Write.DryRun {
				c.Audit("close_streams", true)
				done.Closing = closeStreams(c.Write, x.PoolEndpoint)
			}
			return done, err
		}),
		Handle(ResumeEndpoint, func(c *Call, p PoolEndpoint) (Drained, error) { return set(c, p, false) }),
	}
}
