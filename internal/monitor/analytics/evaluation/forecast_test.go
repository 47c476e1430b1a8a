package evaluation

import (
	"math"
	"strings"
	"testing"

	"weir/internal/base/need"
	"weir/internal/monitor/analytics/forecast"
)

const warmHours = 72

// volumes yields the first hour and the hourly means of each series that counts events.
func volumes(yield func(first int64, x []float64) bool) {
	for _, s := range corpus() {
		if !strings.HasPrefix(s.name, "realTweets/") {
			continue
		}
		first := s.points[0].Time.Unix() / 3600
		var x []float64
		var n float64
		for _, p := range s.points {
			i := int(p.Time.Unix()/3600 - first)
			if i == len(x) {
				x, n = append(x, 0), 0
			}
			n++
			x[i] += (p.Value - x[i]) / n
		}
		if !yield(first, x) {
			return
		}
	}
}

type mean struct{ sum, n float64 }

func (m *mean) add(x float64) { m.sum, m.n = m.sum+x, m.n+1 }
func (m mean) value() float64 { return m.sum / m.n }

func (m *mean) count(yes bool) {
	if m.n++; yes {
		m.sum++
	}
}

// predict returns the error as a share of the seasonal naive forecast's, and the share of hours within the range, for some horizons.
func predict(from, to int) (relative, inRange float64) {
	var ratio, within mean
	for first, x := range volumes {
		var f forecast.Forecaster
		var ours, naive float64
		for i, v := range x {
			f.Add(first+int64(i), v)
			for h := from; h <= to && i >= warmHours && i+h < len(x); h++ {
				mid, low, high := f.Next(h)
				ours += math.Abs(x[i+h] - mid)
				naive += math.Abs(x[i+h] - x[i+h-24])
				within.count(low <= x[i+h] && x[i+h] <= high)
			}
		}
		ratio.add(ours / naive)
	}
	return ratio.value(), within.value()
}

// reached returns how often the total of some hours reached the amount that was given that chance.
func reached(hours int, chance float64) float64 {
	var m mean
	for first, x := range volumes {
		var f forecast.Forecaster
		for i, v := range x[:len(x)-hours] {
			if f.Add(first+int64(i), v); i >= warmHours && i%5 == 0 {
				total := 0.0
				for _, y := range x[i+1:][:hours] {
					total += y
				}
				m.count(f.Totals(hours)[hours].Chance(total) <= chance)
			}
		}
	}
	return m.value()
}

func TestForecaster(t *testing.T) {
	need.Long(t)
	if testing.Short() {
		t.Skip("reads the corpus")
	}
	if relative, inRange := predict(1, forecast.Horizon); !(relative <= 0.72 && inRange >= 0.85 && inRange <= 0.95) {
		t.Errorf("error %.3f of the seasonal naive forecast's, %.3f within the range", relative, inRange)
	}
	if got := reached(168, 0.1); got < 0.05 || got > 0.2 {
		t.Errorf("a week's total with a chance of 0.1 was reached in %.2f of the weeks", got)
	}
}
