// Package outcome judges whether a gateway's clients are being served. It goes by the symptom, and uses causes only to explain it.
//
// The gateway reports each request, and each connection that ends before its first one. Every [StepLength], the judge asks:
//
//   - Do too many of a route's requests or clients keep getting errors or no response? (errors.go)
//   - Do nearly all of a route's clients give up, whatever is usual for it? (floor.go)
//   - Is it only one client that gives up, while the others get responses? (impatient.go)
//   - Have refusals replaced most of the clients or requests that a listener or a route was serving? (refusals.go)
//
// Clients are sampled, so memory doesn't grow with their number. The package does no I/O and reads no clock.
package outcome

import (
	"encoding/binary"
	"hash/maphash"
	"math/rand/v2"
	"net/netip"
	"time"

	"weir/internal/telemetry/pathgroup"
)

// Outcome is what became of a request.
type Outcome = uint8

// The outcomes. Every request has exactly one.
const (
	Served    Outcome = iota // by an endpoint, the cache, a fallback or the route itself
	Limited                  // by a policy, or by a pool's pause
	NoRoom                   // in a queue, or shed
	Refused                  // on purpose, for any other reason
	Failed                   // with an error, or with a response that didn't end
	Abandoned                // by its client, before the response began
)

// Place is where an event happened.
type Place struct {
	Listener string
	Route    string // "" if none has matched
	Pool     string // "" unless the route has a split
}

// Event is the end of a request or of an unused connection. None of its strings may be a view.
type Event struct {
	Place
	Cause                  // zero if the client was served
	Group *pathgroup.Group // nil unless a request has ended

	Address uint32     // ID of the client's address
	Caller  uint32     // ID of its customer, or else Address
	Proxy   netip.Addr // address that the limits saw, if that claims to forward for another
	Claimed uint32     // ID of that other address

	CallerName string // caller as the status may show it; only for the reason Unanswered

	Wait      time.Duration // wait for the response; 0 if it was not measured
	Due       time.Duration // wait from which the route's responses are overdue, if the client has left
	Weight    int           // number of requests that it stands for; 0 is 1
	ShowsWork bool          // whether a response shows the application at work, unlike a cache hit
}

var (
	seed = maphash.MakeSeed()
	salt = rand.Uint64()
)

// AddressID identifies a client by its IPv4 address, or by its IPv6 network. The address must be unmapped.
func AddressID(a netip.Addr) uint32 {
	bytes := a.As16()
	x := binary.BigEndian.Uint64(bytes[:8])
	if a.Is4() {
		x = binary.BigEndian.Uint64(bytes[8:])
	}
	const odd = 0x9e3779b97f4a7c15 // Two multiplications mix well enough for a sample, and every request pays for this.
	x = (x ^ salt) * odd
	return uint32((x ^ x>>32) * odd >> 32)
}

// NameID identifies a client by its name.
func NameID(name string) uint32 { return uint32(maphash.String(seed, name)) }

// Finding says that clients aren't being served. Like Outcome, it is an alias.
type Finding = struct {
	Listener, Route string // exactly one is set
	Summary         string
	IsNotice        bool          // whether it is only worth a look
	QuietFor        time.Duration // time since the last step with such clients
}

// Diagnosis is a finding with its cause. Finding is a released type, so it can't get these fields.
type Diagnosis = struct {
	Finding
	IsRefusal   bool   // whether the clients are refused, instead of failing
	IsOnePath   bool   // whether the rest of the route works
	IsOneClient bool   // whether only one client gives up
	Reason      string // see Cause
	Pool        string // see Cause
	CalledPool  string // see Cause
}
