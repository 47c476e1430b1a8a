package recorder

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/journal"
)

// A record in the journal has this form. Numbers are unsigned varints.
//
//	record  two zeros, the minute in Unix seconds, the gateway's string, and rows to the end
//	row     the payer's string, labels for route and policy, a bit for each count that differs from the row before, and those counts
//	string  0 if the row before has the same, or else its length plus one and its bytes
//	label   like a string, but after n labels were spelled out, 1 to n repeat one of them and lengths are n higher
//
// That is format 3. Older ones are only read. Format 2 has one zero and no lists of policies. Format 1 also has strings instead of
// labels, all seven counts without the bits, and no zero.

const allCounts = 1<<7 - 1

func encode(b []byte, r usage.Record) []byte {
	b = appendString(binary.AppendUvarint(append(b, 0, 0), uint64(r.Minute.Unix())), r.Gateway, "", nil)
	before, labels := new(usage.Row), map[string]int{}
	var was [7]int64
	for i := range r.Rows {
		row := &r.Rows[i]
		b = appendString(b, string(row.Payer), string(before.Payer), nil)
		b = appendString(b, row.Route, before.Route, labels)
		b = appendString(b, row.Policy, before.Policy, labels)
		changed := len(b)
		b, before = append(b, 0), row
		for f, n := range &[...]int64{row.Requests, row.Refused, row.Errors, row.Units, row.BytesIn, row.BytesOut, int64(row.Time)} {
			if n != was[f] {
				b[changed] |= 1 << f
				b, was[f] = binary.AppendUvarint(b, uint64(n)), n
			}
		}
	}
	return b
}

// appendString appends a label, or a string if labels is nil.
func appendString(b []byte, s, before string, labels map[string]int) []byte {
	if s == before {
		return append(b, 0)
	}
	if n := labels[s]; n > 0 {
		return binary.AppendUvarint(b, uint64(n))
	}
	next := len(labels) + 1
	if labels != nil {
		labels[s] = next
	}
	return append(binary.AppendUvarint(b, uint64(next+len(s))), s...)
}

// decoder shares equal strings among the records that it decodes.
type decoder struct {
	data    []byte
	at      int
	bad     bool
	labels  []string
	strings map[string]string
	rows    []usage.Row // of all records so far
}

var decoders = sync.Pool{New: func() any { return &decoder{strings: map[string]string{}} }}

func acquireDecoder() *decoder { return decoders.Get().(*decoder) }

// release ends the life of the decoded records' Rows.
func (d *decoder) release() {
	clear(d.strings)
	*d = decoder{strings: d.strings, rows: d.rows[:0]}
	decoders.Put(d)
}

func (d *decoder) record(e journal.Entry) (usage.Record, error) {
	data, packed := bytes.CutPrefix(e.Data, []byte{0})
	data = bytes.TrimPrefix(data, []byte{0})
	d.data, d.at, d.labels = data, 0, d.labels[:0]
	r := usage.Record{Journal: e.Series, Number: e.Number, Minute: time.Unix(int64(d.number()), 0).UTC(), Gateway: d.text("", false)}
	var row usage.Row
	counts := [...]*int64{&row.Requests, &row.Refused, &row.Errors, &row.Units, &row.BytesIn, &row.BytesOut, (*int64)(&row.Time)}
	first := len(d.rows)
	for d.at < len(data) && !d.bad {
		row.Payer, row.Route, row.Policy = usage.Payer(d.text(string(row.Payer), false)), d.text(row.Route, packed), d.text(row.Policy, packed)
		changed := uint64(allCounts)
		if packed {
			changed = d.number()
		}
		for d.bad = d.bad || changed > allCounts; changed != 0 && !d.bad; changed &= changed - 1 {
			*counts[bits.TrailingZeros64(changed)] = int64(d.number())
		}
		d.rows = append(d.rows, row)
	}
	if r.Rows = d.rows[first:]; d.bad {
		return r, fmt.Errorf("entry %d is not a usage record: move %s out of the journal's directory", e.Number, e.Series)
	}
	return r, nil
}

func (d *decoder) number() (v uint64) {
	for shift := uint(0); d.at < len(d.data) && shift < 64; shift += 7 { // unlike binary.Uvarint, this lets number be inlined
		b := d.data[d.at]
		d.at++
		if v |= uint64(b&0x7f) << shift; b < 0x80 {
			return v
		}
	}
	d.bad = true
	return 0
}

func (d *decoder) text(before string, label bool) string {
	n := d.number()
	if n == 0 {
		return before
	}
	if n--; label {
		if n < uint64(len(d.labels)) {
			return d.labels[n]
		}
		n -= uint64(len(d.labels))
	}
	if n > uint64(len(d.data)-d.at) {
		d.bad = true
		return ""
	}
	spelled := d.data[d.at:][:n]
	s, known := d.strings[string(spelled)]
	if !known {
		s = string(spelled)
		d.strings[s] = s
	}
	if d.at += len(s); label {
		d.labels = append(d.labels, s)
	}
	return s
}
