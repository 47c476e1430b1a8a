// This file keeps the names that moved into the packages below this one. The gateway itself uses none of them.

package gateway

import (
	"context"
	"time"

	"weir/balancer"
	"weir/config"
	"weir/gateway/caching"
	"weir/gateway/load"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/quota"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/strict"
	"weir/telemetry"
)

// Deprecated: Use [policy.BusyKey].
type BusyKey = policy.BusyKey

// Deprecated: Use [policy.CheckAnswer].
type CheckAnswer = policy.CheckAnswer

// Deprecated: Use [policy.CheckDecision].
type CheckDecision = policy.CheckDecision

// Deprecated: Use [policy.CheckQuestion].
type CheckQuestion = policy.CheckQuestion

// Deprecated: Use [policy.Explained].
type ExplainedPolicy = policy.Explained

// Deprecated: Use [policy.NodeSummary].
type NodeSummary = policy.NodeSummary

// Deprecated: Use [policy.NodeUsage].
type NodeUsage = policy.NodeUsage

// Deprecated: Use [policy.PolicySummary].
type PolicySummary = policy.PolicySummary

// Deprecated: Use [policy.PolicyUsage].
type PolicyUsage = policy.PolicyUsage

// Deprecated: Use [policy.Rates].
type Rates = policy.Rates

// Deprecated: Use [policy.Usage].
type Usage = policy.Usage

// Deprecated: Use [pool.EndpointView].
type EndpointView = pool.EndpointView

// Deprecated: Use [pool.ExplainedCall].
type ExplainedCall = pool.ExplainedCall

// Deprecated: Use [pool.ExplainedEndpoint].
type ExplainedEndpoint = pool.ExplainedEndpoint

// Deprecated: Use [pool.Explained].
type ExplainedPool = pool.Explained

// Deprecated: Use [pool.ExplainedQueue].
type ExplainedQueue = pool.ExplainedQueue

// Deprecated: Use [pool.Fault].
type Fault = pool.Fault

// Deprecated: Use [pool.View].
type PoolView = pool.View

// Deprecated: Use [pool.QueueView].
type QueueView = pool.QueueView

// Deprecated: Use [pool.Result].
type Result = pool.Result

// Deprecated: Use [load.View].
type LoadView = load.View

// Deprecated: Use [load.ShedView].
type ShedView = load.ShedView

// Deprecated: Use [load.SignalView].
type SignalView = load.SignalView

// Deprecated: Use [pace.View].
type PacingView = pace.View

// Deprecated: Use [quota.Store].
type QuotaStore = quota.Store

// Deprecated: Use [verdict.Reason].
type Reason = verdict.Reason

// Deprecated: Use [verdict.Verdict].
type Verdict = verdict.Verdict

// Deprecated: Use the constants of the same names in package [verdict].
const (
	Pass            = verdict.Pass
	Limited         = verdict.Limited
	QueueFull       = verdict.QueueFull
	QueueTimeout    = verdict.QueueTimeout
	BreakerOpen     = verdict.BreakerOpen
	NoEndpoint      = verdict.NoEndpoint
	NoRoute         = verdict.NoRoute
	BadRequest      = verdict.BadRequest
	TooLarge        = verdict.TooLarge
	UpstreamError   = verdict.UpstreamError
	UpstreamTimeout = verdict.UpstreamTimeout
	RequestTimeout  = verdict.RequestTimeout
	ClientGone      = verdict.ClientGone
	Internal        = verdict.Internal
	Unauthenticated = verdict.Unauthenticated
	NoStore         = verdict.NoStore
	Shed            = verdict.Shed
)

// Deprecated: Use the constants of the same names in package [pool].
const (
	NoFault        = pool.NoFault
	FaultConnect   = pool.FaultConnect
	FaultHandshake = pool.FaultHandshake
	FaultReset     = pool.FaultReset
	FaultTimeout   = pool.FaultTimeout
	FaultProtocol  = pool.FaultProtocol
	FaultClient    = pool.FaultClient
	FaultAborted   = pool.FaultAborted
	FaultTunnel    = pool.FaultTunnel
)

// Deprecated: Use [caching.MaxPurge].
const MaxPurge = caching.MaxPurge

// Deprecated: Use [load.FrameEvery].
const PressureEvery = load.FrameEvery

// Deprecated: Use [caching.ErrPurge].
var ErrPurge = caching.ErrPurge

// Deprecated: Use [policy.ErrUnknown] for keys, and [pool.ErrUnknown] for pools and endpoints.
var ErrUnknown = policy.ErrUnknown

// Deprecated: Use [policy.CheckEndpoint].
func CheckEndpoint(endpoint string) error {
	return policy.CheckEndpoint(endpoint)
}

// Deprecated: Use [policy.Millis].
func Millis(d time.Duration) int64 {
	return policy.Millis(d)
}

// Deprecated: Use s.Conf.
func (s *Snapshot) Config() *config.Config {
	return s.Conf
}

// Deprecated: Use s.Check.
func (g *Gateway) Check(s *Snapshot, q CheckQuestion) CheckAnswer {
	return s.Check(q)
}

// Deprecated: Use s.Policies.Usage.
func (g *Gateway) Usage(s *Snapshot, key string) (*Usage, error) {
	return s.Policies.Usage(key)
}

// Deprecated: Use s.Policies.Reset.
func (g *Gateway) Reset(s *Snapshot, key string) (name string, n int, err error) {
	return s.Policies.Reset(key)
}

// Deprecated: Use s.Policies.Summary.
func (g *Gateway) Summary(s *Snapshot) NodeSummary {
	return s.Policies.Summary()
}

// Deprecated: Use g.Snapshot().Policies.Excess.
func (g *Gateway) Excess(name string) (bound, seen float64, shared bool) {
	return g.Snapshot().Policies.Excess(name)
}

// Deprecated: Use g.Snapshot().Policies.Memory.
func (g *Gateway) LimiterMemory() (used, most int64) {
	return g.Snapshot().Policies.Memory()
}

// Deprecated: Use g.Snapshot().Policies.Stats.
func (g *Gateway) LimiterStats() []telemetry.LimiterStats {
	return g.Snapshot().Policies.Stats()
}

// Deprecated: Use g.Policies.StoreStats.
func (g *Gateway) StoreStats() (strict.Stats, bool) {
	return g.Policies.StoreStats()
}

// Deprecated: Use g.Policies.Quotas.Open.
func (g *Gateway) KeepQuotas(ctx context.Context, open func() (QuotaStore, error)) error {
	return g.Policies.Quotas.Open(ctx, open)
}

// Deprecated: Use g.Policies.LoadQuotas.
func (g *Gateway) LoadQuotas(ctx context.Context, s *Snapshot) (undo func(), err error) {
	return g.Policies.LoadQuotas(ctx, s.Policies)
}

// Deprecated: Use g.Policies.Quotas.Close.
func (g *Gateway) ReleaseQuotas(ctx context.Context) error {
	return g.Policies.Quotas.Close(ctx)
}

// Deprecated: Use g.Snapshot().Pools.Stats.
func (g *Gateway) PoolStats() []balancer.PoolStats {
	return g.Snapshot().Pools.Stats()
}

// Deprecated: Use g.Snapshot().Pools.GateStats.
func (g *Gateway) GateStats() []telemetry.GateStats {
	return g.Snapshot().Pools.GateStats()
}

// Deprecated: Use g.Snapshot().Pools.Queues.
func (g *Gateway) Queues() []QueueView {
	return g.Snapshot().Pools.Queues()
}

// Deprecated: Use g.Snapshot().Shaping.Views.
func (g *Gateway) Pacings() []PacingView {
	return g.Snapshot().Shaping.Views()
}

// Deprecated: Use g.Snapshot().Shaping.Stats.
func (g *Gateway) PacingStats() []telemetry.PacingStats {
	return g.Snapshot().Shaping.Stats()
}

// Deprecated: Use g.Pools.Load.View.
func (g *Gateway) Load() LoadView {
	return g.Pools.Load.View()
}

// Deprecated: Use g.Pools.Load.Stats.
func (g *Gateway) LoadStats() (telemetry.LoadStats, bool) {
	return g.Pools.Load.Stats()
}

// Deprecated: Use g.Pools.Load.AppendFrame.
func (g *Gateway) AppendPressure(b []byte, self uint64) []byte {
	return g.Pools.Load.AppendFrame(b, self)
}

// Deprecated: Use g.Pools.Load.Hear.
func (g *Gateway) HearPressure(frame []byte, now mono.Time) error {
	return g.Pools.Load.Hear(frame, now)
}

// Deprecated: Use g.Cache.Stats.
func (g *Gateway) CacheStats() (telemetry.CacheStats, bool) {
	return g.Cache.Stats()
}

// Deprecated: Use g.Cache.Purge.
func (g *Gateway) Purge(by, value string) (n int, frame []byte, err error) {
	return g.Cache.Purge(by, value)
}

// Deprecated: Use g.Cache.HearPurge.
func (g *Gateway) HearPurge(frame []byte) error {
	return g.Cache.HearPurge(frame)
}

// Deprecated: Use g.Cache.Outdated.
func (g *Gateway) Outdated() <-chan struct{} {
	return g.Cache.Outdated()
}

// Deprecated: Use g.Cache.TakeOutdated.
func (g *Gateway) TakeOutdated() (frames [][]byte) {
	return g.Cache.TakeOutdated()
}
