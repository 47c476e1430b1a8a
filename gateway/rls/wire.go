// Package rls reads and writes the messages of Envoy's rate limit service (envoy.service.ratelimit.v3) and of gRPC's health
// check, and finds the rule of a descriptor. It does no I/O and counts nothing. Once its buffers have grown, it does not allocate.
package rls

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/internal/net/http1"
)

// Service is the name of Envoy's service, and the others are the paths of the methods.
const (
	Service         = "envoy.service.ratelimit.v3.RateLimitService"
	ShouldRateLimit = "/" + Service + "/ShouldRateLimit"
	HealthCheck     = "/grpc.health.v1.Health/Check"
)

// Limits on a call.
const (
	MaxMessage     = 256 << 10 // bytes
	MaxDescriptors = 256
	MaxEntries     = 4096 // of all its descriptors
)

const prefixLen = 5 // of a gRPC message: a compression flag and the length

// ErrCompressed says that a message is compressed, which gRPC reports as unimplemented.
var ErrCompressed = errors.New("compressed messages are not supported")

var errMalformed = errors.New("the message is not valid protobuf")

// Request is a RateLimitRequest. Its strings are views of the body that it was decoded from.
type Request struct {
	Domain      string
	Descriptors []Descriptor

	entries []Entry
}

// Descriptor is one thing that a call asks to count.
type Descriptor struct {
	Entries  []Entry
	Hits     uint64 // its own, or else the request's, where 0 means 1
	Negative bool   // the hits are given back
	Limit    uint32 // per Window
	Window   time.Duration

	hasHits, hasLimit bool
	unit              Unit
	multiplier        uint64
}

// HasLimit reports whether the descriptor brings its own Limit and Window.
func (d *Descriptor) HasLimit() bool { return d.hasLimit }

// StatesCost reports whether the hits are more than the one that Envoy sends by default.
func (d *Descriptor) StatesCost() bool {
	return !d.Negative && (d.Hits > 1 || d.Hits == 1 && d.hasHits)
}

// HasMultiplier reports whether its limit has a unit_multiplier, which shows that the sender knows that field.
func (d *Descriptor) HasMultiplier() bool { return d.multiplier > 1 }

// Entry is a part of a descriptor.
type Entry struct{ Key, Value string }

// fields walks over the fields of a message. It skips those that are neither varints nor bytes.
type fields struct {
	rest   []byte
	tag    uint64 // the field's number and wire type
	varint uint64
	bytes  []byte
	err    error
}

// A tag is a field's number times 8, plus its wire type.
const (
	asVarint = uint64(protowire.VarintType)
	asBytes  = uint64(protowire.BytesType)
)

func (f *fields) next() bool {
	if len(f.rest) == 0 || f.err != nil {
		return false
	}
	number, kind, n := protowire.ConsumeTag(f.rest)
	if n < 0 || !number.IsValid() {
		f.err = errMalformed
		return false
	}
	f.tag = protowire.EncodeTag(number, kind)
	f.rest = f.rest[n:]
	switch kind {
	case protowire.VarintType:
		f.varint, n = protowire.ConsumeVarint(f.rest)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(f.rest)
	default:
		n = protowire.ConsumeFieldValue(number, kind, f.rest)
	}
	if n < 0 {
		f.err = errMalformed
		return false
	}
	f.rest = f.rest[n:]
	return true
}

// unwrap reads the current field as a wrapped number, such as UInt64Value, into value.
func (f *fields) unwrap(value *uint64) {
	inner := fields{rest: f.bytes}
	for inner.next() {
		if inner.tag == 1<<3|asVarint {
			*value = inner.varint
		}
	}
	f.err = inner.err
}

// message returns the one message of a unary call's body.
func message(body []byte) ([]byte, error) {
	switch {
	case len(body) < prefixLen || uint64(binary.BigEndian.Uint32(body[1:])) != uint64(len(body)-prefixLen):
		return nil, errors.New("the call must have exactly one message")
	case body[0] != 0:
		return nil, ErrCompressed
	}
	return body[prefixLen:], nil
}

// Decode overwrites r with the request in the body of a call. It ignores unknown fields.
func (r *Request) Decode(body []byte) error {
	*r = Request{Descriptors: r.Descriptors[:0], entries: r.entries[:0]}
	var f fields
	f.rest, f.err = message(body)
	var hits uint32
	for f.next() {
		switch f.tag {
		case 1<<3 | asBytes:
			r.Domain = http1.View(f.bytes)
		case 2<<3 | asBytes:
			f.err = r.decodeDescriptor(f.bytes)
		case 3<<3 | asVarint:
			hits = uint32(f.varint)
		}
	}
	switch {
	case f.err != nil:
		return f.err
	case r.Domain == "":
		return errors.New("the request has no domain")
	case len(r.Descriptors) == 0:
		return errors.New("the request has no descriptor")
	}
	for i := range r.Descriptors {
		if d := &r.Descriptors[i]; !d.hasHits {
			d.Hits = uint64(max(hits, 1))
		}
	}
	return nil
}

func (r *Request) decodeDescriptor(b []byte) error {
	if len(r.Descriptors) == MaxDescriptors {
		return fmt.Errorf("the request has more than %d descriptors", MaxDescriptors)
	}
	var d Descriptor
	first := len(r.entries)
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | asBytes:
			f.err = r.decodeEntry(f.bytes)
		case 2<<3 | asBytes:
			f.err = d.decodeLimit(f.bytes)
		case 3<<3 | asBytes:
			d.hasHits = true
			f.unwrap(&d.Hits)
		case 4<<3 | asVarint:
			d.Negative = f.varint != 0
		}
	}
	if f.err != nil {
		return f.err
	}
	if d.hasLimit {
		length := d.unit.Length()
		times := int64(max(uint32(d.multiplier), 1))
		if length == 0 || times > math.MaxInt64/int64(length) {
			return fmt.Errorf("the limit in descriptor %d has an invalid unit", len(r.Descriptors))
		}
		d.Window = time.Duration(times) * length
	}
	d.Entries = r.entries[first:]
	r.Descriptors = append(r.Descriptors, d)
	return nil
}

func (r *Request) decodeEntry(b []byte) error {
	if len(r.entries) == MaxEntries {
		return fmt.Errorf("the request has more than %d entries", MaxEntries)
	}
	var e Entry
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | asBytes:
			e.Key = http1.View(f.bytes)
		case 2<<3 | asBytes:
			e.Value = http1.View(f.bytes)
		}
	}
	r.entries = append(r.entries, e)
	return f.err
}

func (d *Descriptor) decodeLimit(b []byte) error {
	d.hasLimit = true
	f := fields{rest: b}
	for f.next() {
		switch f.tag {
		case 1<<3 | asVarint:
			d.Limit = uint32(f.varint)
		case 2<<3 | asVarint:
			d.unit = Unit(f.varint)
		case 3<<3 | asBytes:
			f.unwrap(&d.multiplier)
		}
	}
	return f.err
}

// Status is the answer for one descriptor. The zero value says that nothing limits it.
type Status struct {
	Over      bool
	Remaining int64 // Envoy gets at most 2^32 - 1, as of Limit

	HasLimit bool // the fields below are set
	Name     string
	Limit    int64
	Window   time.Duration // 0: the limit is not per time
	Reset    int64         // seconds; negative if it is unknown

	Multiplies bool // the receiver knows unit_multiplier
}

// The values of RateLimitResponse.Code.
const (
	codeOK        = 1
	codeOverLimit = 2
)

func codeOf(over bool) uint64 {
	if over {
		return codeOverLimit
	}
	return codeOK
}

// AppendResponse appends the body of a response to ShouldRateLimit. Envoy adds the fields of headers to its own response.
func AppendResponse(b []byte, statuses []Status, headers *http1.Head) []byte {
	over := false
	for i := range statuses {
		over = over || statuses[i].Over
	}
	start := len(b)
	b = appendVarint(append(b, make([]byte, prefixLen)...), 1, codeOf(over))
	for i := range statuses {
		b = statuses[i].appendTo(b)
	}
	for i := range headers.Fields {
		var at int
		b, at = openMessage(b, 3)
		b = appendString(b, 1, http1.View(headers.Name(i)))
		b = appendString(b, 2, http1.View(headers.Value(i)))
		b = closeMessage(b, at)
	}
	binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-prefixLen))
	return b
}

func (s *Status) appendTo(b []byte) []byte {
	b, status := openMessage(b, 2)
	b = appendVarint(b, 1, codeOf(s.Over))
	if s.HasLimit {
		b = s.appendLimit(b)
	}
	b = appendVarint(b, 3, clamp32(s.Remaining))
	if s.HasLimit && s.Reset >= 0 {
		b = appendWrapped(b, 4, uint64(s.Reset))
	}
	return closeMessage(b, status)
}

func (s *Status) appendLimit(b []byte) []byte {
	limit, unit, times := inUnits(s.Limit, s.Window)
	if times > 1 && !s.Multiplies { // it would announce the limit for one unit. Without a unit, it announces no window
		unit, times = NoUnit, 1
	}
	b, at := openMessage(b, 2)
	b = appendVarint(b, 1, clamp32(limit))
	b = appendVarint(b, 2, uint64(unit))
	b = appendString(b, 3, s.Name)
	if times > 1 {
		b = appendWrapped(b, 4, uint64(times))
	}
	return closeMessage(b, at)
}

func clamp32(n int64) uint64 { return uint64(min(max(n, 0), math.MaxUint32)) }

// appendVarint leaves out a field that has its default, as appendString does.
func appendVarint(b []byte, number protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), v)
}

func appendString(b []byte, number protowire.Number, s string) []byte {
	if s == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), s)
}

// appendWrapped appends a message whose first field is v: a wrapped number, or a Duration of whole seconds.
func appendWrapped(b []byte, number protowire.Number, v uint64) []byte {
	b, at := openMessage(b, number)
	return closeMessage(appendVarint(b, 1, v), at)
}

// openMessage begins a nested message, with one byte for its length at the returned index.
func openMessage(b []byte, number protowire.Number) ([]byte, int) {
	b = protowire.AppendTag(b, number, protowire.BytesType)
	return append(b, 0), len(b)
}

// closeMessage writes that length, and moves the content if one byte is not enough.
func closeMessage(b []byte, at int) []byte {
	length := len(b) - at - 1
	if size := protowire.SizeVarint(uint64(length)); size > 1 {
		b = append(b, make([]byte, size-1)...)
		copy(b[at+size:], b[at+1:])
	}
	binary.PutUvarint(b[at:], uint64(length))
	return b
}

// DecodeHealthCheck returns the service that the body of a health check asks about.
func DecodeHealthCheck(body []byte) (service string, err error) {
	var f fields
	f.rest, f.err = message(body)
	for f.next() {
		if f.tag == 1<<3|asBytes {
			service = http1.View(f.bytes)
		}
	}
	return service, f.err
}

// AppendHealth appends the body of a response to a health check.
func AppendHealth(b []byte, serving bool) []byte {
	const length, statusServing, statusNotServing = 2, 1, 2
	b = append(b, 0, 0, 0, 0, length)
	if serving {
		return appendVarint(b, 1, statusServing)
	}
	return appendVarint(b, 1, statusNotServing)
}
