package tests

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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

func (w *weir) reportedLoad() reportedLoad {
	w.t.Helper()
	var v struct{ Load reportedLoad }
	status, body := w.admin("GET", "/api/v1/backpressure", "")
	if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 {
		w.t.Fatalf("GET /api/v1/backpressure: %d %v %s", status, err, body)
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

const modelConfig = base + withReportedLoad + `
listeners: [{name: web, address: "@web"}]
pools: [{name: model, load_metric: named_metrics.kv_cache_usage_perc, endpoints: [{address: "@model"}]}]
routes: [{name: all, pool: model, priority: {from: "header:x-priority", default: low}}]
`

func TestServerLoadSheds(t *testing.T) {
	t.Parallel()
	var percent atomic.Int64
	percent.Store(30)
	w := startWeir(t, modelConfig, map[string]string{"model": serve(t, likeVLLM(&percent)).addr})
	shedOf20 := func(priority string) (shed int) {
		for range 20 {
			if resp, _ := fetch(t, "GET", w.url("/"), "", "X-Priority: "+priority); reasonOf(resp) == "shed" {
				shed++
			}
		}
		return shed
	}

	resp, asked := fetch(t, "GET", w.url("/"), "", formatField+": none", "Connection: "+formatField)
	if asked != "[text]" || resp.Header.Get(reportField) != "" {
		t.Errorf("the server was asked for %s, and the client got %q", asked, resp.Header.Get(reportField))
	}
	eventually(t, 10*time.Second, "the report counts", func() bool {
		return shedOf20("low") == 0 && w.reportedLoad().Signals.Endpoints.Value == 0.3
	})

	percent.Store(100)
	eventually(t, 20*time.Second, "nearly all is shed", func() bool { return shedOf20("critical") == 0 && shedOf20("high") >= 18 })
	if got := w.metric("weir_pool_load", `pool="model"`); got != 1.25 {
		t.Errorf("weir_pool_load is %v", got)
	}

	// No request reaches the server now, so its last report must expire.
	eventually(t, 10*time.Second, "the report expires", func() bool { return !w.reportedLoad().Signals.Endpoints.Known })
	percent.Store(30)
	eventually(t, 10*time.Second, "shedding ends", func() bool { return shedOf20("low") == 0 })
}

func TestServerLoadSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	config := strings.Replace(modelConfig, "kv_cache_usage_perc", "gpu_cache_usage_perc", 1)
	w := startWeir(t, config, map[string]string{"model": serve(t, likeVLLM(new(atomic.Int64))).addr})
	says := func(path, want string) {
		t.Helper()
		eventually(t, 10*time.Second, "the load and the status say: "+want, func() bool {
			fetch(t, "GET", w.url(path), "")
			_, status := w.admin("GET", "/api/v1/status", "")
			return strings.Contains(w.reportedLoad().Unreported["model"], want) && strings.Contains(status, want)
		})
	}
	says("/stream", "do not include an ORCA load report")
	says("/", "only named_metrics.kv_cache_usage_perc, named_metrics.num_requests_waiting")
}

// TestServerLoadIsHidden checks every place where a report can stand, before and after the signal is turned on.
func TestServerLoadIsHidden(t *testing.T) {
	t.Parallel()
	up := serve(t, func(w http.ResponseWriter, r *http.Request) {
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
	config := base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: cached, match: {path: /cached}, pool: up, cache: {enabled: true}}, {name: all, pool: up}]
`
	w := startWeir(t, config, map[string]string{"up": up.addr})
	showsReport := func(path string) bool {
		c := dial(t, w.addr("web"))
		forged := reportField + ": TEXT cpu_utilization=1\r\n" + reportField + "-Bin: cpu_utilization\r\n"
		if err := c.send("GET " + path + " HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTE: trailers\r\n" + forged + "\r\n"); err != nil {
			t.Fatal(err)
		}
		wire, err := io.ReadAll(c.br)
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

	if status, body := w.admin("POST", "/api/v1/backpressure", `{"signals": {"endpoints": "80%"}}`); status != 200 {
		t.Fatalf("POST: %d %s", status, body)
	}
	for _, path := range paths {
		if showsReport(path) {
			t.Errorf("%s: the client sees the report", path)
		}
	}
	eventually(t, 10*time.Second, "the trailer counts", func() bool {
		return !showsReport("/trailer") && w.reportedLoad().Signals.Endpoints.Value == 0.2
	})
}
