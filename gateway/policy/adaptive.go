package policy

import (
	"fmt"
	"math"
	"strings"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/shaping/predict"
)

// Adaptation is the current limit of an adaptive policy, for requests without an override.
type Adaptation struct {
	Limit  int64   `json:"limit" doc:"The current limit, in units per window."`
	Factor float64 `json:"factor" doc:"The current limit divided by the configured one."`
	Signal string  `json:"signal,omitempty" doc:"The signal that lowered the limit: a pool's permits, latency or unavailable_endpoints, or a load signal such as cpu. Omitted unless the limit is below the configured one."`
	Pool   string  `json:"pool,omitempty" doc:"The pool that the signal belongs to, if any."`
}

// String returns a phrase such as "25% of its limit (5 per window), lowered by the latency of pool api".
func (a Adaptation) String() string {
	text := fmt.Sprintf("%.0f%% of its limit (%d per window)", 100*a.Factor, a.Limit)
	switch {
	case a.Signal == "":
		return text
	case a.Pool == "":
		return text + ", lowered by the gateway's " + a.Signal + " signal"
	}
	return text + ", lowered by the " + strings.NewReplacer("_", " ", "permits", "permits in use").Replace(a.Signal) + " of pool " + a.Pool
}

// Adaptation returns the current limit of a policy, or nil unless it is adaptive.
func (s *Set) Adaptation(name string) *Adaptation {
	p := s.byName[name]
	if p == nil || p.Algorithm != "adaptive" || len(p.table) == 0 {
		return nil
	}
	view := &Adaptation{Limit: p.table[0].Limit, Factor: 1}
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	if a := s.registry.adaptive[p.table[0].identity]; a != nil && view.Limit > 0 {
		view.Factor = math.Round(100*a.applied) / 100
		view.Limit = max(1, int64(math.Round(a.applied*float64(view.Limit))))
		if view.Factor < 1 {
			view.Signal, view.Pool = a.loweredBy.signal, a.loweredBy.pool
		}
	}
	return view
}

// pressure is a policy's highest signal.
type pressure struct {
	level        float64
	signal, pool string
}

// pressureOn returns the highest pressure of the gateway and a policy's pools.
func (g *Registry) pressureOn(pools []Pool, load float64, now mono.Time) pressure {
	worst := pressure{level: load}
	if g.LoadSignal != nil {
		worst.signal = g.LoadSignal()
	}
	for _, pool := range pools {
		level := pool.Pressure(now)
		if level <= worst.level {
			continue
		}
		worst = pressure{level: level}
		if named, ok := pool.(interface{ PressureSignal() (signal, pool string) }); ok {
			worst.signal, worst.pool = named.PressureSignal()
		}
	}
	return worst
}

// adaptation controls one variant of an adaptive policy.
type adaptation struct {
	predict.Limit
	applied, burst   float64  // the factors in force
	allowed, refused uint64   // the limiter's counters at the last step
	loweredBy        pressure // at the last step that lowered the limit
}

// adapt moves each adaptive limit by its demand, and by the highest pressure of the gateway and the policy's pools.
func (g *Registry) adapt(now mono.Time, every time.Duration, load float64) {
	s, pressures := g.current.Load(), map[*policy]pressure{}
	for _, p := range s.policies {
		if p.Algorithm == "adaptive" {
			pressures[p] = g.pressureOn(s.pools[p], load, now)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.current.Load() != s { // don't overwrite the numbers of a reload
		return
	}
	next := map[string]*adaptation{}
	for p, pressure := range pressures {
		for _, v := range p.variants {
			a, stats := g.adaptive[v.identity], v.limiter.Stats()
			if a == nil {
				a = &adaptation{Limit: predict.Limit{Memory: g.Needs}, applied: 1, burst: 1}
			} else if stats.Allowed >= a.allowed && stats.Refused >= a.refused { // otherwise the limiter was replaced
				allowed, refused := float64(stats.Allowed-a.allowed), float64(stats.Refused-a.refused)
				a.Key = fmt.Sprintf("policy %s %.4x %d/%s", p.Name, v.identity, v.Limit, p.window) // a factor fits only one limit
				a.Step(limiter.Observation{Every: every, Pressure: pressure.level, Asked: allowed + refused, Admitted: allowed})
			}
			next[v.identity] = a
			a.allowed = stats.Allowed
			a.refused = stats.Refused
			if f, burst := a.Factors(); max(math.Abs(f/a.applied-1), math.Abs(burst/a.burst-1)) > 0.01 || f == 1 || f == limiter.MinFactor || f == limiter.MaxFactor {
				spec := v.spec
				spec.Rate = scaled(spec.Rate, f, burst)
				v.limiter.ScaleTiers(f, burst)
				if v.limiter.SetSpec(spec, now) == nil { // a rate too extreme to scale stays as it is
					if f < a.applied {
						a.loweredBy = pressure
					}
					a.applied, a.burst = f, burst
					g.shareLocked(v, now)
				}
			}
		}
	}
	g.adaptive = next
}

// scaled multiplies the rate and the burst of r by a factor each.
func scaled(r limiter.Rate, rate, burst float64) limiter.Rate {
	s := r.Scaled(rate)
	s.Burst = r.Scaled(burst).Burst
	return s
}

// forecast returns what an adaptive policy expects of this hour, for requests without an override.
func (g *Registry) forecast(p *policy) predict.View {
	g.mu.Lock()
	defer g.mu.Unlock()
	if a := g.adaptive[p.table[0].identity]; a != nil {
		return a.View()
	}
	return predict.View{}
}
