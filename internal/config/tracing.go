package config

import (
	"net/url"
)

// Tracing exports spans.
type Tracing struct {
	OTLP       string             `yaml:"otlp" doc:"URL of an OTLP collector, such as http://127.0.0.1:4318; default: no spans are exported"`
	Protocol   string             `yaml:"protocol" default:"auto" enum:"auto,http,grpc" doc:"OTLP transport; 'auto' uses grpc for port 4317 and http otherwise"`
	Sample     Percent            `yaml:"sample" default:"1%" auto:"plain" doc:"percentage of requests to trace when the traceparent header does not determine sampling"`
	Parent     string             `yaml:"parent" default:"follow" enum:"follow,trusted,ignore" auto:"plain" doc:"when to honor the sampling decision in a request's traceparent: always, only from trusted_proxies, or never"`
	Errors     bool               `yaml:"errors" doc:"if true, weir also traces every request that ends in a server error"`
	Service    string             `yaml:"service" default:"weir" doc:"the service.name of the spans"`
	Resource   []TracingAttribute `yaml:"resource" doc:"additional resource attributes that describe this gateway"`
	Headers    []TracingHeader    `yaml:"headers" doc:"headers sent to the collector"`
	Gzip       bool               `yaml:"gzip" auto:"plain" doc:"if true, spans are compressed, which saves bandwidth but uses more CPU"`
	Timeout    Duration           `yaml:"timeout" default:"10s" min:"100ms" max:"5m" auto:"plain" doc:"timeout for each call to the collector"`
	CA         string             `yaml:"ca" doc:"CA certificates (PEM file) used to verify the collector's certificate; default: the system roots"`
	Cert       string             `yaml:"cert" doc:"client certificate for the collector (PEM file); requires the 'key' setting"`
	Key        string             `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string             `yaml:"server_name" sparse:"hash" doc:"server name to send (SNI) and verify in the collector's certificate; default: the host being dialed"`

	Environment bool `yaml:"environment" sparse:"hash" doc:"if true, OpenTelemetry's OTEL_* environment variables supply any keys that the configuration file does not set"`
}

// ExactOTLPPath reports whether even an empty path in the collector's URL is meant as it is. That is so in
// OTEL_EXPORTER_OTLP_TRACES_ENDPOINT.
func (c *Config) ExactOTLPPath() bool { return c.source != nil && c.source.otel.exactPath }

// TracingAttribute is a resource attribute of spans.
type TracingAttribute struct {
	Name  string `yaml:"name" required:"true" doc:"attribute name, such as deployment.environment.name"`
	Value string `yaml:"value" required:"true" doc:"attribute value"`
}

// TracingHeader is a header field for the collector, or for another HTTP receiver.
type TracingHeader struct {
	Name  string `yaml:"name" required:"true" doc:"header name"`
	Value Secret `yaml:"value" required:"true" doc:"header value: a literal, ${VAR} or file:/path"`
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
		return "is not a valid collector URL: use http://HOST:4318, or http://HOST:4317 for gRPC; https:// adds TLS"
	case u.User != nil || u.RawQuery != "":
		return "the URL contains a username or query string: move credentials to telemetry.tracing.headers"
	case t.GRPC() && len(u.Path) > 1:
		return "a gRPC collector URL cannot have a path; remove it, or set `protocol: http`"
	case u.Scheme == "http" && (t.CA != "" || t.Cert != ""):
		return "an http:// URL does not use `ca` or `cert`: use https://"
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
