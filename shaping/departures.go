package shaping

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file decides when clients are giving up, and which. A queue applies it to its own clients, and the edge to those of
// the requests that services make calls for.

const (
	departureWindow = 10 * time.Second // time over which departures are compared with the requests that stay
	occasion        = 2 * pollEvery    // departures within this time are one occasion, as when a browser tab closes
	minOccasions    = 4                // fewer in a window are stray
	stayersPerOne   = 5                // departures are also stray beside more than this many other requests each

	// impatienceLasts is how long clients count as impatient without new evidence.
	impatienceLasts = 5 * time.Second
)

// Departures compares the clients that give up with those that stay, in a window that a departure opens. The zero value is ready.
// Calls of Left must not overlap, but the other methods are safe for concurrent use.
type Departures struct {
	windowEnd atomic.Int64 // mono.Time
	served    atomic.Int64

	left       int
	occasions  int
	occasionAt mono.Time
	leader     uint64 // the client that has left most, if one has a majority
	lead       int    // its departures, less those of the others
}

// IsCounting reports whether a window is open.
func (d *Departures) IsCounting(now mono.Time) bool { return int64(now) < d.windowEnd.Load() }

// Served counts a request that has got its response.
func (d *Departures) Served(now mono.Time) {
	if d.IsCounting(now) {
		d.served.Add(1)
	}
}

// Left counts a client that has given up while so many other requests wait. It returns who is giving up, which is nobody if
// the departures are stray. Each further departure repeats a verdict until the caller has acted on it, and called Restart.
func (d *Departures) Left(client uint64, waiting int, now mono.Time) Impatient {
	if !d.IsCounting(now) {
		d.served.Store(0)
		d.left = 0
		d.occasions = 0
		d.lead = 0
		d.windowEnd.Store(int64(now.Add(departureWindow)))
	}
	d.left++
	d.vote(client)
	if d.occasions == 0 || now.Sub(d.occasionAt) >= occasion {
		d.occasions++
		d.occasionAt = now
	}
	if d.occasions < minOccasions || d.left*stayersPerOne < int(d.served.Load())+waiting {
		return Impatient{}
	}
	if hasThreeQuarters := 2*d.lead >= d.left; hasThreeQuarters {
		return oneClient(d.leader, now)
	}
	return allClients(now)
}

// Restart makes the next verdict need new evidence.
func (d *Departures) Restart() { d.windowEnd.Store(0) }

// vote is a step of Boyer and Moore's majority vote.
func (d *Departures) vote(client uint64) {
	if d.lead == 0 {
		d.leader = client
	}
	if client == d.leader {
		d.lead++
	} else {
		d.lead--
	}
}

// Impatient is the clients that are giving up: one, or all of them. It expires. The zero value is nobody.
type Impatient struct {
	client      uint64
	clientUntil mono.Time
	allUntil    mono.Time
}

func oneClient(client uint64, now mono.Time) Impatient {
	return Impatient{client: client, clientUntil: now.Add(impatienceLasts)}
}

func allClients(now mono.Time) Impatient { return Impatient{allUntil: now.Add(impatienceLasts)} }

// HasAny reports whether some client is giving up.
func (i Impatient) HasAny(now mono.Time) bool { return now < max(i.clientUntil, i.allUntil) }

// HasAll reports whether several clients are giving up, so that all of them count as impatient.
func (i Impatient) HasAll(now mono.Time) bool { return now < i.allUntil }

// Has reports whether a client counts as impatient.
func (i Impatient) Has(client uint64, now mono.Time) bool {
	return i.HasAll(now) || (client == i.client && now < i.clientUntil)
}

// With returns i with a newer verdict. Two different clients make all of them impatient.
func (i Impatient) With(newer Impatient, now mono.Time) Impatient {
	i.allUntil = max(i.allUntil, newer.allUntil)
	if now >= newer.clientUntil {
		return i
	}
	if now < i.clientUntil && i.client != newer.client {
		i.allUntil = max(i.allUntil, newer.clientUntil)
	}
	i.client = newer.client
	i.clientUntil = newer.clientUntil
	return i
}

// renewed returns i with a later expiry for those that it still has.
func (i Impatient) renewed(now mono.Time) Impatient {
	if now < i.clientUntil {
		i.clientUntil = max(i.clientUntil, now.Add(departureWindow))
	}
	if now < i.allUntil {
		i.allUntil = max(i.allUntil, now.Add(departureWindow))
	}
	return i
}

// Impatience says whose clients are giving up, for a call that a service makes on behalf of a request. Gateways exchange its values.
type Impatience uint8

// The kinds of impatience, with what they do to a queue that stands.
const (
	Patient  Impatience = iota
	OfPath              // those of the request's path group: this call gets the short wait
	OfPool              // several of the request's pool: all requests get the short wait
	OfClient            // only the request's own client: all its requests get the short wait
)

// isNarrow reports whether a call is made for one client or one page that is giving up. Losing it shows no overload.
func (i Impatience) isNarrow() bool { return i == OfPath || i == OfClient }
