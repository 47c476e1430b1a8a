package escrow

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
)

// A packed entry is a row of unsigned varints. It exists only in memory.
//
//	version · allowed · refused · resets · bequeathedTo and uncopied · 1 + index of the first unsaved line, or 0
//	lines to the end: head · [writer] · [step of the period] · [spent] · [returned]
//
// A head numbers the entry's writers in the order of their first lines, above these flags. So most lines of a sliding window
// take one or two bytes.
const (
	samePeriod = iota
	sameStep
	stepInSeconds
	stepInNanoseconds

	periodMask  = 3
	newSpent    = 1 << 2 // otherwise as in the line before
	hasReturned = 1 << 3
	headFlags   = 4
)

// writer is an origin, with what a packed line keeps of its version: 0, unpublished, or logged.
type writer struct {
	origin  origin
	version uint64
}

// logged stands for the entry's version. That may be later than the line's own, so at worst a peer gets the line again.
const logged = 1

func writerOf(l *line) writer {
	if l.version == unpublished {
		return writer{l.origin, unpublished}
	}
	return writer{l.origin, min(l.version, logged)}
}

// writers numbers those of a shard's packed lines.
type writers []writer

func (all *writers) number(w writer) uint64 {
	for i, known := range slices.Backward(*all) {
		if known == w {
			return uint64(i)
		}
	}
	*all = append(*all, w)
	return uint64(len(*all) - 1)
}

// pack appends all of e but its key, claims, share and open units.
func (all *writers) pack(b []byte, e *entry) []byte {
	unsaved := 0
	if e.unsavedFrom != 0 {
		unsaved = 1 + e.after(e.unsavedFrom-1)
	}
	marks := uint64(e.bequeathedTo)<<1 | uint64(bit(e.uncopied, 1))
	b = appendNumbers(b, e.version, uint64(e.allowed), uint64(e.refused), uint64(e.resets), marks, uint64(unsaved))

	seen := make([]writer, 0, 8)
	var last line
	var lastStep Time
	for i := range e.lines {
		l := &e.lines[i]
		w := writerOf(l)
		index := slices.Index(seen, w)
		if index < 0 {
			index = len(seen)
		}
		step := l.until - last.until
		period := periodCode(step, lastStep)
		flags := period | bit(l.spent != last.spent, newSpent) | bit(l.returned != 0, hasReturned)
		b = binary.AppendUvarint(b, uint64(index)<<headFlags|uint64(flags))
		if index == len(seen) {
			seen = append(seen, w)
			b = appendNumbers(b, all.number(w))
		}
		switch period {
		case stepInSeconds:
			b = appendNumbers(b, step/Time(time.Second))
			lastStep = step
		case stepInNanoseconds:
			b = appendNumbers(b, step)
			lastStep = step
		}
		if flags&newSpent != 0 {
			b = appendNumbers(b, l.spent)
		}
		if flags&hasReturned != 0 {
			b = appendNumbers(b, l.returned)
		}
		last = *l
	}
	return b
}

func periodCode(step, lastStep Time) byte {
	switch {
	case step == 0:
		return samePeriod
	case step == lastStep:
		return sameStep
	case step%Time(time.Second) == 0:
		return stepInSeconds
	}
	return stepInNanoseconds
}

// unpack fills an empty entry with what pack wrote.
func (all *writers) unpack(b []byte, e *entry) {
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		b = b[n:]
		return v
	}
	e.version = next()
	e.allowed = uint32(next())
	e.refused = uint32(next())
	e.resets = uint32(next())
	marks := next()
	e.bequeathedTo = uint16(marks >> 1)
	e.uncopied = marks&1 != 0
	unsaved := int(next())

	seen := make([]writer, 0, 8)
	var l line
	var step Time
	for len(b) > 0 {
		head := next()
		index := int(head >> headFlags)
		if index == len(seen) {
			seen = append(seen, (*all)[next()])
		}
		l.origin = seen[index].origin
		l.version = seen[index].version
		if l.version == logged {
			l.version = e.version
		}
		switch head & periodMask {
		case stepInSeconds:
			step = Time(next()) * Time(time.Second)
		case stepInNanoseconds:
			step = Time(next())
		}
		if head&periodMask != samePeriod {
			l.until += step
		}
		if head&newSpent != 0 {
			l.spent = int64(next())
		}
		l.returned = 0
		if head&hasReturned != 0 {
			l.returned = int64(next())
		}
		e.lines = append(e.lines, l)
	}

	if unsaved > len(e.lines) { // Its unsaved lines have expired, but it is still in the shard's list.
		e.unsavedFrom = math.MaxInt64
	} else if unsaved > 0 {
		e.unsavedFrom = e.lines[unsaved-1].until
	}
}
