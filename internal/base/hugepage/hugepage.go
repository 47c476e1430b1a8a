// Package hugepage asks Linux to back a busy process's code and heap with pages of 2 MiB.
//
// A request touches many small pages. The processor can't remember where they all are, and finding one again is slow in a virtual
// machine. ADR 005 has the gain and the price. The package does nothing on other systems, or before Linux 6.1.
package hugepage

import (
	"encoding/binary"
	"io"
	"sync/atomic"
)

const (
	size = 2 << 20

	// mostOfHeap is how many huge pages the heap may get. Go fills its lowest addresses first, so those hold what requests use.
	mostOfHeap = 32
)

// Advisor asks for huge pages while its Run runs. The zero value is ready.
type Advisor struct {
	requests atomic.Int32 // since the last look, up to about busyFrom
}

// busyFrom is how many requests between two looks make huge pages worth the copying.
const busyFrom = 200

// NoteRequest counts a request.
func (a *Advisor) NoteRequest() {
	if a.requests.Load() < busyFrom { // Writing each time would make the cores take turns.
		a.requests.Add(1)
	}
}

// mapping is a line of /proc/self/maps.
type mapping struct {
	start, end uint64
	isCode     bool // Otherwise it is anonymous memory.
}

// candidates returns the addresses of the huge pages to ask for. Those are all that fit into code, and the lowest of anonymous
// memory that is at least half resident. So they add at most a megabyte each.
func candidates(all []mapping, isHalfResident func(address uint64) bool) (addresses []uint64) {
	ofHeap := 0
	for _, m := range all {
		for at := (m.start + size - 1) / size * size; at+size <= m.end; at += size {
			if m.isCode {
				addresses = append(addresses, at)
			} else if ofHeap < mostOfHeap && isHalfResident(at) {
				addresses = append(addresses, at)
				ofHeap++
			}
		}
	}
	return addresses
}

// isHalfResident reads /proc/self/pagemap, which has a word for each small page.
func isHalfResident(pagemap io.ReaderAt, address, pageSize uint64) bool {
	const word, present = 8, 1 << 63
	pages := size / pageSize
	words := make([]byte, pages*word)
	if _, err := pagemap.ReadAt(words, int64(address/pageSize*word)); err != nil {
		return false
	}
	var resident uint64
	for i := 0; i < len(words); i += word {
		if binary.NativeEndian.Uint64(words[i:])&present != 0 {
			resident++
		}
	}
	return 2*resident >= pages
}
