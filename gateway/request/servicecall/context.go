// Package servicecall links the calls that services make through a gateway to the client's request that caused them.
//
// The link is a [Context]. It travels as one member of the W3C baggage header, which OpenTelemetry copies from a request to
// the calls that are made for it. [Progress] remembers which requests a pool has begun to serve, and [Departures] notices
// when clients give up. The package does no I/O, and all its tables are bounded. ADR 032 gives the reasons for the design.
package servicecall

import (
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"weir/shaping"
)

// Context is what a request passes on to its calls. The zero value belongs to a gateway without service_calls.
type Context struct {
	Source    Source
	Impatient shaping.Impatience
	Began     uint32        // Unix time at which the request left the edge
	ID        uint64        // random number of the request
	Class     shaping.Class // priority, tenant and weight; without a tenant, the weight is 0 and the flow is the client's address
}

// Source says where a request's Context has come from.
type Source uint8

// The sources. With all but Inherited, the request begins a new chain.
const (
	Off       Source = iota // the gateway has no service_calls
	Client                  // the request has come through a listener that is not listed
	Inherited               // the call has a valid member
	Missing                 // the call has no member
	Malformed               // the call's member can't be read
	Expired                 // the call's member is older than MaxAge
	Sources
)

var sourceNames = [Sources]string{"off", "client", "inherited", "missing", "malformed", "expired"}

// String returns the name that metrics and explanations use.
func (s Source) String() string { return sourceNames[s] }

// IsCall reports whether the request has come through a listener for service calls.
func (s Source) IsCall() bool { return s >= Inherited }

// MaxAge is how long a member is believed. It outlasts the usual timeouts of up to a minute, also with clocks that differ.
const MaxAge = 90 * time.Second

// New returns the context of a request that begins a chain.
func New(s Source, now time.Time) Context {
	return Context{Source: s, ID: rand.Uint64() | 1, Began: uint32(now.Unix()), Class: shaping.Class{Band: shaping.Normal}}
}

// ForCopy returns the context of a mirror's copy of the request. Its calls have low priority, and are no tenant's.
func (c *Context) ForCopy() Context {
	if c.Source == Off {
		return Context{}
	}
	mirrored := New(Client, time.Now())
	mirrored.Class.Band = shaping.Low
	return mirrored
}

// HasTenant reports whether a call inherits a tenant and a weight.
func (c *Context) HasTenant() bool { return c.Source == Inherited && c.Class.Weight > 0 }

// A member's value has these bytes, in URL-safe Base64, which no SDK percent-encodes:
//
//	version, flags (band, impatience), weight (2), began (4), ID (8), tenant (8)
const (
	version    = 1
	valueBytes = 24
	flagBits   = 2 // for each of the two
	flagMask   = 1<<flagBits - 1
)

var encoding = base64.RawURLEncoding

func (c *Context) appendValue(dst []byte) []byte {
	flags := byte(c.Class.Band) | byte(c.Impatient)<<flagBits
	b := append(make([]byte, 0, valueBytes), version, flags)
	b = binary.BigEndian.AppendUint16(b, c.Class.Weight)
	b = binary.BigEndian.AppendUint32(b, c.Began)
	b = binary.BigEndian.AppendUint64(b, c.ID)
	b = binary.BigEndian.AppendUint64(b, c.Class.Flow)
	return encoding.AppendEncode(dst, b)
}

// parseValue returns the context in a member's value, or a new one that says what is wrong with the value.
func parseValue(value []byte, now time.Time) Context {
	var b [valueBytes]byte
	if len(value) != encoding.EncodedLen(valueBytes) {
		return New(Malformed, now)
	}
	if n, err := encoding.Decode(b[:], value); err != nil || n != valueBytes || b[0] != version {
		return New(Malformed, now)
	}
	c := Context{
		Source:    Inherited,
		Impatient: shaping.Impatience(b[1] >> flagBits & flagMask),
		Began:     binary.BigEndian.Uint32(b[4:]),
		ID:        binary.BigEndian.Uint64(b[8:]),
		Class: shaping.Class{
			Band:   shaping.Band(b[1] & flagMask),
			Weight: binary.BigEndian.Uint16(b[2:]),
			Flow:   binary.BigEndian.Uint64(b[16:]),
		},
	}
	switch {
	case c.Class.Weight > maxWeight:
		return New(Malformed, now)
	case now.Sub(time.Unix(int64(c.Began), 0)).Abs() > MaxAge:
		return New(Expired, now)
	}
	return c
}

// maxWeight is the highest weight that a configuration can give.
const maxWeight = 1000
