package http1

import "bytes"

// EndLines takes back Buf with whole "Name: value" lines appended, which is how the cache keeps its fields.
func (h *Head) EndLines(b []byte) {
	for at := len(h.Buf); at < len(b); {
		name, end := bytes.IndexByte(b[at:], ':'), bytes.IndexByte(b[at:], '\r')
		h.Fields = append(h.Fields, Field{name: uint32(at), nameLen: uint16(name), value: uint32(at + name + 2), valueLen: uint32(end - name - 2), neat: true})
		at += end + 2
	}
	h.Buf = b
	h.absent = 0
}
