package shaping

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// Shedder rejects requests at random, lower bands more often, to hold the load between Threshold and 1. Safe for concurrent use.
//
// It controls the share of sheddable requests that pass, pass = e^-depth. Every 100 ms each signal estimates the factor x by which
// too many pass. The worst x counts:
//
//	depth += min(0.6, 3·Rate) · ln x
//
// The control is multiplicative, so one gain works from 1.1 to 10 times capacity. PIE (RFC 8033), which is additive, needs a table
// of gains.
//
// For CPU, memory, network, endpoints, requests in flight and peers, x is the load over its target. The target rises from Threshold to 1
// with the share that is shed. A load that does not respond, such as retained memory, settles at a share of (load-Threshold)/(1-Threshold).
//
// A queue already integrates the error, and integrating it again would oscillate. If its delay d grows at r seconds per second, 1+r
// times the capacity is being admitted. To reach the target a in half a second, ln x = ln(1+r) + (d-a)/0.5. Shedding never rises
// below the target. A full queue hides the real demand, so steps grow while it stays over its limit. An idle signal hides the real
// capacity, so x is ½, and ¼ after 0.8 s. A queue counts as idle from its second empty tick.
//
// With InOrder, the lowest band is shed first; see shed_order.go. Otherwise each band is shed with probability q·multiplier, with
// q chosen to yield pass, and the mix of bands is inferred from the rejections. At least 1 % of every band reaches the queue.
// Rejecting costs CPU too, so CPU alone sheds at most four requests in five, whatever their bands.
//
// shed_sim_test.go offers 1.1 to 10 times its capacity to a server for 1,000 requests a second. It runs at 98 % or more, with waits
// of 40 to 60 ms for a limit of 50. Shedding settles in 0.5 to 2.5 s, and ends within 2 s of the overload. At four times capacity,
// the additive rule leaves waits of 0.1 to 1 s.
type Shedder struct {
	odds    [Bands]atomic.Uint32 // of being shed, in 2^-32
	share   atomic.Uint64        // Share, as bits
	inOrder atomic.Bool          // copy of config.InOrder
	counts  atomic.Bool          // whether offered is counted
	_       [64]byte             // what all read is not on a cache line with what all write
	shed    [Bands]atomic.Uint64
	offered [Bands]atomic.Uint64

	mu      sync.Mutex // of all that follows; never taken by Shed
	config  ShedConfig
	started bool
	at      mono.Time
	depth   float64          // -ln of the share that passes
	trends  [Bands]loadTrend // the load as each band sees it; that of Low is the whole load
	mix     [Bands]bandMix
	byCPU   bool // whether CPU is the cause, and no other signal calls for more than maxOddsByCPU
}

// loadTrend is what the control remembers of the load.
type loadTrend struct {
	delay float64 // of the queue at the last tick, in seconds
	boost float64 // by what the steps have grown while the queue stays beyond its limit
	idle  float64 // ticks in a row in which there was nothing to do
}

// bandMix is what was shed of a band and at what odds, as moving sums over the last ticks: their ratio is how many came a tick.
type bandMix struct {
	counted    uint64 // of Shedder.shed
	shed, odds float64

	offered  uint64  // last value of Shedder.offered
	arrivals float64 // moving sum of its increases
}

const (
	refusalCost = 0.25 // of what a request costs that is proxied: half of the smallest (docs/bench/edge.md), little of one with a body or TLS to its endpoint
	shedEvery   = 100 * time.Millisecond
	maxOdds     = 0.99      // of being shed: no band is shed whole, and what passes shows what passing does
	gainOfRate  = 3         // in which all of this settles in simulation,
	maxGain     = 0.6       // and beyond which it swings
	settleIn    = 0.5       // seconds in which a queue is to come to its aim
	mixTicks    = 10        // moving sums of bandMix
	mixDoubt    = 3         // requests of a band that should have been shed for its own figures to outweigh the others'
	draining    = 0.05      // seconds a second by which a queue must fall to count as on its way
	leastExcess = -math.Ln2 // ln x of what has nothing to do,
	idleTicks   = 8         // and twice that if for longer: no swing takes so long
)

// cpuDepth is how far CPU alone has requests shed: to where refusing those that are shed, each at refusalCost of a request that passes, costs as much as all
// that pass. Beyond that shedding saves less than it takes from upstreams that have room.
var cpuDepth = math.Log(1 + 1/refusalCost)

// maxOddsByCPU is the share that cpuDepth sheds.
const maxOddsByCPU = 1 / (1 + refusalCost)

// maxDepth is that at which all bands are shed by maxOdds.
var maxDepth = -math.Log1p(-maxOdds)

// NewShedder returns a shedder that sheds nothing yet.
func NewShedder(c ShedConfig) (*Shedder, error) {
	s := new(Shedder)
	for b := range s.trends {
		s.trends[b].boost = 1
	}
	return s, s.Reshape(c)
}

// Reshape applies c, or changes nothing on error. The total share shed is kept, unless Rate is 0.
func (s *Shedder) Reshape(c ShedConfig) error {
	if err := c.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.config = c
	s.inOrder.Store(c.InOrder)
	if c.Rate == 0 {
		s.depth = 0
	}
	s.counts.Store(c.InOrder && s.depth > 0)
	s.publishLocked()
	return nil
}

// Shed reports whether to refuse a request of this band, and counts it if so; roll is a random number. It writes nothing while the load is low,
// and never allocates. Critical is never shed.
func (s *Shedder) Shed(b Band, roll uint32) bool {
	if s.counts.Load() {
		s.offered[b].Add(1)
	}
	if roll >= s.odds[b].Load() {
		return false
	}
	s.shed[b].Add(1)
	return true
}

// Tick updates the odds from the load. Call it every 100 ms; a longer gap counts as at most three ticks.
func (s *Shedder) Tick(now mono.Time, l *Load) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ticks := 1.0
	if s.started {
		ticks = min(3, float64(now.Sub(s.at))/float64(shedEvery))
	}
	if ticks <= 0 {
		return
	}
	s.started, s.at = true, now
	// Update the mix of bands from what was shed since the last tick.
	keep := math.Exp(-ticks / mixTicks)
	for b := range s.mix {
		m, n := &s.mix[b], s.shed[b].Load()
		m.shed = m.shed*keep + float64(n-m.counted)
		m.odds = m.odds*keep + ticks*float64(s.odds[b].Load())/math.MaxUint32
		m.counted = n
	}
	gain := min(maxGain, gainOfRate*s.config.Rate)
	s.countArrivalsLocked(keep)
	if s.config.InOrder {
		s.depth = s.depthInOrderLocked(l, gain, ticks)
		s.counts.Store(s.depth > 0 || l.Level >= s.config.Threshold)
	} else {
		s.depth = max(0, min(maxDepth, s.depth+gain*ticks*s.excessLocked(&s.trends[Low], l, ticks)))
	}
	s.noteCauseLocked(l)
	s.publishLocked()
}

func (s *Shedder) noteCauseLocked(l *Load) {
	var cpu, other float64
	for signal, p := range l.All() {
		switch {
		case !p.On || !p.Known:
		case signal == CPU || signal == HostCPU:
			cpu = max(cpu, p.Load)
		default:
			other = max(other, p.Load)
		}
	}
	if threshold := s.config.Threshold; max(cpu, other) >= threshold {
		s.byCPU = cpu >= threshold && other < threshold+(1-threshold)*maxOddsByCPU
	}
}

// excessLocked is ln x of the worst signal.
func (s *Shedder) excessLocked(t *loadTrend, l *Load, ticks float64) float64 {
	worst, known := math.Inf(-1), false
	aim := s.config.Threshold + (1-s.config.Threshold)*-math.Expm1(-s.depth)
	for signal, p := range l.All() {
		if !p.On || !p.Known {
			continue
		}
		known = true
		if l.Burst && signal != Endpoints { // a pool's other signals all measure queues
			t.delay = l.Parts[QueueDelay].Value
			worst = max(worst, leastExcess)
			continue
		}
		if signal == QueueDelay {
			worst = max(worst, t.queueExcess(p, aim, ticks))
			continue
		}
		x := min(math.Ln2, max(leastExcess, math.Log(p.Raw/aim))) // the last reading, for the control smooths by itself
		if signal == CPU || signal == HostCPU {
			x = min(x, cpuDepth-s.depth)
		}
		worst = max(worst, x)
	}
	if !known {
		return -0.3 // blind. Rather too much passes than nothing
	}
	if worst > leastExcess {
		t.idle = 0
		return worst
	}
	if t.idle += ticks; t.idle > idleTicks {
		return 2 * worst
	}
	return worst
}

// queueExcess is ln x of the queue.
func (t *loadTrend) queueExcess(p Part, aim, ticks float64) float64 {
	last := t.delay
	slope := (p.Value - last) / (ticks * shedEvery.Seconds())
	t.delay = p.Value
	if p.Load > 1 && slope > -draining {
		t.boost = min(100, t.boost*1.3)
	} else {
		t.boost = 1
	}
	if p.Value == 0 && last == 0 {
		return leastExcess
	} else if p.Value == 0 {
		return leastExcess / 4 // once may be luck
	}
	off := p.Value * (1 - aim/p.Load) / settleIn
	x := math.Log1p(max(-0.5, slope)) + max(-0.5, min(1.5, off*t.boost))
	if off < 0 {
		return min(0, x)
	}
	return x
}

// weightsLocked is how many come of each band that may be shed, up to a factor. Of a band of which little could be shed as many are assumed as of the others.
func (s *Shedder) weightsLocked() (w [Bands]float64) {
	var shed, odds float64
	for _, m := range s.mix {
		shed += m.shed
		odds += m.odds
	}
	usual := 1.0
	if shed > 0 && odds > 0 {
		usual = shed / odds
	}
	for b, m := range s.mix {
		if s.config.Multipliers[b] > 0 {
			w[b] = (m.shed + mixDoubt) / (m.odds + mixDoubt/usual) // the mean of a gamma distribution after the event
		}
	}
	return w
}

// publishLocked sets the odds: it looks for the q at which the share that passes is the one wanted.
func (s *Shedder) publishLocked() {
	if s.config.InOrder {
		s.publishInOrderLocked()
		return
	}
	pass, w := math.Exp(-s.depth), s.weightsLocked()
	low, high, all := 0.0, 0.0, 0.0
	for b, m := range s.config.Multipliers {
		if m > 0 {
			high, all = max(high, maxOdds/m), all+w[b]
		}
	}
	if pass == 1 {
		high = 0
	}
	for range 50 {
		q, passed := (low+high)/2, 0.0
		for b, m := range s.config.Multipliers {
			passed += w[b] * (1 - min(maxOdds, q*m))
		}
		if passed > pass*all {
			low = q
		} else {
			high = q
		}
	}
	scale := s.scaleForCPULocked(high)
	for b, m := range s.config.Multipliers {
		s.odds[b].Store(uint32(scale * min(maxOdds, high*m) * math.MaxUint32))
	}
	s.share.Store(math.Float64bits(1 - pass))
}

// scaleForCPULocked returns the factor that keeps the odds for q within maxOddsByCPU. It goes by the bands that really have
// requests, while q assumes some in every band.
func (s *Shedder) scaleForCPULocked(q float64) float64 {
	var all, shed float64
	for b, m := range s.mix {
		if m.odds > 0 {
			requests := m.shed / m.odds
			all += requests
			shed += requests * min(maxOdds, q*s.config.Multipliers[b])
		}
	}
	if !s.byCPU || shed <= maxOddsByCPU*all {
		return 1
	}
	return maxOddsByCPU * all / shed
}

// Share returns the fraction of sheddable requests being shed, from 0 to 1.
func (s *Shedder) Share() float64 { return math.Float64frombits(s.share.Load()) }

// maxRetry bounds RetryAfter.
const maxRetry = 30 * time.Second

// RetryAfter returns when a shed request should retry: 1 s over the share that passes, rounded up to seconds. Retries then shrink
// as much as admissions do. The caller should add jitter.
func (s *Shedder) RetryAfter() time.Duration {
	t := math.Ceil(1/max(1e-6, 1-s.Share()) - 1e-9)
	return min(maxRetry, time.Duration(t)*time.Second)
}

// ShedStats holds a shedder's state and counters.
type ShedStats struct {
	Share float64        // see Shedder.Share
	Odds  [Bands]float64 // of being shed, by band
	Shed  [Bands]uint64  // requests

	InOrder bool `json:",omitzero"` // see ShedConfig
	Counts  bool `json:",omitzero"` // whether the shedder needs to know the arrivals
}

// Stats returns a snapshot, which may straddle a tick.
func (s *Shedder) Stats() (st ShedStats) {
	st.Share = s.Share()
	st.InOrder = s.inOrder.Load()
	st.Counts = s.counts.Load()
	for b := range st.Odds {
		st.Odds[b] = float64(s.odds[b].Load()) / math.MaxUint32
		st.Shed[b] = s.shed[b].Load()
	}
	return st
}

// ShedConfig configures a Shedder.
type ShedConfig struct {
	Threshold   float64        // load in (0,1] at which shedding starts; higher wastes less but reacts later
	Rate        float64        // in [0,1]: how fast; 0 sheds nothing
	Multipliers [Bands]float64 // by band, in [0,1]; that of Critical is 0

	// Whether a band is shed only once the lower ones have reached the cap. Release 0.9.0 ignores it, and uses Multipliers.
	InOrder bool `json:",omitzero"`
}

// Validate checks c. Its errors use the configuration's key names.
func (c ShedConfig) Validate() error {
	var errs []error
	if !(c.Threshold > 0 && c.Threshold <= 1) {
		errs = append(errs, fmt.Errorf("load_threshold is %v: must be above 0 and at most 1", c.Threshold))
	}
	if !(c.Rate >= 0 && c.Rate <= 1) {
		errs = append(errs, fmt.Errorf("shedding_rate is %v: use a value from 0 (off) to 1", c.Rate))
	}
	sum := 0.0
	for b, m := range c.Multipliers {
		if !(m >= 0 && m <= 1) {
			errs = append(errs, fmt.Errorf("multiplier for level %d is %v: must be between 0 (never shed) and 1", b, m))
		}
		sum += m
	}
	if c.Multipliers[Critical] != 0 {
		errs = append(errs, errors.New("level 0 (critical) is never shed: its multiplier must be 0"))
	}
	if c.Rate > 0 && sum == 0 {
		errs = append(errs, errors.New("no priority level can be shed: set at least one multiplier above 0, or set shedding_rate to 0"))
	}
	return errors.Join(errs...)
}
