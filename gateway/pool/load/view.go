package load

import (
	"math"

	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/shaping"
)

// View is the load and its consequences as the admin API shows them.
type View struct {
	Known    bool                  `json:"known" doc:"Whether any load signal is being measured. False if no feature depends on load."`
	Level    float64               `json:"level" doc:"The highest load of any signal, where 1 means full capacity."`
	Worst    string                `json:"worst,omitempty" doc:"The name of the signal with the highest load. It is peers only if no other signal is full."`
	Pool     string                `json:"worst_pool,omitempty" doc:"The pool with the highest load. Omitted if the highest load is on the gateway itself."`
	Signals  map[string]SignalView `json:"signals,omitempty" doc:"The load signals, by name. Pool signals show the pool with the highest load."`
	Peers    int                   `json:"peers_heard" doc:"The number of other gateways that recently reported their load."`
	Shed     map[string]ShedView   `json:"shed,omitempty" doc:"Load shedding statistics for each priority. Probabilities reflect only the gateway's load, while request totals cover all pools."`
	Degraded []string              `json:"degraded" doc:"The features that are currently turned off because of load, such as mirror or retries."`

	Unreported map[string]string `json:"unreported,omitempty" doc:"Why endpoints are not reporting their load, by pool."`
}

// SignalView is one load signal.
type SignalView struct {
	Value float64 `json:"value" doc:"The measured value: seconds for queue_delay, requests for inflight, bytes per second for network, otherwise a fraction."`
	Load  float64 `json:"load" doc:"The measured value as a fraction of its limit, where 1 means full capacity."`
	Known bool    `json:"known" doc:"Whether the signal has a current measurement."`
	Share bool    `json:"share,omitempty" doc:"Whether the value of inflight is a fraction of a pool's permits and queue, as it is unless a number is configured."`
	Off   bool    `json:"off,omitempty" doc:"Whether the signal is only shown, and does not count toward the load."`
	Error string  `json:"error,omitempty" doc:"Why the signal could not be measured."`
}

// ShedView is how much of one priority is shed.
type ShedView struct {
	Probability float64 `json:"probability" doc:"The probability that a request with this priority is shed, from 0 to 1."`
	Requests    uint64  `json:"requests" doc:"The number of requests with this priority that have been shed."`
}

// View returns the load at the last tick.
func (m *Monitor) View() View {
	pools := m.current.Load().pools
	v := View{Level: round3(m.Level()), Signals: map[string]SignalView{}, Peers: m.peers.count(mono.Now()),
		Shed: m.node.shedViews(pools...), Degraded: m.Degraded().names()}
	v.add(m.node.last(), wholeNode)
	for _, p := range pools {
		v.add(p.gauge.last(), p.name)
	}
	v.addEndpointProblems(pools)
	m.mu.Lock()
	defer m.mu.Unlock()
	v.addUnused(shaping.HostCPU, m.host.cpu)
	v.addUnused(shaping.HostMemory, m.host.memory)
	return v
}

// addUnused shows the value of a signal that is off, so that an operator can choose its limit.
func (v *View) addUnused(s shaping.Signal, r shaping.Reading) {
	if _, isOn := v.Signals[s.String()]; !isOn && r.Err == nil {
		v.Signals[s.String()] = SignalView{Value: round3(r.Value), Known: true, Off: true}
	}
}

// add merges a load into v, keeping the worst value of each signal.
func (v *View) add(l shaping.Load, pool string) {
	v.Known = v.Known || l.Known
	if l.Known && l.Level > 0 && round3(l.Level) >= v.Level {
		v.Worst, v.Pool = bottleneck(&l).String(), pool
	}
	for s, p := range l.All() {
		isMinor := s == shaping.Peers && pool != wholeNode && l.Worst != s // The gateway's own signal stands for it.
		if !p.On || isMinor {
			continue
		}
		one := SignalView{Value: round3(p.Value), Load: round3(p.Load), Known: p.Known}
		one.Share = s == shaping.InFlight && pool != wholeNode
		if p.Err != nil && !p.Known && s != shaping.Endpoints { // see addEndpointProblems
			one.Error = p.Err.Error()
		}
		if old, seen := v.Signals[s.String()]; !seen || one.Load > old.Load || one.Known && !old.Known {
			v.Signals[s.String()] = one
		}
	}
}

// bottleneck returns the signal with the highest load. A full signal of this gateway comes before its peers' mean, because
// that doesn't say what is full.
func bottleneck(l *shaping.Load) shaping.Signal {
	if l.Worst != shaping.Peers || l.Own < 1 {
		return l.Worst
	}
	worst, highest := l.Worst, 0.0
	for s, p := range l.All() {
		if s != shaping.Peers && p.Known && p.Load > highest {
			worst, highest = s, p.Load
		}
	}
	return worst
}

// View returns the pool's load, and what is shed by priority.
func (p *Pool) View() (float64, map[string]ShedView) {
	return round3(p.gauge.last().Level), p.gauge.shedViews(p)
}

// shedViews returns the odds of g with the pools' counts of shed requests; nil if g never sheds.
func (g *gauge) shedViews(pools ...*Pool) map[string]ShedView {
	s := g.shedder.Load()
	if s == nil {
		return nil
	}
	views, odds := map[string]ShedView{}, s.Stats().Odds
	for b := shaping.High; b <= shaping.Low; b++ {
		v := ShedView{Probability: round3(odds[b])}
		for _, p := range pools {
			v.Requests += p.shed[b].Load()
		}
		views[BandName(b)] = v
	}
	return views
}

// Odds returns the probability that Shed refuses a request of that class, to three decimals.
func (p *Pool) Odds(c shaping.Class) (odds float64) {
	if s := p.node.shedder.Load(); s != nil {
		odds = s.Stats().Odds[c.Band]
	}
	if s := p.gauge.shedder.Load(); s != nil && p.Crowds(c) {
		odds += (1 - odds) * s.Stats().Odds[c.Band]
	}
	return round3(odds)
}

// Stats returns the load's metrics; false if nothing depends on load.
func (m *Monitor) Stats() (telemetry.LoadStats, bool) {
	s := m.current.Load()
	if !s.enabled {
		return telemetry.LoadStats{}, false
	}
	st := telemetry.LoadStats{Level: m.Level(), Node: m.node.last(), Features: featureNames[:], Off: m.Degraded().names()}
	for _, p := range s.pools {
		one := telemetry.PoolLoad{Pool: p.name, Load: p.gauge.last()}
		for b := range p.shed {
			one.Shed[b] = p.shed[b].Load()
		}
		st.Pools = append(st.Pools, one)
	}
	return st, true
}

func round3(x float64) float64 { return math.Round(1000*x) / 1000 }
