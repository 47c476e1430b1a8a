package overload

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const predictConfig = `
node: {name: test, data_dir: "@dir/data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
analytics: {interval: 1h, predict: @predict}
listeners: [{name: web, address: "@web", limits: {connections: 5000, connections_per_ip: 5000}}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: 4096}}]
routes: [{name: all, pool: up}]
@control
`

// onDay is the command of a gateway whose replay clock starts at 9:00 on that day.
func onDay(day int) []string {
	return []string{"env", fmt.Sprintf("WEIR_REPLAY_CLOCK=2026-01-%02dT09:00:00Z", 5+day), harness.Bin}
}

// restartOn restarts w on that day, with its present vars.
func restartOn(w *harness.Weir, day int) *harness.Weir {
	w.Stop()
	n := &harness.Weir{T: w.T, Dir: w.Dir, Config: w.Config, Vars: w.Vars, Exited: make(chan struct{})}
	n.WriteConfig(predictConfig)
	n.Launch(onDay(day)...)
	n.WaitReady()
	return n
}

// TestPredictRestart checks that a limit and a gate remember yesterday's need, and that a reload switches that off.
func TestPredictRestart(t *testing.T) {
	t.Parallel()
	w := harness.StartAs(t, predictConfig, map[string]string{"predict": "true", "up": newMill(t, 100, 100*time.Millisecond).Addr, "control": `
backpressure: {signals: {cpu: "off", memory: "off"}, concurrency: {algorithm: aimd, initial: 500}}
policies: [{name: p, algorithm: adaptive, limit: 60, burst: 20}]`}, onDay(0)...)
	(&crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: []ask{{rate: constantly(200)}}}).run(4 * time.Second)
	w = restartOn(w, 1)
	shown := func(text string) int {
		_, limits := w.Admin("GET", "/api/v1/metrics", "")
		_, gates := w.Admin("GET", "/api/v1/backpressure", "")
		return strings.Count(limits+gates, text)
	}
	harness.Eventually(t, 10*time.Second, "both forecasts", func() bool { return shown("hour_of_day") == 2 })
	w.Vars["predict"] = "false"
	w.WriteConfig(predictConfig)
	harness.Eventually(t, 10*time.Second, "no forecast", func() bool { return shown(`"forecast"`) == 0 })
}

// TestLongPredictDays plays seven days to two gateways, one without prediction, and prints the rows of the report.
func TestLongPredictDays(t *testing.T) {
	need.Long(t)
	if os.Getenv("WEIR_PREDICT_FULL") == "" {
		need.Target(t, "bench-predict")
	}
	const service = 200 * time.Millisecond
	for _, control := range []string{"limit", "gradient"} {
		section := `backpressure: {signals: {cpu: "off", memory: "off"}, concurrency: {algorithm: ` + control + "}}"
		if control == "limit" {
			section = "policies: [{name: p, algorithm: adaptive, limit: 300, burst: 60}]"
		}
		var gateways [2]*harness.Weir
		var mills [2]*mill
		for day, d := range []struct {
			name        string
			night, peak float64 // seconds, and requests a second
			workers     int     // 0: gateway and upstream run on
		}{{"none yet", 2, 550, 250}, {"right, no restart", 12, 550, 0}, {"right", 2, 550, 250}, {"too low: 1.5 times the demand", 2, 825, 250},
			{"80 workers left", 2, 550, 80}, {"40 workers left", 2, 550, 40}, {"too high: a third of the demand", 2, 180, 250}} {
			var sent, refused, slow [2]int
			var playing sync.WaitGroup
			for i, w := range gateways {
				if d.workers > 0 {
					mills[i] = newMill(t, d.workers, service)
				}
				switch {
				case w == nil:
					w = harness.StartAs(t, predictConfig, map[string]string{"predict": fmt.Sprint(i == 1), "up": mills[i].Addr, "control": section}, onDay(0)...)
				case d.workers > 0:
					w.Vars["up"] = mills[i].Addr
					w = restartOn(w, day)
				default:
					for range 24 {
						harness.CloseInterval(w)
					}
				}
				gateways[i] = w
				c := &crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: []ask{{rate: func(at time.Duration) float64 {
					return 50 + (d.peak-50)*min(max((at.Seconds()-d.night)/3, 0), 1)
				}}}}
				playing.Go(func() {
					c.run(time.Duration(d.night+12) * time.Second)
					all := c.sent(0, time.Hour)
					sent[i], refused[i], slow[i] = all.sent, all.sent-all.ok, mills[i].slower(2*service, c.begin)
				})
			}
			playing.Wait()
			fmt.Printf("| %s | %s | %d | %d | %d | %d | %d |\n", control, d.name, sent[1], refused[0], refused[1], slow[0], slow[1])
			if noise := sent[1] / 33; refused[1]+slow[1] > refused[0]+slow[0]+noise {
				t.Errorf("%s, %s: fewer requests were served in time with the forecast", control, d.name)
			}
			if d.name == "right" && refused[1] >= max(1, refused[0]) {
				t.Errorf("%s: the forecast saved no refusals", control)
			}
		}
	}
}

// slower counts the requests since a time that stayed longer than d.
func (m *mill) slower(d time.Duration, since time.Time) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.stays {
		if s.from.After(since) && s.to.Sub(s.from) > d {
			n++
		}
	}
	return n
}
