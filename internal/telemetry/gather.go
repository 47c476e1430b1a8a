package telemetry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
)

// This file turns readings into what a prometheus.Registry would return for them: sorted families of sorted, distinct series.
// A registry takes several times as long, because it passes each series through a channel, copies it and hashes it.

// metric describes a family of series.
type metric struct {
	index      int // position in descs
	name, help string
	labels     []string // label names, sorted
	positions  []int    // for each of labels, the position of its value in a call of the sink
}

// descs lists every metric made by desc.
var descs []*metric

func desc(name, help string, labels ...string) *metric {
	m := &metric{index: len(descs), name: "weir_" + name, help: help, labels: slices.Sorted(slices.Values(labels))}
	for _, label := range m.labels {
		m.positions = append(m.positions, slices.Index(labels, label))
	}
	descs = append(descs, m)
	return m
}

// gatherer is the prometheus.Gatherer of a hub.
type gatherer struct {
	collector collector
	process   *prometheus.Registry // the go_ and process_ metrics
}

func newGatherer(c collector) gatherer {
	process := prometheus.NewRegistry()
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return gatherer{c, process}
}

// Gather returns all readable metrics, even with an error.
func (g gatherer) Gather() ([]*dto.MetricFamily, error) {
	families, err := g.process.Gather()
	s := newSink()
	g.collector.collect(s)
	for _, m := range descs {
		if len(s.families[m.index].series) > 0 {
			families = append(families, s.finish(m))
		}
	}
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return families, errors.Join(append(s.errs, err)...)
}

// sink takes the readings of one scrape. It is not safe for concurrent use.
type sink struct{ *scrape }

type scrape struct {
	families []family                 // by metric.index
	pairs    map[Label]*dto.LabelPair // labels, shared by all series that have them
	errs     []error
}

type family struct {
	kind   dto.MetricType
	series []*series
}

// series holds a dto.Metric and what it points to, in one allocation.
type series struct {
	dto.Metric
	pairs   [3]*dto.LabelPair // room for the usual number of labels
	value   float64
	arrival int // position in its family before sorting
}

func newSink() sink {
	return sink{&scrape{families: make([]family, len(descs)), pairs: map[Label]*dto.LabelPair{}}}
}

func (s sink) counter(m *metric, n uint64, labels ...string) {
	c := new(struct {
		series
		counter dto.Counter
	})
	c.value = float64(n)
	c.counter.Value = &c.value
	c.Counter = &c.counter
	s.add(m, dto.MetricType_COUNTER, &c.series, labels)
}

func (s sink) gauge(m *metric, v float64, labels ...string) {
	g := new(struct {
		series
		gauge dto.Gauge
	})
	g.value = v
	g.gauge.Value = &g.value
	g.Gauge = &g.gauge
	s.add(m, dto.MetricType_GAUGE, &g.series, labels)
}

// histogram sends h and reports whether there was anything to send.
func (s sink) histogram(m *metric, h *histogram, labels ...string) bool {
	r, ok := h.read()
	if ok {
		s.buckets(m, r, labels...)
	}
	return ok
}

// buckets sends a histogram's reading, and keeps its slices.
func (s sink) buckets(m *metric, r reading, labels ...string) {
	h := &dto.Histogram{SampleCount: new(r.count), SampleSum: new(r.seconds), Bucket: make([]*dto.Bucket, len(r.upTo))}
	buckets := make([]dto.Bucket, len(r.upTo))
	for i := range buckets {
		buckets[i].UpperBound = &r.bounds[i]
		buckets[i].CumulativeCount = &r.upTo[i]
		h.Bucket[i] = &buckets[i]
	}
	added := new(series)
	added.Histogram = h
	s.add(m, dto.MetricType_HISTOGRAM, added, labels)
}

// add labels a series, and appends it to its family.
func (s sink) add(m *metric, kind dto.MetricType, added *series, values []string) {
	if len(values) != len(m.labels) {
		s.errs = append(s.errs, fmt.Errorf("BUG: %s has %d labels, but got %d values", m.name, len(m.labels), len(values)))
		return
	}
	added.Label = added.pairs[:0]
	for i, name := range m.labels {
		added.Label = append(added.Label, s.pair(Label{name, values[m.positions[i]]}))
	}
	f := &s.families[m.index]
	added.arrival = len(f.series)
	f.kind = kind
	f.series = append(f.series, added)
}

// pair returns a label with its value as valid UTF-8, which Prometheus insists on.
func (s sink) pair(l Label) *dto.LabelPair {
	pair := s.pairs[l]
	if pair == nil {
		pair = &dto.LabelPair{Name: new(l.Name), Value: new(strings.ToValidUTF8(l.Value, "\uFFFD"))}
		s.pairs[l] = pair
	}
	return pair
}

// finish returns a metric's series in the order of their labels. If several have the same labels, only the first one stays.
func (s sink) finish(m *metric) *dto.MetricFamily {
	f := &s.families[m.index]
	slices.SortFunc(f.series, func(a, b *series) int { return cmp.Or(compareLabels(a, b), a.arrival-b.arrival) })
	distinct := make([]*dto.Metric, 0, len(f.series))
	for i, one := range f.series {
		if i > 0 && compareLabels(f.series[i-1], one) == 0 {
			s.errs = append(s.errs, fmt.Errorf("%s has two series with the labels %v", m.name, one.Label))
			continue
		}
		distinct = append(distinct, &one.Metric)
	}
	return &dto.MetricFamily{Name: new(m.name), Help: new(m.help), Type: new(f.kind), Metric: distinct}
}

// compareLabels orders two series of one family.
func compareLabels(a, b *series) int {
	for i, pair := range a.Label {
		if pair == b.Label[i] {
			continue
		}
		if order := strings.Compare(*pair.Value, *b.Label[i].Value); order != 0 {
			return order
		}
	}
	return 0
}
