package export

import (
	"fmt"
	"log/slog"

	"weir/internal/config"
	"weir/internal/remote/outbound"
	"weir/internal/telemetry"
	"weir/internal/telemetry/influx"
	"weir/internal/telemetry/otlp"
)

// InfluxOptions returns the settings of the InfluxDB exporter.
func InfluxOptions(conf *config.Config) influx.Options {
	c := conf.Telemetry.Influx
	o := influx.Options{
		URL:        c.URL,
		Token:      string(c.Token),
		Username:   c.Username,
		Password:   string(c.Password),
		CA:         c.CA,
		Cert:       c.Cert,
		Key:        c.Key,
		ServerName: c.ServerName,
		Header:     config.HTTPHeader(c.Headers),
		Interval:   c.Interval,
		Buffer:     int64(c.Buffer),
		Metrics:    c.Metrics,
		Exclude:    c.Exclude,
	}
	if len(o.Metrics) == 0 {
		o.Metrics = []string{"weir_*"}
	}
	for _, tag := range c.Tags {
		o.Tags = append(o.Tags, telemetry.Label(tag))
	}
	o.Tags = append(o.Tags, telemetry.Label{Name: "gateway", Value: conf.Node.Name})
	o.Tags = append(o.Tags, telemetry.Label{Name: "zone", Value: conf.Node.Zone})
	return o
}

// NewCollector returns the receiver of spans that conf names, or nil.
func NewCollector(conf *config.Config, version string, log *slog.Logger) (*otlp.Collector, error) {
	t := &conf.Telemetry.Tracing
	if t.OTLP == "" {
		return nil, nil
	}
	secure, err := outbound.TLSConfig(outbound.TLSOptions{
		CA:         t.CA,
		Cert:       t.Cert,
		Key:        t.Key,
		ServerName: t.ServerName,
		Log:        log,
	})
	if err != nil {
		return nil, fmt.Errorf("telemetry.tracing: %w", err)
	}
	o := otlp.Options{
		URL:       t.OTLP,
		ExactPath: conf.ExactOTLPPath(),
		GRPC:      t.GRPC(),
		Gzip:      t.Gzip,
		Header:    config.HTTPHeader(t.Headers),
		TLS:       secure,
		Timeout:   t.Timeout,
		Resource: map[string]string{
			"service.name":        t.Service,
			"service.version":     version,
			"service.instance.id": conf.Node.Name,
		},
	}
	for _, attribute := range t.Resource {
		o.Resource[attribute.Name] = attribute.Value
	}
	return otlp.NewCollector(o)
}
