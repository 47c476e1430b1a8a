package route

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Loosen returns what is left of a normalised path when letter case, ;parameters and a trailing slash are ignored, as Express,
// ASP.NET, Rails and Tomcat each do in part. Paths that some server takes for the same have the same result. It allocates only if
// the result differs from path.
func Loosen(path string) string {
	if isLoose(path) {
		return path
	}
	return string(appendBare(nil, path, true))
}

// isLoose reports whether Loosen is sure to leave path as it is.
func isLoose(path string) bool {
	for i := range len(path) {
		if c := path[i]; c != lowerASCII(c) || c == ';' || c == '%' || c == '/' && i > 0 && path[i-1] == '/' {
			return false
		}
	}
	return len(path) <= 1 || path[len(path)-1] != '/'
}

// appendBare appends path without parameters and empty segments, and in lower case if that is asked for.
func appendBare(dst []byte, path string, lower bool) []byte {
	start := len(dst)
	for text := range strings.SplitSeq(path, "/") {
		switch text, _, _ = strings.Cut(text, ";"); {
		case text == "":
		case lower:
			dst = appendLower(append(dst, '/'), text)
		default:
			dst = append(append(dst, '/'), text...)
		}
	}
	if len(dst) == start {
		dst = append(dst, '/')
	}
	return dst
}

// appendLower appends a segment in lower case. That includes the letters which it spells in escaped UTF-8.
func appendLower(dst []byte, text string) []byte {
	for text != "" {
		var room [utf8.UTFMax]byte
		escaped := room[:0]
		for rest := text; len(escaped) < len(room) && strings.HasPrefix(rest, "%"); rest = rest[3:] {
			b, ok := unescape(rest)
			if !ok {
				break
			}
			escaped = append(escaped, b)
		}
		switch letter, size := utf8.DecodeRune(escaped); size {
		case 0:
			dst, text = append(dst, lowerASCII(text[0])), text[1:]
		case 1:
			dst, text = append(dst, text[:3]...), text[3:]
		default:
			dst, text = appendEscaped(dst, unicode.ToLower(unicode.ToUpper(letter))), text[3*size:]
		}
	}
	return dst
}

func lowerASCII(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c | 0x20
	}
	return c
}

// appendEscaped appends a character as a normalised path spells it.
func appendEscaped(dst []byte, c rune) []byte {
	if c < utf8.RuneSelf { // the Kelvin sign becomes a k
		return append(dst, byte(c))
	}
	var room [utf8.UTFMax]byte
	for _, b := range utf8.AppendRune(room[:0], c) {
		dst = append(dst, '%', upperHex[b>>4], upperHex[b&15])
	}
	return dst
}
