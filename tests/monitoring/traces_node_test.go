package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongNodeSDK puts the gateway before an application that traces with OpenTelemetry's Node SDK and its default sampler.
func TestLongNodeSDK(t *testing.T) {
	need.Long(t)
	t.Parallel()
	var exported harness.LockedBuffer
	collector := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(&exported, "%s %s %x\n", r.URL.Path, r.Header.Get("X-Team"), body)
	})
	variables := []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=http://" + collector.Addr + "/otlp",
		"OTEL_EXPORTER_OTLP_HEADERS=x-team=a%20b",
		"OTEL_NODE_RESOURCE_DETECTORS=env",
		"OTEL_METRICS_EXPORTER=none",
		"OTEL_LOGS_EXPORTER=none",
		"OTEL_BSP_SCHEDULE_DELAY=100",
	}
	vars := map[string]string{"up": harness.StartNodeApp(t, "otel", append(variables, "OTEL_SERVICE_NAME=the-app"))}
	gateway := func(tracing string) *harness.Weir {
		config := strings.Replace(harness.OnePool, `{access_log: {output: "off"}}`, "{tracing: {"+tracing+"}}", 1)
		argv := append([]string{"env", "OTEL_SERVICE_NAME=the-gateway"}, variables...)
		return harness.StartAs(t, config, vars, append(argv, harness.Bin)...)
	}
	f := func(w *harness.Weir, want string, fields ...string) []string {
		t.Helper()
		_, body := harness.Fetch(t, "GET", w.URL("/"), "", fields...)
		found := regexp.MustCompile(want).FindStringSubmatch(body)
		if found == nil {
			t.Fatalf("%q: the application says %s, want %s", fields, body, want)
		}
		return found
	}
	isExported := func(service, id string) {
		t.Helper()
		line := regexp.MustCompile(fmt.Sprintf("/otlp/v1/traces a b .*%x.*%s", service, id))
		harness.Eventually(t, 10*time.Second, service+" has exported "+id, func() bool { return line.MatchString(exported.String()) })
	}

	// Without a collector, the application traces as if the gateway weren't there.
	w := gateway("")
	const parent = "00-" + slowTrace + "-" + slowCaller
	own := f(w, `recording=true trace=(\w+) parent=none state=none`)
	isExported("the-app", own[1])
	f(w, "recording=true trace="+slowTrace+" parent="+slowCaller+" state=a=b", "Traceparent: "+parent+"-01", "Tracestate: a=b")
	f(w, "recording=false trace="+slowTrace, "Traceparent: "+parent+"-00")
	f(w, `recording=true trace=\w+ parent=none state=none`, "Traceparent: "+parent+"-1", "Tracestate: a=b")
	harness.Eventually(t, 10*time.Second, "each line of the access log has a trace id", func() bool {
		log := w.Log.String()
		return strings.Count(log, `"trace_id":"`) == 4 && strings.Count(log, `"trace_id":"`+slowTrace) == 2
	})

	// With the application's variables, both export to the same place, and the gateway's span is the parent.
	shared := f(gateway("environment: true"), `recording=true trace=(\w+) parent=(\w{16})`)
	isExported("the-gateway", shared[2])
	isExported("the-app", shared[1])
}
