// Package export pushes metrics to InfluxDB and spans to an OpenTelemetry collector.
package export

import (
	"fmt"
	"time"

	"weir/internal/app/component"
	"weir/internal/app/sinks"
	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/internal/telemetry/influx"
	"weir/internal/telemetry/otlp"
)

// The time for the last delivery at shutdown: the grace is given even if shutdown_timeout is used up.
const (
	metricsGrace   = 500 * time.Millisecond
	metricsTimeout = 2 * time.Second
	spansOverrun   = 800 * time.Millisecond // spans go last, so their grace is counted from the deadline
	spansTimeout   = 3 * time.Second
)

// Exporters is the component.
type Exporters struct {
	component.Base
	process component.Process
	metrics influx.Exporter
	spans   *otlp.Exporter
}

// New returns the component, which exports the metrics of hub and the gateway's spans.
func New(p component.Process, hub *telemetry.Hub, spans *otlp.Exporter, all *sinks.Registry) *Exporters {
	e := &Exporters{process: p, spans: spans}
	e.metrics.Log = p.Log
	e.metrics.Samples = func(yield func(telemetry.Sample) bool) {
		<-p.Started // some metrics can't be read before
		hub.Samples(yield)
	}
	all.Add(e.metrics.Stats)
	all.Add(spans.Stats)
	return e
}

// Prepare reads the TLS files. It opens no connection.
func (e *Exporters) Prepare(conf *config.Config) (component.Change, error) {
	useInflux, err := e.metrics.Prepare(InfluxOptions(conf))
	if err != nil {
		return component.Change{}, fmt.Errorf("telemetry.influx: %w", err)
	}
	collector, err := NewCollector(conf, e.process.Version, e.process.Log)
	if err != nil {
		return component.Change{}, err
	}
	return component.Change{Commit: func() {
		e.spans.Use(collector)
		useInflux()
	}}, nil
}

// Shutdown writes the last metrics while the rest of the gateway stops, and exports the last spans.
func (e *Exporters) Shutdown() []component.Step {
	return []component.Step{
		{In: component.CloseAdmin, Through: component.Flush, Do: e.closeMetrics},
		{In: component.Flush, Do: e.closeSpans},
	}
}

func (e *Exporters) closeMetrics(d component.Deadline) error {
	ctx, cancel := d.Brief().Context(metricsGrace, metricsTimeout)
	defer cancel()
	e.metrics.Close(ctx)
	return nil
}

func (e *Exporters) closeSpans(d component.Deadline) error {
	d.Time = d.Add(spansOverrun)
	ctx, cancel := d.Brief().Context(0, spansTimeout)
	defer cancel()
	e.spans.Close(ctx)
	return nil
}
