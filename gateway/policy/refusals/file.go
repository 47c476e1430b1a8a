package refusals

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"unique"
)

// This file has the format of an hour's file, which every later release must read. Numbers are unsigned varints, and a text is its
// length and its bytes.
//
//	magic
//	roster     text with JSON
//	rows, each:
//	  cause    index in the order of first use; at its first use, a text with JSON follows
//	  key      text
//	  customer text
//	  minutes  text with three numbers for each: the minute within the hour, its count, and Span.Adapted
//	CRC-32 of all that, in 4 bytes

const magic = "weir refusals 1\n"

// maxFileBytes bounds an hour's file, apart from one row for the rest of each policy.
const maxFileBytes = 256 << 10

var errDamaged = errors.New("the file is damaged")

// roster says whose refusals an hour has.
type roster struct {
	Writers []string `json:"writers"` // names that this gateway has had
	Peers   []string `json:"peers"`

	HasLoss bool `json:"loss,omitzero"` // whether the hour's earlier file was damaged
}

// storedCause is Cause with the names that it has on disk.
type storedCause struct {
	Policy   string `json:"policy"`
	IsShadow bool   `json:"shadow,omitzero"`
	IsRest   bool   `json:"rest,omitzero"`
	Reason   string `json:"reason,omitzero"`
	Source   string `json:"source,omitzero"`
	Limit    int64  `json:"limit,omitzero"`
	Burst    int64  `json:"burst,omitzero"`
	Window   string `json:"window,omitzero"`
	Currency string `json:"currency,omitzero"`
}

type encoder struct {
	out     []byte
	causes  map[unique.Handle[Cause]]int
	minutes []byte
}

// encode returns the file of an hour. The rows that don't fit count as the rest.
func encode(t *table, gateways roster) []byte {
	w := encoder{out: []byte(magic), causes: map[unique.Handle[Cause]]int{}}
	w.json(gateways)
	overflow := newTable(0, 0)
	for _, e := range t.ranked() {
		if len(w.out) < maxFileBytes {
			w.row(e)
		} else {
			overflow.addToRest(e.cause, e.spans)
		}
	}
	for _, e := range t.rests {
		overflow.addToRest(e.cause, e.spans)
	}
	for _, e := range overflow.rests {
		w.row(e)
	}
	return binary.BigEndian.AppendUint32(w.out, crc32.ChecksumIEEE(w.out))
}

func (w *encoder) row(e *entry) {
	index, isKnown := w.causes[e.cause]
	if !isKnown {
		index = len(w.causes)
		w.causes[e.cause] = index
	}
	w.out = binary.AppendUvarint(w.out, uint64(index))
	if !isKnown {
		w.json(storedCause(e.cause.Value()))
	}
	w.out = appendText(w.out, e.key)
	w.out = appendText(w.out, e.customer)
	w.minutes = w.minutes[:0]
	for _, s := range e.spans {
		w.minutes = binary.AppendUvarint(w.minutes, uint64(s.First%60))
		w.minutes = binary.AppendUvarint(w.minutes, s.Count)
		w.minutes = binary.AppendUvarint(w.minutes, uint64(s.Adapted))
	}
	w.out = appendText(w.out, w.minutes)
}

func (w *encoder) json(v any) {
	text, _ := json.Marshal(v) // It has only strings, numbers and flags.
	w.out = appendText(w.out, text)
}

func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// storedRow is a row of a file. It points into the file's content.
type storedRow struct {
	*fileCause
	key, customer []byte
	minutes       []byte
}

// fileCause is a cause that rows of one file share. It has the value too, which a handle would copy for each row.
type fileCause struct {
	Cause
	cause unique.Handle[Cause]
}

func (r *storedRow) identity() identity { return identity{string(r.key), string(r.customer), r.cause} }

// appendSpans appends the row's minutes that lie between from and to, inclusive.
func (r *storedRow) appendSpans(spans []Span, hour, from, to Minute) []Span {
	for d := (decoder{content: r.minutes}); d.more(); {
		at := hour + Minute(d.number()%60)
		count := d.number()
		adapted := int64(d.number())
		if from <= at && at <= to && count > 0 {
			spans = append(spans, Span{First: at, Last: at, Count: count, Adapted: adapted})
		}
	}
	return spans
}

type decoder struct {
	content   []byte
	at        int // next byte; moving a slice instead would cost a write barrier
	isDamaged bool
}

// decode visits the rows of a file, and returns its roster.
func decode(content []byte, visit func(*storedRow)) (gateways roster, err error) {
	end := len(content) - crc32.Size
	if end < len(magic) || !bytes.HasPrefix(content, []byte(magic)) {
		return gateways, errDamaged
	}
	if crc32.ChecksumIEEE(content[:end]) != binary.BigEndian.Uint32(content[end:]) {
		return gateways, errDamaged
	}
	d := decoder{content: content[len(magic):end]}
	d.json(&gateways)
	var causes []*fileCause
	var row storedRow
	for d.more() {
		index := d.number()
		if index == uint64(len(causes)) {
			var cause storedCause
			d.json(&cause)
			causes = append(causes, &fileCause{Cause(cause), unique.Make(Cause(cause))})
		}
		row.key = d.text()
		row.customer = d.text()
		row.minutes = d.text()
		if d.isDamaged || index >= uint64(len(causes)) {
			return gateways, errDamaged
		}
		row.fileCause = causes[index]
		visit(&row)
	}
	if d.isDamaged {
		return gateways, errDamaged
	}
	return gateways, nil
}

func (d *decoder) more() bool { return d.at < len(d.content) }

func (d *decoder) fail() {
	d.at = len(d.content)
	d.isDamaged = true
}

func (d *decoder) number() uint64 {
	if d.more() && d.content[d.at] < 0x80 { // Nearly all numbers have one byte.
		d.at++
		return uint64(d.content[d.at-1])
	}
	n, size := binary.Uvarint(d.content[d.at:])
	if size <= 0 {
		d.fail()
		return 0
	}
	d.at += size
	return n
}

func (d *decoder) text() []byte {
	n := d.number()
	if n > uint64(len(d.content)-d.at) {
		d.fail()
		return nil
	}
	d.at += int(n)
	return d.content[d.at-int(n) : d.at]
}

func (d *decoder) json(v any) {
	if json.Unmarshal(d.text(), v) != nil {
		d.fail()
	}
}
