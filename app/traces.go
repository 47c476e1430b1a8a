package app

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"weir/config"
	"weir/telemetry/otlp"
	"weir/tls"
)

// tracesGrace is the longest that a silent collector can delay a stop.
const tracesGrace = 3 * time.Second

// newCollector returns the receiver of spans that conf names, or nil.
func (a *app) newCollector(conf *config.Config) (*otlp.Collector, error) {
	t := &conf.Telemetry.Tracing
	if t.OTLP == "" {
		return nil, nil
	}
	secure, err := tls.ClientConfig(tls.ClientOptions{CA: t.CA, Cert: t.Cert, Key: t.Key, Log: a.log})
	if err != nil {
		return nil, fmt.Errorf("telemetry.tracing: %w", err)
	}
	o := otlp.Options{URL: t.OTLP, GRPC: t.GRPC(), Gzip: t.Gzip, Timeout: t.Timeout, TLS: secure, Header: http.Header{},
		Resource: map[string]string{"service.name": t.Service, "service.version": a.admin.options.Version, "service.instance.id": conf.Node.Name}}
	for _, h := range t.Headers {
		o.Header.Add(h.Name, string(h.Value))
	}
	for _, attribute := range t.Resource {
		o.Resource[attribute.Name] = attribute.Value
	}
	return otlp.NewCollector(o)
}

// flushTraces exports the last spans.
func (a *app) flushTraces(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tracesGrace)
	defer cancel()
	a.gw.Traces.Close(ctx)
}
