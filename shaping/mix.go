package shaping

import (
	"time"

	"weir/internal/mono"
)

// mix takes the differences between flows out of their latencies.
//
// Where flows share time, a higher limit goes first to those with short requests. The mean latency then falls although the upstream
// is slowing down, and an estimator would raise the limit without end. So each latency is scaled by the mean of all flows over the
// mean of its own. Both means cover the same time, so a change that affects all flows stays visible, and a lone flow is not scaled.
type mix struct {
	flows    [256]latencySum // by the low byte of Class.Flow
	all      latencySum
	halvedAt mono.Time
}

type latencySum struct{ total, count float64 }

// The sums are halved when both of these have passed.
const (
	mixTime    = 5 * time.Second
	mixAnswers = 2048
)

// even returns the latency that a request of flow would have had if all flows were alike.
func (m *mix) even(flow uint64, latency time.Duration, now mono.Time) time.Duration {
	if m.all.count >= mixAnswers && now.Sub(m.halvedAt) >= mixTime {
		m.halvedAt = now
		m.all.halve()
		for i := range m.flows {
			m.flows[i].halve()
		}
	}
	own := &m.flows[uint8(flow)]
	own.add(latency)
	m.all.add(latency)
	return time.Duration(float64(latency) * (m.all.mean() / own.mean()))
}

func (s *latencySum) add(latency time.Duration) {
	s.total += max(1, float64(latency))
	s.count++
}

func (s *latencySum) halve() {
	s.total /= 2
	s.count /= 2
}

func (s *latencySum) mean() float64 { return s.total / s.count }
