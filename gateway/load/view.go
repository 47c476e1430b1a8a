package load

import (
	"math"

	"weir/internal/mono"
	"weir/shaping"
	"weir/telemetry"
)

// View is the load and its consequences as the admin API shows them.
type View struct {
	Known    bool                  `json:"known"` // some signal is read; false if nothing depends on load
	Level    float64               `json:"level"` // the worst of all; 1 is full
	Worst    string                `json:"worst,omitempty"`
	Pool     string                `json:"worst_pool,omitempty"` // where Worst was measured; empty for the gateway itself
	Signals  map[string]SignalView `json:"signals,omitempty"`    // for pool signals, the worst pool's
	Peers    int                   `json:"peers_heard"`
	Shed     map[string]ShedView   `json:"shed,omitempty"` // for the gateway's load; each queue shows its own
	Degraded []string              `json:"degraded"`

	Unreported map[string]string `json:"unreported,omitempty"` // by pool: why its responses give no value for the endpoints signal
}

// SignalView is one load signal.
type SignalView struct {
	Value float64 `json:"value"` // share, seconds of queue_delay, requests of inflight, or bytes per second of network
	Load  float64 `json:"load"`  // Value as a share of its limit
	Known bool    `json:"known"`
	Error string  `json:"error,omitempty"`
}

// ShedView is how much of one priority is shed.
type ShedView struct {
	Probability float64 `json:"probability"`
	Requests    uint64  `json:"requests"`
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
	return v
}

// add merges a load into v, keeping the worst value of each signal.
func (v *View) add(l shaping.Load, pool string) {
	v.Known = v.Known || l.Known
	if l.Known && l.Level > 0 && round3(l.Level) >= v.Level {
		v.Worst, v.Pool = l.Worst.String(), pool
	}
	for s, p := range l.All() {
		if !p.On || s == shaping.Peers && pool != wholeNode {
			continue
		}
		one := SignalView{Value: round3(p.Value), Load: round3(p.Load), Known: p.Known}
		if p.Err != nil && !p.Known && s != shaping.Endpoints { // see addEndpointProblems
			one.Error = p.Err.Error()
		}
		if old, seen := v.Signals[s.String()]; !seen || one.Load > old.Load || one.Known && !old.Known {
			v.Signals[s.String()] = one
		}
	}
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
