package recorder

import (
	"encoding/binary"
	"fmt"
	"time"

	"weir/usage"
	"weir/usage/journal"
)

// A record in the journal is its minute in Unix seconds, its gateway, and then rows to the end. A row is payer, route, policy
// and seven counts. Numbers are unsigned varints. A string is its length plus one and its bytes, or 0 if the row before has the same.

func encode(b []byte, r usage.Record) []byte {
	b = appendString(binary.AppendUvarint(b, uint64(r.Minute.Unix())), r.Gateway, "")
	var before usage.Key
	for i := range r.Rows {
		row := &r.Rows[i]
		b = appendString(b, string(row.Payer), string(before.Payer))
		b = appendString(b, row.Route, before.Route)
		b = appendString(b, row.Policy, before.Policy)
		for _, n := range fields(&row.Counts) {
			b = binary.AppendUvarint(b, uint64(*n))
		}
		before = row.Key
	}
	return b
}

func fields(c *usage.Counts) [7]*int64 {
	return [...]*int64{&c.Requests, &c.Refused, &c.Errors, &c.Units, &c.BytesIn, &c.BytesOut, (*int64)(&c.Time)}
}

func appendString(b []byte, s, before string) []byte {
	if s == before {
		return append(b, 0)
	}
	return append(binary.AppendUvarint(b, uint64(len(s))+1), s...)
}

// decoder shares equal strings among the records that it decodes.
type decoder struct {
	rest    []byte
	bad     bool
	strings map[string]string
	rows    int // of the last record
}

func (d *decoder) record(e journal.Entry) (usage.Record, error) {
	d.rest = e.Data
	r := usage.Record{Journal: e.Series, Number: e.Number, Minute: time.Unix(int64(d.number()), 0).UTC(), Gateway: d.text(""),
		Rows: make([]usage.Row, 0, d.rows+d.rows/8)}
	var row usage.Row
	for len(d.rest) > 0 && !d.bad {
		row.Key = usage.Key{Payer: usage.Payer(d.text(string(row.Payer))), Route: d.text(row.Route), Policy: d.text(row.Policy)}
		for _, n := range fields(&row.Counts) {
			*n = int64(d.number())
		}
		r.Rows = append(r.Rows, row)
	}
	if d.rows = len(r.Rows); d.bad {
		return r, fmt.Errorf("entry %d is not a usage record: move %s out of the journal's directory", e.Number, e.Series)
	}
	return r, nil
}

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	d.rest, d.bad = d.rest[max(n, 0):], d.bad || n <= 0
	return v
}

func (d *decoder) text(before string) string {
	n := d.number()
	if d.bad = d.bad || n > uint64(len(d.rest))+1; n == 0 || d.bad {
		return before
	}
	s, known := d.strings[string(d.rest[:n-1])]
	if !known {
		s = string(d.rest[:n-1])
		d.strings[s] = s
	}
	d.rest = d.rest[n-1:]
	return s
}

func newDecoder() *decoder { return &decoder{strings: map[string]string{}} }
