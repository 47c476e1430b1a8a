package http1

import (
	"strconv"
	"unsafe"
)

// A head that the gateway sends is built field by field. Buf is then its HTTP/1 form and Fields locate each name and value for
// HPACK, so neither protocol has to parse it. Nothing is checked or classified here: the bytes were checked when they came in.
// Framing is no field of a built head. Set Length or Chunked, and the sender says it in its protocol's way.

// BeginRequest empties h, keeping its memory, and returns the buffer to append the request target to. EndTarget takes it back.
func (h *Head) BeginRequest(method string) []byte {
	b := h.Buf[:0]
	h.Reset()
	h.method = span{0, uint32(len(method))}
	return append(append(b, method...), ' ')
}

// EndTarget ends the request line, and adds Host as the first field.
func (h *Head) EndTarget(b []byte, host string) {
	h.target = span{h.method.len + 1, uint32(len(b)) - h.method.len - 1}
	h.Buf, h.Minor = append(b, " HTTP/1.1\r\n"...), 1
	h.Add("Host", host)
	h.Fields[0].Known, h.first[Host] = Host, 1
}

// BeginResponse empties h, keeping its memory, and starts a response.
func (h *Head) BeginResponse(status int, reason string) {
	b := append(h.Buf[:0], "HTTP/1.1 "...)
	h.Reset()
	code := uint32(status) // Unsigned division is shorter.
	b = append(b, byte('0'+code/100), byte('0'+code/10%10), byte('0'+code%10), ' ')
	h.Status, h.Minor, h.reason = status, 1, span{uint32(len(b)), uint32(len(reason))}
	h.Buf = append(append(b, reason...), '\r', '\n')
}

// Open starts a field, and returns the buffer to append its value to. End takes it back.
func (h *Head) Open(name string) []byte {
	at := uint32(len(h.Buf))
	h.absent &^= lengthBit(len(name))
	f := h.newField()
	f.name, f.nameLen = at, uint16(len(name))
	f.value = at + uint32(len(name)+len(": "))
	f.neat = true
	return append(append(h.Buf, name...), ':', ' ')
}

// End ends the field that Open started.
func (h *Head) End(b []byte) {
	f := &h.Fields[len(h.Fields)-1]
	f.valueLen = uint32(len(b)) - f.value
	h.Buf = append(b, '\r', '\n')
}

// Add adds a field.
func (h *Head) Add(name, value string) { h.End(append(h.Open(name), value...)) }

// SetValue replaces the value of field i. It copies Buf, which may be followed by a body in the same buffer.
func (h *Head) SetValue(i int, value string) {
	f, end := &h.Fields[i], len(h.Buf)
	f.value, f.valueLen = uint32(end), uint32(len(value))
	f.neat = false
	h.Buf = append(h.Buf[:end:end], value...)
}

// AddInt adds a field whose value is a number.
func (h *Head) AddInt(name string, n int64) { h.End(strconv.AppendInt(h.Open(name), n, 10)) }

// AddFrom adds field i of another head.
func (h *Head) AddFrom(src *Head, i int) {
	h.mayHaveNamesOf(src)
	h.Fields = append(h.Fields, src.Fields[i])
	f := &h.Fields[len(h.Fields)-1]
	f.name = uint32(len(h.Buf))
	f.value, f.neat, f.Hop = f.name+uint32(f.nameLen)+2, true, false
	h.Buf = src.AppendField(h.Buf, i)
}

// AddSome adds the fields of another head that keep accepts. It copies adjacent lines together, so src must have been either parsed
// or built, and not both.
func (h *Head) AddSome(src *Head, keep func(i int) bool) {
	start := 0
	for i := range src.Fields {
		isKept := keep(i)
		if isKept && src.Fields[i].neat {
			continue
		}
		if start < i {
			h.addLines(src, start, i)
		}
		if isKept {
			h.AddFrom(src, i)
		}
		start = i + 1
	}
	if start < len(src.Fields) {
		h.addLines(src, start, len(src.Fields))
	}
}

// addLines adds src.Fields[start:end], which are all neat.
func (h *Head) addLines(src *Head, start, end int) {
	first, last := &src.Fields[start], &src.Fields[end-1]
	shift := uint32(len(h.Buf)) - first.name
	h.Buf = append(h.Buf, src.Buf[first.name:last.value+last.valueLen+uint32(len(crlf))]...)
	h.mayHaveNamesOf(src)

	before := len(h.Fields)
	h.Fields = append(h.Fields, src.Fields[start:end]...)
	added := h.Fields[before:]
	for i := range added {
		added[i].name += shift
		added[i].value += shift
		added[i].Hop = false
	}
}

func (h *Head) mayHaveNamesOf(src *Head) {
	h.absent &= src.absent
	h.plainNames = h.plainNames && src.plainNames
}

// Mark is a point in the building of a head.
type Mark struct {
	bytes, fields int
	absent        uint64
}

// Mark returns the current point, for Rewind.
func (h *Head) Mark() Mark { return Mark{len(h.Buf), len(h.Fields), h.absent} }

// Rewind removes the fields that were added since m. No earlier field may have been removed.
func (h *Head) Rewind(m Mark) {
	h.Buf = h.Buf[:m.bytes]
	h.Fields = h.Fields[:m.fields]
	h.absent = m.absent
}

// Remove removes field i of a built head.
func (h *Head) Remove(i int) {
	f := h.Fields[i]
	end := f.value + f.valueLen + uint32(len("\r\n"))
	h.Buf = append(h.Buf[:f.name], h.Buf[end:]...)
	h.Fields = append(h.Fields[:i], h.Fields[i+1:]...)
	for j := i; j < len(h.Fields); j++ {
		h.Fields[j].name -= end - f.name
		h.Fields[j].value -= end - f.name
	}
}

// View returns b as a string without copying. It is valid as long as b is not changed.
func View(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
