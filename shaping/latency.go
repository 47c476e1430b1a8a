package shaping

import "math"

// meanLatency is a moving mean and variance of latencies.
type meanLatency struct {
	mean, variance float64 // ns, ns²
	count          int
}

// add forgets older latencies once there are more than memory.
func (m *meanLatency) add(latency float64, memory int) {
	m.count = min(m.count+1, memory)
	weight := 1 / float64(m.count)
	distance := max(1, latency) - m.mean
	m.mean += weight * distance
	m.variance = (1 - weight) * (m.variance + weight*distance*distance)
}

// noise returns the standard error of the mean, as a share of it.
func (m *meanLatency) noise() float64 {
	if m.count == 0 {
		return 0
	}
	return math.Sqrt(m.variance/float64(m.count)) / m.mean
}

// high returns the mean plus its standard error.
func (m *meanLatency) high() float64 { return m.mean * (1 + m.noise()) }
