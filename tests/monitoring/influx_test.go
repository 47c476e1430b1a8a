package monitoring

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

// awkwardTags are tag names and values, with what a server must store for each.
var awkwardTags = map[string]string{
	`a b,c=d`: `a b,c=d`, `"open`: `"open`, `#it's 100%`: `#it's 100%`, `Zürich 東京`: `Zürich 東京`, `CORP\node`: `CORP\node`, ` padded `: ` padded `,
	`ends\`: `ends%5C`, `ends%5C`: `ends%255C`, `a\,b\\c\ d\"`: `a%5C,b%5C\c%5C d%5C"`, "two\r\nlines\t": "two%0D%0Alines%09",
}

func influxConfig(db *servers.MetricStore, password, more string) string {
	tags := ""
	for text := range awkwardTags {
		tags += fmt.Sprintf("{name: %q, value: %[1]q}, ", text)
	}
	return fmt.Sprintf(`
node: {name: gw-1, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: api}]
policies: [{name: three, limit: 3, window: 1h}]
telemetry:
  access_log: {output: "off"}
  influx: {url: %q, username: %q, password: %q, tags: [%s], %s}
`, db.WriteURL, servers.MetricUser, password, tags, more)
}

func TestInflux(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(testing.TB) *servers.MetricStore{"InfluxDB": servers.StartInfluxDB, "VictoriaMetrics": servers.StartVictoriaMetrics} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testInflux(t, start(t))
		})
	}
}

func testInflux(t *testing.T, db *servers.MetricStore) {
	const wait = 30 * time.Second
	w := harness.Start(t, influxConfig(db, "wrong", "interval: 1h"), map[string]string{"up": harness.Serve(t, harness.Say("ok")).Addr})
	reload := func(more string) {
		w.WriteConfig(influxConfig(db, servers.MetricPassword, more))
		if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
			t.Fatalf("reload: %d %s", status, body)
		}
	}
	logs := func(text string) {
		t.Helper()
		harness.Eventually(t, wait, text, func() bool { return strings.Contains(w.Log.String(), text) })
	}
	stored := func(from, to time.Time) bool {
		return slices.ContainsFunc(db.Read("weir_config_reload_success"), func(s servers.Series) bool {
			return slices.ContainsFunc(s.Times, func(ms int64) bool { return from.UnixMilli() < ms && ms <= to.UnixMilli() })
		})
	}

	logs("check the token, or the username and password")
	corrected := time.Now()
	reload("interval: 100ms, buffer: 16KiB")
	harness.Eventually(t, wait, "the reading that waited for the password", func() bool { return stored(time.Time{}, corrected) })

	// An outage that overflows the buffer loses its first readings, and keeps its last.
	db.Kill()
	killed := time.Now()
	for range 4 {
		harness.Fetch(t, "GET", w.URL("/"), "")
	}
	logs("dropping the oldest metrics")
	if w.Metric("weir_sink_dropped_total", "influx") == 0 || w.Metric("weir_sink_lag_seconds", "influx") == 0 {
		t.Error("the metrics do not show the outage")
	}
	full := time.Now()
	reload("interval: 1h")
	db.Start()
	harness.Eventually(t, wait, "readings from the outage", func() bool { return stored(killed, full) })

	// Only the reading at shutdown has this request.
	harness.Fetch(t, "GET", w.URL("/"), "")
	w.Stop()
	for _, want := range []struct {
		metric, tag, value string
		last               float64
	}{
		{"weir_http_requests_total", "code", "4xx", 2},
		{"weir_http_request_duration_seconds_bucket", "le", "+Inf", 5},
		{"weir_http_request_duration_seconds_count", "route", "all", 5},
		{"weir_limiter_decisions_total", "decision", "allowed", 3},
		{"weir_upstream_requests_total", "pool", "api", 3},
		{"weir_upstream_healthy", "gateway", "gw-1", 1},
	} {
		harness.Eventually(t, wait, fmt.Sprint(want), func() bool {
			return slices.ContainsFunc(db.Read(want.metric), func(s servers.Series) bool {
				return s.Tags[want.tag] == want.value && slices.Max(s.Values) == want.last
			})
		})
	}
	tags := db.Read("weir_http_requests_total")[0].Tags
	for text, want := range awkwardTags {
		if tags[want] != want {
			t.Errorf("%q is not stored as %q: %q", text, want, tags)
		}
	}
	if strings.Contains(w.Log.String(), "retrying=false") {
		t.Error("the server rejected lines")
	}
}
