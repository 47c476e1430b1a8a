package shaping

import (
	"fmt"
	"math"
	"time"
)

// A day is a server and its traffic on a virtual clock.
type day struct {
	seed      uint64
	algorithm Algorithm
	workers   int
	service   time.Duration // the mean
	spread    float64       // sigma of the lognormal distribution of service times
	model     string        // with too many requests, the server queues (default), shares its time, or thrashes
	cancels   bool          // the server skips the queued requests whose clients have left
	traffic   string        // one of traffics; steady by default
	load      float64       // the work that clients ask for in the end, as a share of the capacity
	routes    bool          // three routes take a quarter, one and four times as long
	hasty     bool          // clients give up after three service times, not four
	others    others
	pages     int // paths for each of those routes, if one route takes them all
}

var traffics = []string{
	"steady",
	"spike",    // a tenth of the load, and then all of it
	"rising",   // the same, over 100 service times
	"batches",  // requests come together
	"shift",    // quick routes give way to slow ones
	"slowdown", // the server becomes four times as slow
	"clients",  // a spike of clients that each wait for their response
	"stall",    // nine tenths of the workers stop for a while
	"retries",  // the same, and clients retry
}

// afterChecks is a further kind of traffic: only health checks, and then all of the load.
const afterChecks = "a start after health checks"

// others are further requests, which use no worker and don't count. Their times are in service times.
type others struct {
	name    string
	share   float64 // of the rate of the other requests
	head    float64 // until the response
	stream  float64 // from then until its end
	timeout float64
	route   uint32 // 0 is that of the other requests
}

var bystanders = []others{
	{name: "cancelled searches", share: 1, head: 10, timeout: 3, route: 9},
	{name: "early cancellations", share: 0.5, head: 1, timeout: 0.3},
	{name: "timeouts", share: 0.04, head: 1000, timeout: 15},
	{name: "a hung route", share: 0.5, head: 1000, timeout: 15, route: 9},
	{name: "streams", share: 0.02, head: 0.5, stream: 50, timeout: 1000, route: 9},
	{name: "long polls", share: 0.02, head: 50, timeout: 1000},
	{name: "health checks", share: 0.1, head: 0.02, timeout: 10, route: 9},
}

var staticFiles = others{name: "static files", share: 0.25, head: 0.01, timeout: 10, route: 9}

// drawDay draws a server and its traffic. The work of a day grows with its capacity, which stays below most requests a second.
func drawDay(seed uint64, most float64) day {
	r := newSimRandom(seed << 8)
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	d := day{seed: seed}
	for d.workers == 0 || d.capacity() > most {
		d.workers = int(between(2, 501))
		d.service = time.Duration(between(5e6, 10e9))
	}
	d.spread = []float64{0.15, 0.5, 1}[r.IntN(3)]
	d.model = []string{"queues", "queues", "shares"}[r.IntN(3)]
	d.cancels = r.IntN(3) == 0
	d.traffic = traffics[r.IntN(len(traffics))]
	d.load = []float64{0.1, 0.3, 0.6, 1.5, 3}[r.IntN(5)]
	d.routes = r.IntN(3) == 0 || d.traffic == "shift"
	if r.IntN(2) == 0 {
		d.others = bystanders[r.IntN(len(bystanders))]
	}
	return d
}

// drawSiteDay is drawDay with all paths on one route. Some days begin with health checks, or have static files.
func drawSiteDay(seed uint64, most float64) day {
	d := drawDay(seed, most)
	r := newSimRandom(seed<<8 + 1)
	d.pages = []int{1, 12}[r.IntN(2)]
	if r.IntN(4) == 0 {
		d.traffic = afterChecks
	}
	if r.IntN(4) == 0 {
		d.others = staticFiles
	}
	return d
}

func (d day) String() string {
	text := fmt.Sprintf("%v, %d workers of %v (sigma %g, %s), %s at %g", d.algorithm, d.workers, d.service.Round(time.Millisecond),
		d.spread, d.model, d.traffic, d.load)
	if d.routes {
		text += ", three routes"
	}
	if d.pages > 0 {
		text += fmt.Sprintf(", as paths of one route (%d of each kind)", d.pages)
	}
	if d.others.share > 0 {
		text += ", " + d.others.name
	}
	return text
}

func (d day) capacity() float64 { return float64(d.workers) / d.service.Seconds() }
func (d day) stalls() bool      { return d.traffic == "stall" || d.traffic == "retries" }
func (d day) hasRoom() bool     { return d.load < 1 && !d.stalls() }

func (d day) times(services float64) time.Duration {
	return time.Duration(services * float64(d.service))
}

// maxWait is the default, unless the service is slower.
func (d day) maxWait() time.Duration { return max(500*time.Millisecond, d.service) }

// timeout is how long a client waits beyond its request's own work.
func (d day) timeout() time.Duration {
	if d.hasty {
		return 3 * d.service
	}
	return max(1500*time.Millisecond, 4*d.service)
}

// changes returns when the day begins to change, and when it has its final form.
func (d day) changes() (first, final time.Duration) {
	first = max(2*time.Second, 30*d.service)
	switch d.traffic {
	case "spike", "shift", "slowdown", "clients", afterChecks:
		return first, first
	case "rising":
		return first, first + 100*d.service
	case "stall", "retries":
		return first, first + 4*d.timeout()
	}
	return 0, 0
}

// rate returns the requests per second at a time of the day.
func (d day) rate(at time.Duration) float64 {
	first, final := d.changes()
	share := 1.0
	switch {
	case at >= final:
	case d.traffic == "spike" || d.traffic == "clients":
		share = 0.1
	case d.traffic == "rising":
		share = 0.1 + 0.9*float64(max(0, at-first))/float64(final-first)
	}
	return share * d.load * d.capacity()
}

// drawWork draws a request's route and service time.
func (d day) drawWork(r *simRandom, at time.Duration) (route uint32, work time.Duration) {
	_, final := d.changes()
	mean := 1.0
	if d.routes {
		route = r.Uint32N(3)
		if d.traffic == "shift" && at < final && r.IntN(10) > 0 {
			route = 0
		}
		mean = []float64{0.25, 1, 4}[route] / 1.75
	}
	if d.traffic == "slowdown" && at < final {
		mean /= 4
	}
	return route, lognormal(d.times(mean), d.spread)(r)
}
