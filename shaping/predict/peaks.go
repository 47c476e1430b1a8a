package predict

import (
	"math"
	"slices"
	"time"
)

// peakAhead is long enough for most servers to start.
const peakAhead = 10 * time.Minute

// Peaks learns the busiest minute of each hour, for one key of a Memory. It is not safe for concurrent use.
type Peaks struct {
	minute     time.Time
	sum, count float64 // of the levels in that minute
}

// Note takes the level of a moment. Call it at even intervals, several times a minute.
func (p *Peaks) Note(m *Memory, key string, level float64) {
	now, on := m.now()
	if minute := now.Truncate(time.Minute); !minute.Equal(p.minute) {
		if on && p.count > 0 {
			var n need
			if mean := float32(p.sum / p.count); mean > 0 {
				n = need{Level: mean, Rate: 1} // A stored need must have a rate.
			}
			m.note(key, p.minute, n, func(n need) float32 { return n.Level })
		}
		*p = Peaks{minute: minute}
	}
	p.sum += level
	p.count++
}

// NextPeak returns the highest level that [Peaks] expects of the next ten minutes, or false without a history.
func (m *Memory) NextPeak(key string) (level float64, ok bool) {
	now, on := m.now()
	if !on {
		return 0, false
	}
	present, hasPresent := m.PeakAt(key, now)
	coming, hasComing := m.PeakAt(key, now.Add(peakAhead))
	return max(present, coming), hasPresent || hasComing
}

// PeakAt returns the level that [Peaks] expects of the hour around a local time, or false without a history. That is a level
// which the hour has reached twice, so one unusual day doesn't raise it.
func (m *Memory) PeakAt(key string, at time.Time) (level float64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, hour := m.profiles[key], hourOf(at)
	switch weeks := p.levels(hour, week, looksBack); len(weeks) {
	case 0:
		return secondHighest(p.levels(hour, day, 2))
	case 1: // Another day of the last week must confirm it.
		level, ok = secondHighest(p.levels(hour, day, week/day))
		return math.Min(level, weeks[0]), ok
	default:
		return secondHighest(weeks)
	}
}

// levels returns those that are known of an hour in the last periods.
func (p profile) levels(hour, period, periods int32) (known []float64) {
	for i := range periods {
		if n, ok := p[hour-(i+1)*period]; ok {
			known = append(known, float64(n.Level))
		}
	}
	return known
}

func secondHighest(levels []float64) (level float64, ok bool) {
	if len(levels) < 2 {
		return 0, false
	}
	slices.Sort(levels)
	return levels[len(levels)-2], true
}
