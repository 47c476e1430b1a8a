package evaluation

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	peaks "weir/shaping/predict"
)

const (
	startMinutes = 5 // for a server to start, and before an autoscaler stops one
	weekMinutes  = 7 * 24 * 60
	utilization  = 0.8 // at which the autoscaler aims
)

var firstMonday = time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)

// bill is what an autoscaler has achieved.
type bill struct{ unserved, serverMinutes float64 }

// autoscale replays a demand for each minute, in servers. It counts from a minute on.
func autoscale(demand []float64, from int, usesForecast bool) (b bill) {
	now := firstMonday
	memory := &peaks.Memory{Clock: func() (time.Time, bool) { return now, true }}
	var learner peaks.Peaks
	var wanted, paid []float64
	for minute, needed := range demand {
		now = firstMonday.Add(time.Duration(minute) * time.Minute)
		learner.Note(memory, "api", needed)
		aim := needed
		if forecast, ok := memory.NextPeak("api"); ok && usesForecast {
			aim = max(aim, forecast)
		}
		wanted = append(wanted, max(1, math.Ceil(aim/utilization)))
		servers := 0.0
		for _, n := range wanted[max(0, minute-startMinutes):] {
			servers = max(servers, n)
		}
		paid = append(paid, servers)
		ready := servers
		for _, n := range paid[max(0, minute-startMinutes):] {
			ready = min(ready, n)
		}
		if minute >= from {
			b.unserved += max(0, needed-ready)
			b.serverMinutes += servers
		}
	}
	return b
}

// gain returns the share of the unserved requests that the forecast removes, and the share of server hours that it adds.
func gain(demand []float64, from int) (removed, added float64) {
	without, with := autoscale(demand, from, false), autoscale(demand, from, true)
	return 1 - with.unserved/without.unserved, with.serverMinutes/without.serverMinutes - 1
}

// weekdaySteps is four weeks in which the demand triples from 9:00 to 17:00 on weekdays. Each minute varies by up to 5 %.
func weekdaySteps() (demand []float64) {
	random := rand.New(rand.NewPCG(1, 2))
	for minute := range 4 * weekMinutes {
		level := 20.0
		if day, hour := minute/(24*60)%7, minute/60%24; day < 5 && hour >= 9 && hour < 17 {
			level = 60
		}
		demand = append(demand, level*(0.95+0.1*random.Float64()))
	}
	return demand
}

// demandOf returns the first four weeks of a series with a point every five minutes, scaled to a mean of 20 servers.
func demandOf(s series) (demand []float64) {
	points, sum := s.points[:min(len(s.points), 4*weekMinutes/5)], 0.0
	for _, p := range points {
		sum += p.Value
	}
	for minute := range 5 * len(points) {
		demand = append(demand, 20*points[minute/5].Value*float64(len(points))/sum)
	}
	return demand
}

func TestForecastPaysForWeekdaySteps(t *testing.T) {
	for _, from := range []int{0, weekMinutes} {
		if removed, added := gain(weekdaySteps(), from); removed < 0.9 || added > 0.05 {
			t.Errorf("from minute %d, the forecast removes %.1f%% of the unserved requests for %.1f%% more server hours", from, 100*removed, 100*added)
		}
	}
}

func scalingReport() string {
	text := `
## Scaling

An autoscaler follows four weeks of demand, minute by minute, and aims at 80% utilization. Servers take five minutes to start, and stop
five minutes after they were last wanted. The table shows what changes if it also follows the [forecast](../scaling.md).

| Demand | Unserved requests removed | Server hours added |
|---|--:|--:|
`
	row := func(name string, demand []float64, from int) {
		removed, added := gain(demand, from)
		text += fmt.Sprintf("| %s | %.1f%% | %.1f%% |\n", name, 100*removed, 100*added)
	}
	row("triples from 9:00 to 17:00 on weekdays (generated)", weekdaySteps(), 0)
	row("the same, without the first week", weekdaySteps(), weekMinutes)
	for _, s := range corpus() {
		if name, isVolume := strings.CutPrefix(s.name, "realTweets/"); isVolume {
			row(strings.TrimSuffix(name, ".csv"), demandOf(s), 0)
		}
	}
	return text
}
