package telemetry

import (
	"slices"
	"strconv"
)

// Label is a name and a value that tell a metric's series apart.
type Label struct{ Name, Value string }

// Sample is one line of a Prometheus scrape.
type Sample struct {
	Name   string
	Labels []Label
	Value  float64
}

// Samples yields what a scrape would show now, except for summaries.
func (h *Hub) Samples(yield func(Sample) bool) {
	families, _ := h.registry.Gather() // like Handler, it skips unreadable metrics
	for _, family := range families {
		for _, m := range family.Metric {
			var labels []Label
			for _, l := range m.Label {
				labels = append(labels, Label{l.GetName(), l.GetValue()})
			}
			more := true
			add := func(suffix string, value float64, extra ...Label) {
				more = more && yield(Sample{family.GetName() + suffix, append(slices.Clip(labels), extra...), value})
			}
			switch {
			case m.Counter != nil:
				add("", m.Counter.GetValue())
			case m.Gauge != nil:
				add("", m.Gauge.GetValue())
			case m.Histogram != nil:
				for _, b := range m.Histogram.Bucket {
					add("_bucket", float64(b.GetCumulativeCount()), Label{"le", strconv.FormatFloat(b.GetUpperBound(), 'g', -1, 64)})
				}
				count := float64(m.Histogram.GetSampleCount())
				add("_bucket", count, Label{"le", "+Inf"})
				add("_sum", m.Histogram.GetSampleSum())
				add("_count", count)
			}
			if !more {
				return
			}
		}
	}
}
