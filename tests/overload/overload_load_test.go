package overload

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// crowd is an open-loop load of many clients: each request is sent when it is due, whatever became of those before, on a connection that is
// free or a new one. A client leaves, and closes its connection, when it has waited for patience.
type crowd struct {
	addr     string
	patience time.Duration
	asks     []ask
	events   []event

	begin  time.Time
	calls  []call // in the order of sending
	unsent int    // due while crowdConns were in use

	mu   sync.Mutex
	open int
	idle map[entrance][]*harness.Shooter
	wg   sync.WaitGroup
}

// crowdConns is how many connections a crowd has at once at most; what is due then is not sent.
const crowdConns = 4000

// ask is a stream of requests with random gaps (Poisson).
type ask struct {
	who    string
	path   string   // "/" if it is empty
	fields []string // "Name: value"
	rate   func(at time.Duration) float64
	to     []entrance // each request goes to a random one; without any, to the crowd's addr

	count    int           // If it is set, the stream ends after this many requests.
	patience time.Duration // If it is set, it replaces the crowd's.
	retries  int           // A request that gets no 200 is sent again up to this many times. All attempts are one call.
	clients  int           // number of further clients that each wait for an answer before they send again
}

// retryDelay is how long a client waits before it retries.
const retryDelay = 100 * time.Millisecond

// entrance is where a gateway takes requests.
type entrance struct {
	addr string
	in   *harness.Space // nil: this process's network
}

// event is something that happens at a time after the beginning of a load.
type event struct {
	at time.Duration
	do func()
}

// call is one request: due, sent and answered. The status of one without an answer is 0, and reason says why: "left" or a fault.
type call struct {
	harness.Shot
	who    int
	due    time.Time
	reason string // Weir-Reason
	after  bool   // has Retry-After
}

// constantly is a rate that does not change.
func constantly(rate float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return rate }
}

// stepAt is a rate that changes once.
func stepAt(change time.Duration, before, after float64) func(time.Duration) float64 {
	return func(at time.Duration) float64 {
		if at < change {
			return before
		}
		return after
	}
}

// run sends for long and returns when every answer is there or waited for in vain. Gaps of a stream are the same in every run.
func (c *crowd) run(long time.Duration) {
	next, gaps, requests := make([]time.Duration, len(c.asks)), make([]*rand.Rand, len(c.asks)), make([][]byte, len(c.asks))
	for i, a := range c.asks {
		gaps[i] = rand.New(rand.NewPCG(1, uint64(i)))
		next[i] = gap(gaps[i], a.rate(0))
		head := append([]string{"GET " + cmp.Or(a.path, "/") + " HTTP/1.1", "Host: a.test"}, a.fields...)
		requests[i] = []byte(strings.Join(head, "\r\n") + "\r\n\r\n")
	}
	choices := rand.New(rand.NewPCG(2, 0))
	counts := make([]int, len(c.asks))
	c.idle = map[entrance][]*harness.Shooter{}
	c.begin = time.Now()
	for _, e := range c.events {
		c.wg.Go(func() { time.Sleep(e.at); e.do() })
	}
	for i, a := range c.asks {
		for range a.clients {
			c.wg.Go(func() { c.sendInTurn(i, requests[i], long) })
		}
	}
	for {
		i := 0
		for j := range next {
			if next[j] < next[i] {
				i = j
			}
		}
		at := next[i]
		if at >= long {
			break
		}
		rate := c.asks[i].rate(at)
		next[i] += gap(gaps[i], rate)
		if rate <= 0 {
			continue
		}
		due := c.begin.Add(at)
		if d := time.Until(due); d > 0 {
			time.Sleep(d)
		}
		to := entrance{addr: c.addr}
		if all := c.asks[i].to; len(all) > 0 {
			to = all[choices.IntN(len(all))]
		}
		c.send(call{who: i, due: due}, to, requests[i])
		counts[i]++
		if counts[i] == c.asks[i].count {
			next[i] = long
		}
	}
	c.wg.Wait()
	for _, idle := range c.idle {
		for _, s := range idle {
			s.C.Close()
		}
	}
	slices.SortFunc(c.calls, func(a, b call) int { return a.Sent.Compare(b.Sent) })
}

// gap is a random time to the next request; without a rate a time to look again.
func gap(r *rand.Rand, rate float64) time.Duration {
	if rate <= 0 {
		return 5 * time.Millisecond
	}
	return time.Duration(r.ExpFloat64() / rate * float64(time.Second))
}

// send has a call sent by a goroutine of its own on a connection that was used last, or a new one.
func (c *crowd) send(x call, to entrance, request []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var s *harness.Shooter
	switch n := len(c.idle[to]); {
	case n > 0:
		s = c.idle[to][n-1]
		c.idle[to] = c.idle[to][:n-1]
	case c.open < crowdConns:
		c.open++
		s = &harness.Shooter{Addr: to.addr, In: to.in}
	default:
		c.unsent++
		return
	}
	c.wg.Go(func() {
		a := c.asks[x.who]
		ok := x.askWithRetries(s, request, cmp.Or(a.patience, c.patience), a.retries)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.calls = append(c.calls, x)
		if ok {
			c.idle[to] = append(c.idle[to], s)
			return
		}
		c.open--
		if s.C != nil {
			s.C.Close()
		}
	})
}

// sendInTurn is one client that sends a request whenever it has an answer. After a failure, it waits for retryDelay.
func (c *crowd) sendInTurn(who int, request []byte, long time.Duration) {
	s := &harness.Shooter{Addr: c.addr}
	for due := c.begin; due.Sub(c.begin) < long; {
		time.Sleep(time.Until(due))
		x := call{who: who, due: due}
		if !x.ask(s, request, c.patience) && s.C != nil {
			s.C.Close()
			s.C = nil
		}
		c.mu.Lock()
		c.calls = append(c.calls, x)
		c.mu.Unlock()
		due = x.Received
		if x.Status != 200 {
			due = due.Add(retryDelay)
		}
	}
	if s.C != nil {
		s.C.Close()
	}
}

// askWithRetries repeats ask until the answer is 200 or no retries are left. x keeps the time of the first attempt, and
// the outcome of the last.
func (x *call) askWithRetries(s *harness.Shooter, request []byte, patience time.Duration, retries int) bool {
	reusable := x.ask(s, request, patience)
	first := x.Sent
	for ; retries > 0 && x.Status != 200; retries-- {
		if !reusable && s.C != nil {
			s.C.Close()
			s.C = nil
		}
		time.Sleep(retryDelay)
		*x = call{who: x.who, due: x.due}
		reusable = x.ask(s, request, patience)
	}
	x.Sent = first
	return reusable
}

// ask sends the request on s, reads the answer, and reports whether s can be used again.
func (x *call) ask(s *harness.Shooter, request []byte, patience time.Duration) bool {
	x.Sent = time.Now()
	var err error
	if s.C == nil {
		err = s.Connect()
	}
	if err == nil {
		s.C.SetDeadline(x.Sent.Add(patience))
		_, err = s.C.Write(request)
	}
	var r *harness.Response
	if err == nil {
		r = harness.ReadResponse(s.Br, false)
		err = r.Err
	}
	x.Received = time.Now()
	if err != nil {
		x.reason = "left"
		if !harness.IsTimeout(err) {
			x.reason = "fault: " + err.Error()
		}
		return false
	}
	x.Status, x.reason, x.after = r.Status, r.Reason(), r.Get("Retry-After") != ""
	return !r.Closed && !strings.EqualFold(r.Get("Connection"), "close")
}

// fate is what became of calls.
type fate struct {
	sent, ok      int
	kinds         map[string]int // "200", "503 queue_full", "left", …
	bare          int            // refusals without Retry-After
	p50, p95, p99 time.Duration  // of those served
}

// sent sums up the calls of some (none given: of all) that were sent from a to b after the beginning.
func (c *crowd) sent(a, b time.Duration, who ...string) fate {
	o := fate{kinds: map[string]int{}}
	var times []time.Duration
	for _, x := range c.calls {
		if at := x.Sent.Sub(c.begin); at < a || at >= b || len(who) > 0 && !slices.Contains(who, c.asks[x.who].who) {
			continue
		}
		o.sent++
		kind := x.reason
		if x.Status != 0 {
			kind = strings.TrimSpace(fmt.Sprint(x.Status, " ", x.reason))
		}
		o.kinds[kind]++
		if (x.Status == 429 || x.Status == 503) && !x.after {
			o.bare++
		}
		if x.Status == 200 {
			o.ok++
			times = append(times, x.Received.Sub(x.Sent))
		}
	}
	slices.Sort(times)
	o.p50 = quantile(times, 0.5)
	o.p95 = quantile(times, 0.95)
	o.p99 = quantile(times, 0.99)
	return o
}

// goodput is how many 200s a second came from a to b after the beginning, to some or to all.
func (c *crowd) goodput(a, b time.Duration, who ...string) float64 {
	n := 0
	for _, x := range c.calls {
		if at := x.Received.Sub(c.begin); x.Status == 200 && at >= a && at < b && (len(who) == 0 || slices.Contains(who, c.asks[x.who].who)) {
			n++
		}
	}
	return float64(n) / (b - a).Seconds()
}

// served is the share of what was sent that was answered 200.
func (o fate) served() float64 { return float64(o.ok) / float64(max(1, o.sent)) }

// seen lists what came instead of a 200, most often first.
func (o fate) seen() string {
	kinds := slices.SortedFunc(maps.Keys(o.kinds), func(a, b string) int { return o.kinds[b] - o.kinds[a] })
	var parts []string
	for _, k := range kinds {
		if k != "200" {
			parts = append(parts, fmt.Sprintf("%d × %s", o.kinds[k], k))
		}
	}
	return strings.Join(append(parts, "")[:max(1, len(parts))], ", ")
}

// odd counts the answers that are neither 200 nor a refusal for want of room.
func (o fate) odd() (n int) {
	for k, v := range o.kinds {
		if !slices.Contains([]string{"200", "503 shed", "503 queue_full", "503 queue_timeout"}, k) {
			n += v
		}
	}
	return n
}

func quantile(sorted []time.Duration, q float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(q*float64(len(sorted)-1))]
}

// lag is by how much calls were sent late: all but one in a hundred by less than the first, none by more than the second.
func (c *crowd) lag() (usual, worst time.Duration) {
	var all []time.Duration
	for _, x := range c.calls {
		all = append(all, x.Sent.Sub(x.due))
	}
	slices.Sort(all)
	return quantile(all, 0.99), quantile(all, 1)
}

// trial is one run of a scenario: its rows, and what does not hold.
type trial struct {
	t        *testing.T
	rows     []func()
	problems []string
	busy     string // why the machine was too busy to measure
}

// row is what is recorded if the trial counts.
func (r *trial) row(table, columns string, cells ...any) {
	r.rows = append(r.rows, func() { r.t.Helper(); harness.Record(r.t, table, columns, cells...) })
}

// expect notes a problem unless ok.
func (r *trial) expect(ok bool, format string, args ...any) {
	if !ok {
		r.problems = append(r.problems, fmt.Sprintf(format, args...))
	}
}

// load runs a crowd, and notes if it could not send what was due when it was due.
func (r *trial) load(c *crowd, long time.Duration) {
	c.run(long)
	r.checkLag(c)
}

// checkLag notes if a crowd that has run was late.
func (r *trial) checkLag(c *crowd) {
	usual, worst := c.lag()
	r.t.Logf("%d calls; the load was late by %v at most, by less than %v in 99 of 100", len(c.calls), worst.Round(time.Millisecond), usual.Round(10*time.Microsecond))
	if usual > 50*time.Millisecond || worst > 500*time.Millisecond {
		r.busy = fmt.Sprintf("the machine is too busy: the load was late by %v, and by %v once", usual.Round(time.Millisecond), worst.Round(time.Millisecond))
	}
	r.expect(c.unsent == 0, "%d calls were not sent: %d connections were in use", c.unsent, crowdConns)
}

// steadily runs a scenario, and once more if it fails while the machine was too busy to send the load on time. If the load was late both
// times, nothing was measured, and the test is skipped; a full run fails then.
func steadily(t *testing.T, scenario func(r *trial)) {
	t.Helper()
	if harness.Raced {
		t.Skip("the race detector takes the time that is measured here")
	}
	r := &trial{t: t}
	scenario(r)
	if len(r.problems) > 0 && r.busy != "" {
		need.Repeat(t, r.busy+": "+strings.Join(r.problems, "; "))
		r = &trial{t: t}
		scenario(r)
		if len(r.problems) > 0 && r.busy != "" && !overloadInFull {
			t.Skipf("%s (%s)", r.busy, strings.Join(r.problems, "; "))
		}
	}
	for _, row := range r.rows {
		row()
	}
	for _, p := range r.problems {
		harness.Record(t, "Failed assertions", "test | failure", t.Name(), strings.ReplaceAll(p, "|", "/"))
		t.Error(p, r.busy)
	}
}

// overloadInFull says that scenarios run at full length and are held to the full bounds, as `make bench-overload` has them do.
var overloadInFull = os.Getenv("WEIR_OVERLOAD_FULL") == "1"

// either is what a scenario goes by in a short run, and in a full one.
func either[T any](short, full T) T {
	if overloadInFull {
		return full
	}
	return short
}

// whole is a time in milliseconds; 0, of nothing, is a dash.
func whole(d time.Duration) string {
	if d == 0 {
		return "–"
	}
	return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
}

func share(v float64) string { return fmt.Sprintf("%.1f %%", 100*v) }
