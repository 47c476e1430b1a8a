package route

import (
	"bytes"
	"errors"
	"strings"
)

// Errors returned by Normalize. All mean 400.
var (
	ErrNotAbsolute  = errors.New("path does not begin with a slash")
	ErrAboveRoot    = errors.New("path traverses above the root")
	ErrHiddenDots   = errors.New("path contains a dot segment next to an encoded slash (%2F)")
	ErrBackslash    = errors.New("path contains a backslash (\\ or %5C), which is allowed only on routes with raw_path enabled")
	ErrNUL          = errors.New("path contains a NUL byte")
	ErrControl      = errors.New("path contains a control character")
	ErrBadEscape    = errors.New("path contains a % that is not followed by two hexadecimal digits")
	ErrBadByte      = errors.New("path contains a byte that must be percent-encoded")
	ErrDotParameter = errors.New("path contains a dot segment with parameters (..;)")
)

// EncodedSlash is how a normalised path spells a slash inside a segment.
const EncodedSlash = "%2F"

// What a byte of a raw path is.
const (
	byteBad     = iota // not a character of a URI's path
	byteControl        // 0x01 to 0x1F, 0x7F
	byteNUL
	byteBackslash
	byteReserved   // stands for itself; its escape is another spelling that is kept
	byteUnreserved // stands for itself, and so does its escape
	byteLoose      // no URI character, but clients send it as it is; its escape is the normal form
	byteSlash
	bytePercent
)

var classes = classify()

func classify() (c [256]uint8) {
	for b := range 0x20 {
		c[b] = byteControl
	}
	c[0x7F], c[0], c['\\'], c['/'], c['%'] = byteControl, byteNUL, byteBackslash, byteSlash, bytePercent
	// RFC 3986 has no [ and ] in a path, but they are URI characters, and browsers send them as they are.
	for _, b := range []byte(reserved) {
		c[b] = byteReserved
	}
	for _, b := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~") {
		c[b] = byteUnreserved
	}
	for _, b := range []byte("|^{}`") {
		c[b] = byteLoose
	}
	return c
}

// reserved are the characters that may stand for themselves in a path segment although they are reserved.
const reserved = "!$&'()*+,;=:@[]"

// Normalize returns the form of a raw request path that routes match (RFC 3986, 6.2.2). It merges slashes first, as nginx does,
// then removes dot segments. It decodes unreserved characters, upper-cases other escapes, and escapes |^{}`. It is idempotent. The
// caller must handle any [EncodedSlash] in the result.
//
// A path that is already normal is returned without copying. Otherwise the result overwrites dst, which holds garbage after an
// error.
//
// It rejects paths that servers read in different ways: "..%2F", "..;", ".;", broken escapes and non-URI bytes. Backslashes and
// control bytes are rejected even when encoded. Like nginx, it also rejects ".." above the root, which honest clients never send.
func Normalize(dst, raw []byte) (path []byte, err error) {
	if len(raw) == 0 || raw[0] != '/' {
		return nil, ErrNotAbsolute
	}
	if normal(raw) {
		return raw, nil
	}
	return rewrite(dst[:0], raw)
}

// normal reports whether raw, which begins with "/", is valid and its own normalised form.
func normal(raw []byte) bool {
	for i := 0; i < len(raw); i++ {
		class := classes[raw[i]]
		if class == byteUnreserved {
			continue
		}
		switch class {
		case byteReserved:
		case byteSlash:
			if i+1 < len(raw) && (raw[i+1] == '/' || raw[i+1] == '.') && !plainSegment(raw[i+1:]) {
				return false
			}
		case bytePercent:
			if !normalEscape(raw[i:]) {
				return false
			}
			i += 2
		default:
			return false
		}
	}
	return true
}

// plainSegment reports whether the segment at the head of s needs no removal. s begins with "/" or ".".
func plainSegment(s []byte) bool {
	dots := 0
	for dots < len(s) && s[dots] == '.' {
		dots++
	}
	return dots > 2 || dots > 0 && dots < len(s) && s[dots] != '/' && s[dots] != ';' && s[dots] != '%'
}

// normalEscape reports whether the escape at the head of s is one that stays, in upper case.
func normalEscape(s []byte) bool {
	if len(s) < 3 || isLowerHex(s[1]) || isLowerHex(s[2]) {
		return false
	}
	b, ok := unescape(s)
	return ok && (classes[b] == byteBad || classes[b] == byteLoose || classes[b] == byteReserved || classes[b] == bytePercent)
}

// rewrite appends the normalised form of raw to dst, one segment after the other.
func rewrite(dst, raw []byte) ([]byte, error) {
	var err error
	for i := 0; i < len(raw); {
		dst = append(dst, '/')
		start := len(dst)
		if dst, i, err = appendSegment(dst, raw, i+1); err != nil {
			return nil, err
		}
		last := i == len(raw)
		segment := dst[start:]
		switch {
		case len(segment) == 0 || string(segment) == ".":
			dst = dst[:start]
		case string(segment) == "..":
			if start == 1 {
				return nil, ErrAboveRoot
			}
			dst = dst[:bytes.LastIndexByte(dst[:start-1], '/')+1]
		default:
			for part := range bytes.SplitSeq(segment, []byte(EncodedSlash)) {
				switch name, _, parameters := bytes.Cut(part, []byte(";")); {
				case string(name) != "." && string(name) != "..":
				case parameters:
					return nil, ErrDotParameter
				default:
					return nil, ErrHiddenDots
				}
			}
			continue
		}
		if !last { // the next segment brings its own slash
			dst = dst[:len(dst)-1]
		}
	}
	return dst, nil
}

// appendSegment appends the segment of raw that begins at i, and returns where it ends.
func appendSegment(dst, raw []byte, i int) ([]byte, int, error) {
	for i < len(raw) && raw[i] != '/' {
		b := raw[i]
		class := classes[b]
		if class != bytePercent {
			switch class {
			case byteUnreserved, byteReserved:
				dst = append(dst, b)
			case byteLoose:
				dst = append(dst, '%', upperHex[b>>4], upperHex[b&15])
			default:
				return nil, 0, refusal(class)
			}
			i++
			continue
		}
		b, ok := unescape(raw[i:])
		if !ok {
			return nil, 0, ErrBadEscape
		}
		switch classes[b] {
		case byteUnreserved:
			dst = append(dst, b)
		case byteReserved, byteBad, byteLoose, bytePercent, byteSlash:
			dst = append(dst, '%', upperHex[b>>4], upperHex[b&15])
		default:
			return nil, 0, refusal(classes[b])
		}
		i += 3
	}
	return dst, i, nil
}

func refusal(class uint8) error {
	switch class {
	case byteNUL:
		return ErrNUL
	case byteControl:
		return ErrControl
	case byteBackslash:
		return ErrBackslash
	}
	return ErrBadByte
}

const upperHex = "0123456789ABCDEF"

// unescape decodes the %XX at the head of s.
func unescape[T []byte | string](s T) (b byte, ok bool) {
	if len(s) < 3 {
		return 0, false
	}
	hi, lo := hexValue(s[1]), hexValue(s[2])
	return byte(hi<<4 | lo), hi >= 0 && lo >= 0
}

func hexValue(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c >= 'A' && c <= 'F':
		return int(c-'A') + 10
	case c >= 'a' && c <= 'f':
		return int(c-'a') + 10
	}
	return -1
}

func isLowerHex(c byte) bool { return c >= 'a' && c <= 'f' }

// ResolveDots appends to dst a raw path that Normalize accepts, without its dot segments. All else keeps the client's spelling.
// The result normalises to the same path as raw, so an endpoint can't resolve it to another.
func ResolveDots(dst, raw []byte) []byte {
	root := len(dst)
	for rest, more := raw[1:], true; more; {
		var segment []byte
		segment, rest, more = bytes.Cut(rest, []byte("/"))
		switch dots(segment) {
		case 1:
		case 2:
			dst = dst[:root+bytes.LastIndexByte(bytes.TrimRight(dst[root:], "/"), '/')]
		default:
			dst = append(append(dst, '/'), segment...)
			continue
		}
		if !more {
			dst = append(dst, '/')
		}
	}
	return dst
}

// dots returns of how many dots, plain or escaped, a segment consists; 0 if it has anything else.
func dots(segment []byte) (n int) {
	for ; len(segment) > 0; n++ {
		c, size := firstChar(segment)
		if c != '.' {
			return 0
		}
		segment = segment[size:]
	}
	return n
}

// firstChar returns the first character of a path, decoded, and the length of its spelling.
func firstChar[T []byte | string](s T) (c byte, size int) {
	if s[0] == '%' {
		if c, ok := unescape(s); ok {
			return c, 3
		}
	}
	return s[0], 1
}

// TrimPrefix returns path without prefix, ignoring differences in escaping and repeated slashes.
func TrimPrefix(path, prefix string) string {
	rest := path
	for prefix != "" {
		if rest == "" {
			return path
		}
		want, n := firstChar(prefix)
		got, m := firstChar(rest)
		if got != want {
			return path
		}
		if prefix, rest = prefix[n:], rest[m:]; got == '/' && prefix != "" {
			rest = strings.TrimLeft(rest, "/")
		}
	}
	return rest
}

// DecodeSlashes returns a normalised path with %2F read as a slash.
func DecodeSlashes(path string) string {
	decoded := make([]byte, 0, len(path))
	for _, c := range []byte(strings.ReplaceAll(path, EncodedSlash, "/")) {
		if c != '/' || !bytes.HasSuffix(decoded, []byte("/")) {
			decoded = append(decoded, c)
		}
	}
	return string(decoded)
}
