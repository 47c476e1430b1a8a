package overload

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/cli/loadgen"
	"weir/tests/harness"
)

const demandConfig = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
default_scope: cluster
pools: [{name: api, endpoints: [{address: "%s"}], connections: {max: 32, queue_timeout: 200ms}}]
routes: [{name: limited, match: {path: /limited}, pool: api}, {name: api, pool: api}]
policies: [{name: limited, routes: [limited], limit: 1, window: 1h}]
`

// startPrometheus scrapes some gateways, as the fleets of two namespaces. It returns a function that asks for one number. That is
// NaN if there is none.
func startPrometheus(t *testing.T, gateways []*harness.Weir) (query func(expression string) float64) {
	term, address := harness.Terminal{T: t, Dir: t.TempDir()}, harness.FreeAddr(t)
	targets := ""
	for _, w := range gateways {
		targets += strconv.Quote(w.Addr("admin")) + ", "
	}
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "prometheus.yml"),
		[]byte("global: {scrape_interval: 1s}\nscrape_configs: [{job_name: weir, static_configs: [{targets: ["+targets+"], labels: {namespace: default}},\n"+
			"  {targets: ["+targets+"], labels: {namespace: staging}}]}]"), 0o600))
	term.Start(need.Program(t, "prometheus")+" --config.file prometheus.yml --storage.tsdb.path data --web.listen-address "+address, "ready to receive")
	return func(expression string) float64 {
		_, body, _ := harness.TryFetch(harness.PlainClient, "GET", "http://"+address+"/api/v1/query?query="+url.QueryEscape(expression), "")
		var answer struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		if json.Unmarshal([]byte(body), &answer) != nil || len(answer.Data.Result) != 1 {
			return math.NaN()
		}
		n, _ := strconv.ParseFloat(fmt.Sprint(answer.Data.Result[0].Value[1]), 64)
		return n
	}
}

func TestLongDemandAndTheManualsQuery(t *testing.T) {
	need.Long(t)
	page := harness.ReadPage(t, "../docs/scaling.md")
	manualsQuery := harness.CodeBlocks(page, "promql")
	if keda := regexp.MustCompile(`query: (.*)`).FindStringSubmatch(page); keda == nil || keda[1]+"\n" != manualsQuery {
		t.Errorf("the KEDA manifest has the query %q, want %q", keda, manualsQuery)
	}
	for _, binaries := range [][]string{{harness.Bin}, {harness.Bin, harness.Bin, harness.Bin}} {
		t.Run(fmt.Sprint(len(binaries), " gateways"), func(t *testing.T) {
			up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(250 * time.Millisecond) })
			f := harness.StartFleetOf(t, nil, fmt.Sprintf(demandConfig, up.Addr), binaries...)
			query := startPrometheus(t, f.Nodes)
			var urls []string
			for _, w := range f.Nodes {
				urls = append(urls, w.URL("/"), w.URL("/limited"))
			}
			for _, c := range []struct{ permits, servers float64 }{{16, 1}, {84, 4}} {
				var sending sync.WaitGroup
				sending.Go(func() {
					_, err := loadgen.Run(t.Context(), loadgen.Options{URLs: urls, Rate: 2 * c.permits / 0.25, Duration: 16 * time.Second})
					harness.NoError(t, err)
				})
				time.Sleep(15 * time.Second)
				demand, servers := query(`sum(weir_pool_demand{namespace="default"})`), query(manualsQuery)
				sending.Wait()
				t.Logf("a demand of %v permits is off by %s, and takes %v servers", c.permits, harness.Percent(demand/c.permits-1), servers)
				if !(math.Abs(demand/c.permits-1) <= 0.15) || servers != c.servers {
					t.Errorf("got %v permits and %v servers, want %v and %v", demand, servers, c.permits, c.servers)
				}
			}
		})
	}
}

func TestForecastSurvivesARestartAndReachesPrometheus(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) })
	w := harness.StartAs(t, `
node: {data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "@up"}], connections: {max: 1000}}]
routes: [{name: api, pool: api}]
analytics: {interval: 1h}
`, map[string]string{"up": up.Addr}, harness.OnReplayClock(t))
	for range 2 {
		if strings.Contains(w.Metrics(), "weir_pool_demand_forecast{") {
			t.Error("there is a forecast before the second day has ended")
		}
		harness.CloseInterval(w)
		_, err := loadgen.Run(t.Context(), loadgen.Options{URLs: []string{w.URL("/")}, Rate: 100, Duration: 5 * time.Second})
		harness.NoError(t, err)
		for range 23 {
			harness.CloseInterval(w)
		}
		time.Sleep(1500 * time.Millisecond) // The next sample stores the hour.
	}
	w = w.RestartOnReplayClock(t)
	harness.CloseInterval(w)
	peak := w.Metric("weir_pool_demand_forecast")
	if peak < 40 || peak > 130 {
		t.Fatalf("the forecast is %v, want about 100", peak)
	}
	harness.Terminal{T: t, Dir: t.TempDir()}.Run("weir forecast --admin "+w.Addr("admin"), 0, "pool api, with 1,000 permits for each server", "Wed 01:00")
	query, manualsQuery := startPrometheus(t, []*harness.Weir{w}), harness.CodeBlocks(harness.ReadPage(t, "../docs/scaling.md"), "promql")
	harness.Eventually(t, 30*time.Second, "the manual's query follows the forecast", func() bool { return query(manualsQuery) == math.Ceil(peak/24) })
}

func TestLongBusyHost(t *testing.T) {
	need.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("the host's signals need Linux")
	}
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	start := func(signals string) *harness.Weir {
		return harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes: [{name: low, match: {path: /low}, pool: api, priority: low}, {name: rest, pool: api, priority: critical}]
policies: [{name: adaptive, routes: [rest], algorithm: adaptive, limit: 1000, window: 1s}]
backpressure: {signals: {`+signals+`}, load_shedding: {shedding_rate: 0.1}}
`, map[string]string{"up": up.Addr})
	}
	watching, unaware := start("host_cpu: 90%"), start("")
	react := func(w *harness.Weir) (shed int, factor float64) {
		for range 20 {
			harness.Fetch(t, "GET", w.URL("/"), "")
			if resp, _ := harness.Fetch(t, "GET", w.URL("/low"), ""); harness.ReasonOf(resp) == "shed" {
				shed++
			}
		}
		time.Sleep(200 * time.Millisecond)
		return shed, w.Metric("weir_limiter_adaptive_factor")
	}

	var isIdle atomic.Bool
	defer isIdle.Store(true)
	for range runtime.NumCPU() {
		go func() {
			for end := time.Now().Add(time.Minute); !isIdle.Load() && time.Now().Before(end); {
				continue
			}
		}()
	}
	harness.Eventually(t, 45*time.Second, "low priority is shed, and the adaptive limit falls", func() bool {
		shed, factor := react(watching)
		return shed >= 5 && factor < 0.7
	})
	var view struct {
		Load struct {
			Signals map[string]struct {
				Value float64
				Off   bool
			}
		}
	}
	unaware.DecodeAdmin("GET", "backpressure", &view)
	if shed, factor := react(unaware); shed > 0 || factor < 1 {
		t.Errorf("without the setting, %d requests are shed and the factor is %v", shed, factor)
	}
	if cpu, memory := view.Load.Signals["host_cpu"], view.Load.Signals["host_memory"]; !cpu.Off || cpu.Value < 0.8 || memory.Value <= 0 {
		t.Errorf("without the setting, the API shows %+v and %+v", cpu, memory)
	}

	isIdle.Store(true)
	harness.Eventually(t, 2*time.Minute, "both recover", func() bool {
		shed, factor := react(watching)
		return shed == 0 && factor >= 1
	})
}
