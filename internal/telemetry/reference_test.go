package telemetry

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/metrics.md")

const referenceIntro = "# Metrics\n\n" +
	"<!-- Generated from internal/telemetry/metrics.go by `go test ./internal/telemetry -run TestReference -update`. Do not edit. -->\n\n" +
	"`GET /metrics` on the [admin address](admin.md) serves these in the Prometheus and OpenMetrics formats, along with the usual\n" +
	"`go_*` and `process_*` metrics. Many series appear only once their feature has been used. Counters survive a reload.\n\n" +
	"Alert when `weir_config_reload_success` is 0: the gateway is still running an older configuration.\n"

// referenceSections groups metrics by the first word of their name.
var referenceSections = []struct{ title, words string }{
	{"Requests", "http grpc refusals latency request"},
	{"Limits and tokens", "limiter expression jwt auth plan blocks"},
	{"Cluster and Redis", "cluster redis"},
	{"Control store", "control"},
	{"Pools and endpoints", "upstream breaker mirrors"},
	{"Backpressure", "concurrency queue load pool shed degraded shaping service"},
	{"Feature flags", "switch"},
	{"Usage and sinks", "usage sink"},
	{"Analytics", "analytics"},
	{"Alerts", "alerts"},
	{"Cache and compression", "cache compress"},
	{"WebSockets and event streams", "tunnel tunnels websocket event events"},
	{"Listeners", "connections http2 http3 tls"},
	{"The gateway itself", "config access panics"},
}

// TestReference compares docs/metrics.md with a scrape that has every metric.
func TestReference(t *testing.T) {
	families, err := observed().registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	page, listed := []byte(referenceIntro), 0
	for _, section := range referenceSections {
		page = fmt.Appendf(page, "\n## %s\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n", section.title)
		for _, f := range families {
			words := strings.Split(f.GetName(), "_")
			if words[0] != "weir" || !slices.Contains(strings.Fields(section.words), words[1]) {
				continue
			}
			var labels []string
			for _, l := range f.Metric[0].Label {
				labels = append(labels, l.GetName())
			}
			kind := strings.ToLower(f.GetType().String())
			page = fmt.Appendf(page, "| `%s` | %s | %s | %s |\n", f.GetName(), kind, strings.Join(labels, ", "), f.GetHelp())
			listed++
		}
	}
	if listed != len(descs) {
		t.Fatalf("%d of %d metrics are listed: add new ones to observed and referenceSections", listed, len(descs))
	}
	const path = "../../docs/metrics.md"
	if *update {
		if err := os.WriteFile(path, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	saved, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(saved, page) {
		t.Error("docs/metrics.md is out of date: run go test ./internal/telemetry -run TestReference -update")
	}
}
