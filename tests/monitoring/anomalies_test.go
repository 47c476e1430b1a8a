package monitoring

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/monitor/analytics"
	"weir/tests/harness"
)

func anomaliesOf(w *harness.Weir) (r analytics.Report) {
	_, body := w.Admin("GET", "/api/v1/anomalies", "")
	harness.NoError(w.T, json.Unmarshal([]byte(body), &r))
	return r
}

func TestLongAnomaliesOfAFleet(t *testing.T) {
	need.Long(t)
	t.Parallel()
	program := harness.OnReplayClock(t)
	config := strings.Replace(harness.FleetConfig, `data_dir: ""`, "data_dir: data", 1) + "usage: {by: [user]}\nanalytics: {interval: 1h}\ncontrol: " + harness.RaftMembers
	nodes := harness.StartFleetOf(t, nil, config, program, program, program).Nodes
	hours := func(n, requests int) {
		for range n {
			for _, w := range nodes {
				c := harness.Dial(t, w.Addr("web"))
				for range requests {
					c.Ask("GET / HTTP/1.1\r\nHost: a\r\nX-User: acme\r\n\r\n")
				}
			}
			harness.CloseInterval(nodes...)
		}
	}
	agree := func(anomalies int) {
		t.Helper()
		harness.Eventually(t, 20*time.Second, "all gateways give the same answer", func() bool {
			r := anomaliesOf(nodes[0])
			return len(r.Anomalies) == anomalies && reflect.DeepEqual(r, anomaliesOf(nodes[1])) && reflect.DeepEqual(r, anomaliesOf(nodes[2]))
		})
	}
	hours(60, 5)
	hours(1, 100)
	agree(1)
	nodes[1].Ctl(t, "anomalies", 0, "tenant acme, route all: ", "× the usual requests since", "usually 15")
	harness.Eventually(t, 20*time.Second, "an alert", nodes[2].AlertsShow(`"tenant": "acme"`))
	id := anomaliesOf(nodes[0]).Anomalies[0].ID
	var chart analytics.Chart
	harness.NoError(t, json.Unmarshal([]byte(nodes[2].ExpectCall(200, "GET anomalies/"+id, "")), &chart))
	if hours := chart.Series[0]; len(hours) != 49 || hours[47].Value > 20 || hours[48].Value < 290 || hours[47].Usual.Value < 10 {
		t.Errorf("the series is %+v", hours)
	}
	harness.Eventually(t, 20*time.Second, "the store takes the mark", func() bool {
		status, _ := nodes[0].Admin("PUT", "/api/v1/anomalies/"+id+"/wrong", "")
		return status == 204
	})
	agree(0)
	nodes[1].Ctl(t, "anomalies right "+id, 0, "no longer")
	agree(1)
	nodes[1].Ctl(t, "anomalies plan launch --from 2026-01-06 --for 72h --tenant acme", 0, "is planned")
	nodes[2] = nodes[2].RestartOnReplayClock(t, "analytics-replay.state")
	agree(0)
	nodes[2].Ctl(t, "anomalies --all", 0, id+"  planned", "Planned: launch")
}

func TestAnomaliesOnTheFirstDay(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.FleetConfig[:strings.Index(harness.FleetConfig, "cluster:")], map[string]string{"node": "a"})
	w.Ctl(t, "anomalies", 0, "No anomalies", "two-day learning period")
	w.Ctl(t, "anomalies wrong 123", 1, "not found")
	w.ExpectCall(404, "GET anomalies/123", "")
	w.Ctl(t, "anomalies unplan x", 1, "not found")
	w.Ctl(t, "anomalies plan x", 2, "--until or --for")
	w.Ctl(t, "anomalies plan x --until soon", 2, "use a time")
	w.Ctl(t, "anomalies plan x --until 2001-01-01", 1, "later than the start time")
	w.Ctl(t, "anomalies plan x --for 1h --route nope", 1, "unknown route")
	w.Ctl(t, "anomalies plan x --for 1h --metric joy", 1, "unknown metric")
	if status, body := w.Admin("POST", "/api/v1/analytics/step", ""); status != 404 {
		t.Errorf("the wall clock took a step: %d %s", status, body)
	}
}
