package robustness

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"
	"time"
)

const (
	// The overloaded server has a worker for each of the fleet's permits, and serves 80 requests a second.
	permits     = 20
	serviceTime = 250 * time.Millisecond

	// recoveryTime is how long a gateway that has failed may cost its permits.
	recoveryTime = 3 * time.Second

	// A short stall of the machine costs the server its time. After a long one, the gateways may have to recover.
	shortStall = 20 * time.Millisecond
	longStall  = 300 * time.Millisecond
)

// overloadConfig adds the overloaded server to a gateway's file, in place of the plan.
var overloadConfig = fmt.Sprintf(`routes: [{name: all, pool: app, priority: {from: "header:x-priority", default: low}}]
backpressure:
  signals: {cpu: "off", memory: "off"}
  concurrency: {algorithm: fixed, scope: cluster}
  queue: {max_wait: %v}
`, 4*serviceTime)

// overloadOperations all run, in random order. Each one leaves three gateways, so that a kill leaves two.
var overloadOperations = []operation{
	{name: "rolling update", run: rollingUpdate},
	{name: "scale to 1, 5, 2 and 3", run: func(f *fleet) {
		scale(f)
		f.start(f.create())
	}},
	{name: "kill -9 and restart", run: killAndRestart},
	{name: "kill -9 and replace", run: killAndReplace},
}

// TestOverload offers a server more than twice its capacity, through a pool with scope cluster, while the fleet changes.
func TestOverload(t *testing.T) {
	prepare(t)
	t.Parallel()
	first := number(t, "SEED", 1)
	for seed := first; seed < first+(number(t, "SEEDS", 3)+2)/3; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, seed, file)
			f.overloaded = true
			f.load.serveSlowly()
			f.start(f.create(), f.create(), f.create())
			f.load.watchForStalls()
			f.load.flood(seed, "low", 2*permits)
			f.load.flood(seed, "critical", permits/5)
			time.Sleep(time.Second)
			for _, i := range f.random.Perm(len(overloadOperations)) {
				f.do(operation{name: overloadOperations[i].name, run: func(f *fleet) {
					overloadOperations[i].run(f)
					f.awaitRecovery()
				}})
			}
			f.load.stop()
			for _, e := range f.history.during(began, span{0, forever}) {
				s := f.history.withoutKills(e.span)
				t.Logf("%s: goodput is %.0f %%, stalled for %v, judged %t",
					e.text, 100*f.history.goodput(s), f.history.stalledFor(s).Round(time.Millisecond), !f.history.disturbed(s))
			}
		})
	}
}

// awaitRecovery lets the load run until no kill excuses anything, and then long enough to measure goodput.
func (f *fleet) awaitRecovery() {
	now := f.history.now()
	time.Sleep(f.history.withoutKills(span{now, now}).from - now + 2*time.Second)
}

// visit is a request to the overloaded server, as its client saw it.
type visit struct {
	span
	gateway, priority string
	served            bool
	detail            string // if it wasn't served
}

func (v visit) String() string {
	return fmt.Sprintf("%v %s request at %s, served %t %s", v.span, v.priority, v.gateway, v.served, v.detail)
}

// serveSlowly replaces the upstream by one with few workers, which records how long it has each request.
func (l *load) serveSlowly() {
	h := l.history
	workers := make(chan struct{}, permits)
	l.server.Close()
	l.server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		from := h.now()
		workers <- struct{}{}
		time.Sleep(serviceTime)
		<-workers
		if r.Context().Err() != nil {
			return // its gateway was killed, and the permit with it
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.stays = append(h.stays, span{from, h.now()})
	}))
}

// flood sends requests that would keep so many workers busy, at random times, until stop.
func (l *load) flood(seed uint64, priority string, workers int) {
	random := rand.New(rand.NewPCG(seed, uint64(workers)))
	l.clients.Go(func() {
		inFlight := make(chan struct{}, 2*maxInFlight)
		for due := l.history.now(); due < maxLoadTime; {
			due += time.Duration(random.ExpFloat64() * float64(serviceTime) / float64(workers))
			select {
			case <-l.done:
				return
			case <-time.After(due - l.history.now()):
			}
			targets := l.targets(random)
			g := targets[random.IntN(len(targets))]
			inFlight <- struct{}{}
			l.clients.Go(func() {
				l.visit(g, priority)
				<-inFlight
			})
		}
	})
}

// visit makes one request and records it. A request that finds no listener is left out of the history.
func (l *load) visit(g *gateway, priority string) {
	req, _ := http.NewRequest("GET", "http://"+g.web+"/", nil) // the URL is valid
	req.Header.Set("x-priority", priority)
	v := visit{span: span{from: l.history.now()}, gateway: g.name, priority: priority}
	resp, err := client.Do(req)
	v.to = l.history.now()
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return
	case err != nil:
		v.detail = err.Error()
	default:
		resp.Body.Close()
		v.served = resp.StatusCode == http.StatusOK
		v.detail = resp.Header.Get("Weir-Reason")
	}
	l.history.mu.Lock()
	defer l.history.mu.Unlock()
	l.history.visits = append(l.history.visits, v)
}

// watchForStalls records when the machine keeps this process from running, until stop. The server stands still then too.
func (l *load) watchForStalls() {
	const tick = 10 * time.Millisecond
	l.clients.Go(func() {
		for {
			due := l.history.now() + tick
			select {
			case <-l.done:
				return
			case <-time.After(tick):
			}
			if now := l.history.now(); now-due > shortStall {
				l.history.stalls = append(l.history.stalls, span{due, now})
			}
		}
	})
}

// stalledFor returns how much of s the machine has stalled.
func (h *history) stalledFor(s span) (sum time.Duration) {
	for _, stall := range h.stalls {
		sum += max(0, min(s.to, stall.to)-max(s.from, stall.from))
	}
	return sum
}

// disturbed reports whether a long stall may have made the gateways lose each other during s.
func (h *history) disturbed(s span) bool {
	return slices.ContainsFunc(h.stalls, func(stall span) bool {
		return stall.to-stall.from > longStall && stall.overlaps(span{s.from - recoveryTime, s.to})
	})
}

// recentKills returns the kills that may cost permits during s.
func (h *history) recentKills(s span) []*event {
	return h.during(killed, span{s.from - recoveryTime, s.to})
}

// withoutKills returns the part of s that comes after the recovery from its kills.
func (h *history) withoutKills(s span) span {
	for _, e := range h.recentKills(s) {
		s.from = max(s.from, e.to+recoveryTime)
	}
	return s
}

// goodput returns the responses that clients got during s, as a share of what the server could do while it ran.
func (h *history) goodput(s span) float64 {
	var work time.Duration
	for _, v := range h.visits {
		if v.served && s.from <= v.to && v.to < s.to {
			work += serviceTime
		}
	}
	return float64(work) / float64(permits*(s.to-s.from-h.stalledFor(s)))
}

// overloadInvariants judge a whole run. One returns its first violation, or "".
var overloadInvariants = []struct {
	name  string
	check func(h *history) string
}{
	{"no request beyond the permits", noRequestBeyondThePermits},
	{"critical requests are served", criticalRequestsAreServed},
	{"the server is kept busy", serverIsKeptBusy},
}

func judgeOverload(h *history) (violations []string) {
	if len(h.visits) == 0 {
		return nil
	}
	for _, invariant := range overloadInvariants {
		if wrong := invariant.check(h); wrong != "" {
			violations = append(violations, fmt.Sprintf("%s\n\tbreaks %q", wrong, invariant.name))
		}
	}
	return violations
}

// The server is the witness. It doesn't count the requests whose connection a kill has closed.
func noRequestBeyondThePermits(h *history) string {
	for _, s := range h.stays {
		present := 0
		for _, o := range h.stays {
			if o.from <= s.from && s.from < o.to {
				present++
			}
		}
		if present > permits && !h.disturbed(s) {
			return fmt.Sprintf("%v the server had %d requests at once, of %d", s, present, permits)
		}
	}
	return ""
}

// After a kill, a gateway may lack permits until the fleet has recovered.
func criticalRequestsAreServed(h *history) string {
	for _, v := range h.visits {
		if v.served || v.priority != "critical" || h.disturbed(v.span) {
			continue
		}
		ends := slices.Concat(h.during(stopped, v.span), h.during(killed, v.span))
		ended := slices.ContainsFunc(ends, func(e *event) bool { return e.gateway == v.gateway })
		excused := ended
		if v.detail == "queue_timeout" {
			excused = len(h.recentKills(v.span)) > 0
		}
		if !excused {
			return v.String()
		}
	}
	return ""
}

// Goodput is judged for each operation. A killed gateway is one of three, and may have had more than a third of the permits.
func serverIsKeptBusy(h *history) string {
	const usual, afterKill = 0.8, 0.35
	for _, e := range h.during(began, span{0, forever}) {
		s := h.withoutKills(e.span)
		if good := h.goodput(s); good < usual && !h.disturbed(s) {
			return fmt.Sprintf("%v goodput is %.0f %% during %q", s, 100*good, e.text)
		}
		for _, kill := range h.during(killed, e.span) {
			s := span{kill.to, kill.to + recoveryTime}
			if good := h.goodput(s); good < afterKill && !h.disturbed(s) {
				return fmt.Sprintf("%v goodput is %.0f %% after the kill of %s", s, 100*good, kill.gateway)
			}
		}
	}
	return ""
}

// TestJudgeOverload shows that each invariant can fail, and that kills and stalls excuse no more than they should.
func TestJudgeOverload(t *testing.T) {
	at := func(from, to float64) span {
		return span{time.Duration(from * float64(time.Second)), time.Duration(to * float64(time.Second))}
	}
	critical := func(s span, detail string) []visit {
		return []visit{{span: s, gateway: "b", priority: "critical", detail: detail}}
	}
	kill := event{kind: killed, gateway: "a", span: at(1, 1)}
	for _, c := range []struct {
		name   string
		idle   span // the server is busy for the rest of 6 s
		stays  []span
		visits []visit
		event  event
		stalls []span
		broken bool
	}{
		{name: "busy"},
		{name: "one too many", stays: []span{at(1.1, 1.2)}, event: kill, broken: true},
		{name: "idle", idle: at(1, 2.5), broken: true},
		{name: "idle in a stall", idle: at(1, 2.5), stalls: []span{at(1, 2)}},
		{name: "idle in short stalls", idle: at(1, 2.25), stalls: []span{at(1, 1.25), at(1.5, 1.75)}},
		{name: "idle beyond a short stall", idle: at(1, 2.5), stalls: []span{at(1, 1.25)}, broken: true},
		{name: "one too many, long after a stall", stays: []span{at(4.1, 4.2)}, stalls: []span{at(0, 1)}, broken: true},
		{name: "idle after a kill", idle: at(1, 2.5), event: kill},
		{name: "stopped by a kill", idle: at(1, 3.5), event: kill, broken: true},
		{name: "idle after the recovery", idle: at(4, 5), event: kill, broken: true},
		{name: "critical refused", visits: critical(at(2, 3), "queue_timeout"), broken: true},
		{name: "critical refused after a kill", visits: critical(at(2, 3), "queue_timeout"), event: kill},
		{name: "critical refused after the recovery", visits: critical(at(4.1, 5), "queue_timeout"), event: kill, broken: true},
		{name: "critical failed elsewhere", visits: critical(at(0.9, 1.1), "EOF"), event: kill, broken: true},
	} {
		h := newHistory()
		h.events = []*event{{kind: began, span: at(0, 6)}, &c.event}
		h.stays = c.stays
		h.visits = c.visits
		h.stalls = c.stalls
		for from := time.Duration(0); from < 6*time.Second; from += serviceTime {
			if s := (span{from, from + serviceTime}); s.from < c.idle.from || s.from >= c.idle.to {
				h.stays = append(h.stays, slices.Repeat([]span{s}, permits)...)
				h.visits = append(h.visits, slices.Repeat([]visit{{span: s, served: true}}, permits)...)
			}
		}
		if violations := judgeOverload(h); (len(violations) > 0) != c.broken {
			t.Errorf("%s: violations are %q", c.name, violations)
		}
	}
}
