package http1

import (
	"bytes"
	"math"
	"unicode/utf8"
)

// Limits bounds a head.
type Limits struct {
	Bytes  int // of the whole head
	Fields int
}

// Head is the start line and fields of one message, and the framing they imply. A parsed head points into the caller's read buffer,
// which must not change while the head is in use. Reset prepares it for parsing. It is not safe for concurrent use.
type Head struct {
	Buf    []byte // whole head, from the start line to the empty line
	Fields []Field

	Minor  uint8 // HTTP/1.Minor
	Status int   // response
	method span  // request
	target span  // request
	reason span  // response

	Length     int64 // Content-Length, or -1
	Chunked    bool
	Close      bool // Connection: close
	KeepAlive  bool // Connection: keep-alive
	UpgradeOpt bool // Connection: upgrade
	first      [knowns]uint16
	hopped     bool   // a Connection field names fields
	plainNames bool   // whether it is known that no field has Again or Underscore set
	seen       uint64 // a bit for the hash of each name that has arrived
	absent     uint64 // a bit for each length that no name has; see lengthBit

	pos     int  // start of the next line
	scan    int  // end of the search for an incomplete line's end
	started bool // whether the start line has been parsed
	blank   bool // whether an empty line has come before it
	trailer bool // fields of a trailer section say nothing about framing
}

type span struct{ off, len uint32 }

// Reset empties h, keeping the memory of Fields.
func (h *Head) Reset() {
	fields := h.Fields[:0]
	*h = Head{}
	h.Fields = fields
	h.Length = -1
	h.plainNames = true
	h.absent = math.MaxUint64
}

// ParseRequest parses a request head at the start of buf, and returns its length. Call Reset first. If it returns 0, call it again
// once more bytes follow; the buffer may move in between. After a fault the connection is unusable.
func (h *Head) ParseRequest(buf []byte, lim Limits) (int, Fault) { return h.parse(buf, lim, true) }

// ParseResponse is ParseRequest for a response head.
func (h *Head) ParseResponse(buf []byte, lim Limits) (int, Fault) { return h.parse(buf, lim, false) }

// ParseTrailers is ParseRequest for the trailers of a chunked body, including the final empty line.
func (h *Head) ParseTrailers(buf []byte, lim Limits) (int, Fault) {
	h.started = true
	h.trailer = true
	return h.parse(buf, lim, false)
}

func (h *Head) parse(buf []byte, lim Limits, request bool) (int, Fault) {
	h.Buf = buf
	text := buf[:min(len(buf), lim.Bytes)]

	// A line that arrives in many pieces is parsed only once it is complete.
	if h.scan > h.pos {
		if line, f := h.nextLine(text, lim, request); line == nil {
			return 0, f
		}
	}
	for !h.started {
		line, f := h.nextLine(text, lim, request)
		if line == nil {
			return 0, f
		}
		if f = h.startLine(line, request); f != None {
			return 0, f
		}
		h.pos += len(line) + len(crlf)
	}
	for !isLineEnd(text, h.pos) {
		if len(h.Fields) >= lim.Fields {
			return 0, h.fieldFault(text, lim, request)
		}
		f, name := h.parseField(text)
		if f == nil {
			return 0, h.fieldFault(text, lim, request)
		}
		if fault := h.classify(f, name); fault != None {
			return 0, fault
		}
	}
	h.pos += len(crlf)
	return h.end(buf, request)
}

const crlf = "\r\n"

// isLineEnd reports whether b has a CRLF at i.
func isLineEnd(b []byte, i int) bool { return i >= 0 && i < len(b)-1 && b[i] == '\r' && b[i+1] == '\n' }

// nextLine returns the line at h.pos without its end. It returns nil with a fault, or with None if more bytes must arrive.
func (h *Head) nextLine(text []byte, lim Limits, request bool) ([]byte, Fault) {
	from := max(h.pos, h.scan)
	i := bytes.IndexByte(text[from:], '\n')
	if i < 0 {
		h.scan = len(text)
		if len(text) >= lim.Bytes {
			return nil, h.oversize(request)
		}
		return nil, None
	}
	end := from + i
	if end == h.pos || text[end-1] != '\r' {
		return nil, BareLF
	}
	return text[h.pos : end-1], None
}

func (h *Head) startLine(line []byte, request bool) (f Fault) {
	switch {
	case len(line) == 0 && request && !h.blank: // RFC 9112, section 2.2 allows one empty line before a request.
		h.blank = true
		return None
	case len(line) == 0:
		return BadLine
	case request:
		f = h.requestLine(line, h.pos)
	default:
		f = h.statusLine(line, h.pos)
	}
	h.started = true
	return f
}

// end judges the head as a whole: its last line has come.
func (h *Head) end(buf []byte, request bool) (int, Fault) {
	h.Buf = buf[:h.pos:h.pos]
	if h.hopped {
		if f := h.markNamed(); f != None {
			return 0, f
		}
	}
	if f := h.framing(request); f != None && !h.trailer {
		return 0, f
	}
	return h.pos, None
}

func (h *Head) oversize(request bool) Fault {
	if request && !h.started {
		return TargetTooLong
	}
	return HeadTooLarge
}

func (h *Head) requestLine(line []byte, at int) Fault {
	methodEnd := prefixLen(line, isToken)
	if methodEnd == 0 || methodEnd == len(line) || line[methodEnd] != ' ' {
		return wordFault(line, BadMethod)
	}
	rest := line[methodEnd+1:]
	targetEnd := prefixLen(rest, isTarget)
	if targetEnd == 0 || targetEnd == len(rest) || rest[targetEnd] != ' ' {
		targetEnd = bytes.IndexByte(rest, ' ')
		if targetEnd <= 0 || !hasUTF8Query(rest[:targetEnd]) {
			return wordFault(rest, BadTarget)
		}
	}
	minor, ok := version(rest[targetEnd+1:])
	if !ok {
		return BadVersion
	}
	h.Minor = minor
	h.method = span{uint32(at), uint32(methodEnd)}
	h.target = span{uint32(at + methodEnd + 1), uint32(targetEnd)}
	return None
}

// wordFault returns f, unless b doesn't even begin with a word and a space.
func wordFault(b []byte, f Fault) Fault {
	if bytes.IndexByte(b, ' ') <= 0 {
		return BadLine
	}
	return f
}

func (h *Head) statusLine(line []byte, at int) Fault {
	if len(line) < 12 || line[8] != ' ' {
		return BadStatus
	}
	minor, ok := version(line[:8])
	if !ok {
		return BadVersion
	}
	h.Minor = minor
	code := 0
	for _, c := range line[9:12] {
		if c < '0' || c > '9' {
			return BadStatus
		}
		code = code*10 + int(c-'0')
	}
	if code < 100 || code > 599 {
		return BadStatus
	}
	h.Status = code
	if len(line) > 12 {
		if line[12] != ' ' || !cleanValue(line[13:]) {
			return BadStatus
		}
		h.reason = span{uint32(at + 13), uint32(len(line) - 13)}
	}
	return None
}

func version(b []byte) (minor uint8, ok bool) {
	if len(b) != 8 || string(b[:7]) != "HTTP/1." || b[7] != '0' && b[7] != '1' {
		return 0, false
	}
	return b[7] - '0', true
}

// parseField adds the field at h.pos, and reads each byte of its line once. It returns nil if the line is incomplete or malformed.
func (h *Head) parseField(text []byte) (f *Field, name []byte) {
	at := h.pos
	colon := lettersEnd(text, at)
	isOdd := false
	for ; uint(colon) < uint(len(text)) && text[colon] != ':'; colon++ {
		c := class[text[colon]]
		if c&isToken == 0 {
			return nil, nil
		}
		isOdd = isOdd || c&isPlain == 0
	}
	lineEnd := valueEnd(text, colon+1)
	if colon == at || colon-at > maxName || !isLineEnd(text, lineEnd) {
		return nil, nil
	}
	h.pos = lineEnd + len(crlf)

	f = h.newField()
	f.name, f.nameLen = uint32(at), uint16(colon-at)
	f.Underscore = isOdd
	start, end := colon+len(": "), lineEnd
	f.neat = text[colon+1] == ' ' && ((text[start] > ' ' && text[end-1] > ' ') || start == end)
	if !f.neat {
		start, end = trimBlanks(text, colon+1, lineEnd)
	}
	f.value, f.valueLen = uint32(start), uint32(end-start)
	return f, text[at:colon]
}

// classify marks the last field by its name, and records what a known field says.
func (h *Head) classify(f *Field, name []byte) Fault {
	hash := hashOf(name)
	bit := uint64(1) << (hash % 64)
	f.Again = h.seen&bit != 0
	h.seen |= bit
	h.absent &^= lengthBit(len(name))
	if f.Again || f.Underscore {
		h.plainNames = false
	}
	k := knownByHash(name, hash)
	if k == Other {
		return None
	}
	f.Known = k
	f.Hop = k.HopByHop()
	if h.trailer {
		return None
	}
	return h.note(k)
}

// newField appends a field for the caller to fill in place. Copying a struct right after writing its parts stalls the processor.
func (h *Head) newField() *Field {
	i := len(h.Fields)
	h.Fields = append(h.Fields, Field{})
	return &h.Fields[i]
}

// fieldFault says why the line at h.pos was not added. It returns None if more bytes must arrive.
func (h *Head) fieldFault(text []byte, lim Limits, request bool) Fault {
	line, f := h.nextLine(text, lim, request)
	name, value, hasColon := bytes.Cut(line, []byte(":"))
	switch {
	case line == nil:
		return f
	case len(h.Fields) >= lim.Fields:
		return TooManyFields
	case isBlank(line[0]):
		return Folded
	case !hasColon || !allOf(name, isToken) || len(name) > maxName:
		return BadName
	case bytes.IndexByte(value, '\r') >= 0:
		return BareCR
	}
	return BadValue
}

const maxName = 1 << 15

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

// trimBlanks returns the bounds of b[start:end] without the spaces and tabs around it.
func trimBlanks(b []byte, start, end int) (int, int) {
	for start < end && isBlank(b[start]) {
		start++
	}
	for end > start && isBlank(b[end-1]) {
		end--
	}
	return start, end
}

// note records what the last field says. Repeats that could be read two ways are faults.
func (h *Head) note(k Known) Fault {
	i := len(h.Fields) - 1
	again := h.first[k] != 0
	if !again {
		h.first[k] = uint16(i + 1)
	}
	switch k {
	case Host:
		if again {
			return BadHost
		}
	case ContentLength:
		value := h.Value(i)
		if again || len(value) == 0 || len(value) > 18 {
			return BadLength
		}
		n := int64(0)
		for _, c := range value {
			if c < '0' || c > '9' {
				return BadLength
			}
			n = n*10 + int64(c-'0')
		}
		h.Length = n
	case TransferEncoding:
		if again || !EqualFold(h.Value(i), "chunked") {
			return BadCoding
		}
		h.Chunked = true
	case Connection:
		return h.connection(h.Value(i))
	}
	return None
}

func (h *Head) connection(value []byte) Fault {
	if string(value) == "keep-alive" { // Most messages that have this field say only that.
		h.KeepAlive = true
		return None
	}
	for opt := range tokens(value) {
		switch {
		case !allOf(opt, isToken):
			return BadConnection
		case EqualFold(opt, "close"):
			h.Close = true
		case EqualFold(opt, "keep-alive"):
			h.KeepAlive = true
		case EqualFold(opt, "upgrade"):
			h.UpgradeOpt = true
		default:
			h.hopped = true
		}
	}
	return None
}

// markNamed marks the fields that Connection names as hop-by-hop, but never those that frame or address the message, nor
// those by which proxies vouch for the client: else a client could have a proxy behind us forget it (CVE-2024-45410).
func (h *Head) markNamed() Fault {
	for i := range h.Fields {
		if h.Fields[i].Known != Connection {
			continue
		}
		for opt := range tokens(h.Value(i)) {
			for j := range h.Fields {
				f := &h.Fields[j]
				if f.Known == Host || f.Known == ContentLength || f.Known >= XForwardedFor && f.Known <= Forwarded {
					continue
				}
				if int(f.nameLen) == len(opt) && bytes.EqualFold(h.Name(j), opt) {
					f.Hop = true
				}
			}
		}
	}
	return None
}

func (h *Head) framing(request bool) Fault {
	if h.Chunked {
		if h.Length >= 0 {
			return LengthAndCoding
		}
		if h.Minor == 0 {
			return CodingIn10
		}
	}
	if request && h.first[Host] == 0 && h.Minor == 1 {
		return BadHost
	}
	return None
}

// tokens yields the non-empty elements of a comma-separated list, without the space around them.
func tokens(list []byte) func(func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for len(list) > 0 {
			var t []byte
			if i := bytes.IndexByte(list, ','); i >= 0 {
				t, list = list[:i], list[i+1:]
			} else {
				t, list = list, nil
			}
			if start, end := trimBlanks(t, 0, len(t)); start < end && !yield(t[start:end]) {
				return
			}
		}
	}
}

// hasUTF8Query reports whether a target is valid apart from raw UTF-8 in its query. RFC 3986 does not allow that, but curl
// sends it and servers accept it.
func hasUTF8Query(target []byte) bool {
	path, query, _ := bytes.Cut(target, []byte("?"))
	for _, c := range query {
		if c < utf8.RuneSelf && class[c]&isTarget == 0 {
			return false
		}
	}
	return allOf(path, isTarget) && utf8.Valid(query)
}
