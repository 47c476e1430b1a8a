package pool

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/shaping"
)

const byReports = "backpressure: {signals: {cpu: off, memory: off, endpoints: 80%}, load_shedding: {}}\n"

func cpuReport(v float64) *http1.Head {
	return response("endpoint-load-metrics", fmt.Sprint("TEXT cpu_utilization=", v))
}

// respond shows the pool a response of the endpoint with that address.
func (r *rig) respond(address string, h *http1.Head, now mono.Time) {
	for _, e := range r.pool.attached() {
		if e.address == address {
			e.reports.Observe(h, now)
		}
	}
}

// tickFor ticks the load for d. Before each tick, 127.0.0.1:1 responds with h, unless that is nil.
func (r *rig) tickFor(d time.Duration, h *http1.Head, now mono.Time) mono.Time {
	for end := now.Add(d); now < end; now = now.Add(load.TickEvery) {
		if h != nil {
			r.respond("127.0.0.1:1", h, now)
		}
		r.Load.Tick(now)
	}
	return now
}

func TestMeanUtilization(t *testing.T) {
	const a, b, c = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"
	three := poolYAML("", a, b, c)
	empty := response("endpoint-load-metrics", "JSON {}")
	type responses = map[string]*http1.Head
	for _, test := range []struct {
		name      string
		yaml      string
		responses responses
		want      float64
	}{
		{"all report", three, responses{a: cpuReport(0.9), b: cpuReport(0.6), c: cpuReport(0)}, 0.5},
		{"one is hot and two are idle", three, responses{a: cpuReport(0.9)}, 0.3},
		{"two leave out a zero", three, responses{a: cpuReport(0.9), b: empty, c: empty}, 0.3},
		{"one is far over its limit", three, responses{a: cpuReport(8), b: cpuReport(0.1), c: cpuReport(0.1)}, 0.4},
		{"two don't tell", three, responses{a: cpuReport(0.9), b: response("", ""), c: cpuReport(-1)}, 0.9},
		{"weights", poolYAML("", a) + "      - {address: '" + b + "', weight: 3}\n", responses{a: cpuReport(1), b: cpuReport(0.2)}, 0.4},
		{"another zone stands by", "node: {zone: near}\n" + poolYAML("", b, c) + "      - {address: '" + a + "', zone: near}\n",
			responses{a: cpuReport(0.9)}, 0.9},
	} {
		t.Run(test.name, func(t *testing.T) {
			r, now := newRig(t, byReports+test.yaml), mono.Now()
			for address, h := range test.responses {
				r.respond(address, h, now)
			}
			if got := r.pool.utilization(now); got.Err != nil || math.Abs(got.Value-test.want) > 1e-9 {
				t.Errorf("got %+v, want %v", got, test.want)
			}
		})
	}
}

func TestEndpointIsIdleSoonAfterAResponseWithoutAReport(t *testing.T) {
	const a, b, c, d = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"
	r, now := newRig(t, byReports+poolYAML("", a, b, c, d)), mono.Now()
	r.pool.utilization(now)
	for _, address := range []string{b, c, d} {
		r.respond(address, response("", ""), now)
	}
	now = now.Add(4 * time.Second)
	r.respond(a, cpuReport(1), now)
	if got := r.pool.utilization(now); got != (shaping.Reading{Value: 0.25}) {
		t.Errorf("beside three idle endpoints: %+v", got)
	}
	if got := r.pool.utilization(now.Add(time.Minute)); !errors.Is(got.Err, load.ErrNoReports) {
		t.Errorf("after a quiet minute: %+v", got)
	}
}

func TestBusyEndpointIsNotTakenForIdle(t *testing.T) {
	r := newRig(t, byReports+poolYAML("", "127.0.0.1:1", "127.0.0.1:2"))
	v := r.visit()
	if _, refusal := v.Lease(false); refusal.Refuses() {
		t.Fatal(refusal)
	}
	now := mono.Now()
	defer v.Leave(now)
	other := map[string]string{"127.0.0.1:1": "127.0.0.1:2", "127.0.0.1:2": "127.0.0.1:1"}[v.Endpoint]
	r.respond(other, cpuReport(0.9), now)
	if got := r.pool.utilization(now); got != (shaping.Reading{Value: 0.9}) {
		t.Errorf("got %+v", got)
	}
}

func TestReportsOfEndpointsThatLeft(t *testing.T) {
	const a, b = "127.0.0.1:1", "127.0.0.1:2"
	r, now := newRig(t, byReports+poolYAML("", a, b)), mono.Now()
	r.respond(a, cpuReport(0.25), now)
	r.respond(b, cpuReport(1), now)
	r.pool.balancer.SetDrains(map[string]bool{b: true})
	if got := r.pool.utilization(now); got != (shaping.Reading{Value: 0.25}) {
		t.Errorf("with a drained endpoint: %+v", got)
	}
	reload(t, r, byReports+poolYAML("", a))
	if got := r.pool.utilization(now); got != (shaping.Reading{Value: 0.25}) {
		t.Errorf("with a removed endpoint: %+v", got)
	}
}

func TestVisitTakesReports(t *testing.T) {
	r := newRig(t, byReports+poolYAML("", "127.0.0.1:1"))
	v := r.visit()
	v.Lease(false)
	v.Report(Result{Status: 200, Code: grpc.Awaited}, response("", ""))
	if got := r.pool.utilization(v.HeadAt); !errors.Is(got.Err, load.ErrNoReports) {
		t.Errorf("before a call's trailers: %+v", got)
	}
	v.CallEnd(cpuReport(0.5))
	v.Leave(v.HeadAt)
	if got := r.pool.utilization(v.HeadAt); got != (shaping.Reading{Value: 0.5}) {
		t.Errorf("after the trailers: %+v", got)
	}
	serve(t, r.visit(), "GET", cpuReport(0.75), Result{Status: 429})
	if got := r.pool.utilization(v.HeadAt); got != (shaping.Reading{Value: 0.75}) {
		t.Errorf("after a head: %+v", got)
	}
}

func TestReportsShedWithAnEmptyQueue(t *testing.T) {
	r := newRig(t, byReports+poolYAML("", "127.0.0.1:1"))
	shed := func(priority request.Priority) (n int) {
		for range 1000 {
			v := r.visit()
			v.Request.Priority = priority
			if v.Enter(r.pool, true).Refuses() {
				n++
			}
		}
		return n
	}
	now := r.tickFor(time.Second, cpuReport(1), mono.Now())
	low, high, critical := shed(request.Low), shed(request.High), shed(request.Critical)
	if low < 500 || high > low/2 || critical > 0 {
		t.Errorf("shed %d low, %d high and %d critical of 1000", low, high, critical)
	}
	if odds := r.pool.load.Odds(shaping.Class{Band: shaping.Low}); odds < 0.5 {
		t.Errorf("explain would give odds of %v", odds)
	}
	if v := r.Load.View(); v.Worst != "endpoints" || v.Pool != "api" || v.Signals["endpoints"].Load != 1.25 {
		t.Errorf("%+v", v)
	}

	// Nearly everything is shed, so no more reports come.
	now = r.tickFor(20*time.Second, cpuReport(1), now)
	if n := shed(request.High); n < 900 {
		t.Errorf("shed only %d of 1000", n)
	}
	r.tickFor(6*time.Second, nil, now)
	if n := shed(request.Low); n > 0 || r.pool.load.ShedsForEndpoints() {
		t.Errorf("without reports, %d are still shed", n)
	}
	if v := r.Load.View(); v.Signals["endpoints"] != (load.SignalView{}) || v.Unreported != nil {
		t.Errorf("an idle pool: %+v", v)
	}
}

func TestMissingMetricIsNotSilent(t *testing.T) {
	var log bytes.Buffer
	r := &rig{Registry: NewRegistry(telemetry.NewHub(), slog.New(slog.NewTextHandler(&log, nil)), new(conn.FloodLog), nil)}
	t.Cleanup(r.Close)
	reload(t, r, byReports+poolYAML("", "127.0.0.1:1"))
	now := r.tickFor(5*time.Second, nil, mono.Now())
	if v := r.Load.View(); v.Unreported != nil {
		t.Errorf("an idle pool: %+v", v)
	}

	const seen = "only named_metrics.kv"
	other := response("endpoint-load-metrics", "TEXT named_metrics.kv=0.4")
	now = r.tickFor(2*time.Minute, other, now)
	v := r.Load.View()
	if !strings.Contains(v.Unreported["api"], seen) || !strings.Contains(v.Signals["endpoints"].Error, seen) {
		t.Errorf("%+v", v)
	}
	if strings.Contains(log.String(), "WARN") {
		t.Errorf("the log repeats what the status and the alert say: %s", &log)
	}

	reload(t, r, byReports+poolYAML("    load_metric: named_metrics.kv\n", "127.0.0.1:1"))
	now = r.tickFor(time.Second, other, now)
	if v := r.Load.View(); v.Unreported != nil || r.pool.load.Endpoints() != (shaping.Reading{Value: 0.4}) {
		t.Errorf("with the right name: %+v", v)
	}

	reload(t, r, byReports+poolYAML("    load_metric: off\n", "127.0.0.1:1"))
	r.tickFor(time.Second, other, now)
	v = r.Load.View()
	if _, shown := v.Signals["endpoints"]; shown || v.Unreported != nil {
		t.Errorf("with the pool left out: %+v", v)
	}
}
