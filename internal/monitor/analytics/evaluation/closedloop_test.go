package evaluation

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/shaping/demand"
)

// This file lets Kubernetes' autoscaler follow the real meter, while the traffic responds to the servers. Times are in seconds.

// These are the settings of docs/scaling.md.
const (
	permitsPerServer = 32 // connections.max
	demandPerServer  = 24 // the query's divisor
	minServers       = 2
	maxServers       = 100
	growthPercent    = 50 // in a minute
	growthServers    = 2
)

// These are Kubernetes' defaults, and the gateway's.
const (
	syncEvery     = 15
	tolerance     = 0.1
	scaleDownWait = 300
	queueTimeout  = 10
)

const (
	startSeconds = 60 // until a new server is ready
	calmSeconds  = 15 * 60
	eventSeconds = 60 * 60
	lastSeconds  = 15 * 60 // in which the servers must have settled
)

// traffic is the clients and the application.
type traffic struct {
	rate     float64 // of new requests
	clients  float64 // that send again as soon as they have a response
	retries  int     // after a refusal
	takes    float64 // for each request
	database float64 // requests a second that all servers together can handle; 0 means any number
	quick    float64 // share of the requests that take no time
	reports  float64 // that arrive together every reportEvery, and take reportTakes
}

const reportEvery, reportTakes = 9, 12

// needed returns the fewest servers that handle all of the traffic.
func (tr traffic) needed() float64 {
	return math.Ceil((tr.rate*(1-tr.quick)*tr.takes + tr.clients + tr.reports*reportTakes/reportEvery) / permitsPerServer)
}

// pool is the servers with their queue. Requests are a fluid.
type pool struct {
	waiting, inFlight float64
	retrying          [4]float64 // by attempt
	reports           map[int]float64
}

// step plays one second.
func (p *pool) step(now int, tr traffic, servers float64) demand.Sample {
	s := demand.Sample{Took: demand.Every}
	if now%reportEvery == 0 {
		p.reports[now+reportTakes] = tr.reports
		s.Arrivals = tr.reports
	}
	ended := p.reports[now]
	delete(p.reports, now)
	running := 0.0
	for _, n := range p.reports {
		running += n
	}
	permits := max(0, servers*permitsPerServer-running)
	capacity := permits / tr.takes
	if tr.database > 0 {
		capacity = min(capacity, tr.database)
	}

	p.retrying[0] = tr.rate
	arrivals := p.retrying[0] + p.retrying[1] + p.retrying[2] + p.retrying[3]
	capacity /= 1 - tr.quick
	served := min(p.waiting+arrivals, capacity)
	held := served * (1 - tr.quick) * tr.takes
	spare := max(0, permits-held) // With these, requests wait for the database inside the servers.
	refused := max(0, p.waiting+arrivals-served-spare-queueTimeout*capacity)
	p.waiting += arrivals - served - refused
	for attempt := tr.retries; attempt > 0; attempt-- {
		p.retrying[attempt] = p.retrying[attempt-1] * min(1, refused/arrivals)
	}
	held += min(p.waiting, spare)
	if tr.clients > 0 {
		held = min(tr.clients, permits)
		spare = 0
		served = held / tr.takes
		p.waiting = tr.clients - held
		arrivals = max(served, p.waiting/queueTimeout)
	}

	s.IsFull = p.waiting > spare+1e-6
	s.Arrivals += arrivals
	s.Responses = served + ended
	s.Held = time.Duration((held + ended*reportTakes) * float64(time.Second))
	s.Growth = held + running - p.inFlight
	p.inFlight = held + running
	s.InFlight = p.inFlight
	return s
}

// autoscaler has the rules of the HorizontalPodAutoscaler.
type autoscaler struct {
	replicas []float64 // in each second
	advised  []float64 // at each sync
}

func (a *autoscaler) latest(seconds int) []float64 {
	return a.replicas[max(0, len(a.replicas)-seconds):]
}

func (a *autoscaler) ready() float64 { return slices.Min(a.latest(startSeconds)) }

func (a *autoscaler) step(now int, permits float64) {
	replicas := a.replicas[len(a.replicas)-1]
	if now%syncEvery == 0 {
		wanted := math.Ceil(permits / demandPerServer)
		if math.Abs(wanted/replicas-1) <= tolerance {
			wanted = replicas
		}
		a.advised = append(a.advised, wanted)
		recentPeak := slices.Max(a.advised[max(0, len(a.advised)-scaleDownWait/syncEvery):])
		minuteAgo := a.latest(60)[0]
		most := max(math.Ceil(minuteAgo*(1+growthPercent/100.0)), minuteAgo+growthServers, replicas)
		replicas = max(min(replicas, recentPeak), min(wanted, most, maxServers), minServers)
	}
	a.replicas = append(a.replicas, replicas)
}

// scenario is a quarter of an hour of calm traffic, and then an hour of other traffic.
type scenario struct {
	name        string
	calm, event traffic
}

var scenarios = []scenario{
	{"A step to ten times the traffic", traffic{rate: 250, takes: 0.5}, traffic{rate: 2500, takes: 0.5}},
	{"1,600 clients that wait for each response", traffic{clients: 100, takes: 0.5}, traffic{clients: 1600, takes: 0.5}},
	{"A step to four times, with three retries", traffic{rate: 250, takes: 0.5}, traffic{rate: 1000, takes: 0.5, retries: 3}},
	{"Occasional slow requests", traffic{rate: 390, takes: 0.2}, traffic{rate: 390, takes: 0.2, reports: 90}},
	{"A release that is twice as slow", traffic{rate: 600, takes: 0.5}, traffic{rate: 600, takes: 1}},
	{"A release that is five times as slow", traffic{rate: 600, takes: 0.5}, traffic{rate: 600, takes: 2.5}},
	{"A new slow path in a pool of two", traffic{rate: 1000, takes: 0.005}, traffic{rate: 1200, takes: 2, quick: 5.0 / 6}},
	{"A slow database", traffic{rate: 600, takes: 0.5, quick: 0.05}, traffic{rate: 600, takes: 0.5, quick: 0.05, database: 60}},
	{"A database that is 5% too slow", traffic{rate: 600, takes: 0.5}, traffic{rate: 600, takes: 0.5, database: 570}},
	{"A database that is 0.5% too slow", traffic{rate: 600, takes: 0.5}, traffic{rate: 600, takes: 0.5, database: 597}},
	{"A slow database behind two servers", traffic{rate: 16, takes: 0.5, quick: 0.05}, traffic{rate: 16, takes: 0.5, quick: 0.05, database: 4}},
	{"The same behind nearly idle servers", traffic{rate: 16, takes: 0.02}, traffic{rate: 16, takes: 0.02, database: 4}},
}

// scaled is the servers that an autoscaler has run.
type scaled struct {
	before, peak float64
	least, most  float64 // in the last minutes
	fullFor      int     // seconds of the event in which requests waited
}

func (sc scenario) play() (r scaled) {
	var meter demand.Meter
	p := pool{reports: map[int]float64{}}
	a := autoscaler{replicas: []float64{max(minServers, sc.calm.needed())}}
	for now := range calmSeconds + eventSeconds {
		tr := sc.calm
		if now >= calmSeconds {
			tr = sc.event
		}
		sample := p.step(now, tr, a.ready())
		meter.Add(sample)
		a.step(now, meter.Permits())
		if sample.IsFull && now >= calmSeconds {
			r.fullFor++
		}
	}
	r.before = a.replicas[calmSeconds]
	r.peak = slices.Max(a.latest(eventSeconds))
	r.least = slices.Min(a.latest(lastSeconds))
	r.most = slices.Max(a.latest(lastSeconds))
	return r
}

func TestAutoscalerSettlesNearTheNeed(t *testing.T) {
	for _, sc := range scenarios {
		r, needed := sc.play(), sc.event.needed()
		t.Logf("%s: %+v, needed: %v", sc.name, r, needed)
		if sc.event.database > 0 {
			if r.peak > 2*r.before {
				t.Errorf("%s: %v servers became %v", sc.name, r.before, r.peak)
			}
		} else if r.least < needed || r.most > 1.5*needed {
			t.Errorf("%s: it settles at %v to %v servers, and needs %v", sc.name, r.least, r.most, needed)
		}
	}
}

func TestManualHasTheSettingsOfTheBenchmark(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/scaling.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, setting := range []string{
		fmt.Sprintf("connections: {max: %d}", permitsPerServer),
		fmt.Sprintf(") / %d)", demandPerServer),
		fmt.Sprintf("minReplicaCount: %d", minServers),
		fmt.Sprintf("maxReplicaCount: %d", maxServers),
		fmt.Sprintf("{type: Percent, value: %d, periodSeconds: 60}", growthPercent),
		fmt.Sprintf("{type: Pods, value: %d, periodSeconds: 60}", growthServers),
	} {
		if !strings.Contains(string(page), setting) {
			t.Errorf("scaling.md lacks %q", setting)
		}
	}
}

func closedLoopReport() string {
	text := `
## Following the demand

An autoscaler with Kubernetes' rules and the [manual's settings](../scaling.md) follows weir's meter on a virtual clock. Each event lasts
an hour, and a server takes a minute to start. Requests are modeled as a fluid, without random variation. The need is the fewest
servers that handle the traffic, and the last column is how long requests had to wait for a permit.

| Event | Servers before | Needed | Peak | In the last 15 minutes | Pool full, minutes |
|---|--:|--:|--:|--:|--:|
`
	for _, sc := range scenarios {
		r, needed := sc.play(), fmt.Sprint(sc.event.needed())
		if sc.event.database > 0 {
			needed = "no more"
		}
		text += fmt.Sprintf("| %s | %v | %s | %v | %v | %.1f |\n", sc.name, r.before, needed, r.peak, r.most, float64(r.fullFor)/60)
	}
	return text
}
