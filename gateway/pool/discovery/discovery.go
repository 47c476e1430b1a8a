// Package discovery finds a pool's endpoints in Kubernetes EndpointSlices or in DNS SRV records, and follows their changes.
// It also resolves host names, and [Hosts] finds out which of their address families work.
//
// An answer always counts, even one without endpoints: their old addresses may belong to another application by now.
// A source that can't be asked leaves the last list in place, and the [State] says why.
package discovery

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// maxEndpoints bounds the list of one source.
	maxEndpoints = 10000

	// The bounds of the pause after a failure.
	minRetry = 500 * time.Millisecond
	maxRetry = 5 * time.Second

	outageMessage = "discovery failed, keeping the last known endpoints"
)

// Endpoint is a server that a source has found.
type Endpoint struct {
	Address  netip.AddrPort
	Host     string // the DNS name that its certificate should have
	Zone     string
	Weight   int // 1 to 1000
	Priority int // the lowest is preferred
}

// State is what is known about a source's endpoints.
type State struct {
	Endpoints []Endpoint // sorted by address, which is unique; must not be changed
	Problem   string     // why the list is stale or empty, and what to do; "" if it is neither
	Stale     bool       // the source can't be asked, so Endpoints may be outdated
}

// Source is where endpoints come from. [Kubernetes] and [SRV] make one.
type Source interface {
	// String says what is looked up. Sources with the same text should find the same endpoints.
	String() string
	// follow reports to w until ctx ends.
	follow(ctx context.Context, w *Watcher)
}

// Watcher follows a source. It is safe for concurrent use.
type Watcher struct {
	source  Source
	log     *slog.Logger
	changed func()

	life     context.Context
	end      func()
	starting sync.Once
	running  sync.WaitGroup
	answered chan struct{} // closed when the first look-up has ended

	logged State // Only the source's goroutine uses logged, the state that was logged last.

	mu    sync.Mutex
	state State
}

// NewWatcher returns a watcher that does nothing until Start. It calls changed, on its own goroutine, after each change of its list.
func NewWatcher(source Source, log *slog.Logger, changed func()) *Watcher {
	w := &Watcher{source: source, log: log.With("source", source.String()), changed: changed, answered: make(chan struct{})}
	w.life, w.end = context.WithCancel(context.Background())
	w.state = State{Problem: "the first lookup has not finished", Stale: true}
	return w
}

// Inherit takes over the list of previous, if that looks up the same thing. So a wrong new credential counts as an outage.
// Call it before Start.
func (w *Watcher) Inherit(previous *Watcher) {
	if previous != nil && previous.String() == w.String() {
		w.state.Endpoints = previous.State().Endpoints
	}
}

// String says what is looked up.
func (w *Watcher) String() string { return w.source.String() }

// Start begins to follow the source. Further calls do nothing.
func (w *Watcher) Start() {
	w.starting.Do(func() {
		w.running.Go(func() { w.source.follow(w.life, w) })
	})
}

// Await returns when the first look-up has ended with any result, or when ctx ends.
func (w *Watcher) Await(ctx context.Context) {
	select {
	case <-w.answered:
	case <-ctx.Done():
	}
}

// Stop ends the watcher for good, and waits for that.
func (w *Watcher) Stop() {
	w.end()
	w.running.Wait()
}

// State returns the latest state.
func (w *Watcher) State() State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// answer is what a source has found.
type answer struct {
	endpoints []Endpoint
	whyEmpty  string // used if there are no endpoints
	doubt     error  // why the list may be or become outdated
	isLogged  bool   // The source has logged the doubt, once for all watchers that it concerns.
}

// found records an answer. Of endpoints with one address, that with the lowest priority counts.
func (w *Watcher) found(a answer) {
	list := slices.Clone(a.endpoints)
	slices.SortFunc(list, func(x, y Endpoint) int {
		return cmp.Or(x.Address.Compare(y.Address), x.Priority-y.Priority, cmp.Compare(x.Host, y.Host), cmp.Compare(x.Zone, y.Zone))
	})
	list = slices.CompactFunc(list, func(x, y Endpoint) bool { return x.Address == y.Address })
	if len(list) > maxEndpoints {
		w.failed(fmt.Errorf("found %d endpoints, but a pool can have at most %d: split the service", len(list), maxEndpoints))
		return
	}
	next := State{Endpoints: list}
	switch {
	case a.doubt != nil:
		next.Problem = a.doubt.Error()
		next.Stale = true
	case len(list) == 0:
		next = State{Problem: a.whyEmpty}
	}
	w.publish(next, a.isLogged)
}

// failed records that the source could not be asked.
func (w *Watcher) failed(err error) {
	w.publish(State{Endpoints: w.State().Endpoints, Problem: err.Error(), Stale: true}, false)
}

// publish replaces the state. Only the source's goroutine calls it.
func (w *Watcher) publish(next State, isLogged bool) {
	if w.life.Err() != nil { // stopping makes look-ups fail
		return
	}
	w.mu.Lock()
	previous := w.state
	w.state = next
	w.mu.Unlock()

	select {
	case <-w.answered:
	default:
		close(w.answered)
	}
	if !isLogged {
		w.logChange(next)
	}
	if !slices.Equal(previous.Endpoints, next.Endpoints) {
		w.changed()
	}
}

func (w *Watcher) logChange(next State) {
	previous := w.logged
	w.logged = next
	switch {
	case next.Stale && !previous.Stale:
		w.log.Warn(outageMessage, "endpoints", len(next.Endpoints), "error", next.Problem)
	case next.Stale:
	case next.Problem != "" && next.Problem != previous.Problem:
		w.log.Warn("discovery found no endpoints", "why", next.Problem)
	case previous.Stale || !slices.Equal(previous.Endpoints, next.Endpoints):
		w.log.Info("endpoints discovered", "endpoints", len(next.Endpoints))
	}
}
