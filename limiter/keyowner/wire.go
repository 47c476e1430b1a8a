package keyowner

import (
	"encoding/binary"
	"errors"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/lateness"
)

// Topic names the streams of this protocol. A version that can't read its messages needs another topic.
const Topic = "keys.1"

// A message is a byte of flags, the sender's clock in 8 bytes, and records. A record is its kind, a byte of flags and its fields.
// Tables and keys are little endian, and all other numbers are varints. A time is relative to the At of the record before it,
// and the receiver moves it to its own clock, so the clocks of two gateways need not agree.
const headerLen = 9

// The flags of a message.
const (
	needsAck = 1 << iota
	ackAtOnce
)

// kind says what a record is. The values are part of the wire format.
type kind uint8

const (
	// These records are about the link.
	kindPing kind = iota + 1
	kindAck
	kindStatus

	// These go to the owner of a key.
	kindAsk      // It requests units, or only a decision.
	kindSpent    // Units were spent without asking.
	kindRefund   // Units come back.
	kindClose    // An open charge ends, and Units of it come back.
	kindDeclare  // An open charge still exists, and may no longer be tentative.
	kindUnwatch  // No request waits for the key any more.
	kindMerge    // It has a bucket that the receiver may lack.
	kindHandOver // It has the true bucket, from the key's last owner.

	// These come from the owner.
	kindAnswer
	kindRecall // The key has no allowances from now on.
	kindLend   // The key has allowances again.
	kindPoll   // The receiver must report the end of the key's open charges at once.
	kindFreed  // Units have come back early.
	kindNews   // It says how the key stands.
)

// The flags of a record.
const (
	flagSameTerms = 1 << iota // The table and terms are those of the record before.
	flagOpen                  // The charge is open.
	flagLook                  // The request spends nothing.
	flagCredit                // The refund is not for a known charge.
	flagGranted
	flagRepeat    // The refusal may be repeated until the record's Until.
	flagHurry     // The end of the charge must be reported at once.
	flagTentative // Another limit may still refuse the request.
)

// flagEager is Request.Eager. It shares its bit with a flag that only answers have.
const flagEager = flagHurry

// flagStrict is Request.Strict. It shares its bit with a flag that only refunds have.
const flagStrict = flagCredit

// The flags of a status.
const (
	statusLateness    = 3 // mask of a lateness.State
	statusStandby     = 4
	statusTakesCopies = 8 // always set, because 0.9.0 sends no copies without it
	statusPlansChange = 16
	statusOwesCopies  = 32
)

// The flags of terms.
const (
	termsPermits = 1 << iota
	termsPaced
	termsWaitsForLost
	termsAlwaysSoon
)

// Bounds on what a peer may send.
const (
	maxUnits  = 1 << 62
	maxSpan   = 1 << 61 // in nanoseconds, of a duration and of a time's distance from now
	maxSpends = 1024
)

var errMalformed = errors.New("malformed message")

// record is one statement of a message. Which fields it uses depends on its kind.
type record struct {
	kind  kind
	flags uint8
	id    uint64 // of an ask or an open charge; in an ack, the number of messages received

	table    uint64
	terms    Terms
	key      Key
	units    int64
	at       mono.Time
	until    mono.Time
	decision Decision
	bucket   []Spend

	status status
}

func (r *record) has(flag uint8) bool { return r.flags&flag != 0 }

func (k kind) hasBucket() bool {
	return k == kindAnswer || k == kindNews || k == kindMerge || k == kindHandOver
}

func flagIf(set bool, flag uint8) uint8 {
	if set {
		return flag
	}
	return 0
}

// encoder builds one message.
type encoder struct {
	b     []byte
	table uint64
	terms Terms
	at    mono.Time
}

func (e *encoder) varints(values ...int64) {
	for _, v := range values {
		e.b = binary.AppendVarint(e.b, v)
	}
}

func (e *encoder) put(r *record) {
	if len(e.b) == 0 {
		e.b = append(e.b, make([]byte, headerLen)...)
	}
	switch r.kind {
	case kindPing, kindAck:
		e.b = binary.AppendUvarint(append(e.b, byte(r.kind), 0), r.id)
	case kindStatus:
		s := &r.status
		flags := uint8(s.lateness) | flagIf(s.role == standby, statusStandby)
		flags |= statusTakesCopies | flagIf(s.plansChange, statusPlansChange)
		flags |= flagIf(s.owesCopies, statusOwesCopies)
		e.b = append(e.b, byte(r.kind), flags, byte(min(s.role, leaving)), byte(s.phase))
		e.varints(int64(s.round), int64(s.members), int64(s.view), int64(s.suspect), int64(s.age))
	default:
		e.putKeyed(r)
	}
}

func (e *encoder) putKeyed(r *record) {
	le := binary.LittleEndian
	same := r.table == e.table && r.terms == e.terms
	e.b = append(e.b, byte(r.kind), r.flags&^flagSameTerms|flagIf(same, flagSameTerms))
	if !same {
		t := &r.terms
		flags := flagIf(t.Permits, termsPermits) | flagIf(t.Paced, termsPaced) | flagIf(t.WaitsForLost, termsWaitsForLost)
		flags |= flagIf(t.AlwaysSoon, termsAlwaysSoon)
		e.b = append(le.AppendUint64(e.b, r.table), t.Algorithm, flags)
		e.varints(t.Limit, t.Burst, int64(t.Per), int64(t.MaxWait), int64(t.Parts))
		e.table, e.terms = r.table, r.terms
	}
	e.b = le.AppendUint64(le.AppendUint64(e.b, r.key.Hi), r.key.Lo)
	e.b = binary.AppendUvarint(e.b, r.id)
	e.varints(r.units, int64(r.at-e.at), int64(max(0, r.until-r.at)))
	e.at = r.at
	if d := &r.decision; r.kind == kindAnswer {
		e.varints(d.Left, int64(d.Wait), int64(d.Retry), int64(d.Reset))
	}
	if r.kind.hasBucket() {
		e.varints(int64(len(r.bucket)))
		for _, s := range r.bucket {
			e.varints(int64(s.At-r.at), s.Units)
		}
	}
}

// stamp fills in the header of a message.
func stamp(message []byte, flags uint8, now mono.Time) {
	message[0] = flags
	binary.LittleEndian.PutUint64(message[1:], uint64(now))
}

// decoder reads the records of one message. After an error it returns zeros.
type decoder struct {
	b      []byte
	now    mono.Time
	record record
	err    error
}

// newDecoder reads the header of a message that arrived at now.
func newDecoder(message []byte, now mono.Time) (d decoder, flags uint8) {
	d = decoder{b: message, now: now}
	flags = d.byte()
	d.record.at = now - mono.Time(d.fixed()) // The first time of a message is relative to the sender's zero.
	return d, flags
}

func (d *decoder) require(ok bool) {
	if !ok {
		d.b, d.err = nil, errMalformed
	}
}

func (d *decoder) byte() (v uint8) {
	if d.require(len(d.b) >= 1); d.err == nil {
		v, d.b = d.b[0], d.b[1:]
	}
	return v
}

func (d *decoder) fixed() (v uint64) {
	if d.require(len(d.b) >= 8); d.err == nil {
		v, d.b = binary.LittleEndian.Uint64(d.b), d.b[8:]
	}
	return v
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if d.require(n > 0); d.err == nil {
		d.b = d.b[n:]
	}
	return v
}

func (d *decoder) varint() int64 {
	v := d.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// number reads a varint from least to most.
func (d *decoder) number(least, most int64) int64 {
	v := d.varint()
	if d.require(least <= v && v <= most); d.err != nil {
		return 0
	}
	return v
}

// time reads a time that is relative to base.
func (d *decoder) time(base mono.Time) mono.Time {
	t := base + mono.Time(d.varint())
	d.require(d.now-maxSpan <= t && t <= d.now+maxSpan)
	return t
}

// next returns the next record, which is valid until the next call. It returns nil at the end and after an error.
func (d *decoder) next() *record {
	if len(d.b) == 0 {
		return nil
	}
	r := &d.record
	r.kind = kind(d.byte())
	r.flags = d.byte()
	switch {
	case r.kind == kindPing, r.kind == kindAck:
		r.id = d.uvarint()
	case r.kind == kindStatus:
		d.readStatus(&r.status, r.flags)
	default:
		d.require(kindAsk <= r.kind && r.kind <= kindNews)
		d.readKeyed(r)
	}
	if d.err != nil {
		return nil
	}
	return r
}

func (d *decoder) readStatus(s *status, flags uint8) {
	s.role = role(d.byte())
	s.phase = phase(d.byte())
	s.round = uint64(d.number(0, maxUnits))
	s.members = int(d.number(0, 1<<16))
	s.view = uint64(d.varint())
	s.suspect = uint64(d.varint())
	s.age = time.Duration(d.number(0, maxSpan))
	d.require(s.role <= leaving && s.phase <= ready)
	s.lateness = lateness.State(flags & statusLateness)
	s.plansChange = flags&statusPlansChange != 0
	s.owesCopies = flags&statusOwesCopies != 0
	if flags&statusStandby != 0 {
		s.role = standby
	}
}

func (d *decoder) readKeyed(r *record) {
	if !r.has(flagSameTerms) {
		r.table = d.fixed()
		d.readTerms(&r.terms)
	}
	d.require(r.terms.Limit > 0)
	r.key = Key{Hi: d.fixed(), Lo: d.fixed()}
	r.id = d.uvarint()
	r.units = d.number(0, maxUnits)
	r.at = d.time(r.at)
	r.until = r.at + mono.Time(d.number(0, 2*maxSpan))
	if r.kind == kindAnswer {
		r.decision.OK = r.has(flagGranted)
		r.decision.Left = d.number(0, maxUnits)
		r.decision.Wait = time.Duration(d.number(0, maxSpan))
		r.decision.Retry = time.Duration(d.varint())
		r.decision.Reset = time.Duration(d.varint())
	}
	r.bucket = r.bucket[:0]
	if r.kind.hasBucket() {
		for range d.number(0, maxSpends) {
			r.bucket = append(r.bucket, Spend{At: d.time(r.at), Units: d.number(1, maxUnits)})
		}
	}
}

func (d *decoder) readTerms(t *Terms) {
	t.Algorithm = d.byte()
	flags := d.byte()
	t.Permits = flags&termsPermits != 0
	t.Paced = flags&termsPaced != 0
	t.AlwaysSoon = flags&termsAlwaysSoon != 0
	t.WaitsForLost = flags&termsWaitsForLost != 0
	t.Limit = d.number(1, maxUnits)
	t.Burst = d.number(1, maxUnits)
	t.Per = time.Duration(d.number(0, int64(Never)))
	t.MaxWait = time.Duration(d.number(0, maxSpan))
	t.Parts = int(d.number(0, maxSpends))
}
