package monitoring

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/monitor/analytics"
	"weir/tests/harness"
)

var (
	weeksSeed     = flag.Uint64("weeks.seed", 201, "seed of the traffic in TestLongThreeWeeks")
	weeksInterval = flag.Duration("weeks.interval", 30*time.Minute, "analytics.interval in TestLongThreeWeeks")
)

// Limits run on the wall clock, so each interval gets its own bucket through a header.
const weeksConfig = `
node: {data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web", limits: {connections_per_ip: 4000}}]
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: slot, from: "header:x-slot"}]
usage: {by: [tenant]}
analytics: {interval: "@interval"}
pools: [{name: backend, endpoints: [{address: "@backend"}]}]
routes:
  - {name: orders, match: {path: /orders}, respond: {body: ok}}
  - {name: search, match: {path: /search}, respond: {body: ok}}
  - {name: login, match: {path: /login}, respond: {body: ok}}
  - {name: reports, match: {path: /reports/*}, pool: backend}
policies: [{name: plan, dimensions: [tenant, slot], limit: 250, window: 24h}]
`

type flow struct{ tenant, path string }

// usualFlows has the requests in an interval at noon on a working day.
var usualFlows = map[flow]float64{
	{"acme", "/orders"}: 45, {"acme", "/login"}: 5, {"globex", "/search"}: 40, {"globex", "/orders"}: 15,
	{"initech", "/reports/ok"}: 50, {"initech", "/reports/fail"}: 0.3, {"hooli", "/search"}: 20, {"tiny", "/orders"}: 1,
}

// plantedIncident multiplies the flows that match, or moves them to another path. It counts as found by an anomaly whose summary has want.
type plantedIncident struct {
	name, want string
	match      flow // an empty field matches all
	times      float64
	to         string
	extra      map[flow]float64
	length     time.Duration
	from       time.Time
}

// plant spreads the incidents and a holiday over the working days of weeks 2 and 3.
func plant(r *rand.Rand) (incidents []plantedIncident, holiday time.Time) {
	incidents = []plantedIncident{
		{name: "retry storm", want: "tenant acme, route orders", match: flow{"acme", "/orders"}, times: 10, length: time.Hour},
		{name: "tenant vanishes", want: "tenant globex", match: flow{tenant: "globex"}, length: 5 * time.Hour},
		{name: "slow endpoint", want: "latency", match: flow{path: "/reports/ok"}, times: 1, to: "/reports/slow", length: time.Hour},
		{name: "scraper", want: "route search", times: 1, extra: map[flow]float64{{"stranger", "/search"}: 180}, length: 3 * time.Hour},
		{name: "launch", want: "tenant hooli", match: flow{tenant: "hooli"}, times: 4, length: 21 * 24 * time.Hour},
		{name: "bad release", want: "errors", match: flow{path: "/reports/ok"}, times: 1, to: "/reports/fail", length: time.Hour},
		{name: "password guessing", want: "route login", times: 1, extra: map[flow]float64{{"", "/login"}: 60}, length: 2 * time.Hour},
		{name: "DNS outage", want: "requests", times: 0.1, length: time.Hour},
	}
	days := []int{7, 8, 9, 10, 11, 14, 15, 16, 17, 18}
	r.Shuffle(len(days), func(i, j int) { days[i], days[j] = days[j], days[i] })
	for i := range incidents {
		incidents[i].from = harness.ReplayStart.AddDate(0, 0, days[i]).Add(time.Duration(9*60+r.IntN(7*60)) * time.Minute).Truncate(*weeksInterval)
	}
	return incidents, harness.ReplayStart.AddDate(0, 0, days[len(incidents)])
}

// flowsAt returns the requests of an interval. Nights have a fifth of noon's and days off a third, with noise by day and by interval.
func flowsAt(at, holiday time.Time, incidents []plantedIncident) map[flow]int {
	day := at.Truncate(24 * time.Hour)
	level := 0.2 + 0.8*math.Exp(-math.Pow((at.Sub(day).Hours()-13)/5.5, 4))
	if at.Weekday()%6 == 0 || day.Equal(holiday) {
		level /= 3
	}
	random := func(f flow, t time.Time) *rand.Rand {
		return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, *weeksSeed, f, t))))
	}
	means := map[flow]float64{}
	active := slices.DeleteFunc(slices.Clone(incidents), func(p plantedIncident) bool { return at.Before(p.from) || at.Sub(p.from) >= p.length })
	for f, mean := range usualFlows {
		for _, p := range active {
			if strings.HasPrefix(f.tenant, p.match.tenant) && strings.HasPrefix(f.path, p.match.path) {
				mean, f.path = mean*p.times, cmp.Or(p.to, f.path)
			}
			maps.Copy(means, p.extra)
		}
		means[f] += mean * level * math.Exp(0.1*random(flow{tenant: f.tenant}, day).NormFloat64())
	}
	if at.Hour() == 2 && at.Minute() == 0 {
		means[flow{"nightly-job", "/orders"}] = 280 // some are refused every night
	}
	counts := map[flow]int{}
	for f, mean := range means {
		r := random(f, at)
		for left := mean*math.Exp(0.1*r.NormFloat64()) - r.ExpFloat64(); left > 0; left -= r.ExpFloat64() { // Poisson
			counts[f]++
		}
	}
	return counts
}

// sendFlows pipelines the requests on c. Slow ones get their own connections, so that they overlap.
func sendFlows(w *harness.Weir, c *harness.Raw, at time.Time, counts map[flow]int) (sent int) {
	var text strings.Builder
	var waiting []*harness.Raw
	for f, n := range counts {
		request := fmt.Sprintf("GET %s HTTP/1.1\r\nHost: a\r\nX-Tenant: %s\r\nX-Slot: %d\r\n\r\n", f.path, f.tenant, at.Unix())
		for range n {
			on := c
			if f.path == "/reports/slow" {
				on = harness.Dial(w.T, w.Addr("web"))
				harness.NoError(w.T, on.Send(request))
			} else {
				text.WriteString(request)
			}
			waiting = append(waiting, on)
		}
	}
	harness.NoError(w.T, c.Send(text.String()))
	for _, on := range waiting {
		if r := on.Read(harness.Patience(20*time.Second), false); !slices.Contains([]int{200, 429, 500}, r.Status) {
			w.T.Fatalf("at %s: %+v", at, r)
		}
	}
	return len(waiting)
}

func TestLongThreeWeeks(t *testing.T) {
	need.Long(t)
	t.Parallel()
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/reports/slow":
			time.Sleep(150 * time.Millisecond)
		case "/reports/fail":
			w.WriteHeader(500)
		}
	}))
	defer backend.Close()
	w := harness.StartAs(t, weeksConfig, map[string]string{"backend": backend.Listener.Addr().String(), "interval": weeksInterval.String()}, harness.OnReplayClock(t))
	incidents, holiday := plant(rand.New(rand.NewPCG(*weeksSeed, 0)))
	w.Ctl(t, "anomalies plan holiday --for 24h --metric requests --from "+holiday.Format(time.RFC3339), 0)

	c, sent, found := harness.Dial(t, w.Addr("web")), 0, map[string]string{} // incidents by anomaly
	for at := harness.ReplayStart; at.Before(harness.ReplayStart.AddDate(0, 0, 21)); at = at.Add(*weeksInterval) {
		if at.Equal(harness.ReplayStart.AddDate(0, 0, 10)) {
			w = w.RestartOnReplayClock(t)
			harness.Eventually(t, 10*time.Second, "the state is loaded", func() bool { return anomaliesOf(w).AsOf.Equal(at) })
			c = harness.Dial(t, w.Addr("web"))
		}
		sent += sendFlows(w, c, at, flowsAt(at, holiday, incidents))
		harness.CloseInterval(w)
		for _, p := range incidents {
			if at.Sub(p.from) != *weeksInterval {
				continue
			}
			list := anomaliesOf(w).Anomalies
			if i := slices.IndexFunc(list, func(a analytics.Anomaly) bool { return !a.Began.Before(p.from) && strings.Contains(a.Summary, p.want) }); i >= 0 {
				found[list[i].ID] = p.name
			} else {
				t.Logf("missed: %s at %s", p.name, p.from)
			}
		}
	}

	// Events change only what is shown, so deleting one gives the alarms of a run without it. Late and second alarms count as false.
	announced := len(anomaliesOf(w).Anomalies) - len(found)
	w.Ctl(t, "anomalies unplan holiday", 0)
	r := anomaliesOf(w)
	for _, a := range slices.Backward(r.Anomalies) {
		t.Logf("%-18s %s (%d series)", cmp.Or(found[a.ID], "-"), a.Summary, len(a.Findings))
	}
	unannounced := len(r.Anomalies) - len(found)
	t.Logf("%d requests, %d series: found %d of 8; false alarms: %d with the holiday (%s) announced, %d without", sent, r.Series, len(found), announced, holiday.Format("2 Jan"), unannounced)
	if len(found) < 7 || unannounced > 2 {
		t.Error("want at least 7 found, and at most 2 false alarms")
	}
}
