package config

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// otelEnvironment fills a Tracing from OpenTelemetry's environment variables. The file's own keys win, as an SDK's
// programmatic settings do. As the specification asks, an empty variable is unset, and a value that can't be used is
// ignored with a warning. No message quotes a variable's value, which may hold a credential.
type otelEnvironment struct {
	*checker
	t *Tracing
}

// otelNotes is what the variables say beside the values of keys.
type otelNotes struct {
	exactPath bool // see Config.ExactOTLPPath
	warnings  []string
}

// readOTelEnvironment applies the OTEL_* variables, if telemetry.tracing.environment asks for that.
func (k *checker) readOTelEnvironment() {
	e := otelEnvironment{k, &k.c.Telemetry.Tracing}
	if !e.t.Environment || k.c.source.env == nil {
		return
	}
	if !e.exports() {
		e.t.OTLP = ""
		return
	}
	e.readProtocol()
	e.readEndpoint()
	if e.t.OTLP == "" {
		e.warn("OTEL_EXPORTER_OTLP_ENDPOINT", "is not set, so no spans are exported")
		return
	}
	e.readTransport()
	e.readHeaders()
	e.readResource()
	e.readSampler()
}

func (e otelEnvironment) get(variable string) string {
	value, _ := e.c.source.env(variable)
	return strings.TrimSpace(value)
}

// option returns an option of the exporter. Its variable for traces wins over the one for all signals.
func (e otelEnvironment) option(name string) (variable, value string) {
	variable = "OTEL_EXPORTER_OTLP_TRACES_" + name
	if e.get(variable) == "" {
		variable = "OTEL_EXPORTER_OTLP_" + name
	}
	return variable, e.get(variable)
}

// open reports whether the file leaves a key of telemetry.tracing to the environment.
func (e otelEnvironment) open(key string) bool { return !e.given("telemetry.tracing." + key) }

func (e otelEnvironment) warn(variable, problem string) {
	e.c.source.otel.warnings = append(e.c.source.otel.warnings, variable+" "+problem)
}

// exports reports whether the environment lets spans be exported.
func (e otelEnvironment) exports() bool {
	if strings.EqualFold(e.get("OTEL_SDK_DISABLED"), "true") {
		return false
	}
	const variable = "OTEL_TRACES_EXPORTER"
	names := strings.Split(strings.ToLower(strings.ReplaceAll(cmp.Or(e.get(variable), "otlp"), " ", "")), ",")
	if !slices.Contains(names, "otlp") && !slices.Contains(names, "none") {
		e.warn(variable, "does not list otlp, which is weir's only exporter, so no spans are exported")
	}
	return slices.Contains(names, "otlp")
}

func (e otelEnvironment) readProtocol() {
	variable, value := e.option("PROTOCOL")
	if value == "" || !e.open("protocol") {
		return
	}
	switch strings.ToLower(value) {
	case "grpc":
		e.t.Protocol = "grpc"
	case "http/protobuf":
		e.t.Protocol = "http"
	case "http/json":
		e.t.Protocol = "http"
		e.warn(variable, "specifies http/json, but spans are sent as http/protobuf")
	default:
		e.warn(variable, "is ignored: use grpc or http/protobuf")
	}
}

func (e otelEnvironment) readEndpoint() {
	if e.t.OTLP != "" {
		return
	}
	variable, value := e.option("ENDPOINT")
	switch {
	case value != "":
	case e.get("OTEL_TRACES_EXPORTER") == "":
		return
	case e.t.Protocol == "grpc":
		value = "http://localhost:4317"
	default:
		value = "http://localhost:4318"
	}
	if e.t.Protocol == "grpc" && !strings.Contains(value, "://") { // only gRPC may leave out the scheme
		scheme := "https://"
		if _, insecure := e.option("INSECURE"); strings.EqualFold(insecure, "true") {
			scheme = "http://"
		}
		value = scheme + value
	}
	e.t.OTLP = value
	if problem := e.t.urlProblem(); problem != "" {
		e.fault("telemetry.tracing.otlp", "%s (it comes from %s)", problem, variable)
		return
	}
	switch {
	case e.t.GRPC():
	case strings.Contains(variable, "_TRACES_"):
		e.c.source.otel.exactPath = true
	default:
		e.t.OTLP = strings.TrimSuffix(value, "/") + "/v1/traces"
	}
}

// readTransport reads the compression, the timeout and the TLS files.
func (e otelEnvironment) readTransport() {
	if variable, value := e.option("COMPRESSION"); value != "" && e.open("gzip") {
		e.t.Gzip = strings.EqualFold(value, "gzip")
		if !e.t.Gzip && !strings.EqualFold(value, "none") {
			e.warn(variable, "is ignored: use gzip or none")
		}
	}
	if variable, value := e.option("TIMEOUT"); value != "" && e.open("timeout") {
		const shortest, longest = 100 * time.Millisecond, 5 * time.Minute // the range of the key
		switch ms, err := strconv.ParseUint(value, 10, 31); {
		case err != nil:
			e.warn(variable, "is ignored: use milliseconds, such as 10000")
		case ms == 0: // unlimited
			e.t.Timeout = longest
		default:
			e.t.Timeout = min(max(time.Duration(ms)*time.Millisecond, shortest), longest)
		}
	}
	if !strings.HasPrefix(e.t.OTLP, "https://") {
		return
	}
	if e.open("ca") {
		_, e.t.CA = e.option("CERTIFICATE")
	}
	if e.open("cert") && e.open("key") {
		_, e.t.Cert = e.option("CLIENT_CERTIFICATE")
		_, e.t.Key = e.option("CLIENT_KEY")
	}
}

// pairs reads a list such as a=1,b=two%20words. It returns nothing if an item is malformed.
func (e otelEnvironment) pairs(variable string) (pairs []TracingAttribute) {
	for i, item := range strings.Split(e.get(variable), ",") {
		if strings.TrimSpace(item) == "" {
			continue
		}
		name, escaped, found := strings.Cut(item, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(escaped))
		if !found || name == "" || err != nil {
			e.warn(variable, fmt.Sprintf("is ignored: format item %d as name=value, with percent-encoding in the value", i+1))
			return nil
		}
		pairs = append(pairs, TracingAttribute{Name: name, Value: value})
	}
	return pairs
}

func (e otelEnvironment) readHeaders() {
	variable, _ := e.option("HEADERS")
	for _, pair := range e.pairs(variable) {
		sameName := func(h TracingHeader) bool { return strings.EqualFold(h.Name, pair.Name) }
		switch {
		case !isToken(pair.Name) || !httpguts.ValidHeaderFieldValue(pair.Value):
			e.warn(variable, "contains an item that is not a valid header, so that item is ignored")
		case !slices.ContainsFunc(e.t.Headers, sameName):
			e.t.Headers = append(e.t.Headers, TracingHeader{Name: pair.Name, Value: Secret(pair.Value)})
		}
	}
}

func (e otelEnvironment) readResource() {
	var attributes []TracingAttribute
	service := ""
	for _, pair := range e.pairs("OTEL_RESOURCE_ATTRIBUTES") {
		if pair.Name == "service.name" {
			service = pair.Value
		} else if pair.Value != "" {
			attributes = append(attributes, pair)
		}
	}
	e.t.Resource = append(attributes, e.t.Resource...) // of two with one name, the later counts
	if e.open("service") {
		e.t.Service = cmp.Or(e.get("OTEL_SERVICE_NAME"), service, e.t.Service)
	}
}

// readSampler sets parent and sample. The standard's default traces every request that its caller has not ruled out.
func (e otelEnvironment) readSampler() {
	const variable = "OTEL_TRACES_SAMPLER"
	root, parentBased := strings.CutPrefix(strings.ToLower(cmp.Or(e.get(variable), "parentbased_always_on")), "parentbased_")
	share := 1.0
	switch root {
	case "always_on":
	case "always_off":
		share = 0
	case "traceidratio":
		ratio, err := strconv.ParseFloat(cmp.Or(e.get(variable+"_ARG"), "1"), 64)
		if err == nil && ratio >= 0 && ratio <= 1 {
			share = ratio
		} else {
			e.warn(variable+"_ARG", "is ignored: use a number from 0 to 1")
		}
	default:
		parentBased = true
		e.warn(variable, "is ignored: use always_on, always_off or traceidratio, with or without the parentbased_ prefix")
	}
	if e.open("sample") {
		e.t.Sample = Percent(share)
	}
	if e.open("parent") && !parentBased {
		e.t.Parent = "ignore"
	}
}
