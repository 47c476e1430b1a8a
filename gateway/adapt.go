package gateway

import (
	"cmp"
	"math"
	"sync"
	"time"

	"weir/balancer"
	"weir/internal/mono"
	"weir/limiter"
)

// adaptEvery is how often adaptive limits are moved.
const adaptEvery = 500 * time.Millisecond

// adapting are the controllers of adaptive limits, by the identity of the variant.
type adapting struct {
	mu     sync.Mutex
	last   mono.Time
	states map[string]*adaptation
}

type adaptation struct {
	limiter.Adaptation
	applied          float64 // factor in force
	allowed, refused uint64  // of the limiter, at the last step
}

// adapted returns spec as the controller wants it.
func (g *Gateway) adapted(id string, spec limiter.Spec) limiter.Spec {
	if spec.Algorithm != limiter.Adaptive {
		return spec
	}
	g.adapting.mu.Lock()
	defer g.adapting.mu.Unlock()
	if a := g.adapting.states[id]; a != nil && a.applied != 0 {
		spec.Rate = spec.Rate.Scaled(a.applied)
	}
	return spec
}

// factor returns by what an adaptive limit is multiplied.
func (g *Gateway) factor(id string) float64 {
	g.adapting.mu.Lock()
	defer g.adapting.mu.Unlock()
	if a := g.adapting.states[id]; a != nil && a.applied != 0 {
		return a.applied
	}
	return 1
}

// adapt moves adaptive limits by what they met since the last call, if that is long enough ago.
func (g *Gateway) adapt(now mono.Time) {
	if !g.install.TryLock() { // another configuration is being put in force: it would get the numbers of the old one
		return
	}
	defer g.install.Unlock()
	s := g.snap.Load()
	if s == nil {
		return
	}
	a := &g.adapting
	a.mu.Lock()
	defer a.mu.Unlock()
	every := now.Sub(a.last)
	if every < adaptEvery {
		return
	}
	a.last = now
	states := map[string]*adaptation{}
	for _, p := range s.policies {
		if p.conf.Algorithm != "adaptive" {
			continue
		}
		pressure := p.pressure(now)
		pressure = max(pressure, min(1, g.pressure.node.own()))
		for _, v := range p.each {
			st := a.states[v.identity]
			if st == nil {
				st = new(adaptation)
			}
			states[v.identity] = st
			st.step(v, pressure, every)
			if math.Abs(st.Factor-st.applied) > 0.01*st.applied || st.Factor == 1 || st.Factor == limiter.MinFactor || st.Factor == limiter.MaxFactor {
				spec := v.spec
				spec.Rate = spec.Rate.Scaled(st.Factor)
				if err := v.limiter.SetSpec(spec, now); err == nil { // a rate too extreme to be scaled stays as it is
					st.applied = st.Factor
				}
			}
		}
	}
	a.states = states
}

func (a *adaptation) step(v *variant, pressure float64, every time.Duration) {
	stats := v.limiter.Stats()
	allowed, refused := float64(stats.Allowed-a.allowed), float64(stats.Refused-a.refused)
	switch {
	case a.Factor == 0:
		a.Factor, a.applied = 1, 1
	case stats.Allowed < a.allowed || stats.Refused < a.refused: // the limiter is another one
	default:
		a.Adaptation = a.Next(limiter.Observation{Every: every, Pressure: pressure, Asked: allowed + refused, Admitted: allowed})
	}
	a.allowed, a.refused = stats.Allowed, stats.Refused
}

// pressure is that of the pool under most pressure of those that the policy's requests go to.
func (p *policy) pressure(now mono.Time) (worst float64) {
	for _, pool := range p.pools {
		worst = max(worst, pool.pressure(now))
	}
	return worst
}

// The latency at which a pool counts as under full pressure, as a multiple of its usual one, and what is too short to tell.
const (
	fullLatency = 4
	leastTold   = 5 * time.Millisecond
)

// pressure is how loaded the pool is, from 0 to 1: the worst of its seats in use (1 if anybody waits for one), of its endpoints that
// cannot be used, and of how much longer than usual its endpoints take to answer.
func (p *pool) pressure(now mono.Time) float64 {
	gate := p.gate.Stats()
	worst := float64(gate.InFlight) / float64(max(gate.Limit, 1))
	if gate.Waiting > 0 {
		worst = 1
	}
	s := p.balancer.Stats()
	usable, ewma, told := 0, time.Duration(0), 0
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		if e.Healthy && (e.BreakerState != "open" || now >= e.BreakerEnd) && now >= e.FailingEnd {
			usable++
		}
		if e.EWMA > 0 {
			ewma += e.EWMA
			told++
		}
	}
	if n := len(s.Endpoints); n > 0 {
		worst = max(worst, float64(n-usable)/float64(n))
	}
	if told > 0 {
		peaks := p.latency.slower(ewma / time.Duration(told))
		worst = max(worst, min(peaks, p.recent.slower(s.Endpoints, peaks, p.latency.least, now)))
	}
	return min(worst, 1)
}

// usual is the latency a pool has when it is not loaded: the least seen, that is forgotten slowly. It belongs to one goroutine.
type usual struct{ least time.Duration }

// slower returns how far latency d is on the way from the usual one to fullLatency times that.
func (u *usual) slower(d time.Duration) float64 {
	d = max(d, leastTold)
	if u.least == 0 || d < u.least {
		u.least = d
	} else {
		u.least += u.least / 1000 // a pool that has become slower for good is as usual again after some ten minutes
	}
	return latencyPressure(d, u.least)
}

func latencyPressure(d, usual time.Duration) float64 {
	return min(max(0, float64(d)/float64(max(usual, leastTold))-1)/(fullLatency-1), 1)
}

// recentLatency follows the mean latency of a pool's latest answers. The balancer's average of peaks is steady enough to tell
// when pressure begins, but takes half a minute to forget it. This tells when it ends. It belongs to one goroutine.
type recentLatency struct {
	waits map[uint64]balancer.Waits // at the last look, by endpoint
	mean  time.Duration             // of the last interval that had answers
	at    mono.Time                 // its end
	calm  time.Duration             // moving average of mean while there was no pressure
}

const (
	calmPeaks   = 0.2             // pressure by peaks up to which latency counts as usual
	calmMemory  = 16              // intervals in recentLatency.calm
	recentLasts = 3 * time.Second // without answers, a mean counts for this long plus itself
)

// slower returns the pressure by the latest answers. peaks is the pressure by the balancer's average, and usual that
// average without load, which stands in until a calm interval has been seen.
func (r *recentLatency) slower(endpoints []balancer.EndpointStats, peaks float64, usual time.Duration, now mono.Time) float64 {
	var since balancer.Waits
	waits := make(map[uint64]balancer.Waits, len(endpoints))
	for i := range endpoints {
		e := &endpoints[i]
		if last, ok := r.waits[e.ID]; ok {
			since += e.Waits - last
		}
		waits[e.ID] = e.Waits
	}
	r.waits = waits
	if mean, ok := since.Mean(); ok {
		r.mean, r.at = mean, now
		if peaks <= calmPeaks {
			r.calm = cmp.Or(r.calm, mean)
			r.calm += (mean - r.calm) / calmMemory
		}
	}
	if now.Sub(r.at) > recentLasts+r.mean {
		return 0
	}
	return latencyPressure(r.mean, cmp.Or(r.calm, usual))
}
