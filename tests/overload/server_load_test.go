package overload

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

const (
	reportField = "Endpoint-Load-Metrics"
	formatField = "Endpoint-Load-Metrics-Format"

	withReportedLoad = `backpressure: {signals: {cpu: "off", memory: "off", endpoints: 80%}, load_shedding: {}}` + "\n"
)

// reportedLoad is what GET /api/v1/backpressure says about the endpoints signal.
type reportedLoad struct {
	Signals struct {
		Endpoints struct {
			Value float64
			Known bool
		}
	}
	Unreported map[string]string
}

func reportedLoadOf(w *harness.Weir) reportedLoad {
	w.T.Helper()
	var v struct{ Load reportedLoad }
	status, body := w.Admin("GET", "/api/v1/backpressure", "")
	if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 {
		w.T.Fatalf("GET /api/v1/backpressure: %d %v %s", status, err, body)
	}
	return v.Load
}

// likeVLLM answers as vLLM does. It reports only when asked, only named metrics, and never with a stream.
func likeVLLM(percent *atomic.Int64) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		usage := float64(percent.Load()) / 100
		switch format := strings.ToLower(r.Header.Get(formatField)); {
		case r.URL.Path == "/stream":
			w.Header().Set("Content-Type", "text/event-stream")
		case format == "text":
			w.Header().Set(reportField, fmt.Sprintf("TEXT named_metrics.kv_cache_usage_perc=%v, named_metrics.num_requests_waiting=40.0", usage))
		case format == "json":
			w.Header().Set(reportField, fmt.Sprintf(`JSON {"named_metrics": {"kv_cache_usage_perc": %v}}`, usage))
		}
		fmt.Fprint(w, r.Header.Values(formatField))
	}
}

const modelConfig = harness.Base + withReportedLoad + `
listeners: [{name: web, address: "@web"}]
pools: [{name: model, load_metric: named_metrics.kv_cache_usage_perc, endpoints: [{address: "@model"}]}]
routes: [{name: all, pool: model, priority: {from: "header:x-priority", default: low}}]
`

func TestServerLoadSheds(t *testing.T) {
	t.Parallel()
	var percent atomic.Int64
	percent.Store(30)
	w := harness.Start(t, modelConfig, map[string]string{"model": harness.Serve(t, likeVLLM(&percent)).Addr})
	shedOf20 := func(priority string) (shed int) {
		for range 20 {
			if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Priority: "+priority); harness.ReasonOf(resp) == "shed" {
				shed++
			}
		}
		return shed
	}

	resp, asked := harness.Fetch(t, "GET", w.URL("/"), "", formatField+": none", "Connection: "+formatField)
	if asked != "[text]" || resp.Header.Get(reportField) != "" {
		t.Errorf("the server was asked for %s, and the client got %q", asked, resp.Header.Get(reportField))
	}
	harness.Eventually(t, 10*time.Second, "the report counts", func() bool {
		return shedOf20("low") == 0 && reportedLoadOf(w).Signals.Endpoints.Value == 0.3
	})

	percent.Store(100)
	harness.Eventually(t, 20*time.Second, "nearly all is shed", func() bool { return shedOf20("critical") == 0 && shedOf20("high") >= 18 })
	if got := w.Metric("weir_pool_load", `pool="model"`); got != 1.25 {
		t.Errorf("weir_pool_load is %v", got)
	}

	// No request reaches the server now, so its last report must expire.
	harness.Eventually(t, 10*time.Second, "the report expires", func() bool { return !reportedLoadOf(w).Signals.Endpoints.Known })
	percent.Store(30)
	harness.Eventually(t, 10*time.Second, "shedding ends", func() bool { return shedOf20("low") == 0 })
}

func TestServerLoadSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	config := strings.Replace(modelConfig, "kv_cache_usage_perc", "gpu_cache_usage_perc", 1)
	w := harness.Start(t, config, map[string]string{"model": harness.Serve(t, likeVLLM(new(atomic.Int64))).Addr})
	says := func(path, want string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, "the load and the status say: "+want, func() bool {
			harness.Fetch(t, "GET", w.URL(path), "")
			_, status := w.Admin("GET", "/api/v1/status", "")
			return strings.Contains(reportedLoadOf(w).Unreported["model"], want) && strings.Contains(status, want)
		})
	}
	says("/stream", "do not include an ORCA load report")
	says("/", "only named_metrics.kv_cache_usage_perc, named_metrics.num_requests_waiting")
}

// TestServerLoadIsHidden checks every place where a report can stand, before and after the signal is turned on.
func TestServerLoadIsHidden(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(reportField, "TEXT cpu_utilization=0.1")
		switch r.URL.Path {
		case "/cached":
			w.Header().Set("Cache-Control", "max-age=600")
		case "/hints":
			w.WriteHeader(http.StatusEarlyHints)
			w.Header().Del(reportField)
		case "/trailer":
			w.Header().Del(reportField)
			w.(http.Flusher).Flush()
			w.Header().Set(http.TrailerPrefix+reportField, "TEXT cpu_utilization=0.2")
		case "/echo":
			w.Header().Del(reportField)
			fmt.Fprint(w, r.Header.Get(reportField), r.Header.Get(reportField+"-Bin"))
		}
	})
	config := harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: cached, match: {path: /cached}, pool: up, cache: {enabled: true}}, {name: all, pool: up}]
`
	w := harness.Start(t, config, map[string]string{"up": up.Addr})
	showsReport := func(path string) bool {
		c := harness.Dial(t, w.Addr("web"))
		forged := reportField + ": TEXT cpu_utilization=1\r\n" + reportField + "-Bin: cpu_utilization\r\n"
		if err := c.Send("GET " + path + " HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTE: trailers\r\n" + forged + "\r\n"); err != nil {
			t.Fatal(err)
		}
		wire, err := io.ReadAll(c.Br)
		if err != nil || !strings.Contains(string(wire), "200 OK") {
			t.Fatalf("%s: %v: %s", path, err, wire)
		}
		return strings.Contains(string(wire), "cpu_utilization")
	}
	paths := []string{"/", "/cached", "/cached", "/hints", "/echo", "/trailer"}
	for _, path := range paths {
		if !showsReport(path) {
			t.Errorf("%s: the report is hidden although the signal is off", path)
		}
	}

	if status, body := w.Admin("POST", "/api/v1/backpressure", `{"signals": {"endpoints": "80%"}}`); status != 200 {
		t.Fatalf("POST: %d %s", status, body)
	}
	for _, path := range paths {
		if showsReport(path) {
			t.Errorf("%s: the client sees the report", path)
		}
	}
	harness.Eventually(t, 10*time.Second, "the trailer counts", func() bool {
		return !showsReport("/trailer") && reportedLoadOf(w).Signals.Endpoints.Value == 0.2
	})
}
