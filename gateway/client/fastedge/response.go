package fastedge

import (
	"bytes"

	"weir/internal/net/http1"
)

// single are the headers of which fasthttp keeps only one, and none that is empty.
var single = [...]string{"content-type", "content-encoding", "server", "date"}

// appendResponse implements client.Encoder.
func (c *connection) appendResponse(dst []byte, head *http1.Head, body []byte, keepAlive bool) ([]byte, bool) {
	if !survives(head) {
		return dst, false
	}
	h := &c.response.Header
	h.DisableNormalizing()
	h.SetNoDefaultContentType(true)
	h.SetStatusCode(head.Status)
	h.SetStatusMessage(head.Reason())
	for i := range head.Fields {
		h.AddBytesKV(head.Name(i), head.Value(i))
	}
	h.SetContentLength(len(body))
	if !keepAlive {
		h.SetConnectionClose()
	}
	start := len(dst)
	dst = append(dst, h.Header()...)
	if date, _ := head.Lookup("date"); len(date) == 0 || !hasDate(dst[start:], date) { // fasthttp writes its own
		return dst[:start], false
	}
	return append(dst, body...), true
}

// survives reports whether fasthttp would keep the status line and the headers, apart from their order and the Date.
func survives(head *http1.Head) bool {
	for i := range head.Fields {
		name := head.Name(i)
		for _, only := range single {
			if http1.EqualFold(name, only) && (len(head.Value(i)) == 0 || head.Next(only, 0) < i) {
				return false
			}
		}
		if http1.EqualFold(name, "trailer") {
			return false
		}
	}
	return len(head.Reason()) > 0
}

func hasDate(encoded, date []byte) bool {
	_, value, _ := bytes.Cut(encoded, []byte("\r\nDate: "))
	return bytes.HasPrefix(value, date)
}
