// Package tunnel runs long-lived exchanges: upgraded connections such as WebSockets, and event streams.
//
// It counts their bytes and messages, and ends them politely on a timeout, a reload or a shutdown. A WebSocket gets a Close frame
// between two frames, never inside one. Endings are spread over time so that clients don't all reconnect at once.
// An idle cleartext tunnel holds two goroutines and no buffer.
package tunnel

import (
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"weir/internal/base/lane"
	"weir/internal/base/mono"
)

// Ending says why the gateway ended a tunnel or an event stream.
type Ending uint8

// The endings. NotEnded means that the client or the endpoint ended it.
const (
	NotEnded Ending = iota
	Idle
	Lifetime
	Shutdown
	Reload
	Revoked // see Permit
	Blocked // likewise
)

// endings holds the word for the access log, and the reason in a Close frame.
var endings = [...]struct{ word, reason string }{
	Idle:     {"idle", "idle for too long"},
	Lifetime: {"lifetime", "maximum lifetime reached"},
	Shutdown: {"shutdown", "going away"},
	Reload:   {"reload", "configuration changed"},
	Revoked:  {"revoked", "the caller no longer has access to this route"},
	Blocked:  {"blocked", "blocked by the operator"},
}

// String returns the word for the access log. It is empty for NotEnded.
func (e Ending) String() string { return endings[e].word }

// Place is where a tunnel or an event stream came in.
type Place struct{ Listener, Route string }

// Registry tracks open tunnels and event streams. It is safe for concurrent use once OnPanic is set.
type Registry struct {
	// OnPanic is called from the deferred function that recovered a panic in a tunnel. The tunnel is then cut.
	OnPanic func(where string, value any)

	mu       sync.Mutex
	open     [2]map[member]Place // by kind
	draining bool
	lateEnd  [2]mono.Time // by kind: the end of those that start during a drain

	permits [lane.Max]permitSet
}

// The kinds of members.
const (
	tunnels = iota
	feeds
)

type member interface {
	// leaveBy makes it end at that time, unless it ends earlier.
	leaveBy(at mono.Time, why Ending)
}

// farewellRate is how many clients per second are told to leave. They reconnect at once, here or elsewhere.
const farewellRate = 500

// windows says in which part of the available time each kind ends. Event streams go later: their clients lose nothing by staying,
// and some finish by themselves meanwhile.
var windows = [...]struct{ from, to float64 }{tunnels: {0, 0.6}, feeds: {0.75, 0.9}}

func portion(d time.Duration, share float64) time.Duration { return time.Duration(float64(d) * share) }

// Farewell ends everything at the places that are gone, at random moments within the given time. It does not wait.
func (r *Registry) Farewell(gone func(Place) bool, within time.Duration, why Ending) {
	for kind, w := range windows {
		r.mu.Lock()
		leaving := maps.Clone(r.open[kind])
		r.mu.Unlock()
		maps.DeleteFunc(leaving, func(_ member, p Place) bool { return !gone(p) })
		begin := mono.Now().Add(portion(within, w.from))
		spread := max(1, min(time.Duration(len(leaving))*time.Second/farewellRate, portion(within, w.to-w.from)))
		for m := range leaving {
			m.leaveBy(begin.Add(rand.N(spread)), why)
		}
	}
}

// Drain is Farewell for a shutdown. Tunnels that start later end at once, and such event streams end last.
func (r *Registry) Drain(within time.Duration) {
	now := mono.Now()
	r.mu.Lock()
	r.draining, r.lateEnd[tunnels], r.lateEnd[feeds] = true, now, now.Add(portion(within, windows[feeds].to))
	r.mu.Unlock()
	r.Farewell(func(Place) bool { return true }, within, Shutdown)
}

// Counts returns how many tunnels and event streams are open.
func (r *Registry) Counts() (openTunnels, openFeeds int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.open[tunnels]), len(r.open[feeds])
}

func (r *Registry) add(kind int, m member, p Place) {
	r.mu.Lock()
	if r.open[kind] == nil {
		r.open[kind] = map[member]Place{}
	}
	r.open[kind][m] = p
	draining, end := r.draining, r.lateEnd[kind]
	r.mu.Unlock()
	if draining {
		m.leaveBy(end, Shutdown)
	}
}

func (r *Registry) remove(kind int, m member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open[kind], m)
}

// shield, when deferred, recovers a panic, reports it and calls then.
func (r *Registry) shield(then func()) {
	if p := recover(); p != nil {
		r.OnPanic("tunnel", p)
		then()
	}
}
