package escrow

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// A message, format 1. Origins, tables and keys are big endian; all other numbers are unsigned varints.
//
//	format (1) · flags (1) · state (1) · from · to · name · sequence · session · your session · have · complete · start · end
//	names, roster records and standing allowances, each list after its length
//	key records to the end: flags (1) · [table] · key · [claim] · number of lines · lines
//	line: flags (1) · [origin] · [until] · spent · returned
//
// A record omits the table of the record before it. A line omits the sender's origin, and the period of the line before it.
const wireFormat = 1

// minRecordBytes is the least size of a key record with one line.
const minRecordBytes = 21

const (
	flagWhole = 1 << iota
	flagWantsAll
	flagHasAll
	flagWantsReport
	flagExcuses // ignored by release f0d251f
)

const (
	flagTable = 1 << iota
	flagClaim
)

const (
	flagOrigin = 1 << iota
	flagUntil
)

var errMalformed = errors.New("escrow: malformed message or unknown format")

// message is a call or a reply.
type message struct {
	from, to origin // to is 0 if the sender does not know who has the name
	name     string
	state    state
	sequence uint64
	excuses  bool // see Node.excuses

	// What the sender has of the receiver's log; see peer.
	yourSession, have, complete uint64
	wantsAll                    bool // send the lines of live peers too
	wantsReport                 bool // publish all changes before confirming

	// The sender's log after start, up to end.
	session, start, end uint64
	whole               bool // end is the log's end
	hasAll              bool // it answers wantsAll
	names               []string
	roster              []record
	standing            []tableAllowance
	records             []keyRecord
}

type tableAllowance struct {
	table     uint64
	allowance int64
}

// keyRecord is what a message says about one key.
type keyRecord struct {
	table uint64
	key   Key
	claim claim
	lines []line
}

func bit(set bool, mask byte) byte {
	if set {
		return mask
	}
	return 0
}

func appendFixed(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

func appendNumbers[T int | int64 | uint64 | Time](b []byte, values ...T) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

func appendString(b []byte, s string) []byte { return append(appendNumbers(b, len(s)), s...) }

// encode returns the message with records that are encoded already.
func (m *message) encode(records []byte) []byte {
	flags := bit(m.whole, flagWhole) | bit(m.wantsAll, flagWantsAll) | bit(m.hasAll, flagHasAll) | bit(m.wantsReport, flagWantsReport)
	flags |= bit(m.excuses, flagExcuses)
	b := append(make([]byte, 0, 128+len(records)), wireFormat, flags, byte(m.state))
	b = appendFixed(b, uint64(m.from), uint64(m.to))
	b = appendString(b, m.name)
	b = appendNumbers(b, m.sequence, m.session, m.yourSession, m.have, m.complete, m.start, m.end)
	b = appendNumbers(b, len(m.names))
	for _, name := range m.names {
		b = appendString(b, name)
	}
	b = appendRoster(b, m.roster)
	b = appendNumbers(b, len(m.standing))
	for _, a := range m.standing {
		b = appendNumbers(appendFixed(b, a.table), a.allowance)
	}
	return append(b, records...)
}

func appendRoster(b []byte, records []record) []byte {
	b = appendNumbers(b, len(records))
	for _, r := range records {
		b = append(appendFixed(b, uint64(r.origin)), byte(r.state))
		b = appendNumbers(b, r.since)
		b = appendNumbers(b, len(r.parts))
		for _, part := range r.parts {
			b = appendFixed(b, uint64(part))
		}
	}
	return b
}

// recordWriter encodes key records.
type recordWriter struct {
	bytes []byte
	table uint64
	until Time
}

func (w *recordWriter) write(sender origin, r *keyRecord) {
	flags := bit(r.table != w.table, flagTable) | bit(r.claim != noClaim, flagClaim)
	b := append(w.bytes, flags)
	if flags&flagTable != 0 {
		w.table = r.table
		b = appendFixed(b, r.table)
	}
	b = appendFixed(b, r.key.Hi, r.key.Lo)
	if c := &r.claim; flags&flagClaim != 0 {
		b = appendNumbers(b, c.allowance-standingAllowance, c.open, c.need)
		b = appendNumbers(b, c.ticket, c.asks)
	}
	w.bytes = appendLines(b, sender, &w.until, r.lines)
}

// appendLines encodes lines. until is the period of the line before, and is updated.
func appendLines(b []byte, sender origin, until *Time, lines []line) []byte {
	b = appendNumbers(b, len(lines))
	for i := range lines {
		l := &lines[i]
		flags := bit(l.origin != sender, flagOrigin) | bit(l.until != *until, flagUntil)
		b = append(b, flags)
		if flags&flagOrigin != 0 {
			b = appendFixed(b, uint64(l.origin))
		}
		if flags&flagUntil != 0 {
			*until = l.until
			b = appendNumbers(b, l.until)
		}
		b = appendNumbers(b, l.spent, l.returned)
	}
	return b
}

// reader decodes. After a fault it returns zeroes, and failed is set.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) fail() {
	r.rest = nil
	r.failed = true
}

func (r *reader) take(n int) []byte {
	if len(r.rest) < n {
		r.fail()
		return make([]byte, 8)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) byte() byte     { return r.take(1)[0] }
func (r *reader) fixed() uint64  { return binary.BigEndian.Uint64(r.take(8)) }
func (r *reader) string() string { return string(r.take(r.length())) }

// upTo reads a number that may not exceed most.
func (r *reader) upTo(most uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > most {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) number() uint64 { return r.upTo(math.MaxInt64) }
func (r *reader) units() int64   { return int64(r.number()) }
func (r *reader) state() state   { return state(r.upTo(uint64(left))) }

// length reads the length of a list, whose items take a byte at least.
func (r *reader) length() int { return int(r.upTo(uint64(len(r.rest)))) }

func (r *reader) roster() (records []record) {
	for n := r.length(); n > 0 && !r.failed; n-- {
		rec := record{origin: origin(r.fixed()), state: r.state(), since: Time(r.number())}
		for parts := r.length(); parts > 0 && !r.failed; parts-- {
			rec.parts = append(rec.parts, origin(r.fixed()))
		}
		records = append(records, rec)
	}
	return records
}

// lines appends what appendLines wrote to all.
func (r *reader) lines(all []line, sender origin, until *Time) []line {
	for n := r.length(); n > 0 && !r.failed; n-- {
		flags := r.byte()
		l := line{origin: sender}
		if flags&flagOrigin != 0 {
			l.origin = origin(r.fixed())
		}
		if flags&flagUntil != 0 {
			*until = Time(r.number())
		}
		l.until = *until
		l.spent = r.units()
		l.returned = r.units()
		all = append(all, l)
	}
	return all
}

func (r *reader) claim() claim {
	return claim{
		allowance: r.units() + standingAllowance,
		open:      r.units(),
		need:      r.units(),
		ticket:    r.number(),
		asks:      r.number(),
	}
}

func decode(b []byte) (*message, error) {
	r := &reader{rest: b}
	if r.byte() != wireFormat {
		return nil, errMalformed
	}
	flags := r.byte()
	m := &message{
		whole:       flags&flagWhole != 0,
		wantsAll:    flags&flagWantsAll != 0,
		hasAll:      flags&flagHasAll != 0,
		wantsReport: flags&flagWantsReport != 0,
		excuses:     flags&flagExcuses != 0,
		state:       r.state(),
		from:        origin(r.fixed()),
		to:          origin(r.fixed()),
		name:        r.string(),
		sequence:    r.number(),
		session:     r.number(),
		yourSession: r.number(),
		have:        r.number(),
		complete:    r.number(),
		start:       r.number(),
		end:         r.number(),
	}
	for n := r.length(); n > 0 && !r.failed; n-- {
		m.names = append(m.names, r.string())
	}
	m.roster = r.roster()
	for n := r.length(); n > 0 && !r.failed; n-- {
		m.standing = append(m.standing, tableAllowance{table: r.fixed(), allowance: r.units()})
	}
	var table uint64
	var until Time
	lines := make([]line, 0, min(len(r.rest), messageBytes)/minRecordBytes)
	m.records = slices.Grow(m.records, cap(lines))
	for len(r.rest) > 0 {
		flags := r.byte()
		if flags&flagTable != 0 {
			table = r.fixed()
		}
		rec := keyRecord{table: table, key: Key{Hi: r.fixed(), Lo: r.fixed()}, claim: noClaim}
		if flags&flagClaim != 0 {
			rec.claim = r.claim()
		}
		first := len(lines)
		lines = r.lines(lines, m.from, &until)
		rec.lines = lines[first:]
		m.records = append(m.records, rec)
	}
	if r.failed || m.from == 0 || m.name == "" {
		return nil, errMalformed
	}
	return m, nil
}
