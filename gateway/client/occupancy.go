package client

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/printable"
)

// This file finds the connections that stay at limits.streams. Their clients hold further requests back, so no log or metric
// shows that those wait.

const (
	fullTooLong = 10 * time.Second       // time at the limit that is no longer a burst
	refillGap   = 250 * time.Millisecond // time in which a client with waiting requests replaces one that has ended
)

// occupancy follows the open streams of one connection. It reads the clock only at the limit, and is safe for concurrent use.
type occupancy struct {
	mu       sync.Mutex
	open     int
	since    mono.Time // start of the latest stay at the limit
	refillBy mono.Time // time at which that stay is over, unless the connection is full again
}

func (o *occupancy) enter(limit int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open++
	if o.open != limit {
		return
	}
	if now := mono.Now(); now >= o.refillBy {
		o.since = now
	}
}

func (o *occupancy) leave(limit int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open == limit {
		o.refillBy = mono.Now().Add(refillGap)
	}
	o.open--
}

// fullFor returns how long the connection has been at its limit, or 0.
func (o *occupancy) fullFor(limit int, now mono.Time) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open < limit && now >= o.refillBy {
		return 0
	}
	return now.Sub(o.since)
}

// FullConns describes the connections of one listener that stay at limits.streams.
type FullConns struct {
	Listener string
	Count    int
	Longest  time.Duration // longest time at the limit

	example *session // connection with the longest time
}

// Summary says what happens, and what to do.
func (f FullConns) Summary() string {
	return fmt.Sprintf("listener %s has %s at limits.streams, so further requests wait in the client; the one from %s has had %s open for over %v: "+
		"raise limits.streams, which applies to new connections, or have the client open more connections",
		f.Listener, printable.Count(f.Count, "connection"), f.example.nc.Remote.Addr(),
		printable.Count(f.example.listener.Limits.Streams, "stream"), fullTooLong)
}

// FullConns returns the listeners that have connections which stay at limits.streams, by name.
func (s *Server) FullConns() (all []FullConns) {
	now := mono.Now()
	byListener := map[string]FullConns{}
	for _, sess := range s.table.sessions() {
		lasted := sess.streams.fullFor(sess.listener.Limits.Streams, now)
		if lasted < fullTooLong {
			continue
		}
		name := sess.listener.CurrentName()
		full := byListener[name]
		full.Listener = name
		full.Count++
		if lasted > full.Longest {
			full.Longest = lasted
			full.example = sess
		}
		byListener[name] = full
	}
	for _, name := range slices.Sorted(maps.Keys(byListener)) {
		all = append(all, byListener[name])
	}
	return all
}
