package telemetry

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"pgregory.net/rapid"
)

// fixedMetrics is an unchecked collector.
type fixedMetrics []prometheus.Metric

func (fixedMetrics) Describe(chan<- *prometheus.Desc) {}

func (f fixedMetrics) Collect(ch chan<- prometheus.Metric) {
	for _, m := range f {
		ch <- m
	}
}

func textOf(t rapid.TB, family *dto.MetricFamily) string {
	var text strings.Builder
	if _, err := expfmt.MetricFamilyToText(&text, family); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestSinkAgreesWithARegistry(t *testing.T) {
	described := prometheus.NewDesc(overrideBytes.name, overrideBytes.help, []string{"rule", "direction", "override"}, nil)
	drawLabels := rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "a\"\n", "b", "\xff", "\xfe"}), 3, 3)
	rapid.Check(t, func(t *rapid.T) {
		s := newSink()
		var metrics fixedMetrics
		for n, labels := range rapid.SliceOfN(drawLabels, 1, 60).Draw(t, "series") {
			s.counter(overrideBytes, uint64(n), labels...)
			var valid []string
			for _, l := range labels {
				valid = append(valid, strings.ToValidUTF8(l, "\uFFFD"))
			}
			metrics = append(metrics, prometheus.MustNewConstMetric(described, prometheus.CounterValue, float64(n), valid...))
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(metrics)
		families, err := registry.Gather()
		if got, want := textOf(t, s.finish()[0]), textOf(t, families[0]); got != want {
			t.Errorf("the sink has\n%s\nbut a registry has\n%s", got, want)
		}
		if (len(s.errs) > 0) != (err != nil) {
			t.Errorf("the sink reports %v, but a registry reports %v", s.errs, err)
		}
	})
}

func TestASeriesWithTooFewLabelsIsReported(t *testing.T) {
	s := newSink()
	s.gauge(queueDepth, 1, "api")
	if got := s.families[queueDepth.index].series; len(got) != 0 || len(s.errs) != 1 {
		t.Errorf("got %d series and the errors %v, want only one error", len(got), s.errs)
	}
}
