package http1

import "strconv"

// AppendFraming appends the field that says a built head's Chunked or Length, if either is set.
func (h *Head) AppendFraming(b []byte) []byte {
	switch {
	case h.Chunked:
		return append(b, "Transfer-Encoding: chunked\r\n"...)
	case h.Length >= 0:
		return append(strconv.AppendInt(append(b, "Content-Length: "...), h.Length, 10), '\r', '\n')
	}
	return b
}

// AppendChunk appends p as one chunk. It appends nothing if p is empty.
func AppendChunk(b, p []byte) []byte {
	if len(p) == 0 {
		return b
	}
	b = append(strconv.AppendUint(b, uint64(len(p)), 16), '\r', '\n')
	return append(append(b, p...), '\r', '\n')
}

// AppendLastChunk appends the end of a chunked body, with the trailers that may be forwarded. trailers may be nil.
func AppendLastChunk(b []byte, trailers *Head) []byte {
	b = append(b, "0\r\n"...)
	for i := trailers.NextTrailer(0); i >= 0; i = trailers.NextTrailer(i + 1) {
		b = trailers.AppendField(b, i)
	}
	return append(b, '\r', '\n')
}

// NextTrailer returns the index of the first field from i on that may be forwarded as a trailer, or -1. Fields that frame, route
// or vouch for a message may not (RFC 9110, section 6.5.1). h may be nil.
func (h *Head) NextTrailer(i int) int {
	for ; h != nil && i < len(h.Fields); i++ {
		if f := &h.Fields[i]; !f.Hop && f.Known == Other && !f.Underscore && !sensitiveTrailer(h.Name(i)) {
			return i
		}
	}
	return -1
}

var sensitiveTrailers = [...]string{"authorization", "cookie", "set-cookie", "content-type", "content-encoding", "content-range",
	"cache-control", "range", "age", "expires", "location", "retry-after", "vary", "www-authenticate", "if-match", "if-none-match",
	"if-modified-since", "if-unmodified-since", "if-range"}

func sensitiveTrailer(name []byte) bool {
	for _, s := range sensitiveTrailers {
		if EqualFold(name, s) {
			return true
		}
	}
	return false
}
