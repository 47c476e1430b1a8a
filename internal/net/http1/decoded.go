package http1

import "strconv"

// Decoded fills a Head from fields that arrive already separated, as HPACK delivers them. The head is classified, limited and
// rejected exactly as its HTTP/1.1 text would be. The caller must ensure that names are tokens, and that values have neither
// control bytes nor surrounding space.
//
// Call Begin, then Request or Response (neither for trailers), then Add for each field, then End.
type Decoded struct {
	Head  Head
	Fault Fault // the first one; later fields are ignored
	lim   Limits
}

// Begin empties d. It keeps its memory, unless that has grown large.
func (d *Decoded) Begin(lim Limits) {
	b := d.Head.Buf[:0]
	if cap(b) > LargeBuffer {
		b = nil
	}
	d.Head.Reset()
	d.Head.Buf, d.Head.trailer, d.Fault, d.lim = b, true, None, lim
}

// Request sets the request line.
func (d *Decoded) Request(method, target string) {
	h := &d.Head
	h.Buf = append(append(h.BeginRequest(method), target...), " HTTP/1.1\r\n"...)
	if len(h.Buf) > d.lim.Bytes {
		d.Fault = TargetTooLong
		return
	}
	d.Fault = h.requestLine(h.Buf[:len(h.Buf)-2], 0)
}

// Response sets the status line.
func (d *Decoded) Response(status int, reason string) { d.Head.BeginResponse(status, reason) }

// Add adds a field.
func (d *Decoded) Add(name, value string) {
	switch h := &d.Head; {
	case d.Fault != None:
	case len(h.Buf)+len(name)+len(value)+len(": \r\n") > d.lim.Bytes:
		d.Fault = HeadTooLarge
	case len(h.Fields) >= d.lim.Fields:
		d.Fault = TooManyFields
	case len(name) > maxName:
		d.Fault = BadName
	default:
		h.Add(name, value)
		i := len(h.Fields) - 1
		h.Fields[i].Underscore = !allOf(h.Name(i), isPlain)
		d.Fault = h.classify(&h.Fields[i], h.Name(i))
	}
}

// AddLength adds Content-Length. If n is negative it marks the body as chunked instead: of unknown length, and maybe with trailers.
func (d *Decoded) AddLength(n int64) {
	if n < 0 {
		d.Add("Transfer-Encoding", "chunked")
		return
	}
	var digits [20]byte
	d.Add("Content-Length", View(strconv.AppendInt(digits[:0], n, 10)))
}

// End checks the head as a whole, and returns Fault.
func (d *Decoded) End() Fault {
	h := &d.Head
	switch h.Buf = append(h.Buf, '\r', '\n'); {
	case d.Fault != None:
	case len(h.Buf) > d.lim.Bytes:
		d.Fault = HeadTooLarge
	case !h.trailer:
		d.Fault = h.framing(h.Status == 0)
	}
	return d.Fault
}
