package evaluation

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"unsafe"

	"weir/internal/base/need"
	"weir/internal/monitor/analytics/anomaly"
	"weir/internal/monitor/analytics/forecast"
)

var report = flag.String("report", "", "write the figures to this file")

func TestReport(t *testing.T) {
	if *report == "" {
		need.Target(t, "bench-analytics")
	}
	var text []byte
	line := func(format string, a ...any) { text = fmt.Appendf(text, format+"\n", a...) }
	line(`# Anomalies and forecasts on public data

Written by %s. The results are the same on every machine. The data is %d series of the [Numenta Anomaly Benchmark](../../analytics/evaluation/testdata/SOURCE.md).
The detector was designed on these series, so the results below are optimistic. On the other 28 series in the corpus, its standard score is
**66.0**. It finds 50 of 63 anomalies, with 76 false alarms. Those series are kept out of this repository, so that nothing is tuned on them.

## Anomalies

A perfect detector scores 100, and one that never raises an alarm scores 0. The default threshold is %v bits.

| threshold | standard | low FP | low FN | anomalies found | false alarms | values per false alarm |
|---|---|---|---|---|---|---|`, "`make bench-analytics`", len(corpus()), anomaly.Threshold)
	for _, bar := range []float64{anomaly.Threshold, 6, 8} {
		d := detect(bar)
		line("| %v | %.1f | %.1f | %.1f | %d of %d | %d | %d |", bar, d.standard(), d.score(0.22, 1), d.score(0.11, 2), d.found, d.windows, d.falseAlarms, d.points/max(1, d.falseAlarms))
	}
	line(`
## Forecasts

Forecasts are tested on the five tweet volume series, starting on day four. The seasonal naive baseline repeats the value from 24 hours earlier.

| hours ahead | mean absolute error ÷ seasonal naive | within the 90 %% range |
|---|---|---|`)
	for _, h := range [][2]int{{1, 24}, {1, 3}, {22, 24}} {
		relative, inRange := predict(h[0], h[1])
		line("| %d to %d | %.3f | %.1f %% |", h[0], h[1], relative, 100*inRange)
	}
	line("\nThe next table shows how often a total was actually reached, for each predicted probability:\n\n| days | 10 %% | 50 %% | 90 %% |\n|---|---|---|---|")
	for _, days := range []int{1, 7, 21} {
		line("| %d | %.0f %% | %.0f %% | %.0f %% |", days, 100*reached(24*days, 0.1), 100*reached(24*days, 0.5), 100*reached(24*days, 0.9))
	}

	var d anomaly.Detector
	var f forecast.Forecaster
	points := corpus()[len(corpus())-1].points
	detecting := nanoseconds(func(i int) { d.Add(points[i%len(points)].Time, points[i%len(points)].Value) })
	learning := nanoseconds(func(i int) { f.Add(int64(i), points[i%len(points)].Value) })
	t.Logf("the detector takes %d ns a value and %d bytes, and the forecaster %d ns and %d bytes", detecting, unsafe.Sizeof(d), learning, unsafe.Sizeof(f))
	must(0, os.WriteFile(*report, append(text, scalingReport()+closedLoopReport()...), 0o644))
	if detecting > 1000 {
		t.Errorf("the detector takes %d ns a value", detecting)
	}
}

func nanoseconds(step func(i int)) int64 {
	return testing.Benchmark(func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			step(i)
		}
	}).NsPerOp()
}
