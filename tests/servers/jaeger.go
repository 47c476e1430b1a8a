package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"weir/internal/base/need"
)

// Jaeger keeps traces in memory. Addr serves its query API.
type Jaeger struct {
	*process
	OTLP map[string]string // host:port for "http" and "grpc"
}

// StartJaeger runs the binary that JAEGER_BIN names, and skips the test without one.
func StartJaeger(t testing.TB) *Jaeger {
	binary := os.Getenv("JAEGER_BIN")
	if binary == "" {
		need.Target(t, "test-jaeger")
	}
	j := &Jaeger{newProcess(t), map[string]string{"http": freeAddr(t), "grpc": freeAddr(t)}}
	must(t, os.WriteFile(filepath.Join(j.dir, "jaeger.yaml"), fmt.Appendf(nil, `
service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines: {traces: {receivers: [otlp], exporters: [jaeger_storage_exporter]}}
  telemetry: {metrics: {level: none}}
extensions:
  jaeger_storage: {backends: {memory: {memory: {max_traces: 1000}}}}
  jaeger_query: {storage: {traces: memory}, enable_tracing: false, http: {endpoint: %q}, grpc: {endpoint: %q}}
receivers: {otlp: {protocols: {http: {endpoint: %q}, grpc: {endpoint: %q}}}}
exporters: {jaeger_storage_exporter: {trace_storage: memory}}
`, j.Addr, freeAddr(t), j.OTLP["http"], j.OTLP["grpc"]), 0o600))
	j.args = []string{binary, "--config", "jaeger.yaml"}
	j.launch()
	j.await(j.listens)
	return j
}
