package compress

import "strings"

// Dropped lists the header and trailer fields that compression invalidates: framing, coding, ranges and digests (RFC 9530). Do not
// modify it.
var Dropped = []string{"content-length", "content-encoding", "accept-ranges", "content-md5", "digest", "content-digest", "repr-digest"}

// AppendWeakTag appends the weak form of etag. It returns false for a malformed tag, which the caller must drop.
func AppendWeakTag(dst []byte, etag string) (_ []byte, ok bool) {
	opaque, weak := strings.CutPrefix(etag, "W/")
	if len(opaque) < 2 || opaque[0] != '"' || strings.IndexByte(opaque[1:], '"') != len(opaque)-2 {
		return dst, false
	}
	if !weak {
		dst = append(dst, "W/"...)
	}
	return append(dst, etag...), true
}

// AppendVary appends vary, a comma-separated list that may be empty, adding Accept-Encoding if needed.
func AppendVary(dst []byte, vary string) []byte {
	dst = append(dst, vary...)
	for rest, more := vary, true; more; {
		var name string
		name, rest, more = strings.Cut(rest, ",")
		if name = trim(name); name == "*" || strings.EqualFold(name, "accept-encoding") {
			return dst
		}
	}
	if vary != "" {
		dst = append(dst, ", "...)
	}
	return append(dst, "Accept-Encoding"...)
}
