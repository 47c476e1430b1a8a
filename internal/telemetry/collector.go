package telemetry

import (
	"fmt"
	"slices"
	"time"

	"weir/balancer"
	"weir/shaping"
)

// collector reads a hub when it is scraped.
type collector struct {
	hub    *Hub
	hashed bool // tenants appear as hashes
}

// NewHub returns a hub that also exports Go runtime (go_) and process (process_) metrics.
func NewHub() *Hub {
	h := new(Hub)
	h.registry = newGatherer(collector{hub: h})
	h.withoutNames = newGatherer(collector{hub: h, hashed: true})
	return h
}

// collect sends all readings to s.
func (c collector) collect(s sink) {
	s.cells(c.hub)
	src := c.hub.sources.Load()
	if src == nil {
		return
	}
	collect(s, src.Pools, s.poolStats)
	collect(s, src.Limiters, s.limiters)
	collect(s, src.Gates, s.gates)
	collect(s, src.Demands, s.demands)
	collect(s, src.Pauses, s.pauses)
	collect(s, src.ImpatientRoutes, s.impatientRoutes)
	collect(s, src.Permits, func(all []PermitStats) { s.permits(all, &c.hub.tenants, c.hashed, time.Now()) })
	collect(s, src.Pacings, s.pacings)
	collect(s, src.PacingOverrides, s.pacingOverrides)
	collect(s, src.Switches, func(all []SwitchStats) {
		for _, w := range all {
			s.gauge(switchShare, w.Share, w.Name)
			s.gauge(switchDegraded, oneIf(w.Degraded), w.Name)
		}
	})
	collect(s, src.Sinks, s.sinks)
	collect(s, src.Alerts, func(firing map[string]int) {
		for kind, n := range firing {
			s.gauge(alertsFiring, float64(n), kind)
		}
	})
	collect(s, src.Usage, s.usage)
	collect(s, src.Analytics, s.analytics)
	collect(s, src.Connections, s.listeners)
	collect(s, src.Config, s.config)
	collect(s, src.AccessLogDropped, func(n uint64) { s.counter(accessLogDropped, n) })
	collect(s, src.Certificates, func(all []CertExpiry) {
		for _, c := range all {
			s.gauge(certificateExpiry, float64(c.NotAfter.Unix()), c.Name)
			if c.Lifetime > 0 {
				s.gauge(certificateLifetime, c.Lifetime.Seconds(), c.Name)
			}
		}
	})
	collectOptional(s, src.Tokens, s.tokens)
	collect(s, src.Auth, s.authSources)
	collect(s, src.Plans, s.plans)
	collect(s, src.Blocks, s.blocks)
	collect(s, src.Penalties, s.penalties)
	collectOptional(s, src.Cluster, s.cluster)
	collect(s, src.Control, s.control)
	collectOptional(s, src.Cache, s.cache)
	collectOptional(s, src.Store, s.store)
	collectOptional(s, src.Load, s.load)
	s.memory(src.RequestMemory, requestMemory, requestMemoryMax)
	s.memory(src.LimiterMemory, limiterMemory, limiterMemoryMax)
}

// memory sends the two gauges of a budget. The source may be nil.
func (s sink) memory(source func() (used, limit int64), usedGauge, limitGauge *metric) {
	if source == nil {
		return
	}
	defer s.reportPanic(source)
	used, limit := source()
	s.gauge(usedGauge, float64(used))
	s.gauge(limitGauge, float64(limit))
}

// collect passes a source's reading to send. The source may be nil.
func collect[T any](s sink, source func() T, send func(T)) {
	if source != nil {
		defer s.reportPanic(source)
		send(source())
	}
}

// collectOptional is collect for a source whose feature may be off.
func collectOptional[T any](s sink, source func() (T, bool), send func(T)) {
	if source != nil {
		defer s.reportPanic(source)
		if stats, ok := source(); ok {
			send(stats)
		}
	}
}

// reportPanic, when deferred, turns a source's panic into a scrape error. The other metrics are still sent.
func (s sink) reportPanic(source any) {
	if p := recover(); p != nil {
		s.errs = append(s.errs, fmt.Errorf("source %T panicked: %v", source, p))
	}
}

// cells sends what the hub itself has counted.
func (s sink) cells(h *Hub) {
	used := map[string]bool{} // routes that have had a request
	for name, r := range h.routes.entries() {
		if s.histogram(httpDuration, &r.duration, name) {
			used[name] = true
			s.routeRequests(r, name)
			s.routeCalls(r, name)
			s.counter(httpAbandoned, r.abandoned.Value(), name)
			s.counter(httpIn, r.in.Value(), name)
			s.counter(httpOut, r.out.Value(), name)
			for cause, n := range r.failed() { // also at 0, or rate() would miss the first failures
				s.counter(httpFailures, n, name, failureNames[cause])
			}
		}
		s.target(&r.target, name)
		s.lasting(&r.Tunnels, &r.EventStreams, name)
	}
	s.responses(&h.Responses, used)
	for name, p := range h.pools.entries() {
		for endpoint, e := range p.endpoints.entries() {
			s.endpointRequests(e, name, endpoint)
		}
		s.histogram(upstreamDuration, &p.duration, name)
		s.counter(upstreamRetries, p.retries.Value(), name)
		s.histogram(queueWait, &p.wait, name)
	}
	for k, p := range h.policies.entries() {
		s.counter(limiterDecisions, p.allowed.Value(), k.name, "allowed", k.mode)
		s.counter(limiterDecisions, p.refused.Value(), k.name, "refused", k.mode)
		s.histogram(limiterWait, &p.wait, k.name, k.mode)
		if settled, estimated := p.settled.Value(), p.estimated.Value(); settled+estimated > 0 {
			s.counter(limiterSettles, settled, k.name, "settled", k.mode)
			s.counter(limiterSettles, estimated, k.name, "estimated", k.mode)
		}
		if p.limitsMessages.Load() {
			s.counter(limiterStreams, p.paused.Value(), k.name, "paused")
			s.counter(limiterStreams, p.closed.Value(), k.name, "closed")
		}
	}
	for member, n := range h.serviceCalls.entries() {
		s.counter(serviceCalls, n.Value(), member)
	}
	for reason, n := range h.refusals.entries() {
		s.counter(refusals, n.Value(), reason)
	}
	for k, n := range h.cached.entries() {
		s.counter(cacheRequests, n.Value(), k.route, k.result)
	}
	for k, n := range h.floods.entries() {
		s.counter(floods, n.Value(), k.listener, k.kind)
	}
	for k, n := range h.compressed.entries() {
		s.counter(compressBytes, n.Value(), k.route, k.direction)
	}
	for name, n := range h.uncompressed.entries() {
		s.counter(compressSkipped, n.Value(), name)
	}
	s.counter(panics, h.panics.Value())
	s.counter(exprErrors, h.exprs.Value())
	s.counter(mirrorsDropped, h.unmirrored.Value())
}

// lasting sends a route's tunnel and event stream metrics, if it has had any.
func (s sink) lasting(t, e *Lasting, route string) {
	if t.In.Bytes.Value() > 0 || t.Out.Bytes.Value() > 0 || t.open.Load() > 0 {
		s.gauge(tunnels, float64(t.open.Load()), route)
		for direction, f := range map[string]*Flow{"in": &t.In, "out": &t.Out} {
			s.counter(tunnelBytes, f.Bytes.Value(), route, direction)
			s.counter(messages, f.Messages.Value(), route, direction)
		}
	}
	if e.Out.Bytes.Value() > 0 || e.open.Load() > 0 {
		s.gauge(eventStreams, float64(e.open.Load()), route)
		s.counter(eventBytes, e.Out.Bytes.Value(), route)
		s.counter(events, e.Out.Messages.Value(), route)
	}
}

// breakerLevel maps a breaker's state to its gauge value.
var breakerLevel = map[string]float64{"closed": 0, "half_open": 1, "open": 2}

func (s sink) poolStats(all []balancer.PoolStats) {
	for _, p := range all {
		s.gauge(upstreamPanic, oneIf(p.Panic), p.Name)
		s.counter(upstreamRetriesRefused, p.RetriesRefused, p.Name)
		for _, l := range p.Lookups {
			s.gauge(upstreamDiscoveryUp, oneIf(!l.Stale), p.Name, l.Source)
		}
		for _, e := range p.Endpoints {
			s.gauge(upstreamHealthy, oneIf(e.Healthy), p.Name, e.Address)
			s.gauge(upstreamInflight, float64(e.InFlight), p.Name, e.Address)
			s.gauge(upstreamTunnels, float64(e.Tunnels), p.Name, e.Address)
			s.gauge(breakerState, breakerLevel[e.BreakerState], p.Name, e.Address)
			s.counter(breakerTransitions, e.BreakerTransitions, p.Name, e.Address)
		}
	}
}

func (s sink) limiters(all []LimiterStats) {
	for _, l := range all {
		s.gauge(limiterKeys, float64(l.Keys), l.Name)
		s.gauge(limiterBytes, float64(l.Bytes), l.Name)
		s.counter(limiterEvictions, l.Evictions, l.Name)
		s.counter(limiterOverflow, l.Overflow, l.Name)
		if l.Factor != 0 {
			s.gauge(limiterFactor, l.Factor, l.Name)
		}
		if l.Shared {
			s.gauge(limiterExcess, l.MayExceed, l.Name, "bound")
			s.gauge(limiterExcess, l.Seen, l.Name, "seen")
		}
	}
}

func (s sink) cluster(c ClusterStats) {
	s.gauge(clusterMembers, float64(c.Alive), "alive")
	s.gauge(clusterMembers, float64(c.Suspect), "suspect")
	s.gauge(clusterMembers, float64(c.Dead), "dead")
	s.gauge(clusterMembers, float64(c.Left), "left")
	s.gauge(clusterShare, c.Share)
	s.gauge(clusterHotKeys, float64(c.HotKeys))
	s.counter(clusterOwnerWaits, c.OwnerWaits)
	s.counter(clusterLateDecisions, c.LateDecisions)
	s.counter(clusterOwnerTimeouts, c.OwnerTimeouts)
	s.counter(clusterOwnerRecords, c.OwnerRecords)
	s.counter(clusterCountWaits, c.CountWaits)
	s.counter(clusterCountRetries, c.CountRetries)
	s.gauge(clusterCountSilent, float64(c.CountSilent))
	s.counter(clusterBytes, c.SentBytes, "sent")
	s.counter(clusterBytes, c.ReceivedBytes, "received")
	s.counter(clusterFrames, c.SentFrames, "sent")
	s.counter(clusterFrames, c.ReceivedFrames, "received")
	s.counter(clusterDropped, c.Dropped)
	s.counter(clusterRefused, c.NamesTaken, "name_taken")
	s.counter(clusterRefused, c.Refused, "not_allowed")
	for _, p := range c.Lag {
		s.gauge(clusterLag, p.Lag.Seconds(), p.Node)
	}
}

func (s sink) control(c ControlStats) {
	s.gauge(controlUp, oneIf(c.Up), c.Backend)
	s.gauge(controlRewound, oneIf(c.Rewound))
	s.gauge(controlFileOK, oneIf(c.FileOK))
	s.gauge(controlLeader, oneIf(c.Leader))
	s.gauge(controlRevision, float64(c.Revision))
	s.gauge(controlApplied, float64(c.Applied))
	s.gauge(controlMisfits, float64(c.Misfits))
	for _, key := range c.MisfitKeys {
		s.gauge(controlMisfit, 1, key)
	}
	s.gauge(controlEntries, float64(c.Entries))
	s.gauge(controlRecords, float64(c.Records))
	s.gauge(controlBytes, float64(c.Bytes))
	s.gauge(controlTrimmed, float64(max(0, c.Trimmed.Unix())))
}

func (s sink) store(st StoreStats) {
	s.gauge(redisUp, oneIf(st.Up))
	s.counter(redisCalls, st.Calls-st.Failed, "answered")
	s.counter(redisCalls, st.Failed, "failed")
	s.counter(redisDropped, st.Dropped)
	s.counter(redisLosses, st.Losses)
	r := reading{seconds: st.LatencySum.Seconds(), bounds: inSeconds(st.Bounds)}
	for _, n := range st.Latency[:len(st.Bounds)] {
		r.count += n
		r.upTo = append(r.upTo, r.count)
	}
	r.count += st.Latency[len(st.Bounds)]
	s.buckets(redisDuration, r)
}

func (s sink) cache(c CacheStats) {
	s.gauge(cacheEntries, float64(c.Entries))
	s.gauge(cacheBytes, float64(c.Bytes))
	s.gauge(cacheMax, float64(c.MaxBytes))
	s.gauge(cacheFilling, float64(c.Filling))
	s.gauge(cacheSending, float64(c.Lent))
	s.counter(cacheStored, uint64(c.Stored))
	s.counter(cacheFreshened, uint64(c.Freshened))
	s.counter(cacheEvicted, uint64(c.Evicted))
	s.counter(cachePurged, uint64(c.Purged))
	s.counter(cacheUntold, uint64(c.Untold))
	for reason, n := range c.Refused {
		s.counter(cacheRefused, uint64(n), reason)
	}
}

func (s sink) tokens(t TokenStats) {
	s.counter(tokenChecks, t.Good, "good")
	s.counter(tokenChecks, t.Bad, "bad")
	s.counter(tokenChecks, t.Checked, "checked")
	s.gauge(tokenKeys, float64(t.Keys))
	s.counter(tokenFailures, t.RefreshFailures)
	s.gauge(tokenStale, oneIf(t.Stale))
}

func (s sink) authSources(all []AuthSourceStats) {
	for _, a := range all {
		s.gauge(authSourceUp, oneIf(a.Error == ""), a.Kind, a.Name)
		s.counter(authSourceFailures, a.Failures, a.Kind, a.Name)
	}
}

func (s sink) plans(p PlanStats) {
	for plan, customers := range p.Missing {
		s.gauge(planMissing, float64(customers), plan)
	}
	s.gauge(planLimitsIdle, float64(p.IdleLimits))
}

func (s sink) penalties(p PenaltyStats) {
	for policy, active := range p.Active {
		s.gauge(penalties, float64(active), policy)
	}
	s.counter(penaltiesDropped, p.Dropped)
}

func (s sink) blocks(b BlockStats) {
	s.gauge(blocks, float64(b.Active), "active")
	s.gauge(blocks, float64(b.Inactive), "inactive")
}

func (s sink) listeners(all []ListenerStats) {
	for _, l := range all {
		s.gauge(connections, float64(l.Open), l.Name)
		s.counter(connectionsAccepted, l.Accepted, l.Name)
		for reason, n := range l.Refused {
			s.counter(connectionsRefused, n, l.Name, reason)
		}
		if h := l.HTTP3; h != nil {
			s.gauge(http3Connections, float64(h.Open), l.Name)
			s.counter(http3Requests, h.Requests, l.Name)
			s.counter(http3Retries, h.Retries, l.Name)
		}
	}
}

func (s sink) config(c ConfigInfo) {
	s.gauge(configInfo, 1, c.Hash)
	s.gauge(reloadSuccess, oneIf(c.ReloadOK))
	s.gauge(reloadTime, float64(c.ReloadedAt.UnixMilli())/1000)
}

func (s sink) pauses(all []PauseStats) {
	for _, p := range all {
		s.counter(upstreamPauses, p.Pauses, p.Pool)
		s.gauge(upstreamPauseLeft, p.Left.Seconds(), p.Pool)
	}
}

// bandNames are priorities as labels.
var bandNames = [shaping.Bands]string{"critical", "high", "normal", "low"}

func (s sink) demands(all []DemandStats) {
	for _, d := range all {
		s.gauge(poolDemand, d.Permits, d.Pool)
		if d.Forecast != nil {
			s.gauge(poolDemandForecast, *d.Forecast, d.Pool)
		}
	}
}

func (s sink) gates(all []GateStats) {
	for _, g := range all {
		s.gauge(concurrencyLimit, float64(g.Limit), g.Pool)
		s.gauge(concurrencyInflight, float64(g.InFlight), g.Pool)
		s.gauge(queueFlows, float64(g.Flows), g.Pool)
		s.gauge(queueDelay, g.Delay.Seconds(), g.Pool)
		for b, name := range bandNames {
			s.gauge(queueDepth, float64(g.Depth[b]), g.Pool, name)
			for r := shaping.Refusal(1); r < shaping.Refusals; r++ {
				s.counter(queueRefused, g.Refused[r][b], g.Pool, name, r.String())
			}
		}
	}
}

func (s sink) load(l LoadStats) {
	s.gauge(loadLevel, l.Level, "all")
	for signal, p := range l.Node.All() {
		if p.On && p.Known {
			s.gauge(loadLevel, p.Load, signal.String())
		}
	}
	for _, p := range l.Pools {
		if p.Known {
			s.gauge(poolLoad, p.Level, p.Pool)
		}
		for b, name := range bandNames {
			s.counter(shedTotal, p.Shed[b], p.Pool, name)
		}
	}
	for _, f := range l.Features {
		s.gauge(degradedOff, oneIf(slices.Contains(l.Off, f)), f)
	}
}

func (s sink) pacings(all []PacingStats) {
	for _, p := range all {
		s.counter(shapingBytes, p.Bytes, p.Rule, p.Direction)
		s.counter(shapingWaits, p.Waits, p.Rule, p.Direction)
		s.gauge(shapingFlows, float64(p.Flows), p.Rule, p.Direction)
	}
}

func (s sink) pacingOverrides(all []OverrideStats) {
	for _, o := range all {
		s.counter(overrideBytes, o.Bytes, o.Rule, o.Direction, o.Name)
		s.gauge(overrideFlows, float64(o.BusyFlows), o.Rule, o.Direction, o.Name)
	}
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
