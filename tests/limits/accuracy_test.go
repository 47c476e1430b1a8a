package limits

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// accuracyConfig has a policy of each algorithm, on a route of its own.
const accuracyConfig = harness.Base + `
listeners: [{name: web, address: "@web", limits: {connections_per_ip: 4000}}]
pools:
  - {name: slow, endpoints: [{address: "@slow"}]}
  - {name: bare, endpoints: [{address: "@bare"}]}
  - {name: few, endpoints: [{address: "@few"}]}
routes:
  - {name: bucket, match: {path: /bucket}, respond: {body: ok}}
  - {name: leak, match: {path: /leak}, respond: {body: ok}}
  - {name: slide, match: {path: /slide}, respond: {body: ok}}
  - {name: fixed, match: {path: /fixed}, respond: {body: ok}}
  - {name: calm, match: {path: /calm}, respond: {body: ok}}
  - {name: quota, match: {path: /quota}, respond: {body: ok}}
  - {name: seats, match: {path: /seats}, pool: slow}
  - {name: stressed, match: {path: /stressed}, pool: few}
  - {name: bare, match: {path: /bare}, pool: bare}
policies:
  - {name: bucket, algorithm: token_bucket, limit: 500, burst: 100, routes: [bucket]}
  - {name: leak, algorithm: leaky_bucket, limit: 50, action: queue, max_wait: 1s, routes: [leak]}
  - {name: slide, algorithm: sliding_window, limit: 500, routes: [slide]}
  - {name: fixed, algorithm: fixed_window, limit: 500, routes: [fixed]}
  - {name: calm, algorithm: adaptive, limit: 400, burst: 40, routes: [calm]}
  - {name: quota, algorithm: quota, limit: 3000, window: month, routes: [quota]}
  - {name: seats, algorithm: concurrency, limit: 10, action: queue, max_wait: 5s, routes: [seats]}
  - {name: stressed, algorithm: adaptive, limit: 200, burst: 20, routes: [stressed]}
`

// meteredServer answers each request after hold, with as many at once as workers (0: all), and sums how long how many were in.
type meteredServer struct {
	*harness.Server
	hold    time.Duration
	workers chan struct{} // nil: no bound

	mu     sync.Mutex
	in     int
	most   int
	last   time.Time
	weight time.Duration // of requests in progress, summed over time
}

func serveMetered(t testing.TB, hold time.Duration, workers int) *meteredServer {
	m := &meteredServer{hold: hold}
	if workers > 0 {
		m.workers = make(chan struct{}, workers)
	}
	m.Server = harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		m.step(1)
		defer m.step(-1)
		if m.workers != nil {
			m.workers <- struct{}{}
			defer func() { <-m.workers }()
		}
		time.Sleep(m.hold)
		io.WriteString(w, "ok")
	})
	return m
}

// step counts one more or less in progress.
func (m *meteredServer) step(by int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if !m.last.IsZero() {
		m.weight += time.Duration(m.in) * now.Sub(m.last)
	}
	m.in, m.last = m.in+by, now
	m.most = max(m.most, m.in)
}

// seen returns the most requests at once, and how many there were on average over d.
func (m *meteredServer) seen(d time.Duration) (most int, mean float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.most, m.weight.Seconds() / d.Seconds()
}

// accuracy is one run of all algorithms.
type accuracy struct {
	t      *testing.T
	w      *harness.Weir
	slow   *meteredServer
	begin  time.Time
	long   time.Duration
	load   map[string]*harness.Pacer
	slowIn float64 // mean of requests in progress
	bareIn float64 // the same without a policy and with as many clients as seats
	slowTo int     // most of them
	rows   []string
}

// TestAccuracy drives a policy of each algorithm with twice its limit for 20 s, all at once, and holds what was admitted against what
// the algorithm's definition (limiter/doc.go) says: the total within 0.1 % and one unit, and its bound in every interval there is.
func TestAccuracy(t *testing.T) {
	need.Long(t)
	a := runAccuracy(t)
	if !a.offeredEnough() {
		need.Repeat(t, "the machine was too busy to offer 1.5 times the limits")
		if a = runAccuracy(t); !a.offeredEnough() {
			t.Fatal("less than 1.5 times the limits was offered, twice")
		}
	}
	a.checkAnswers()
	a.checkBucket()
	a.checkLeak()
	a.checkSlide()
	a.checkFixed()
	a.checkSeats()
	a.checkCalm()
	a.checkStressed()
	a.checkQuota()
	t.Logf("%d s at twice the limit:\n%-9s %8s %8s %10s  %s\n%s", int(a.long.Seconds()+0.5), "policy", "offered", "admitted", "expected", "", strings.Join(a.rows, "\n"))
}

func runAccuracy(t *testing.T) *accuracy {
	a := &accuracy{t: t, long: 20*time.Second - 10*time.Millisecond, slow: serveMetered(t, 50*time.Millisecond, 0)}
	bare := serveMetered(t, 50*time.Millisecond, 0)
	few := serveMetered(t, 40*time.Millisecond, 4) // 100 requests per second
	a.w = harness.Start(t, accuracyConfig, map[string]string{"slow": a.slow.Addr, "bare": bare.Addr, "few": few.Addr})
	web := a.w.Addr("web")
	a.load = map[string]*harness.Pacer{
		"bucket": {Rate: 1000, Conns: 4}, "leak": {Rate: 100, Conns: 80}, "slide": {Rate: 1000, Conns: 4}, "fixed": {Rate: 1000, Conns: 4},
		"calm": {Rate: 800, Conns: 4}, "quota": {Rate: 300, Conns: 2}, "seats": {Conns: 20}, "stressed": {Rate: 400, Conns: 900}, "bare": {Conns: 10},
	}
	for name, p := range a.load {
		p.Addr, p.Path = web, "/"+name
		p.Connect(t)
	}
	a.begin = time.Now().Truncate(time.Second).Add(time.Second + 5*time.Millisecond) // just in a window of one second
	time.Sleep(time.Until(a.begin))
	var wg sync.WaitGroup
	for _, p := range a.load {
		wg.Go(func() { p.Run(a.long) })
	}
	time.Sleep(time.Until(a.begin.Add(a.long)))
	a.slowTo, a.slowIn = a.slow.seen(a.long)
	_, a.bareIn = bare.seen(a.long)
	wg.Wait()
	return a
}

// offeredEnough reports whether every open loop has sent 1.5 times the limit at least.
func (a *accuracy) offeredEnough() bool {
	ok := true
	for name, p := range a.load {
		if _, offered, _ := p.Admitted(); p.Rate > 0 && float64(offered) < 0.75*float64(p.Rate)*a.long.Seconds() {
			a.t.Logf("%s: %d offered", name, offered)
			ok = false
		}
	}
	return ok
}

// total holds an admitted count against the expected one, within 0.1 % and slack units, and adds a row to the table.
func (a *accuracy) total(name string, expected, slack float64, format string, args ...any) (passed []harness.Shot) {
	a.t.Helper()
	passed, offered, faults := a.load[name].Admitted()
	a.rows = append(a.rows, fmt.Sprintf("%-9s %8d %8d %10.1f  %s", name, offered, len(passed), expected, fmt.Sprintf(format, args...)))
	if faults > 0 {
		a.t.Errorf("%s: %d requests had no answer", name, faults)
	}
	if d := float64(len(passed)) - expected; math.Abs(d) > slack+0.001*expected {
		a.t.Errorf("%s: %d admitted, %.1f expected", name, len(passed), expected)
	}
	return passed
}

// checkAnswers: every request was answered, 200 or 429.
func (a *accuracy) checkAnswers() {
	for name, p := range a.load {
		how := map[int]int{}
		for _, s := range p.Shots {
			how[s.Status]++
		}
		if how[200]+how[429] != len(p.Shots) {
			a.t.Errorf("%s: answers by status, 0 is none: %v", name, how)
		}
	}
}

// sentFor is how long a pacer asked: from its first request to its last.
func sentFor(p *harness.Pacer) time.Duration {
	first, last := p.Shots[0].Sent, p.Shots[0].Sent
	for _, s := range p.Shots {
		if s.Sent.Before(first) {
			first = s.Sent
		}
		if s.Sent.After(last) {
			last = s.Sent
		}
	}
	return last.Sub(first)
}

// checkBucket: what one bucket admits of the same requests, decided when they were sent or when they were answered: the truth lies
// between. It is burst + rate·T unless the machine has kept the senders from sending for longer than the bucket takes to fill.
func (a *accuracy) checkBucket() {
	const burst, rate = 100, 500
	p := a.load["bucket"]
	sent := float64(oneBucket(p.Shots, burst, rate, func(s *harness.Shot) time.Time { return s.Sent }))
	answered := float64(oneBucket(p.Shots, burst, rate, func(s *harness.Shot) time.Time { return s.Received }))
	over := overRate(harness.AdmittedShots(p), burst, rate)
	a.total("bucket", (sent+answered)/2, 1+math.Abs(sent-answered)/2, "one bucket; burst + rate·T = %.1f; worst interval %+.1f of its bound", burst+rate*sentFor(p).Seconds(), over)
	if over > 0 {
		a.t.Errorf("bucket: %.2f units over burst + rate·T in some interval", over)
	}
}

// checkLeak: one each 20 ms from the first to the last, as somebody always waits. The instants at which requests went on are seen
// through the gateway's timers and the scheduling of two processes, so a tenth may stray further.
func (a *accuracy) checkLeak() {
	const every = 20 * time.Millisecond
	passed := harness.AdmittedShots(a.load["leak"])
	if len(passed) < 2 {
		a.t.Fatalf("leak: %d admitted", len(passed))
	}
	first, last := passed[0].Received, passed[len(passed)-1].Received
	var at []time.Duration // how late each is for its place behind the first
	near := 0
	for i, s := range passed {
		at = append(at, s.Received.Sub(first)-time.Duration(i)*every)
		if i > 0 && s.Received.Sub(passed[i-1].Received) < every/2 {
			near++
		}
	}
	slices.Sort(at)
	stray := at[len(at)*19/20] - at[len(at)/20]
	a.total("leak", 1+float64(last.Sub(first))/float64(every), 1, "one each %v; 90 %% of answers within %v of that", every, stray.Round(100*time.Microsecond))
	if stray > harness.Patience(every) {
		a.t.Errorf("leak: answers stray %v from one each %v", stray, every)
	}
	if near > len(passed)/10 {
		a.t.Errorf("leak: %d of %d came within %v of the one before", near, len(passed), every/2)
	}
	if d := passed[min(25, len(passed)-1)].Received.Sub(first); d < 25*every/2 { // nor do the first come at once
		a.t.Errorf("leak: the first 25 came within %v", d)
	}
	if n := float64(len(passed)); n < 50*a.long.Seconds() || n > 50*(a.long.Seconds()+1)+2 { // who came last waits up to max_wait
		a.t.Errorf("leak: %v admitted in %v", n, a.long)
	}
}

// checkSlide: twice the limit is offered evenly, so the first half of each window takes all of it and what was spent comes back, as
// evenly, one window and one of 60 sub-windows later: 20 times within 20 s (19·(1 + 1/60) + 0.5 < 19.99). Never more in any window.
func (a *accuracy) checkSlide() {
	short, ok := tightest(harness.AdmittedShots(a.load["slide"]), 500)
	a.total("slide", 20*500, 1, "20·500; 501 took %v at least", short.Round(time.Millisecond))
	if ok && short < time.Second {
		a.t.Errorf("slide: 501 admitted within %v", short)
	}
}

// checkFixed: the run lies in 20 windows of the clock, each is used up. At most the double over an edge.
func (a *accuracy) checkFixed() {
	passed := a.total("fixed", 20*500, 1, "20·500 in aligned windows")
	if short, ok := tightest(passed, 2*500); ok && short < time.Second {
		a.t.Errorf("fixed: 1001 admitted within %v", short)
	}
	sure := map[int64]int{} // by window: decided in it for sure
	for _, s := range passed {
		if w := s.Sent.Unix(); w == s.Received.Unix() {
			sure[w]++
		}
	}
	for w, n := range sure {
		if n > 500 {
			a.t.Errorf("fixed: %d admitted in the window of second %d", n, w)
		}
	}
}

// checkSeats: twice as many clients as seats, each asks again when it has its answer. What the endpoint saw counts: at most 1 % of the
// seats idle or, where the machine is so busy that as many clients without a policy leave about that idle, one and a half times what
// they do.
func (a *accuracy) checkSeats() {
	const seats = 10
	idle, bare := 1-a.slowIn/seats, 1-a.bareIn/seats
	passed, offered, faults := a.load["seats"].Admitted()
	perfect := seats * a.long.Seconds() / 0.05
	a.rows = append(a.rows, fmt.Sprintf("%-9s %8d %8d %10.1f  at most %d at once of %d; %.2f %% of the seats in use, %.2f %% without a policy", "seats", offered, len(passed), perfect, a.slowTo, seats, 100-100*idle, 100-100*bare))
	if a.slowTo > seats {
		a.t.Errorf("seats: the endpoint saw %d at once", a.slowTo)
	}
	if idle > max(0.01, 1.5*bare) && !harness.Raced {
		a.t.Errorf("seats: %.2f %% idle", 100*idle)
	}
	if faults > 0 || len(passed) != offered {
		a.t.Errorf("seats: %d of %d admitted, %d without an answer", len(passed), offered, faults)
	}
}

// checkCalm: a route that answers itself is under no pressure, so the limit rises towards the demand, which is twice as high, with a
// time constant of 4 s. Never above the double.
func (a *accuracy) checkCalm() {
	const burst, rate = 40, 400
	passed, offered, _ := a.load["calm"].Admitted()
	asked := sentFor(a.load["calm"]).Seconds()
	a.rows = append(a.rows, fmt.Sprintf("%-9s %8d %8d %10s  %.2f times the limit; last 5 s %.2f times", "calm", offered, len(passed), "1× to 2×", float64(len(passed))/(rate*asked), a.lately(passed, 5*time.Second)/rate))
	if n := float64(len(passed)); n < burst+rate*asked || n > 2*(burst+rate*asked) {
		a.t.Errorf("calm: %v admitted in %.2f s", n, asked)
	}
	if over := overRate(passed, 2*burst, 2*rate); over > 0 {
		a.t.Errorf("calm: %.2f units over twice the limit", over)
	}
	if r := a.lately(passed, 5*time.Second); r < 1.5*rate {
		a.t.Errorf("calm: %v per second in the end, want about twice the limit", r)
	}
}

// lately is the rate of what was sent in the last d of the run and admitted.
func (a *accuracy) lately(passed []harness.Shot, d time.Duration) float64 {
	n := 0
	for _, s := range passed {
		if s.Sent.After(a.begin.Add(a.long - d)) {
			n++
		}
	}
	return float64(n) / d.Seconds()
}

// checkStressed: the endpoint can do 100 per second, half the limit. How far the limit comes down depends on how its queue grows and
// drains, so the margin is wide: below the limit in the second half, above its least of a quarter all the time.
func (a *accuracy) checkStressed() {
	const burst, rate = 20, 200
	passed, offered, _ := a.load["stressed"].Admitted()
	late := a.lately(passed, 10*time.Second)
	a.rows = append(a.rows, fmt.Sprintf("%-9s %8d %8d %10s  last 10 s %.2f times the limit", "stressed", offered, len(passed), "¼× to 1×", late/rate))
	if late > 0.9*rate || late < 0.2*rate {
		a.t.Errorf("stressed: %v per second in the last 10 s", late)
	}
	if over := overRate(passed, 2*burst, 2*rate); over > 0 {
		a.t.Errorf("stressed: %.2f units over twice the limit", over)
	}
}

// checkQuota: exactly the limit.
func (a *accuracy) checkQuota() {
	if passed := harness.AdmittedShots(a.load["quota"]); len(passed) != 3000 && a.begin.UTC().Month() == time.Now().UTC().Month() {
		a.t.Errorf("quota: %d admitted, want 3000", len(passed))
	}
	a.total("quota", 3000, 0, "exactly")
}
