package app

import "weir/internal/api"

// Responses of the admin API that released versions declared in this package.
type (
	// ControlView is the response to GET /api/v1/control.
	ControlView = api.ControlView
	// ControlGateway is what one gateway reports about itself in a ControlView.
	ControlGateway = api.ControlGateway
	// Purged is the response to a purge.
	Purged = api.Purged
	// RedisView is the response to GET /api/v1/redis.
	RedisView = api.RedisView
	// RedisServerView is one server in a RedisView.
	RedisServerView = api.RedisServerView
	// Reloaded is the response to a reload.
	Reloaded = api.Reloaded
	// SinksView is the response to GET /api/v1/sinks.
	SinksView = api.SinksView
	// SinkView is one sink in a SinksView.
	SinkView = api.SinkView
	// StoreReplaced is the response to a restore or an accept.
	StoreReplaced = api.StoreReplaced
)

// The values of ControlGateway.Health.
const (
	HealthOK          = api.HealthOK
	HealthAway        = api.HealthAway
	HealthRewound     = api.HealthRewound
	HealthUnreachable = api.HealthUnreachable
)
