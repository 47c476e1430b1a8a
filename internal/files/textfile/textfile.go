// Package textfile reads text as editors and shells save it: UTF-8 with or without a byte order mark, and UTF-16 with one.
//
// It guesses no encoding, because a wrong guess would silently change a value.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Error is the first place at which input is not text.
type Error struct {
	Line, Column int    // position in characters, from 1
	Problem      string // cause and cure
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Problem)
}

func errorAt(text []byte, offset int, problem string) *Error {
	before := text[:offset]
	lineStart := bytes.LastIndexByte(before, '\n') + 1
	return &Error{
		Line:    bytes.Count(before, []byte("\n")) + 1,
		Column:  utf8.RuneCount(before[lineStart:]) + 1,
		Problem: problem,
	}
}

// Decode returns data as UTF-8 without a byte order mark. If the result is not valid UTF-8, or has a NUL, it returns an [*Error].
func Decode(data []byte) ([]byte, error) {
	text, err := FollowMark(data)
	if err != nil {
		return nil, err
	}
	if offset := bytes.IndexByte(text, 0); offset >= 0 {
		return nil, errorAt(text, offset, "the text contains a NUL, as UTF-32 and UTF-16 without a byte order mark do: save the file as UTF-8")
	}
	if !utf8.Valid(text) {
		offset, _, _ := encoding.UTF8Validator.Transform(make([]byte, len(text)), text, true) // It stops at the invalid byte.
		return nil, errorAt(text, offset, fmt.Sprintf("the byte 0x%02x is not UTF-8: save the file as UTF-8", text[offset]))
	}
	return text, nil
}

// FollowMark converts data to UTF-8 as its byte order mark says. Bytes without a mark stay as they are, and are not checked.
func FollowMark(data []byte) ([]byte, error) {
	text, _, _ := transform.Bytes(xunicode.BOMOverride(transform.Nop), data) // It replaces damaged UTF-16, and never fails.
	if wasUTF16 := !bytes.HasSuffix(data, text); wasUTF16 {
		if offset := bytes.IndexRune(text, utf8.RuneError); offset >= 0 {
			return nil, errorAt(text, offset, "the UTF-16 text is corrupt or truncated: save the file as UTF-8")
		}
	}
	return text, nil
}

// Secret returns the secret that a file or variable holds: decoded, and without surrounding blanks and line ends. Binary data
// only loses its trailing line ends. The error reports damaged UTF-16, and shows nothing of the secret.
func Secret(saved string) (string, error) {
	isUTF16 := strings.HasPrefix(saved, "\xff\xfe") || strings.HasPrefix(saved, "\xfe\xff")
	if isUTF16 && len(saved) > 2 && !strings.Contains(saved, "\x00") {
		return "", errors.New("the UTF-16 text has lost its zero bytes, as it does in a shell variable: save the file as UTF-8")
	}
	text, err := FollowMark([]byte(saved))
	if err != nil {
		return "", err
	}
	if !utf8.Valid(text) {
		return strings.TrimRight(saved, "\r\n"), nil
	}
	return strings.TrimFunc(string(text), func(r rune) bool { return unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff' }), nil
}
