package tests

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/analytics"
	"weir/internal/base/need"
)

// replayStart is a Monday.
var replayStart = time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)

// onReplayClock returns a program that runs weir on the replay clock.
func onReplayClock(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "weir")
	syscall.ForkLock.RLock() // a child that inherits the open file would make it busy
	defer syscall.ForkLock.RUnlock()
	noError(t, os.WriteFile(path, []byte("#!/bin/sh\nWEIR_REPLAY_CLOCK="+replayStart.Format(time.RFC3339)+" exec '"+weirBin+"' \"$@\"\n"), 0o755))
	return path
}

func closeInterval(nodes ...*weir) {
	for _, w := range nodes {
		if status, body := w.admin("POST", "/api/v1/analytics/step", ""); status != 204 {
			w.t.Fatalf("step: %d %s", status, body)
		}
	}
}

func (w *weir) anomalies() (r analytics.Report) {
	_, body := w.admin("GET", "/api/v1/anomalies", "")
	noError(w.t, json.Unmarshal([]byte(body), &r))
	return r
}

// restartOnReplayClock stops the gateway, deletes the given files of its data_dir, and starts it again.
func (w *weir) restartOnReplayClock(t *testing.T, lost ...string) *weir {
	w.signal(syscall.SIGTERM)
	w.wait(patience(20 * time.Second))
	for _, name := range lost {
		noError(t, os.Remove(filepath.Join(w.dir, "data", name)))
	}
	next := &weir{t: t, dir: w.dir, vars: w.vars, config: w.config, exited: make(chan struct{})}
	next.launch(onReplayClock(t))
	next.waitReady()
	return next
}

func TestLongAnomaliesOfAFleet(t *testing.T) {
	need.Long(t)
	t.Parallel()
	program := onReplayClock(t)
	config := strings.Replace(fleetConfig, `data_dir: ""`, "data_dir: data", 1) + "usage: {by: [user]}\nanalytics: {interval: 1h}\ncontrol: " + raftMembers
	nodes := startFleetOf(t, nil, config, program, program, program).nodes
	hours := func(n, requests int) {
		for range n {
			for _, w := range nodes {
				c := dial(t, w.addr("web"))
				for range requests {
					c.ask("GET / HTTP/1.1\r\nHost: a\r\nX-User: acme\r\n\r\n")
				}
			}
			closeInterval(nodes...)
		}
	}
	agree := func(anomalies int) {
		t.Helper()
		eventually(t, 20*time.Second, "all gateways give the same answer", func() bool {
			r := nodes[0].anomalies()
			return len(r.Anomalies) == anomalies && reflect.DeepEqual(r, nodes[1].anomalies()) && reflect.DeepEqual(r, nodes[2].anomalies())
		})
	}
	hours(60, 5)
	hours(1, 100)
	agree(1)
	nodes[1].ctl(t, "anomalies", 0, "tenant acme, route all: ", "× the usual requests since", "usually 15")
	eventually(t, 20*time.Second, "an alert", nodes[2].alertsShow(`"tenant": "acme"`))
	id := nodes[0].anomalies().Anomalies[0].ID
	var chart analytics.Chart
	noError(t, json.Unmarshal([]byte(nodes[2].expectCall(200, "GET anomalies/"+id, "")), &chart))
	if hours := chart.Series[0]; len(hours) != 49 || hours[47].Value > 20 || hours[48].Value < 290 || hours[47].Usual.Value < 10 {
		t.Errorf("the series is %+v", hours)
	}
	eventually(t, 20*time.Second, "the store takes the mark", func() bool {
		status, _ := nodes[0].admin("PUT", "/api/v1/anomalies/"+id+"/wrong", "")
		return status == 204
	})
	agree(0)
	nodes[1].ctl(t, "anomalies right "+id, 0, "no longer")
	agree(1)
	nodes[1].ctl(t, "anomalies plan launch --from 2026-01-06 --for 72h --tenant acme", 0, "is planned")
	nodes[2] = nodes[2].restartOnReplayClock(t, "analytics-replay.state")
	agree(0)
	nodes[2].ctl(t, "anomalies --all", 0, id+"  planned", "Planned: launch")
}

func TestAnomaliesOnTheFirstDay(t *testing.T) {
	t.Parallel()
	w := startWeir(t, fleetConfig[:strings.Index(fleetConfig, "cluster:")], map[string]string{"node": "a"})
	w.ctl(t, "anomalies", 0, "No anomalies", "two-day learning period")
	w.ctl(t, "anomalies wrong 123", 1, "not found")
	w.expectCall(404, "GET anomalies/123", "")
	w.ctl(t, "anomalies unplan x", 1, "not found")
	w.ctl(t, "anomalies plan x", 2, "--until or --for")
	w.ctl(t, "anomalies plan x --until soon", 2, "use a time")
	w.ctl(t, "anomalies plan x --until 2001-01-01", 1, "later than the start time")
	w.ctl(t, "anomalies plan x --for 1h --route nope", 1, "unknown route")
	w.ctl(t, "anomalies plan x --for 1h --metric joy", 1, "unknown metric")
	if status, body := w.admin("POST", "/api/v1/analytics/step", ""); status != 404 {
		t.Errorf("the wall clock took a step: %d %s", status, body)
	}
}
