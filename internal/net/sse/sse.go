// Package sse finds the lines of an event stream, which end with CR, LF or both (HTML Standard, section 9.2.5).
package sse

import "bytes"

// window bounds the search for a LF, which would otherwise cover the whole piece for each line that ends with CR.
const window = 512

// LineLength returns the index of the first CR or LF in piece, or its length if it has neither.
func LineLength(piece []byte) int {
	for start := 0; start < len(piece); start += window {
		part := piece[start:min(start+window, len(piece))]
		end := bytes.IndexByte(part, '\n')
		if end >= 0 {
			part = part[:end]
		}
		if cr := bytes.IndexByte(part, '\r'); cr >= 0 {
			end = cr
		}
		if end >= 0 {
			return start + end
		}
	}
	return len(piece)
}
