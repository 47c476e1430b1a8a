package config

import (
	"net/url"
)

// Tracing exports spans.
type Tracing struct {
	OTLP       string             `yaml:"otlp" doc:"URL of an OTLP collector, such as http://127.0.0.1:4318; default: no spans are exported"`
	Protocol   string             `yaml:"protocol" default:"auto" enum:"auto,http,grpc" doc:"auto means grpc for port 4317, and http otherwise"`
	Sample     Percent            `yaml:"sample" default:"1%" doc:"share of requests traced, unless their traceparent decides"`
	Parent     string             `yaml:"parent" default:"follow" enum:"follow,trusted,ignore" doc:"whether a request's traceparent decides on sampling: always, only from trusted_proxies, or never"`
	Errors     bool               `yaml:"errors" doc:"true also traces every request that ends in a server error"`
	Service    string             `yaml:"service" default:"weir" doc:"the service.name of the spans"`
	Resource   []TracingAttribute `yaml:"resource" doc:"more attributes that describe this gateway"`
	Headers    []TracingHeader    `yaml:"headers" doc:"sent to the collector"`
	Gzip       bool               `yaml:"gzip" doc:"true compresses the spans, which saves traffic and costs CPU"`
	Timeout    Duration           `yaml:"timeout" default:"10s" min:"100ms" max:"5m" doc:"how long one call to the collector may take"`
	CA         string             `yaml:"ca" doc:"PEM file to verify the collector's certificate with; default: those of the system"`
	Cert       string             `yaml:"cert" doc:"PEM file; with key: the client certificate for the collector"`
	Key        string             `yaml:"key" doc:"PEM file"`
	ServerName string             `yaml:"server_name" sparse:"hash" doc:"the name to send and to verify in the collector's certificate; default: the host that is dialed"`

	Environment bool `yaml:"environment" sparse:"hash" doc:"true reads OpenTelemetry's OTEL_* variables, for the keys that the file does not give"`
}

// ExactOTLPPath reports whether even an empty path in the collector's URL is meant as it is. That is so in
// OTEL_EXPORTER_OTLP_TRACES_ENDPOINT.
func (c *Config) ExactOTLPPath() bool { return c.source != nil && c.source.otel.exactPath }

// TracingAttribute is a resource attribute of spans.
type TracingAttribute struct {
	Name  string `yaml:"name" required:"true" doc:"such as deployment.environment.name"`
	Value string `yaml:"value" required:"true" doc:"its value"`
}

// TracingHeader is a header field for the collector, or for another HTTP receiver.
type TracingHeader struct {
	Name  string `yaml:"name" required:"true" doc:"header name"`
	Value Secret `yaml:"value" required:"true" doc:"its value, ${VAR} or file:/path"`
}

// GRPC reports whether the collector is called by gRPC.
func (t *Tracing) GRPC() bool {
	u, err := url.Parse(t.OTLP)
	return t.Protocol == "grpc" || t.Protocol == "auto" && err == nil && u.Port() == "4317"
}

// urlProblem returns what is wrong with the collector's URL, or "". It never quotes the URL, which may hold a password.
func (t *Tracing) urlProblem() string {
	switch u, err := url.Parse(t.OTLP); {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		return "is not a collector's URL: write http://HOST:4318, or http://HOST:4317 for gRPC; https:// adds TLS"
	case u.User != nil || u.RawQuery != "":
		return "the URL has a user or a query: move credentials to telemetry.tracing.headers"
	case t.GRPC() && len(u.Path) > 1:
		return "a gRPC collector's URL has no path: remove it, or write protocol: http"
	case u.Scheme == "http" && (t.CA != "" || t.Cert != ""):
		return "an http:// URL does not use ca or cert: write https://"
	case u.Scheme == "http":
		return plainURLProblem("", "", t.ServerName)
	}
	return ""
}

func (k *checker) checkTracing() {
	const at = "telemetry.tracing."
	t := &k.c.Telemetry.Tracing
	if t.OTLP == "" {
		return
	}
	k.report(at+"otlp", t.urlProblem())
	k.checkHeaderSyntax(at, t.Headers)
	k.checkClientTLS(at, t.CA, t.Cert, t.Key, t.ServerName)
}
