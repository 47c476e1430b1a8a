// Package textfile decodes text as editors and shells save it: UTF-8, UTF-16 or UTF-32, with or without a byte order mark.
//
// It does not guess legacy code pages such as Windows-1252, because a wrong guess would silently change a value.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const bom = "\ufeff"

// encoding is a form of UTF-16 or UTF-32.
type encoding struct {
	width int // bytes per code unit
	order binary.ByteOrder
}

// UTF-32 comes first: its little-endian mark starts with that of UTF-16.
var encodings = []encoding{{4, binary.LittleEndian}, {4, binary.BigEndian}, {2, binary.LittleEndian}, {2, binary.BigEndian}}

// Decode returns data as UTF-8 without a leading byte order mark. UTF-16 and UTF-32 are recognised by their mark, or by two
// leading ASCII characters. Anything else is returned unchecked and shares memory with data. The error reports damaged UTF-16
// or UTF-32.
func Decode(data []byte) ([]byte, error) {
	for _, e := range encodings {
		if first := e.unit(data, 0); first == 0xfeff || isASCII(first) && isASCII(e.unit(data, e.width)) {
			return e.decode(data)
		}
	}
	return bytes.TrimLeft(data, bom), nil
}

func isASCII(r rune) bool { return r >= '\t' && r <= '~' }

// unit returns the code unit at byte offset i, or -1 if data ends first.
func (e encoding) unit(data []byte, i int) rune {
	switch {
	case i+e.width > len(data):
		return -1
	case e.width == 2:
		return rune(e.order.Uint16(data[i:]))
	}
	return rune(e.order.Uint32(data[i:]))
}

func (e encoding) decode(data []byte) ([]byte, error) {
	text := make([]byte, 0, len(data)/e.width)
	for i := 0; i < len(data); i += e.width {
		if len(data)-i < e.width && len(bytes.Trim(data[i:], "\x00\r\n")) == 0 {
			break // a byte-oriented tool added or removed the final newline
		}
		r := e.unit(data, i)
		if pair := utf16.DecodeRune(r, e.unit(data, i+e.width)); pair != utf8.RuneError {
			r = pair
			i += e.width
		}
		if !utf8.ValidRune(r) {
			return nil, fmt.Errorf("the UTF-%d text is corrupt or truncated at byte %d: save it as UTF-8", 8*e.width, i)
		}
		text = utf8.AppendRune(text, r)
	}
	return bytes.TrimLeft(text, bom), nil
}

// Secret returns the secret that a file or variable holds: decoded, and without surrounding blanks and line ends. Binary data
// only loses its trailing line ends. The error is that of [Decode] and shows nothing of the secret.
func Secret(saved string) (string, error) {
	// $(cat file) drops the zero bytes of UTF-16, which leaves ASCII behind the mark.
	for _, mark := range []string{"\xff\xfe", "\xfe\xff"} {
		if rest, ok := strings.CutPrefix(saved, mark); ok && !strings.ContainsFunc(rest, func(r rune) bool { return !isASCII(r) }) {
			saved = rest
		}
	}
	text, err := Decode([]byte(saved))
	if err != nil {
		return "", err
	}
	if !utf8.Valid(text) {
		return strings.TrimRight(saved, "\r\n"), nil
	}
	return strings.TrimFunc(string(text), func(r rune) bool { return unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff' }), nil
}
