package jsondoc

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Value is the text of a well-formed JSON value, without white space around it. nil is a missing value.
type Value []byte

// Kind is the type of a value.
type Kind uint8

// The kinds. A missing value is Null.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

// Kind returns the type of v.
func (v Value) Kind() Kind {
	if len(v) == 0 {
		return Null
	}
	switch v[0] {
	case 'n':
		return Null
	case 't', 'f':
		return Bool
	case '"':
		return String
	case '[':
		return Array
	case '{':
		return Object
	}
	return Number
}

// Member returns a member of an object. It returns nil if the member is missing or null, or if v is not an object. It fails if
// parsers could disagree about the member.
func (v Value) Member(name string) (Value, error) {
	if v.Kind() != Object {
		return nil, nil
	}
	s := search{object: v, name: name}
	if _, err := scanObject(v, s.consider); err != nil {
		return nil, err
	}
	return s.result()
}

// Elements is the part of an array that has not been read.
type Elements struct{ rest []byte }

// Elements returns the elements of an array. Other values have none.
func (v Value) Elements() Elements {
	if v.Kind() != Array {
		return Elements{}
	}
	return Elements{v[SkipSpace(v, 1):]}
}

// More reports whether Next may be called.
func (e *Elements) More() bool { return len(e.rest) > 0 && e.rest[0] != ']' }

// Next returns the next element.
func (e *Elements) Next() Value {
	end, _ := SkipValue(e.rest, 0, 0) // the array is well-formed
	v := e.rest[:end]
	separator := SkipSpace(e.rest, end)
	e.rest = e.rest[SkipSpace(e.rest, separator+1):]
	return v
}

// Element returns an element of an array, or nil.
func (v Value) Element(index int) Value {
	for rest := v.Elements(); rest.More(); index-- {
		if element := rest.Next(); index == 0 {
			return element
		}
	}
	return nil
}

// Len returns the number of an array's elements or of an object's members.
func (v Value) Len() (n int) {
	if v.Kind() == Object {
		_, _ = scanObject(v, func(member) { n++ }) // the object is well-formed
	}
	for rest := v.Elements(); rest.More(); rest.Next() {
		n++
	}
	return n
}

// Unquote returns a copy of a string's content.
func (v Value) Unquote() string {
	text := v[1 : len(v)-1]
	if bytes.IndexByte(text, '\\') < 0 {
		return string(text)
	}
	return string(AppendUnescaped(make([]byte, 0, len(text)), text))
}

// MaxLabel is the longest text that Label reads, in bytes as they were sent.
const MaxLabel = 1 << 10

var (
	errCompound  = errors.New("must be a string, a number or a boolean")
	errLongLabel = errors.New("is longer than 1024 bytes")
	errOddLabel  = errors.New("contains a control character or an invalid character")
	errHuge      = errors.New("is a number that is too large")
)

// Label returns a value as text to count by, or "" for Null. All spellings of a value give the same text.
func (v Value) Label() (string, error) {
	switch kind := v.Kind(); {
	case kind == Null:
		return "", nil
	case kind == Array, kind == Object:
		return "", errCompound
	case len(v) > MaxLabel+len(`""`):
		return "", errLongLabel
	case kind == Bool:
		return string(v), nil
	case kind == Number:
		return numberLabel(string(v))
	}
	text := v.Unquote()
	if strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c == 0x7f || c == utf8.RuneError }) {
		return "", errOddLabel
	}
	return text, nil
}

func numberLabel(text string) (string, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.FormatInt(n, 10), nil
	}
	f, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil, math.Abs(f) >= 1<<53: // parsers round it in different ways
		return "", errHuge
	case f == 0:
		return "0", nil
	}
	return strconv.FormatFloat(f, 'f', -1, 64), nil
}
