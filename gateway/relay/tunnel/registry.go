// Package tunnel runs long-lived exchanges: upgraded connections such as WebSockets, event streams and gRPC streams.
//
// It counts their bytes and messages, and ends them politely on a timeout, a reload or a shutdown. A WebSocket gets a Close frame
// between two frames, never inside one. Endings are spread over time so that clients don't all reconnect at once.
// An idle cleartext tunnel holds two goroutines and no buffer.
package tunnel

import (
	"math/rand/v2"
	"sync"
	"time"

	"weir/gateway/pool"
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
	Removed   // a reload has removed its server
	Drained   // the operator has closed its server's streams
	Revoked   // see Permit
	Blocked   // likewise
	Limited   // see Limits
	Malformed // likewise
	NoMemory  // likewise
)

// endings holds the word for the access log, and the reason in a Close frame.
var endings = [...]struct{ word, reason string }{
	Idle:      {"idle", "idle for too long"},
	Lifetime:  {"lifetime", "maximum lifetime reached"},
	Shutdown:  {"shutdown", "going away"},
	Reload:    {"reload", "configuration changed"},
	Removed:   {"removed", "configuration changed"},
	Drained:   {"drained", "the server is being drained"},
	Revoked:   {"revoked", "the caller no longer has access to this route"},
	Blocked:   {"blocked", "blocked by the operator"},
	Limited:   {"limited", "message limit exceeded"},
	Malformed: {"malformed", "invalid WebSocket frame"},
	NoMemory:  {"no_memory", "the gateway is short of memory"},
}

// String returns the word for the access log. It is empty for NotEnded.
func (e Ending) String() string { return endings[e].word }

// Reason returns the text that the client gets.
func (e Ending) Reason() string { return endings[e].reason }

// IsRoutine reports whether the gateway has ended a healthy stream on purpose, and expects its client to reconnect.
func (e Ending) IsRoutine() bool {
	if e == NotEnded {
		return false
	}
	return e == Lifetime || e == Shutdown || e == Reload || e == Removed || e == Drained
}

// Place is where a stream came in, and where it leads.
type Place struct {
	Listener, Route string
	Server          pool.Server
}

func everywhere(Place) bool { return true }

// Registry tracks open tunnels and event streams. It is safe for concurrent use once OnPanic is set.
type Registry struct {
	// OnPanic is called from the deferred function that recovered a panic in a tunnel. The tunnel is then cut.
	OnPanic func(where string, value any)

	mu       sync.Mutex
	open     [3]map[member]Place // by kind
	draining bool
	lateEnd  [3]mono.Time // by kind: the end of those that start during a drain

	lastCall   notice // for the gRPC streams that start during a drain
	marksQuiet bool   // see MarkQuietCalls

	servers     *pool.Servers // nil before FollowServers
	callTimeout time.Duration // see FollowServers
	dismissed   map[member]dismissal

	permits [lane.Max]permitSet
}

// The kinds of members.
const (
	tunnels = iota
	calls
	feeds
)

type member interface {
	// leaveBy makes it end at that time, unless it ends earlier.
	leaveBy(at mono.Time, why Ending)
}

// farewellRate is how many clients per second are told to leave. They reconnect at once, here or elsewhere.
const farewellRate = 500

// longestFarewell bounds the time that the windows divide. shutdown_timeout may be minutes long, for the sake of other responses.
const longestFarewell = 30 * time.Second

// windows says in which part of the available time each kind ends. Event streams go later: their clients lose nothing by staying,
// and some finish by themselves meanwhile.
var windows = [...]struct{ from, to float64 }{tunnels: {0, 0.6}, calls: {0, 0.6}, feeds: {0.75, 0.9}}

func portion(d time.Duration, share float64) time.Duration { return time.Duration(float64(d) * share) }

// Farewell ends everything at the places that are gone, at random moments within the given time. A busy gRPC stream gets all
// of that time. It does not wait.
func (r *Registry) Farewell(gone func(Place) bool, within time.Duration, why Ending) {
	for kind := range windows {
		r.farewell(kind, gone, within, why)
	}
}

func (r *Registry) farewell(kind int, gone func(Place) bool, within time.Duration, why Ending) {
	leaving, w := r.membersAt(kind, gone), windows[kind]
	span := min(within, longestFarewell)
	begin := mono.Now().Add(portion(span, w.from))
	spread := max(1, min(time.Duration(len(leaving))*time.Second/farewellRate, portion(span, w.to-w.from)))
	for _, m := range leaving {
		at := begin.Add(rand.N(spread))
		if c, isCall := m.(*Call); isCall {
			c.give(notice{why: why, ifQuietAt: at, latest: at.Add(within)})
		} else {
			m.leaveBy(at, why)
		}
	}
}

// membersAt returns the open members of a kind whose places match. matches must not block.
func (r *Registry) membersAt(kind int, matches func(Place) bool) (found []member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for m, p := range r.open[kind] {
		if matches(p) {
			found = append(found, m)
		}
	}
	return found
}

// Drain is Farewell for a shutdown. Tunnels that start later end at once, and such event streams end last.
// DrainCalls does the same for gRPC streams.
func (r *Registry) Drain(within time.Duration) {
	now := mono.Now()
	r.mu.Lock()
	r.draining, r.lateEnd[tunnels], r.lateEnd[feeds] = true, now, now.Add(portion(within, windows[feeds].to))
	r.mu.Unlock()
	r.farewell(tunnels, everywhere, within, Shutdown)
	r.farewell(feeds, everywhere, within, Shutdown)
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
	p.Server = r.followServerLocked(m, p.Server)
	r.open[kind][m] = p
	draining, end := r.draining, r.lateEnd[kind]
	lastCall, marksQuiet := r.lastCall, r.marksQuiet
	r.mu.Unlock()
	switch c, isCall := m.(*Call); {
	case isCall && lastCall.why != NotEnded:
		c.give(lastCall)
	case isCall && marksQuiet:
		c.markOnceQuiet()
	case !isCall && draining:
		m.leaveBy(end, Shutdown)
	}
}

func (r *Registry) remove(kind int, m member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open[kind], m)
	r.cancelDismissalLocked(m)
}

// shield, when deferred, recovers a panic, reports it and calls then.
func (r *Registry) shield(then func()) {
	if p := recover(); p != nil {
		r.OnPanic("tunnel", p)
		then()
	}
}
