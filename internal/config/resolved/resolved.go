// Package resolved turns a configuration's automatic defaults into values that name behavior.
//
// For some keys, auto or an omission differs from every value that a file can write. Outside package config, only this package
// asks whether a key was written. The gateway acts on its results, and weir config, weir diff and the fleet describe and
// compare the same results. Its functions don't belong on the request path.
package resolved

import (
	"math"
	"time"

	"weir/internal/config"
)

const (
	// lenientHeaderTimeout equals nginx's client_header_timeout.
	lenientHeaderTimeout = time.Minute

	// safeIdle is below the keep-alive timeout of common servers, such as gunicorn's 2 s. An older connection may close just as
	// a request arrives, and a new one without TLS is cheap.
	safeIdle = time.Second

	// Uncapped is the ceiling of an adaptive limit whose max is auto.
	Uncapped = math.MaxInt32
)

// Listener is the behavior of a listener.
type Listener struct {
	LenientPerIP   bool          // connections_per_ip applies only while the listener is more than half full
	HeaderGrace    time.Duration // addition to header_timeout until the listener is more than half full
	BodyPerMessage bool          // the body limit applies to each message of a gRPC stream
	CallsMayPause  bool          // body_min_rate spares gRPC streams
}

// ListenerOf resolves a listener.
func ListenerOf(c *config.Listener) Listener {
	l := Listener{
		LenientPerIP:   c.IsDefault("limits.connections_per_ip"),
		BodyPerMessage: c.IsDefault("limits.body"),
		CallsMayPause:  c.IsDefault("limits.body_min_rate"),
	}
	if c.IsDefault("limits.header_timeout") {
		l.HeaderGrace = lenientHeaderTimeout - c.Limits.HeaderTimeout
	}
	return l
}

// Route is the behavior of a route.
type Route struct {
	CallsExtendTimeout bool  // a gRPC call's deadline extends the wait for the response head
	HoldsStreams       bool  // streams keep their permits to the end
	FormLimit          int64 // size of the largest multipart form that is read, in bytes
}

// RouteOf resolves a route.
func RouteOf(c *config.Route) Route {
	r := Route{
		CallsExtendTimeout: c.IsDefault("timeout") && c.AttemptTimeout == nil,
		HoldsStreams:       !c.IsDefault("hold") && c.Hold == "body",
		FormLimit:          int64(c.Request.JSON.Max),
	}
	if c.IsDefault("request.json.max") {
		r.FormLimit = config.MaxJSON // The form may have a photo beside the field.
	}
	return r
}

// Pool is the behavior of a pool.
type Pool struct {
	QueueLength   int
	QueueWait     time.Duration // longest wait in an overloaded queue
	LongQueueWait time.Duration // longest wait while clients are patient, or 0 if QueueWait always applies
	CriticalWait  time.Duration // see config.Config.CriticalWait
	CountsStreams bool          // event streams and gRPC streams count against connections.max

	KeepsConnecting     bool // a request with nowhere else to go outlasts dial_timeout
	FreeFailovers       bool // failed connects don't count against retry.attempts
	UnbudgetedFailovers bool // retry.budget spares the retries that can't overload the pool

	CallsExtendTimeout bool // a gRPC call's deadline extends timeout.response_header
	CallsMayIdle       bool // gRPC calls outlast timeout.idle

	HasOwnLimit bool // whether connections.max says what a server can take

	// See balancer.Config.
	LenientBreakers       bool
	BreakerGuardsLast     bool
	ReconnectEndsEjection bool
	ReconnectHalfOpens    bool
}

// PoolOf resolves a pool of conf.
func PoolOf(conf *config.Config, c *config.Pool) Pool {
	inheritsBreaker := conf.Backpressure != nil && conf.Backpressure.CircuitBreaker != nil
	autoTimeout, autoMaxTimeout := autoBreakerTimes(conf, c)
	p := Pool{
		CriticalWait:          conf.CriticalWait(c),
		HasOwnLimit:           !c.IsDefault("connections.max"),
		CountsStreams:         !c.IsDefault("connections.max"),
		KeepsConnecting:       c.IsDefault("connections.dial_timeout"),
		FreeFailovers:         c.IsDefault("retry.attempts"),
		UnbudgetedFailovers:   c.IsDefault("retry.budget"),
		CallsExtendTimeout:    c.IsDefault("timeout.response_header"),
		CallsMayIdle:          c.IsDefault("timeout.idle"),
		LenientBreakers:       c.IsDefault("breaker") && !inheritsBreaker,
		BreakerGuardsLast:     !c.IsDefault("breaker.failure_threshold") || InheritsThreshold(conf, c),
		ReconnectEndsEjection: c.IsDefault("health.passive.eject"),
		ReconnectHalfOpens:    autoTimeout && autoMaxTimeout,
	}
	p.QueueLength, p.QueueWait, p.LongQueueWait = queueBounds(conf, c)
	return p
}

// InheritsThreshold reports whether a pool's breaker has a failure_threshold other than 0 that is written in backpressure.
func InheritsThreshold(conf *config.Config, c *config.Pool) bool {
	return c.IsDefault("breaker.failure_threshold") && c.Breaker.FailureThreshold > 0 && !pressureOf(conf).autoThreshold
}

// autoBreakerTimes reports which of a pool's breaker timeouts neither the pool nor backpressure sets.
func autoBreakerTimes(conf *config.Config, c *config.Pool) (timeout, maxTimeout bool) {
	shared := pressureOf(conf)
	return shared.autoTimeout && c.IsDefault("breaker.timeout"), shared.autoMaxTimeout && c.IsDefault("breaker.max_timeout")
}

// CarefulIdle returns a pool's idle_timeout for a request that cannot be sent twice.
func CarefulIdle(c *config.Pool) time.Duration {
	if c.IsDefault("connections.idle_timeout") && !c.TLS.Enabled {
		return safeIdle
	}
	return c.Connections.IdleTimeout
}

// AdaptiveBounds returns the bounds that an adaptive limit never leaves. With auto, they are 0 and [Uncapped].
func AdaptiveBounds(conf *config.Config) (floor, ceiling int) {
	p := pressureOf(conf)
	floor, ceiling = p.Concurrency.Min, p.Concurrency.Max
	if p.autoMin {
		floor = 0
	}
	if p.autoMax {
		ceiling = Uncapped
	}
	return floor, ceiling
}

// Redis says how long requests wait for Redis.
type Redis struct {
	Timeout        time.Duration
	KeepsDeadlines bool // whether the deadline of a call from Envoy shortens Timeout
}

// RedisOf resolves redis.timeout. With auto, a pause for a snapshot is not an outage.
func RedisOf(conf *config.Config) Redis {
	if conf.Given("redis.timeout") {
		return Redis{Timeout: conf.Redis.Timeout}
	}
	return Redis{Timeout: max(time.Second, conf.Redis.Timeout), KeepsDeadlines: true}
}

// AccessLogAvoidsJournal reports whether the access log goes to a file where stdout is systemd's journal.
func AccessLogAvoidsJournal(conf *config.Config) bool {
	return !conf.Given("telemetry.access_log.output")
}
