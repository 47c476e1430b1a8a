package config

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// withOTel parses a tracing section, with variables that are given without their OTEL_ prefix.
func withOTel(tracing string, variables ...string) (*Config, error) {
	env := map[string]string{}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		env["OTEL_"+name] = value
	}
	text := "listeners: [{name: web, address: ':8000'}]\nroutes: [{name: all, respond: {}}]\n" +
		"telemetry: {tracing: {" + tracing + "}}\n"
	return Parse("weir.yaml", []byte(text), func(name string) (string, bool) {
		value, set := env[name]
		return value, set
	})
}

func TestOTelEnvironment(t *testing.T) {
	f := func(want, tracing string, variables ...string) {
		t.Helper()
		c, err := withOTel(tracing, variables...)
		if err != nil {
			t.Fatal(err)
		}
		tr := &c.Telemetry.Tracing
		got := fmt.Sprintf("url=%s; grpc=%v exact=%v; %s %v; gzip=%v %v; service=%s %v; ca=%s;", tr.OTLP, tr.GRPC(),
			c.ExactOTLPPath(), tr.Parent, tr.Sample, tr.Gzip, tr.Timeout, tr.Service, tr.Resource, tr.CA)
		for _, h := range tr.Headers {
			got += " " + h.Name + ":" + string(h.Value)
		}
		got += fmt.Sprint("; ", c.Warnings(time.Time{}))
		if !strings.Contains(got, want) {
			t.Errorf("%v:\n%s, want %s", variables, got, want)
		}
	}
	const on, option = "environment: true", "EXPORTER_OTLP_"
	const base = option + "ENDPOINT=http://c:4318"
	f("url=;", "", base)
	f("url=;", on, base, "SDK_DISABLED=TRUE")
	f("url=;", on+", otlp: 'http://file:4318'", "TRACES_EXPORTER=none")
	f("does not list otlp", on, base, "TRACES_EXPORTER=zipkin")
	f("OTEL_EXPORTER_OTLP_ENDPOINT is not set", on, option+"ENDPOINT=")

	f("url=http://c:4318/v1/traces; grpc=false exact=false; follow 100%", on, base)
	f("url=http://c/otlp/v1/traces;", on, option+"ENDPOINT=http://c/otlp/")
	f("url=http://t:1; grpc=false exact=true", on, base, option+"TRACES_ENDPOINT=http://t:1")
	f("url=http://localhost:4318/v1/traces;", on, "TRACES_EXPORTER=console, otlp")
	f("url=http://localhost:4317; grpc=true", on, "TRACES_EXPORTER=otlp", option+"PROTOCOL=grpc")
	f("url=https://c:9; grpc=true", on, option+"ENDPOINT=c:9", option+"PROTOCOL=grpc")
	f("url=http://c:9; grpc=true", on, option+"ENDPOINT=c:9", option+"TRACES_PROTOCOL=grpc", option+"INSECURE=true")
	f("url=http://c:4317/v1/traces; grpc=false", on, option+"ENDPOINT=http://c:4317", option+"PROTOCOL=http/protobuf")
	f("url=http://file/x;", on+", otlp: 'http://file/x'", base)

	f("gzip=true 2.5s", on, base, option+"COMPRESSION=gzip", option+"TIMEOUT=2500")
	f("gzip=false 1s", on+", gzip: false, timeout: 1s", base, option+"COMPRESSION=gzip", option+"TIMEOUT=2500")
	f("OTEL_EXPORTER_OTLP_TIMEOUT is ignored", on, base, option+"TIMEOUT=5s")
	f("ca=;", on, base, option+"CERTIFICATE=/missing.pem")
	f(" a:file b:Basic x+y==;", on+", headers: [{name: a, value: file}]", base, option+"HEADERS=A=env, b = Basic%20x+y==")
	f("service=edge [{team a,b}]", on, base, "RESOURCE_ATTRIBUTES=service.name=edge,team=a%2Cb")
	f("service=named []", on, base, "RESOURCE_ATTRIBUTES=service.name=edge", "SERVICE_NAME=named")
	f("service=weir []", on, base, "RESOURCE_ATTRIBUTES=a=1,broken")

	f("ignore 0%", on, base, "TRACES_SAMPLER=always_off")
	f("ignore 25%", on, base, "TRACES_SAMPLER=traceidratio", "TRACES_SAMPLER_ARG=0.25")
	f("follow 25%", on, base, "TRACES_SAMPLER=parentbased_traceidratio", "TRACES_SAMPLER_ARG=0.25")
	f("follow 100%", on, base, "TRACES_SAMPLER=parentbased_traceidratio", "TRACES_SAMPLER_ARG=25")
	f("follow 100%", on, base, "TRACES_SAMPLER=xray")
	f("trusted 5%", on+", parent: trusted, sample: 5%", base, "TRACES_SAMPLER=always_on")
}

func TestOTelEnvironmentKeepsSecrets(t *testing.T) {
	const on, endpoint = "environment: true", "EXPORTER_OTLP_ENDPOINT="
	_, err := withOTel(on, endpoint+"http://me:hunter2@c")
	if said := fmt.Sprint(err); strings.Contains(said, "hunter2") || !strings.Contains(said, "OTEL_"+endpoint[:22]) {
		t.Errorf("the error is %s", said)
	}
	for _, headers := range []string{"key=hunter2", "hunter2", "Bearer hunter2=", "key=hunter2%0A"} {
		c, err := withOTel(on, endpoint+"http://c", "EXPORTER_OTLP_HEADERS="+headers)
		if err != nil {
			t.Fatal(err)
		}
		shown, _ := json.Marshal(c)
		if said := fmt.Sprint(string(shown), c.Warnings(time.Time{})); strings.Contains(said, "hunter2") {
			t.Errorf("%s shows in %s", headers, said)
		}
	}
}
