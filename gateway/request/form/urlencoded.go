package form

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// scanPairs looks for the field in URL-encoded text.
func (s *search) scanPairs(text string) error {
	needsUTF8 := false
	for pair := range strings.SplitSeq(text, "&") {
		if s.isBehindSemicolon(pair) {
			return errSemicolon
		}
		rawName, raw, _ := strings.Cut(pair, "=")
		name, isStandard := unescape(rawName)
		if !resembles(name, s.name) {
			continue
		}
		if name != s.name || !isStandard {
			return errAlias
		}

		// Express ends a name at "]=", even if another equals sign comes first.
		value, isStandard := unescape(raw)
		if !isStandard || strings.Contains(raw, "=") && strings.Contains(value, "]=") {
			return errMalformed
		}
		if err := s.add(value); err != nil {
			return err
		}
		needsUTF8 = needsUTF8 || !isASCII(pair)
	}

	// Django reads the whole body as Latin-1 if any of its bytes are not UTF-8.
	if needsUTF8 && !utf8.ValidString(text) {
		return errNotUTF8
	}
	return nil
}

// isBehindSemicolon reports whether a pair has the field for a server that also splits at semicolons, as older ones do.
func (s *search) isBehindSemicolon(pair string) bool {
	if !strings.Contains(pair, ";") {
		return false
	}
	for piece := range strings.SplitSeq(pair, ";") {
		rawName, _, _ := strings.Cut(piece, "=")
		if name, _ := unescape(rawName); resembles(name, s.name) {
			return true
		}
	}
	return false
}

// unescape decodes a name or a value. isStandard is false if it has a stray percent sign, or an escape such as %u0041, which only
// some servers decode.
func unescape(raw string) (text string, isStandard bool) {
	if !strings.ContainsAny(raw, "%+") {
		return raw, true
	}
	var b strings.Builder
	b.Grow(len(raw))
	isStandard = true
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		if c == '+' {
			c = ' '
		}
		if c != '%' {
			b.WriteByte(c)
			continue
		}
		rest := raw[i+1:]
		if n, ok := leadingHex(rest, 2); ok {
			b.WriteByte(byte(n))
			i += 2
			continue
		}
		isStandard = false
		if hasPrefixFold(rest, "u") {
			if n, ok := leadingHex(rest[1:], 4); ok {
				b.WriteRune(rune(n))
				i += len("u0041")
				continue
			}
		}
		b.WriteByte('%')
	}
	return b.String(), isStandard
}

// leadingHex returns the number that the first digits of s spell.
func leadingHex(s string, digits int) (n uint64, ok bool) {
	if len(s) < digits || strings.Trim(s[:digits], "0123456789abcdefABCDEF") != "" { // A failure of ParseUint would allocate.
		return 0, false
	}
	n, err := strconv.ParseUint(s[:digits], 16, 16)
	return n, err == nil
}
