package route

import (
	"bytes"
	"strings"
)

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
