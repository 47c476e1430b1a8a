package telemetry

import (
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

// maxLabels is the most labels that a metric can have.
const maxLabels = 3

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
	if len(labels) > maxLabels {
		panic("BUG: " + name + " has more than maxLabels labels")
	}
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
	families = append(families, s.finish()...)
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return families, errors.Join(append(s.errs, err)...)
}

// sink takes the readings of one scrape. It is not safe for concurrent use.
type sink struct{ *scrape }

type scrape struct {
	families []family         // by metric.index
	ids      map[string]int32 // by label value: its index in values
	values   []string         // the label values of all series, as valid UTF-8, which Prometheus insists on
	errs     []error
}

type family struct {
	kind       dto.MetricType
	series     []series
	histograms []*dto.Histogram // by series.arrival
}

// series is one reading. It is small and has no pointers, so that a family is quick to sort.
type series struct {
	labels  [maxLabels]int32 // indexes in scrape.values
	arrival int32            // position in its family before sorting
	value   float64
}

func newSink() sink {
	return sink{&scrape{families: make([]family, len(descs)), ids: map[string]int32{}}}
}

func (s sink) counter(m *metric, n uint64, labels ...string) {
	s.add(m, dto.MetricType_COUNTER, float64(n), labels)
}

func (s sink) gauge(m *metric, v float64, labels ...string) {
	s.add(m, dto.MetricType_GAUGE, v, labels)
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
	h := &dto.Histogram{SampleCount: new(r.count), SampleSum: new(r.seconds), Bucket: pointersTo[dto.Bucket](len(r.upTo))}
	for i, bucket := range h.Bucket {
		bucket.UpperBound = &r.bounds[i]
		bucket.CumulativeCount = &r.upTo[i]
	}
	if f := s.add(m, dto.MetricType_HISTOGRAM, 0, labels); f != nil {
		f.histograms = append(f.histograms, h)
	}
}

// add appends a series to its family, and returns that. It returns nil if the labels don't fit the metric.
func (s sink) add(m *metric, kind dto.MetricType, value float64, labels []string) *family {
	if len(labels) != len(m.labels) {
		s.errs = append(s.errs, fmt.Errorf("BUG: %s has %d labels, but got %d values", m.name, len(m.labels), len(labels)))
		return nil
	}
	f := &s.families[m.index]
	added := series{arrival: int32(len(f.series)), value: value}
	for i, position := range m.positions {
		added.labels[i] = s.idOf(labels[position])
	}
	f.kind = kind
	f.series = append(f.series, added)
	return f
}

func (s sink) idOf(value string) int32 {
	id, ok := s.ids[value]
	if !ok {
		id = int32(len(s.values))
		s.ids[value] = id
		s.values = append(s.values, strings.ToValidUTF8(value, "\uFFFD"))
	}
	return id
}

// finish returns the families that have series. The sink takes no readings after that.
func (s sink) finish() (families []*dto.MetricFamily) {
	s.sortValues()
	for _, m := range descs {
		if f := &s.families[m.index]; len(f.series) > 0 {
			s.sortSeries(m, f)
			families = append(families, s.export(m, f))
		}
	}
	return families
}

// sortValues makes the label values sorted and distinct, so that series compare by their indexes.
func (s sink) sortValues() {
	sorted := slices.Compact(slices.Sorted(slices.Values(s.values)))
	moved := make([]int32, len(s.values))
	for id, value := range s.values {
		position, _ := slices.BinarySearch(sorted, value)
		moved[id] = int32(position)
	}
	s.values = sorted
	for _, m := range descs {
		all := s.families[m.index].series
		for i := range all {
			for label := range m.labels {
				all[i].labels[label] = moved[all[i].labels[label]]
			}
		}
	}
}

// sortSeries puts a family in the order of its labels. If several series have the same ones, only the first stays.
func (s sink) sortSeries(m *metric, f *family) {
	slices.SortFunc(f.series, func(a, b series) int {
		for i := range a.labels {
			if a.labels[i] != b.labels[i] {
				return int(a.labels[i] - b.labels[i])
			}
		}
		return int(a.arrival - b.arrival)
	})
	all := len(f.series)
	f.series = slices.CompactFunc(f.series, func(a, b series) bool { return a.labels == b.labels })
	if repeated := all - len(f.series); repeated > 0 {
		s.errs = append(s.errs, fmt.Errorf("%s has %d series with the labels of another one", m.name, repeated))
	}
}

// export returns a family for the encoder. It allocates each kind of part once, not once for each series.
func (s sink) export(m *metric, f *family) *dto.MetricFamily {
	metrics := pointersTo[dto.Metric](len(f.series))
	labels := make([]*dto.LabelPair, 0, len(f.series)*len(m.labels))
	var pairs [maxLabels]map[int32]*dto.LabelPair // shared by the series that have them
	for i := range m.labels {
		pairs[i] = map[int32]*dto.LabelPair{}
	}
	for n, one := range f.series {
		for i, id := range one.labels[:len(m.labels)] {
			pair := pairs[i][id]
			if pair == nil {
				pair = &dto.LabelPair{Name: &m.labels[i], Value: &s.values[id]}
				pairs[i][id] = pair
			}
			labels = append(labels, pair)
		}
		metrics[n].Label = slices.Clip(labels[n*len(m.labels):])
	}
	f.setValues(metrics)
	return &dto.MetricFamily{Name: &m.name, Help: &m.help, Type: &f.kind, Metric: metrics}
}

// setValues gives each of metrics the value of the series in the same position.
func (f *family) setValues(metrics []*dto.Metric) {
	switch f.kind {
	case dto.MetricType_COUNTER:
		for n, counter := range pointersTo[dto.Counter](len(metrics)) {
			counter.Value = &f.series[n].value
			metrics[n].Counter = counter
		}
	case dto.MetricType_GAUGE:
		for n, gauge := range pointersTo[dto.Gauge](len(metrics)) {
			gauge.Value = &f.series[n].value
			metrics[n].Gauge = gauge
		}
	default:
		for n, one := range f.series {
			metrics[n].Histogram = f.histograms[one.arrival]
		}
	}
}

// pointersTo returns pointers to n zero values, which are allocated together.
func pointersTo[T any](n int) []*T {
	values, pointers := make([]T, n), make([]*T, n)
	for i := range values {
		pointers[i] = &values[i]
	}
	return pointers
}
