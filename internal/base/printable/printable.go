// Package printable escapes the characters that steer a terminal or reorder text, such as ESC and U+202E. Clients choose the
// names of keys, and one name must not pass for another. The package also writes lists, plurals, numbers and durations.
package printable

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// hidden reports whether a reader can't see r for what it is. Joiners belong to words in some scripts, and to emoji.
func hidden(previous, r rune) bool {
	if r == '\u200c' || r == '\u200d' {
		return previous < utf8.RuneSelf || !unicode.IsGraphic(previous)
	}
	return !unicode.IsGraphic(r)
}

// Text returns text with each hidden character as an escape, such as \u202e, and each invalid byte as one such as \xff.
func Text(text string) string {
	var b strings.Builder
	var previous rune
	done := 0
	for at := 0; at < len(text); {
		r, size := utf8.DecodeRuneInString(text[at:])
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `%s\x%02x`, text[done:at], text[at])
			done = at + size
		case hidden(previous, r):
			b.WriteString(text[done:at])
			b.Write(appendEscape(nil, r))
			done = at + size
		}
		previous = r
		at += size
	}
	if done == 0 {
		return text
	}
	return b.String() + text[done:]
}

// Cut is Text for at most that many characters of text. An ellipsis ends what was longer.
func Cut(text string, most int) string {
	if utf8.RuneCountInString(text) <= most {
		return Text(text)
	}
	return Text(fmt.Sprintf("%.*s", most-1, text)) + "…"
}

// JSON returns a JSON text with the hidden characters of its strings escaped. It means the same to a program.
func JSON(text []byte) []byte {
	var out []byte
	done := 0
	for at := 0; at < len(text); {
		if len(text)-at >= 8 && isBelowDelete(binary.LittleEndian.Uint64(text[at:])) {
			at += 8
			continue
		}
		if text[at] < unicode.MaxASCII {
			at++
			continue
		}
		r, size := utf8.DecodeRune(text[at:])
		if hidden(0, r) {
			out = appendEscape(append(out, text[done:at]...), r)
			done = at + size
		}
		at += size
	}
	if done == 0 {
		return text
	}
	return append(out, text[done:]...)
}

// isBelowDelete reports whether all eight bytes of a word are below 0x7f.
func isBelowDelete(word uint64) bool {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	return (word|(word+ones))&highs == 0
}

func appendEscape(b []byte, r rune) []byte {
	for _, unit := range utf16.AppendRune(nil, r) {
		b = fmt.Appendf(b, `\u%04x`, unit)
	}
	return b
}

// JSONWriter passes what is written through JSON. Each write must end on a character's boundary.
type JSONWriter struct{ To io.Writer }

// Write implements io.Writer.
func (w JSONWriter) Write(text []byte) (int, error) {
	if _, err := w.To.Write(JSON(text)); err != nil {
		return 0, err
	}
	return len(text), nil
}
