package robustness

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// The phases of a trial.
const (
	nuisanceStart = 6 * time.Second
	nuisanceTime  = 14 * time.Second // unless the nuisance is a pause
	healingTime   = 15 * time.Second // from the end of the nuisance to full service
	healedTime    = 6 * time.Second  // how long full service is checked
)

const (
	maxUtilization  = 0.7
	patientTimeout  = 25 * time.Second
	fanOutCallTime  = 300 * time.Millisecond
	hopTime         = 5 * time.Millisecond // allowance for the time that a call holds a permit, but no worker
	nuisanceClients = 100                  // number of the first client that belongs to the nuisance
)

// The protections.
const (
	fairQueue    = "fair queue"
	serviceCalls = "service_calls"
	policyQueue  = "policy's queue"
	shedding     = "shedding"
	gradient     = "gradient"
	breaker      = "breaker"
)

var protections = []string{serviceCalls, policyQueue, shedding, fairQueue, gradient, breaker}

// nuisance is one thing that goes wrong in a trial. Its function adds it, and describes it.
type nuisance struct {
	name string
	add  func(*trial) string
}

var nuisances = []nuisance{
	{"impatient client", addImpatientClient},
	{"hanging page", addHangingPage},
	{"server's pause", addPause},
	{"batch job", addBatchJob},
	{"slow calls", addSlowCalls},
	{"deadlines", addDeadlines},
}

var prioritiesFromLowest = []string{"low", "normal", "high", "critical"}

// page is a route of the shop. It holds a worker while it calls the stock service, and then for its own work.
type page struct {
	name     string
	priority string
	work     time.Duration
	timeout  time.Duration // the route's timeout at both gateways, or 0 for the default

	rounds   int // of calls, one after the other
	fanOut   int // calls in each round
	callTime time.Duration
}

// flow is the requests that some clients send to one page in turn.
type flow struct {
	page    *page
	clients []int
	rate    float64 // requests per second
	during  span
	wave    int // requests that are sent at once; 0 means one

	timeout  time.Duration // after which the client disconnects; 0 means patientTimeout
	deadline time.Duration // X-Request-Timeout, or 0
	isGuilty bool          // whether the requests are the nuisance itself, which may be refused
}

// planned is one request, which goes to both gateways.
type planned struct {
	*flow
	at     time.Duration
	client int
}

// trial is all that a seed decides.
type trial struct {
	seed   uint64
	random *rand.Rand

	protections []string
	nuisance    string
	description string // of the nuisance
	during      span   // of the nuisance
	pausedPool  string // "shop", "stock" or empty
	batch       *page  // nil unless the nuisance is a batch job
	hasTimeouts bool   // whether the routes' timeouts expire during the pause

	utilization               float64
	shopWorkers, stockWorkers int
	people                    []int
	pages                     []*page
	flows                     []*flow
	requests                  []planned // in order of time

	settings protectionSettings
}

// drawTrial returns the trial of a seed. Any 36 seeds in a row pair each nuisance with each protection.
func drawTrial(seed uint64) *trial {
	tr := &trial{seed: seed, random: rand.New(rand.NewPCG(seed, 1))}
	n := nuisances[seed%6]
	tr.nuisance = n.name
	tr.during = span{nuisanceStart, nuisanceStart + nuisanceTime}
	for i, p := range protections {
		if i == int((seed+seed/6)%6) || tr.random.IntN(5) < 2 {
			tr.protections = append(tr.protections, p)
		}
	}
	tr.utilization = oneOf(tr, 0.5, 0.6, maxUtilization, maxUtilization)
	tr.stockWorkers = oneOf(tr, 2, 3, 4)
	tr.addPeople()
	tr.description = n.add(tr)
	tr.sizeServers()
	tr.schedule()
	tr.drawSettings()
	return tr
}

func oneOf[T any](tr *trial, choices ...T) T { return choices[tr.random.IntN(len(choices))] }

func (tr *trial) millis(least, most int) time.Duration {
	return time.Duration(least+tr.random.IntN(most-least+1)) * time.Millisecond
}

func (tr *trial) has(protection string) bool { return slices.Contains(tr.protections, protection) }
func (tr *trial) healedAt() time.Duration    { return tr.during.to + healingTime }
func (tr *trial) end() time.Duration         { return tr.healedAt() + healedTime }

func (tr *trial) addPage(p page) *page {
	p.priority = cmp.Or(p.priority, "normal")
	tr.pages = append(tr.pages, &p)
	return &p
}

// page returns the page with that name, or nil.
func (tr *trial) page(name string) *page {
	for _, p := range tr.pages {
		if p.name == name {
			return p
		}
	}
	return nil
}

func (tr *trial) flowTo(name string) *flow {
	return tr.flows[slices.IndexFunc(tr.flows, func(f *flow) bool { return f.page.name == name })]
}

// addPeople adds the traffic that lasts through the trial.
func (tr *trial) addPeople() {
	for i := range oneOf(tr, 3, 6, 12) {
		tr.people = append(tr.people, 10+i)
	}
	rate := oneOf(tr, 4.0, 6, 10)
	add := func(rate float64, p page) {
		tr.flows = append(tr.flows, &flow{page: tr.addPage(p), clients: tr.people, rate: rate, during: span{0, forever}})
	}
	add(0.45*rate, page{name: "home", work: tr.millis(10, 300)})
	add(0.15*rate, page{name: "search", priority: "high", work: tr.millis(50, 400)})
	add(0.1*rate, page{name: "feed", priority: "low", work: tr.millis(50, 300)})
	add(0.1*rate, page{name: "pay", priority: "critical", work: tr.millis(20, 100), rounds: 1, fanOut: 1, callTime: tr.millis(10, 30)})
	add(0.2*rate, page{name: "product", work: tr.millis(10, 50), rounds: oneOf(tr, 1, 2, 3), fanOut: 1, callTime: tr.millis(10, 25)})
	add(oneOf(tr, 0.5, 1), page{name: "report", work: tr.millis(1600, 2200), rounds: 1, fanOut: 1, callTime: tr.millis(10, 30)})
	// This page fills the stock service for most of a second. sizeServers sets its rate.
	add(0, page{name: "dashboard", work: tr.millis(10, 50), rounds: 1, fanOut: 3 * tr.stockWorkers, callTime: fanOutCallTime})
}

// addApp adds a steady client whose quick calls have a deadline that they can easily meet.
func (tr *trial) addApp(deadline time.Duration) {
	lookUp := tr.addPage(page{name: "look-up", work: tr.millis(5, 20)})
	tr.flows = append(tr.flows, &flow{page: lookUp, clients: []int{2}, rate: oneOf(tr, 1.0, 2, 4), during: span{0, forever}, deadline: deadline})
}

func (tr *trial) addNuisanceFlow(f flow, clients int) {
	for i := range clients {
		f.clients = append(f.clients, nuisanceClients+i)
	}
	f.during = tr.during
	tr.flows = append(tr.flows, &f)
}

func addImpatientClient(tr *trial) string {
	tr.addApp(oneOf(tr, 0, time.Second))
	f := flow{page: tr.page("report"), rate: oneOf(tr, 2.0, 4, 6), timeout: tr.millis(700, 1400), isGuilty: true}
	if tr.random.IntN(3) == 0 {
		tr.utilization = maxUtilization
		f = flow{page: tr.page("dashboard"), rate: 0.5, timeout: tr.millis(600, 700), isGuilty: true}
	}
	tr.addNuisanceFlow(f, 1)
	return fmt.Sprintf("one client asks for /%s %g times a second, and leaves after %v", f.page.name, f.rate, f.timeout)
}

func addHangingPage(tr *trial) string {
	tr.addApp(oneOf(tr, 0, time.Second))
	hang := tr.addPage(page{name: "hang", work: time.Hour, rounds: 1, fanOut: 1, callTime: tr.millis(5, 15)})
	f := flow{page: hang, rate: oneOf(tr, 2.0, 4, 6), isGuilty: true}
	clients := oneOf(tr, 1, 3, 8)
	wait := tr.millis(1000, 2500)
	ending := "they leave"
	if tr.random.IntN(3) == 0 {
		hang.timeout = wait
		ending = "its route times out"
	} else {
		f.timeout = wait
	}
	tr.addNuisanceFlow(f, clients)
	return fmt.Sprintf("%d clients ask for /hang %g times a second, and %s after %v", clients, f.rate, ending, wait)
}

func addPause(tr *trial) string {
	tr.addApp(0)
	tr.pausedPool = oneOf(tr, "shop", "shop", "stock")
	length := oneOf(tr, 1500*time.Millisecond, 3*time.Second, 5*time.Second, 6*time.Second, 12*time.Second)
	// A breaker counts only requests that time out. With such timeouts, the order of a queue would decide which requests fail.
	if tr.has(breaker) && tr.protections[0] != serviceCalls && tr.random.IntN(2) == 0 {
		tr.protections = []string{breaker}
		tr.hasTimeouts = true
		length = max(length, 6*time.Second)
		for _, p := range tr.pages {
			p.timeout = 4 * time.Second
		}
	}
	tr.during.to = tr.during.from + length
	return fmt.Sprintf("the server of pool %s pauses for %v", tr.pausedPool, length)
}

// addBatchJob adds the only nuisance that exceeds the capacity. sizeServers sets its rate.
func addBatchJob(tr *trial) string {
	tr.addApp(0)
	tr.batch = tr.addPage(page{name: "batch", priority: oneOf(tr, "low", "low", "normal"), work: tr.millis(300, 600)})
	f := flow{page: tr.batch, wave: oneOf(tr, 1, 1, 40), isGuilty: true}
	tr.addNuisanceFlow(f, 1)
	return fmt.Sprintf("one client sends a batch of %s priority, %d at a time", tr.batch.priority, f.wave)
}

func addSlowCalls(tr *trial) string {
	tr.addApp(time.Second)
	f := flow{page: tr.addPage(page{name: "export", work: tr.millis(1200, 3000)}), rate: oneOf(tr, 5.0, 10, 15)}
	clients := oneOf(tr, 1, 4)
	tr.addNuisanceFlow(f, clients)
	return fmt.Sprintf("%d clients make %g calls a second that take %v", clients, f.rate, f.page.work)
}

// addDeadlines gives everybody a deadline that the servers can meet, and adds clients with one that they can't.
func addDeadlines(tr *trial) string {
	for _, f := range tr.flows {
		f.deadline = time.Second + 2*tr.duration(f.page)
		if f.page.rounds > 0 {
			f.deadline += 2 * time.Second // Its calls may wait behind those of a dashboard.
		}
	}
	tr.addApp(time.Second)
	f := flow{page: tr.page("report"), rate: oneOf(tr, 2.0, 4, 6), deadline: tr.millis(300, 1400), isGuilty: true}
	clients := oneOf(tr, 1, 4)
	tr.addNuisanceFlow(f, clients)
	return fmt.Sprintf("all requests have deadlines; %d clients ask for /report %g times a second with one of %v", clients, f.rate, f.deadline)
}

// duration returns how long idle servers take for a page.
func (tr *trial) duration(p *page) time.Duration {
	turns := (p.fanOut + tr.stockWorkers - 1) / tr.stockWorkers
	return p.work + time.Duration(p.rounds*turns)*p.callTime
}

// busyWorkers returns how many workers the flows keep busy on average during the nuisance, without a batch job.
func (tr *trial) busyWorkers() (shop, stock float64) {
	for _, f := range tr.flows {
		p := f.page
		if p == tr.batch {
			continue
		}
		held := min(tr.duration(p), cmp.Or(f.timeout, f.deadline, p.timeout, patientTimeout)).Seconds()
		calls := float64(p.rounds*p.fanOut) * (p.callTime + hopTime).Seconds()
		shop += f.rate * held
		stock += f.rate * min(calls, held*float64(tr.stockWorkers))
	}
	return shop, stock
}

// sizeServers brings both servers to the trial's utilization.
func (tr *trial) sizeServers() {
	_, stock := tr.busyWorkers()
	dashboard := tr.flowTo("dashboard")
	spare := tr.utilization*float64(tr.stockWorkers) - stock
	dashboard.rate = spare / (float64(dashboard.page.fanOut) * (fanOutCallTime + hopTime).Seconds())

	shop, _ := tr.busyWorkers()
	// Pages that wait behind a dashboard's calls hold their workers for longer. They wait for about half of its time.
	for _, f := range tr.flows {
		if f.page.rounds > 0 && f != dashboard {
			shop += f.rate * tr.utilization * tr.duration(dashboard.page).Seconds() / 2
		}
	}
	tr.shopWorkers = int(math.Ceil(shop / tr.utilization))
	if tr.batch != nil {
		offered := oneOf(tr, 1.0, 1.3, 1.5)
		tr.flowTo("batch").rate = (offered*float64(tr.shopWorkers) - shop) / tr.batch.work.Seconds()
		tr.description += fmt.Sprintf(", which brings the shop to %.0f%% of its capacity", 100*offered)
	}
}

// schedule turns the flows into requests. Each falls at a random time in the first half of its interval.
func (tr *trial) schedule() {
	for _, f := range tr.flows {
		wave := max(f.wave, 1)
		interval := time.Duration(float64(wave) / f.rate * float64(time.Second))
		next := tr.random.IntN(len(f.clients))
		// The last request of a nuisance must be over when the nuisance ends.
		last := min(f.during.to, tr.end()) - interval/2
		if f.isGuilty {
			last -= cmp.Or(f.timeout, f.deadline, f.page.timeout)
		}
		for start := f.during.from; start < last; start += interval {
			at := start + time.Duration(tr.random.Int64N(int64(interval/2)))
			for range wave {
				tr.requests = append(tr.requests, planned{flow: f, at: at, client: f.clients[next%len(f.clients)]})
				next++
			}
		}
	}
	slices.SortStableFunc(tr.requests, func(a, b planned) int { return cmp.Compare(a.at, b.at) })
}
