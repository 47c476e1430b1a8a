package resolved

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config"
)

// This file says in words what each automatic default does.

// Key is a key whose default is automatic, in one configuration.
type Key struct {
	name   string // path within its section
	value  any
	isAuto bool
	rule   string // what auto adds to value, or "" if writing value changes nothing

	isDigested bool // whether [Digests] counts it as written although it is auto, as releases up to 0.7.0 do
}

// Auto says what applies, or returns "" if the key is not auto.
func (k Key) Auto() string {
	if !k.isAuto {
		return ""
	}
	return fmt.Sprint(k.written()) + k.rule
}

// Value returns the key's value as a file has it, which may be auto.
func (k Key) Value() any {
	if k.isAuto {
		return "auto"
	}
	return k.written()
}

func (k Key) written() any {
	switch v := k.value.(type) {
	case time.Duration:
		return printable.ExactDuration(v)
	case fmt.Stringer:
		return v.String()
	}
	return k.value
}

// section has the keys of a listener, pool or route, or those of a top-level section.
type section struct {
	list  string // listeners, pools, routes, or "" at the top level
	index int
	name  string
	keys  []Key

	isDefault func(key string) bool
}

func (s *section) add(key string, value any, rule string) {
	s.addAs(s.isDefault(key), key, value, rule)
}

func (s *section) addAs(isAuto bool, key string, value any, rule string) {
	s.keys = append(s.keys, Key{name: key, value: value, isAuto: isAuto, rule: rule})
}

func when(applies bool, rule string) string {
	if applies {
		return rule
	}
	return ""
}

const (
	orSparesLast = ", but only failed connections count for a pool's last endpoint"
	whileCrowded = " while the listener is more than half full"
	orDeadline   = ", or a gRPC call's deadline of up to 1h"
	orReconnect  = ", or until a server that was down accepts connections"
)

func listenerSection(c *config.Listener, index int) section {
	s := section{list: "listeners", index: index, name: c.Name, isDefault: c.IsDefault}
	l := &c.Limits
	s.add("limits.connections_per_ip", l.ConnectionsPerIP, ", only"+whileCrowded)
	s.add("limits.header_bytes", l.HeaderBytes, "")
	s.add("limits.header_timeout", l.HeaderTimeout+ListenerOf(c).HeaderGrace,
		", or "+printable.ExactDuration(l.HeaderTimeout)+whileCrowded)
	s.add("limits.idle_timeout", l.IdleTimeout, "")
	s.add("limits.body", l.Body, ", per message in a gRPC stream")
	s.add("limits.body_min_rate", l.BodyMinRate, ", but gRPC streams may pause")
	return s
}

func routeSection(c *config.Route, index int) section {
	s := section{list: "routes", index: index, name: c.Name, isDefault: c.IsDefault}
	s.add("timeout", c.Timeout, when(c.AttemptTimeout == nil && c.Timeout != 0, orDeadline))
	s.add("request.json.max", c.Request.JSON.Max, when(c.Request.JSON.Max < config.MaxJSON, ", or 16MiB for a multipart form"))
	s.add("response.json.max", c.Response.JSON.Max, "")
	s.add("cache.max_object", c.Cache.MaxObject, "")
	s.add("hold", c.Hold, ", but streams may release their permits")
	return s
}

func poolSection(conf *config.Config, c *config.Pool, index int) section {
	s := section{list: "pools", index: index, name: c.Name, isDefault: c.IsDefault}
	p := PoolOf(conf, c)
	s.add("health.active.expect", c.Health.Active.Expect, "")
	s.add("health.passive.eject", c.Health.Passive.Eject, orReconnect)

	thresholdRule := orSparesLast
	if p.LenientBreakers {
		thresholdRule = ", but a burst counts once, and a request with nowhere else to go is not refused"
	}
	s.keys = append(s.keys, Key{
		name:       "breaker.failure_threshold",
		value:      c.Breaker.FailureThreshold,
		isAuto:     c.IsDefault("breaker.failure_threshold") && pressureOf(conf).autoThreshold,
		rule:       when(c.Breaker.Statuses == "", thresholdRule),
		isDigested: !p.LenientBreakers,
	})
	s.addAs(p.LenientBreakers, "breaker.recovery_threshold", c.Breaker.RecoveryThreshold, "")
	s.addAs(p.LenientBreakers, "breaker.half_open", c.Breaker.HalfOpen, "")
	autoTimeout, autoMaxTimeout := autoBreakerTimes(conf, c)
	s.addBreakerTimes("breaker.", &c.Breaker, autoTimeout, autoMaxTimeout)

	s.add("retry.attempts", c.Retry.Attempts, ", plus failovers after connection errors")
	s.add("retry.budget", c.Retry.Budget, ", plus failovers after connection errors")
	s.add("connections.max", c.Connections.Max, ", not counting event streams and gRPC streams")
	s.add("connections.queue", p.QueueLength, "")
	s.addQueueWait(c.IsDefault("connections.queue_timeout"), "connections.queue_timeout", p)
	s.add("connections.idle", c.Connections.Idle, "")
	s.add("connections.idle_timeout", c.Connections.IdleTimeout,
		when(!c.TLS.Enabled, ", or "+safeIdle.String()+" for a request that can't be repeated"))
	s.add("connections.dial_timeout", c.Connections.DialTimeout, ", or the route's timeout if there is no other endpoint to try")
	s.add("timeout.response_header", c.Timeout.ResponseHeader, orDeadline)
	s.add("timeout.idle", c.Timeout.Idle, ", or at least 1h for a gRPC call")
	return s
}

// addBreakerTimes adds the two timeouts. Writing one of them ends the rule for the other too.
func (s *section) addBreakerTimes(prefix string, b *config.Breaker, autoTimeout, autoMax bool) {
	s.addAs(autoTimeout, prefix+"timeout", b.Timeout, when(!autoTimeout || autoMax, orReconnect))
	s.addAs(autoMax, prefix+"max_timeout", b.MaxTimeout, when(!autoMax || autoTimeout, orReconnect))
}

func (s *section) addQueueWait(isAuto bool, key string, p Pool) {
	rule := ", or " + printable.ExactDuration(p.QueueWait) + " while clients give up in the queue or that wait runs out"
	s.addAs(isAuto, key, cmp.Or(p.LongQueueWait, p.QueueWait), when(!isAuto || p.LongQueueWait > 0, rule))
}

// addPriorityLevels gives written levels no rule, because that would change the digest.
func (s *section) addPriorityLevels(isAuto bool, levels []config.PriorityLevel) {
	if isAuto {
		s.addAs(true, config.PriorityLevelsKey, "low, then normal, then high", ", each once the lower ones have reached the cap")
		return
	}
	var written []string
	for _, l := range levels {
		written = append(written, fmt.Sprintf("{level: %d, multiplier: %g}", l.Level, float64(l.Multiplier)))
	}
	s.addAs(false, config.PriorityLevelsKey, "["+strings.Join(written, ", ")+"]", "")
}

// pressureSection has the same keys whether or not conf has backpressure.
func pressureSection(conf *config.Config) section {
	s := section{name: "backpressure"}
	p := pressureOf(conf)
	isAdaptive := p.Concurrency.Algorithm != "fixed"
	s.addAs(p.autoMin, "backpressure.concurrency.min", p.Concurrency.Min, when(isAdaptive, ", or less for a smaller server"))
	s.addAs(p.autoMax, "backpressure.concurrency.max", p.Concurrency.Max, when(isAdaptive, ", or more if connections.max allows it"))
	plain := PoolOf(conf, &config.Pool{})
	s.addQueueWait(p.autoWait, "backpressure.queue.max_wait", plain)
	s.addAs(p.autoLength, "backpressure.queue.max_length", plain.QueueLength, "")
	s.addPriorityLevels(ShedsInOrder(conf), p.LoadShedding.PriorityLevels)
	const breaker = "backpressure.circuit_breaker."
	b := p.CircuitBreaker
	// A written threshold has no rule, because that would change the digest.
	s.addAs(p.autoThreshold, breaker+"failure_threshold", b.FailureThreshold, when(p.autoThreshold && b.Statuses == "", orSparesLast))
	s.addBreakerTimes(breaker, p.CircuitBreaker, p.autoTimeout, p.autoMaxTimeout)
	return s
}

func redisSection(conf *config.Config) section {
	s := section{name: "redis"}
	r := RedisOf(conf)
	s.addAs(r.KeepsDeadlines, "redis.timeout", r.Timeout, ", or less within Envoy's deadline")
	return s
}

// machine is the name of the section whose defaults follow the machine.
const machine = "machine"

func machineSection(conf *config.Config) section {
	s := section{name: machine, isDefault: func(key string) bool { return !conf.Given(key) }}
	const fitted = ", following the memory limit"
	budgets := conf.Budgets()
	_, json := conf.RequestMemory()
	s.add("node.json_memory", json, fitted)
	s.add("node.limiter_memory", budgets.Limiter, fitted)
	s.add("admin.recording", budgets.Recording, fitted)
	s.add("cache.max_size", budgets.Cache, fitted)
	s.add("compress.max_memory", budgets.Compress, fitted)
	s.add("telemetry.access_log.output", conf.Telemetry.AccessLog.Output, ", or access.log in a systemd unit's LogsDirectory")
	return s
}

func sectionsOf(conf *config.Config) []section {
	all := []section{machineSection(conf), pressureSection(conf), redisSection(conf)}
	for i := range conf.Listeners {
		all = append(all, listenerSection(&conf.Listeners[i], i))
	}
	for i := range conf.Pools {
		all = append(all, poolSection(conf, &conf.Pools[i], i))
	}
	for i := range conf.Routes {
		all = append(all, routeSection(&conf.Routes[i], i))
	}
	return all
}
