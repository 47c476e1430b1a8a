// Package form reads the fields of an HTML form that is whole in memory, URL-encoded or multipart.
//
// An application will parse the same text again, so a [Form] gives a value only if no common parser would find another one.
// A field that nobody asks for may be repeated, and may have any value.
//
// The package does no I/O. Each look-up takes one pass over the text. Errors never quote the request.
package form

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// MaxValue is the longest value of a field that is asked for, in bytes. It equals the limit for a JSON field.
const MaxValue = 1024

// Each of these errors follows the name of a field.
var (
	errRepeated  = errors.New("appears more than once with different values")
	errAlias     = errors.New("is written in an ambiguous form that only some servers recognize")
	errMalformed = errors.New("is malformed, so servers may interpret it differently")
	errSemicolon = errors.New("is next to an unescaped semicolon")
	errNotUTF8   = errors.New("must be encoded in UTF-8")
	errTooLong   = fmt.Errorf("is longer than %d bytes", MaxValue)
	errFile      = errors.New("is sent as a file")
	errEncoded   = errors.New("has part headers that change how servers decode it")
)

// Form is the text of a form. The zero value has no fields.
type Form struct {
	text string
	kind Type
}

// Parse checks the structure of a body. The result keeps the text, and is empty after an error.
func Parse(kind Type, text string) (Form, error) {
	f := Form{text: text, kind: kind}
	if kind.IsMultipart() {
		if err := f.eachPart(func(part) error { return nil }); err != nil {
			return Form{}, err
		}
	}

	// A form can declare its charset in a field (RFC 7578, section 4.6).
	declared, err := f.Field("_charset_")
	if err != nil {
		return Form{}, fmt.Errorf("the field _charset_ %w", err)
	}
	if declared != "" {
		if err := f.kind.setCharset(declared); err != nil {
			return Form{}, err
		}
	}
	return f, nil
}

// Query returns the fields of a query string. Rails, PHP and Go merge them with those of the body.
func Query(text string) Form { return Form{text: text} }

// Field returns a copy of a field's value, or "" if the form has no such field.
func (f *Form) Field(name string) (value string, err error) {
	s := search{name: name}
	if f.kind.IsMultipart() {
		err = f.eachPart(s.considerPart)
	} else {
		err = s.scanPairs(f.text)
	}
	switch {
	case err != nil:
		return "", err
	case len(s.value) > MaxValue:
		return "", errTooLong
	case strings.Contains(s.value, "\x00"): // Some servers end a string there.
		return "", errMalformed
	case !utf8.ValidString(s.value), f.kind.onlyASCII && !isASCII(s.value):
		return "", errNotUTF8
	}
	return strings.Clone(s.value), nil
}

// search is the state of one look-up.
type search struct {
	name    string
	value   string
	isFound bool
}

// add records a value of the field. Some servers take the first value and others the last, so all must be equal.
func (s *search) add(value string) error {
	if s.isFound && value != s.value {
		return errRepeated
	}
	s.value = value
	s.isFound = true
	return nil
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c >= utf8.RuneSelf })
}
