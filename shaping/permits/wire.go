package permits

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"weir/shaping"
)

// A message has the fields of its type in order. Numbers are unsigned varints, hashes are 8 bytes, and durations count microseconds.
// A list or a text follows its length. What changes rarely is JSON, so that later versions can add to it. An incompatible version
// uses another Topic.

// Topic names the stream that carries this protocol.
const Topic = "permits.1"

var errMalformed = errors.New("permits: malformed message")

// message goes from a member to its coordinator, or back.
type message struct {
	flags   flags
	ack     uint64 // how many messages that need confirming the sender has received
	local   []byte // the names of the pools that the member keeps to itself, as JSON; empty if unchanged
	reports []report
	orders  []order
}

type flags uint8

const (
	needsAck flags = 1 << iota
	moves          // it gives or returns permits, so it is confirmed at once
	hello          // the member begins a session, and all its pools join
	orphaned       // with hello: its last coordinator is gone
	cutOff         // with orphaned: that one fell silent
	bye            // the member ends the session, and keeps its permits
	leaving        // with bye: it needs no permits any more
	doubt          // another member has lost its coordinator, so the receiver tests its own
)

// report is what a member says about one pool.
type report struct {
	pool     uint64 // the member's number for it
	ends     bool   // the member no longer shares it
	join     []byte // a join as JSON; empty if unchanged
	load     []byte // a Load as JSON; empty if unchanged
	returned int    // permits
	running  int
	started  int
	arrived  []shaping.Arrival
	ended    []uint64
	flows    []flowPermits      // those that changed
	placed   []endpointRequests // likewise
	samples  []sample
}

// join introduces a pool, or changes its settings.
type join struct {
	Name     string            `json:"name"`
	Settings Settings          `json:"settings"`
	Held     int               `json:"held"`
	Free     int               `json:"free"`              // the permits that the last coordinator had left
	Gateways int               `json:"gateways"`          // that it coordinated
	Learned  shaping.Learned   `json:"learned,omitzero"`  // from the last coordinator
	Shedding shaping.ShedStats `json:"shedding,omitzero"` // likewise
}

type flowPermits struct {
	class   shaping.Class
	running int
}

// sample is a request that has ended, or the mean of several.
type sample struct {
	requests int
	flow     uint8 // the low byte of the flow, but at least 1; 0 if it is not known
	kind     shaping.Sample
	refused  bool
	latency  time.Duration
	age      time.Duration // when the report was sent
	inFlight int           // at the member
}

// order is what the coordinator tells a member about one pool.
type order struct {
	pool      uint64
	given     int // permits
	keep      int // the member returns what it holds beyond this
	ordered   bool
	prompt    bool               // the member reports every change soon
	placing   bool               // it reports its requests at each endpoint
	elsewhere []endpointRequests // those of the other members that changed
	calls     []uint64
	refusals  []refusal
	summary   []byte // a Summary as JSON; empty if unchanged
}

type refusal struct {
	number uint64
	reason shaping.Refusal
}

func (m *message) encode() []byte {
	c := codec{data: make([]byte, 0, 128)}
	m.code(&c)
	return c.data
}

// decode reads a message. Its texts share memory with data.
func decode(data []byte) (*message, error) {
	m, c := new(message), codec{data: data, reading: true}
	m.code(&c)
	if c.failed || len(c.data) > 0 {
		return nil, errMalformed
	}
	return m, nil
}

func (m *message) code(c *codec) {
	number(c, &m.flags, math.MaxUint8)
	number(c, &m.ack, math.MaxUint64)
	c.text(&m.local)
	list(c, &m.reports, (*report).code)
	list(c, &m.orders, (*order).code)
}

func (r *report) code(c *codec) {
	number(c, &r.pool, math.MaxUint64)
	c.flag(&r.ends)
	c.text(&r.join)
	c.text(&r.load)
	c.count(&r.returned)
	c.count(&r.running)
	c.count(&r.started)
	list(c, &r.arrived, codeArrival)
	list(c, &r.ended, codeNumber)
	list(c, &r.flows, (*flowPermits).code)
	list(c, &r.placed, (*endpointRequests).code)
	list(c, &r.samples, (*sample).code)
}

func (o *order) code(c *codec) {
	number(c, &o.pool, math.MaxUint64)
	c.count(&o.given)
	c.count(&o.keep)
	c.flag(&o.ordered)
	c.flag(&o.prompt)
	c.flag(&o.placing)
	list(c, &o.elsewhere, (*endpointRequests).code)
	list(c, &o.calls, codeNumber)
	list(c, &o.refusals, (*refusal).code)
	c.text(&o.summary)
}

func (f *flowPermits) code(c *codec) {
	c.class(&f.class)
	c.count(&f.running)
}

func (e *endpointRequests) code(c *codec) {
	c.hash(&e.endpoint)
	c.count(&e.requests)
}

func (s *sample) code(c *codec) {
	number(c, &s.requests, maxMerged)
	number(c, &s.flow, math.MaxUint8)
	number(c, &s.kind, uint64(shaping.Drop))
	c.flag(&s.refused)
	c.duration(&s.latency)
	c.duration(&s.age)
	c.count(&s.inFlight)
}

func (r *refusal) code(c *codec) {
	number(c, &r.number, math.MaxUint64)
	number(c, &r.reason, shaping.Refusals-1)
	c.failed = c.failed || r.reason == shaping.OK
}

// begunFlag is the bit of an arrival's weight that stands for Arrival.Begun. No configured weight reaches it. A coordinator up to
// 0.8.0 takes it for a very high weight, so it calls such a request early, and charges it almost nothing.
const begunFlag = 1 << 15

func codeArrival(a *shaping.Arrival, c *codec) {
	number(c, &a.Number, math.MaxUint64)
	class := a.Class
	if a.Begun {
		class.Weight |= begunFlag
	}
	c.class(&class)
	a.Begun = class.Weight&begunFlag != 0
	class.Weight &^= begunFlag
	a.Class = class
	c.duration(&a.Wait)
}

func codeNumber(n *uint64, c *codec) { number(c, n, math.MaxUint64) }

// codec writes values to data, or reads them from it. So one function describes both directions of a type.
type codec struct {
	data    []byte
	reading bool
	failed  bool
}

// number codes a value from 0 to most.
func number[T ~int | ~int64 | ~uint8 | ~uint16 | ~uint64](c *codec, v *T, most uint64) {
	if !c.reading {
		c.data = binary.AppendUvarint(c.data, min(uint64(max(*v, 0)), most))
		return
	}
	value, size := binary.Uvarint(c.data)
	if size <= 0 || value > most {
		c.fail()
		return
	}
	*v = T(value)
	c.data = c.data[size:]
}

func list[T any](c *codec, items *[]T, code func(*T, *codec)) {
	n := c.length(len(*items))
	for i := 0; i < n && !c.failed; i++ {
		if c.reading {
			*items = append(*items, *new(T))
		}
		code(&(*items)[i], c)
	}
}

func (c *codec) fail() {
	c.failed = true
	c.data = nil
}

// length codes n, the length of something whose elements take at least a byte each.
func (c *codec) length(n int) int {
	c.count(&n)
	if c.reading && n > len(c.data) {
		c.fail()
		return 0
	}
	return n
}

func (c *codec) count(n *int) { number(c, n, math.MaxInt32) }

func (c *codec) flag(on *bool) {
	var n uint8
	if *on {
		n = 1
	}
	number(c, &n, 1)
	*on = n == 1
}

func (c *codec) duration(d *time.Duration) {
	const year = 365 * 24 * 3600 * 1e6
	micros := d.Microseconds()
	number(c, &micros, year)
	*d = time.Duration(micros) * time.Microsecond
}

func (c *codec) text(b *[]byte) {
	switch n := c.length(len(*b)); {
	case !c.reading:
		c.data = append(c.data, *b...)
	case n > 0:
		*b, c.data = c.data[:n], c.data[n:]
	}
}

func (c *codec) class(class *shaping.Class) {
	number(c, &class.Band, shaping.Bands-1)
	number(c, &class.Weight, math.MaxUint16)
	c.hash(&class.Flow)
}

func (c *codec) hash(h *uint64) {
	switch {
	case !c.reading:
		c.data = binary.BigEndian.AppendUint64(c.data, *h)
	case len(c.data) < 8:
		c.fail()
	default:
		*h = binary.BigEndian.Uint64(c.data)
		c.data = c.data[8:]
	}
}
