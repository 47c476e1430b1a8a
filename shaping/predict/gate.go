package predict

import (
	"math"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// A measurement of a gate takes at least this long and this many responses.
const (
	gateWindow  = 500 * time.Millisecond
	gateAnswers = 100
)

// Gate gives an adaptive gate its forecast. Calls of Step must not overlap; View is safe at any time.
type Gate struct {
	sum   shaping.Served
	since mono.Time
	last  need // what the last Step measured
	guard guard
	view  atomic.Value
}

// View returns the forecast as of the last step.
func (g *Gate) View() View {
	v, _ := g.view.Load().(View)
	return v
}

// Step learns from the gate's latest responses, and tells it what to expect. Call it a few times a second.
func (g *Gate) Step(m *Memory, key string, gate *shaping.Gate, at mono.Time) {
	var v View
	var e shaping.Expectation
	served := gate.Served(at)
	g.last = g.measure(served, at)
	if now, on := m.now(); on {
		usual, basis := m.note(key, now, g.last, power)
		mean := float64(usual.Level)
		seats := int(math.Ceil(mean + 3*math.Sqrt(mean))) // random arrivals rarely need more
		v = View{State: g.guard.step(now, served.Strained, basis), Basis: basis, Seats: seats}
		if v.State == active && seats > 0 {
			e = shaping.Expectation{Seats: seats, Latency: time.Duration(mean / float64(usual.Rate) * float64(time.Second))}
		}
	}
	if !gate.Expect(e, at) {
		v = View{}
	}
	g.view.Store(v)
}

// power is throughput over latency, which peaks where the upstream is busiest without a queue.
func power(n need) float32 { return n.Rate * n.Rate / n.Level }

// Need is one measurement of a gate. The zero value is none.
type Need struct {
	Seats float32 `json:"seats"` // in use on average
	Rate  float32 `json:"rate"`  // requests a second
}

// Measured returns the measurement that the last Step completed. It must not overlap with Step.
func (g *Gate) Measured() Need { return Need{Seats: g.last.Level, Rate: g.last.Rate} }

// Learn keeps what another gateway has measured of a gate, as Step would.
func (m *Memory) Learn(key string, measured Need) {
	var n need
	if measured.Seats > 0 && measured.Rate > 0 {
		n = need{Level: measured.Seats, Rate: measured.Rate}
	}
	if now, on := m.now(); on {
		m.note(key, now, n, power)
	}
}

// measure adds s to the measurement. If that completes it, it returns the mean seats in use. A gate that was mostly full may
// have overloaded its upstream, and teaches nothing.
func (g *Gate) measure(s shaping.Served, at mono.Time) (n need) {
	g.sum.Answers += s.Answers
	g.sum.Full += s.Full
	g.sum.Latency += s.Latency
	if elapsed := at.Sub(g.since); g.since != 0 && !s.Strained {
		if elapsed < gateWindow || g.sum.Answers < gateAnswers {
			return n
		}
		if 2*g.sum.Full < g.sum.Answers && g.sum.Latency > 0 {
			n = need{Level: float32(g.sum.Latency) / float32(elapsed), Rate: float32(float64(g.sum.Answers) / elapsed.Seconds())}
		}
	}
	g.sum, g.since = shaping.Served{}, at
	return n
}
