// Package jsondoc reads JSON that is whole in memory, without decoding or copying it. Package jsonpick does that for streams.
//
// A [Document] is for text that a server will parse again. It gives a value only if every common parser would find the same one.
// So it accepts nothing but RFC 8259, and a member that is asked for must appear once, in that letter case. Members that nobody
// asks for only have to be well-formed.
//
// Parse takes one pass and does not allocate. It notes the members at the top; a look-up further down scans its object again.
package jsondoc

import (
	"bytes"
	"errors"
	"fmt"
)

// MaxDepth is how deep objects and arrays may be nested.
const MaxDepth = 64

// Errors of the grammar.
var (
	ErrInvalid = errors.New("not a JSON document")
	ErrDepth   = errors.New("JSON is nested too deeply")
)

var (
	errOtherContainer = errors.New("found a list where an object was expected, or an object where a list was expected")
	errNoObject       = errors.New("expected a JSON object or a list of objects")
	errByteOrderMark  = errors.New("the JSON begins with a byte order mark")
)

// maxNoted is how many members a Document notes. An object with more is scanned for each look-up.
const maxNoted = 24

// Document is a JSON object. The zero value is an empty one.
type Document struct {
	root    Value
	members int
	noted   [maxNoted]member
}

// member holds the offsets of a member's quoted name and of its value.
type member struct{ name, nameEnd, value, end uint32 }

// IsBatch reports whether src begins like an array.
func IsBatch(src []byte) bool {
	i := SkipSpace(src, 0)
	return i < len(src) && src[i] == '['
}

// SplitBatch returns the elements of an array, if it has no more than limit.
func SplitBatch(src []byte, limit int) (calls []Value, err error) {
	start := SkipSpace(src, 0)
	end, err := SkipValue(src, start, 0)
	if err = checkEnd(src, end, err); err != nil {
		return nil, err
	}
	for rest := Value(src[start:end]).Elements(); rest.More(); {
		if len(calls) == limit {
			return nil, fmt.Errorf("a batch can contain at most %d calls", limit)
		}
		calls = append(calls, rest.Next())
	}
	return calls, nil
}

// checkEnd returns the error of a scan that has stopped at end, where only white space may follow.
func checkEnd(src []byte, end int, err error) error {
	if err == nil && SkipSpace(src, end) < len(src) {
		err = ErrInvalid
	}
	if err != nil {
		return fmt.Errorf("%w (at byte %d)", err, end)
	}
	return nil
}

// Parse makes d the object in src, which it keeps and which must be shorter than 4 GiB. After an error, d is empty.
func (d *Document) Parse(src []byte) error {
	d.Reset()
	start := SkipSpace(src, 0)
	if start == len(src) || src[start] != '{' {
		if bytes.HasPrefix(src, []byte("\uFEFF")) {
			return errByteOrderMark
		}
		return errNoObject
	}
	end, err := scanObject(src[start:], func(m member) {
		if d.members < maxNoted {
			d.noted[d.members] = m
		}
		d.members++
	})
	if err = checkEnd(src, start+end, err); err != nil {
		d.Reset()
		return err
	}
	d.root = src[start : start+end]
	return nil
}

// Reset empties d.
func (d *Document) Reset() { d.root, d.members = nil, 0 }

// scanObject visits the members of the object that src begins with, and returns its end.
func scanObject(src []byte, visit func(member)) (i int, err error) {
	i = SkipSpace(src, 1)
	if i < len(src) && src[i] == '}' {
		return i + 1, nil
	}
	for {
		m := member{name: uint32(i)}
		if i, err = SkipString(src, i); err != nil {
			return i, err
		}
		m.nameEnd = uint32(i)
		if i, err = SkipColon(src, i); err != nil {
			return i, err
		}
		m.value = uint32(i)
		if i, err = SkipValue(src, i, 1); err != nil {
			return i, err
		}
		m.end = uint32(i)
		visit(m)

		i = SkipSpace(src, i)
		if i < len(src) && src[i] == '}' {
			return i + 1, nil
		}
		if i == len(src) || src[i] != ',' {
			return i, ErrInvalid
		}
		i = SkipSpace(src, i+1)
	}
}

// Root returns the object's text, or nil if d has none.
func (d *Document) Root() Value { return d.root }

// Indexed reports whether Member needs no scan.
func (d *Document) Indexed() bool { return d.members <= maxNoted }

// IsIn reports whether d was parsed from all of src, and not from a copy or a part.
func (d *Document) IsIn(src []byte) bool {
	start := SkipSpace(src, 0)
	return len(d.root) > 0 && start < len(src) && &src[start] == &d.root[0] && SkipSpace(src, start+len(d.root)) == len(src)
}

// SkipValue is the function SkipValue, but needs no scan for the value of a member that d has noted in src. d may be nil.
func (d *Document) SkipValue(src []byte, i, depth int) (int, error) {
	if d != nil && depth == 1 && i < len(src) {
		for _, m := range d.noted[:min(d.members, maxNoted)] {
			if &d.root[m.value] == &src[i] {
				return i + int(m.end-m.value), nil
			}
		}
	}
	return SkipValue(src, i, depth)
}

// Member is [Value.Member] for the top of the document.
func (d *Document) Member(name string) (Value, error) {
	if !d.Indexed() {
		return d.root.Member(name)
	}
	s := search{object: d.root, name: name}
	for _, m := range d.noted[:d.members] {
		s.consider(m)
	}
	return s.result()
}

// Find returns the value at a path, or nil. The path has at least one step, and no step with All.
func (d *Document) Find(path []Step) (Value, error) {
	if path[0].Element {
		return nil, nil
	}
	v, err := d.Member(path[0].Name)
	for _, step := range path[1:] {
		switch {
		case v == nil:
			return nil, err
		case (v.Kind() == Object && step.Element || v.Kind() == Array && !step.Element) && v.Len() > 0:
			return nil, errOtherContainer // JSON-RPC takes parameters by name or by position.
		case step.Element:
			v = v.Element(step.Index)
		default:
			v, err = v.Member(step.Name)
		}
	}
	return v, err
}
