package evaluation

import (
	"math"
	"testing"

	"weir/internal/base/need"
	"weir/internal/monitor/analytics/anomaly"
	"weir/internal/monitor/analytics/csvseries"
)

// tally adds up the benchmark's credit for alarms.
type tally struct {
	windows, found, falseAlarms, points int
	gain, loss                          float64
}

// sigmoid falls from nearly 1 at a window's start (-1), through 0 at its end, to -1 long after it.
func sigmoid(x float64) float64 { return 2/(1+math.Exp(5*x)) - 1 }

// add scores the alarms of a series. Only the first in a window counts, and none during the benchmark's probation.
func (t *tally) add(s series, alarms []int) {
	probation := min(len(s.points), 5000) * 15 / 100
	t.windows, t.points = t.windows+len(s.windows), t.points+len(s.points)-probation
	credited := -1
	for _, i := range alarms {
		from, to := -1, -1 // the last window that has begun
		for _, w := range s.windows {
			if w[0] <= i {
				from, to = w[0], w[1]
			}
		}
		switch {
		case i < probation:
		case i > to:
			t.falseAlarms++
			t.loss -= sigmoid(float64(i-to) / float64(to-from))
		case from != credited:
			credited = from
			t.found++
			t.gain += sigmoid(-float64(to-i+1)/float64(to-from+1)) / sigmoid(-1)
		}
	}
}

// score is 0 for a silent detector and 100 for a perfect one, given the costs of a false alarm and of a miss.
func (t tally) score(falseAlarm, miss float64) float64 {
	return 100 * (t.gain - falseAlarm*t.loss + miss*float64(t.found)) / ((1 + miss) * float64(t.windows))
}

func (t tally) standard() float64 { return t.score(0.11, 1) }

func detect(threshold float64) (t tally) {
	for _, s := range corpus() {
		d := anomaly.Detector{Threshold: threshold}
		var alarms []int
		for i, p := range s.points {
			if _, alarm := d.Add(p.Time, p.Value); alarm {
				alarms = append(alarms, i)
			}
		}
		t.add(s, alarms)
	}
	return t
}

func TestScoreOfOneAlarm(t *testing.T) {
	for at, want := range map[int]float64{40: 100, 59: 56, 39: -5.5, 10: 0, 99: -5.5} {
		var got tally
		got.add(series{points: make([]csvseries.Point, 100), windows: [][2]int{{40, 59}}}, []int{at})
		if math.Abs(got.standard()-want) > 0.5 {
			t.Errorf("an alarm at %d scores %.1f, want %.1f", at, got.standard(), want)
		}
	}
}

func TestDetector(t *testing.T) {
	need.Long(t)
	if testing.Short() {
		t.Skip("reads the corpus")
	}
	if got := detect(anomaly.Threshold); got.windows != 53 || got.standard() < 78 {
		t.Errorf("score %.1f: %+v", got.standard(), got)
	}
}
