package report

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"weir/internal/usage"
)

// Packed sums take about a dozen bytes each. Gateways send them to each other, so the format never changes.
// Numbers are uvarints. A field is a length and bytes.
//
//	sums    a field of labels, and for each payer a field with its name and a field of rows
//	label   a field with the route, a field with the policy, the start in Unix seconds or 0
//	row     the label's position, requests, refused, errors, units, bytes in, bytes out, nanoseconds

var errPacked = errors.New("the gateway's usage totals are malformed")

type packedLabel struct {
	route, policy string
	start         time.Time
}

// packedRows are one payer's rows. They are summed by label whenever they have doubled.
type packedRows struct {
	bytes  []byte
	summed int // the length after that
}

// packer sums the parts that a scan visits.
type packer struct {
	positions map[packedLabel]int
	labels    []byte
	payers    map[usage.Payer]*packedRows

	payer usage.Payer // of the last part
	rows  *packedRows

	sums    []usage.Counts // by label; zero between calls
	present []bool
	order   []int
}

func newPacker() *packer {
	return &packer{positions: map[packedLabel]int{}, payers: map[usage.Payer]*packedRows{}}
}

func (p *packer) add(s usage.Sum) {
	if p.rows == nil || s.Payer != p.payer {
		p.turnTo(s.Payer)
	}
	label := packedLabel{s.Route, s.Policy, s.Start}
	position, known := p.positions[label]
	if !known {
		position = len(p.positions)
		p.positions[label] = position
		p.labels = appendField(appendField(p.labels, s.Route), s.Policy)
		p.labels = binary.AppendUvarint(p.labels, uint64(max(s.Start.Unix(), 0)))
		p.sums = append(p.sums, usage.Counts{})
		p.present = append(p.present, false)
	}
	p.rows.bytes = appendRow(p.rows.bytes, position, &s.Counts)
	if len(p.rows.bytes) > 2*p.rows.summed+1024 {
		p.sum(p.rows)
	}
}

func (p *packer) turnTo(payer usage.Payer) {
	p.payer = payer
	p.rows = p.payers[payer]
	if p.rows == nil {
		p.rows = new(packedRows)
		p.payers[payer] = p.rows
	}
}

// sum leaves one row for each label.
func (p *packer) sum(rows *packedRows) {
	for r := (unpacker{rest: rows.bytes}); len(r.rest) > 0; {
		position := int(r.number())
		if !p.present[position] {
			p.present[position] = true
			p.order = append(p.order, position)
		}
		p.sums[position].Add(r.counts())
	}
	rows.bytes = rows.bytes[:0]
	for _, position := range p.order {
		rows.bytes = appendRow(rows.bytes, position, &p.sums[position])
		p.sums[position] = usage.Counts{}
		p.present[position] = false
	}
	p.order = p.order[:0]
	rows.summed = len(rows.bytes)
}

// finish returns the packed sums.
func (p *packer) finish() []byte {
	size := len(p.labels) + binary.MaxVarintLen32
	for payer, rows := range p.payers {
		p.sum(rows)
		size += len(payer) + len(rows.bytes) + 2*binary.MaxVarintLen32
	}
	packed := appendField(make([]byte, 0, size), p.labels)
	for payer, rows := range p.payers {
		packed = appendField(appendField(packed, payer), rows.bytes)
	}
	return packed
}

func appendField[T ~string | ~[]byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func appendRow(b []byte, position int, c *usage.Counts) []byte {
	for _, n := range [...]int64{int64(position), c.Requests, c.Refused, c.Errors, c.Units, c.BytesIn, c.BytesOut, int64(c.Time)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// unpacker reads packed bytes. After a mistake it is broken, and has nothing left.
type unpacker struct {
	rest   []byte
	broken bool
}

func (u *unpacker) number() int64 {
	n, size := binary.Uvarint(u.rest)
	if size <= 0 {
		*u = unpacker{broken: true}
		return 0
	}
	u.rest = u.rest[size:]
	return int64(n)
}

func (u *unpacker) field() []byte {
	n := uint64(u.number())
	if n > uint64(len(u.rest)) {
		*u = unpacker{broken: true}
		return nil
	}
	field := u.rest[:n]
	u.rest = u.rest[n:]
	return field
}

func (u *unpacker) counts() usage.Counts {
	return usage.Counts{
		Requests: u.number(),
		Refused:  u.number(),
		Errors:   u.number(),
		Units:    u.number(),
		BytesIn:  u.number(),
		BytesOut: u.number(),
		Time:     time.Duration(u.number()),
	}
}

// unpack visits packed sums, payer by payer.
func unpack(ctx context.Context, packed []byte, visit func(usage.Sum)) error {
	all := unpacker{rest: packed}
	var labels []usage.Sum
	list := unpacker{rest: all.field()}
	for len(list.rest) > 0 {
		label := usage.Sum{Key: usage.Key{Route: string(list.field()), Policy: string(list.field())}}
		if start := list.number(); start != 0 {
			label.Start = time.Unix(start, 0).UTC()
		}
		labels = append(labels, label)
	}
	for len(all.rest) > 0 && ctx.Err() == nil {
		payer := usage.Payer(all.field())
		for rows := (unpacker{rest: all.field()}); len(rows.rest) > 0; {
			position := uint64(rows.number())
			counts := rows.counts()
			if rows.broken || position >= uint64(len(labels)) {
				return errPacked
			}
			s := labels[position]
			s.Payer = payer
			s.Counts = counts
			visit(s)
		}
	}
	if all.broken || list.broken {
		return errPacked
	}
	return ctx.Err()
}
