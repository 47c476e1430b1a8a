package robustness

import (
	"fmt"
	"sync"
	"time"
)

// span is a stretch of time since the run began.
type span struct{ from, to time.Duration }

const forever = 1000 * time.Hour

func (s span) overlaps(o span) bool { return s.from <= o.to && o.from <= s.to }
func (s span) String() string {
	return fmt.Sprintf("%07.3f–%07.3fs", s.from.Seconds(), s.to.Seconds())
}

// counter names one count. A reset begins a new epoch; no request of the tenant is in flight then.
type counter struct {
	policy, tenant string
	epoch          int
}

type outcome string

const (
	granted outcome = "granted"
	refused outcome = "refused"
	retry   outcome = "told to retry" // 429 with Retry-After: 1
	unknown outcome = "no answer"     // it may have been charged
	looked  outcome = "looked"        // a question to the admin API
	unheard outcome = "unknown key"   // a question, to which the gateway said that the key has spent nothing
)

// call is a request or a question, as its client saw it.
type call struct {
	span
	counter
	gateway    string
	cost, used int64 // charged up front, and after settling
	outcome    outcome
	remaining  int64  // as the gateway said; -1 if it didn't
	detail     string // the route that was asked, or the error
	held       span   // while the upstream worked on it
}

func (c call) String() string {
	return fmt.Sprintf("%v %s/%s at %s, cost %d, used %d: %s, remaining %d %s",
		c.span, c.policy, c.tenant, c.gateway, c.cost, c.used, c.outcome, c.remaining, c.detail)
}

type eventKind string

const (
	began    eventKind = "operation"
	stopped  eventKind = "stopped" // from SIGTERM to the exit
	killed   eventKind = "killed"
	stalled  eventKind = "stalled"  // news of a gateway is late, and limits still hold
	apart    eventKind = "apart"    // the gateways count separately
	mayApply eventKind = "plan"     // some gateway may have the plan
	mistaken eventKind = "mistake"  // a mistaken edit is active
	hung     eventKind = "hung"     // a part of the application hangs
	noted    eventKind = "step"     // for the reader only
	mayLack  eventKind = "may lack" // invoices may have gaps in a gateway's usage
)

// event is something that the run did.
type event struct {
	span
	kind    eventKind
	gateway string
	policy  string // of apart; empty means all
	prefix  string // of mistaken: start of the paths that it breaks
	plan    plan
	text    string
	gaps    []string // of mayLack: their kinds
}

// history is the record of a run. Invariants read it once the load has stopped.
type history struct {
	start     time.Time
	events    []*event // only the test's goroutine writes them
	bills     []bill   // likewise
	ended     endedKeys
	isCrowded bool   // whether the fleet has quietKeys
	stalls    []span // of the machine; only watchForStalls writes them

	mu     sync.Mutex
	calls  map[counter][]call
	visits []visit // to the overloaded server
	alarms []alarm
	stays  []span // of requests at that server
}

func newHistory() *history { return &history{start: time.Now(), calls: map[counter][]call{}} }

func (h *history) now() time.Duration { return time.Since(h.start) }

func (h *history) add(c call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls[c.counter] = append(h.calls[c.counter], c)
}

// begin records an event that lasts until end is called.
func (h *history) begin(e event) (end func()) {
	e.span = span{h.now(), forever}
	h.events = append(h.events, &e)
	return func() { e.to = h.now() }
}

func (h *history) note(format string, args ...any) {
	h.begin(event{kind: noted, text: fmt.Sprintf(format, args...)})()
}

// during returns the events of a kind that overlap s.
func (h *history) during(kind eventKind, s span) (events []*event) {
	for _, e := range h.events {
		if e.kind == kind && e.overlaps(s) {
			events = append(events, e)
		}
	}
	return events
}
