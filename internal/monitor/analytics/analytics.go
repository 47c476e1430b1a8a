// Package analytics turns the usage counts into series, and says what is unusual in them. It is never on the request path.
// The algorithms are in packages baseline, anomaly and forecast.
//
// After each interval, every gateway sums the shares of all gateways and learns from that sum. Equal sums give equal states,
// so there is no leader. Gateways then compare digests, and one that is new or has missed something copies the best state.
package analytics

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/control"
	"weir/internal/usage"
)

const (
	closeAfter     = 5 * time.Second  // an interval's end, for the last flush and for clocks that differ
	reconcileAfter = 15 * time.Second // closing it, when all gateways have done so
)

// Options configures an Engine.
type Options struct {
	Node     string
	Dir      string        // empty keeps nothing on disk
	Interval time.Duration // whole minutes that divide an hour
	Settings func() *Settings
	Control  func() *control.State
	Peers    Peers
	Log      *slog.Logger

	Replay time.Time // if not zero, the clock starts here and only Step moves it
	Flush  func()    // hands all usage so far to Count; only a replay needs it
}

// Settings is what a reload may change. It is immutable.
type Settings struct {
	Enabled           bool
	Tenants, Subjects int // the most tenants that are watched, and the most other subjects
	MinCount          int
	MinFactor         float64
	Zone              *time.Location
	By                []string          // the dimensions of a tenant
	Routes            map[string]string // each route's pool, or ""
	Policies, Pools   map[string]bool

	// Shown returns a tenant's name without the secrets in it, and leaves such a name as it is. It may be nil.
	Shown func(tenant string) string
}

func (set *Settings) shown(tenant string) string {
	if set.Shown == nil {
		return tenant
	}
	return set.Shown(tenant)
}

// Interval is what the whole fleet counted.
type Interval struct {
	Start, End time.Time
	Rows       []usage.Row // sorted
	Complete   bool        // false: a gateway restarted, paused or was unreachable, so the rows may be too low

	unreached bool // a gateway has not answered, perhaps for longer than it is awaited
}

func (in *Interval) hour() int64 { return in.Start.Unix() / 3600 }

// Engine is a gateway's analytics. It is safe for concurrent use.
type Engine struct {
	o       Options
	parts   map[string]kept
	counter counter
	clock   atomic.Int64 // of a replay, in Unix seconds
	decoded atomic.Pointer[notes]
	loaded  chan struct{}
	unsaved chan struct{} // holds a request of SaveSoon

	// The locks are taken in this order.
	closing sync.Mutex // held while waiting for other gateways
	saving  sync.Mutex // held while waiting for the disk
	mu      sync.RWMutex
	state   *state
}

// New returns an engine that touches neither disk nor network before Run.
func New(o Options) *Engine {
	o.Replay = o.Replay.Truncate(o.Interval)
	e := &Engine{o: o, parts: map[string]kept{}, state: newState(o.Interval), loaded: make(chan struct{}), unsaved: make(chan struct{}, 1)}
	e.counter.tallies = map[int64]*usage.Adder{}
	e.advance(o.Replay.Unix())
	e.serve()
	return e
}

// Enabled reports whether analytics is on.
func (e *Engine) Enabled() bool { return e.o.Settings().Enabled }

func (e *Engine) version() version {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.state.Version
}

// Run loads the state and closes intervals until ctx ends. It returns late if the disk hangs.
func (e *Engine) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() {
		for ok := true; ok; ok = backoff.Sleep(ctx, maxPause/5) {
			if e.Enabled() {
				e.counter.alive(time.Now())
			}
		}
	})
	e.closing.Lock()
	if e.load(); e.Enabled() {
		e.reconcile(ctx)
	}
	e.closing.Unlock()
	if e.replaying() {
		return
	}
	tasks.Go(func() { e.saveOnRequest(ctx) })
	for backoff.Sleep(ctx, reconcileAfter) {
		if e.Enabled() {
			e.reconcile(ctx)
		}
		end := time.Now().UTC().Truncate(e.o.Interval).Add(e.o.Interval)
		if !backoff.Sleep(ctx, time.Until(end)+closeAfter) || !e.Enabled() || e.version().End == end.Unix() || time.Since(end).Abs() > e.o.Interval/2 {
			continue
		}
		if news := e.close(ctx, end.Add(-e.o.Interval)); news || end.Minute() == 0 {
			e.SaveSoon()
		}
	}
}

// close learns from the interval that began at start, and reports whether an anomaly began or ended.
func (e *Engine) close(ctx context.Context, start time.Time) (news bool) {
	in, set, notes := e.gather(ctx, start), e.o.Settings(), e.notes()
	e.mu.Lock()
	defer e.mu.Unlock()
	before := e.state.open()
	e.state.learn(in, set, notes.marks)
	e.counter.favour(e.state)
	return !slices.Equal(before, e.state.open())
}
