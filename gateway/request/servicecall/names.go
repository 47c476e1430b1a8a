package servicecall

import (
	"strconv"
	"sync"
	"sync/atomic"

	"weir/shaping/work"
)

// Names remembers the names of the tenants that have recently come through this gateway's edge, because a member has only
// their hashes. A tenant may take the slot of another. The zero value is empty. It is safe for concurrent use.
type Names [512]nameSlot

type nameSlot struct {
	flow atomic.Uint64

	mu     sync.Mutex
	length int
	name   [work.MaxName]byte
}

func (n *Names) slot(flow uint64) *nameSlot { return &n[flow%uint64(len(n))] }

// Has reports whether a tenant's name is known. It takes no lock.
func (n *Names) Has(flow uint64) bool { return n.slot(flow).flow.Load() == flow }

// Set stores a tenant's name.
func (n *Names) Set(flow uint64, name []byte) {
	s := n.slot(flow)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.length = copy(s.name[:], name)
	s.flow.Store(flow)
}

// Append appends a tenant's name, or its hash if the name isn't known here.
func (n *Names) Append(b []byte, flow uint64) []byte {
	s := n.slot(flow)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.flow.Load() == flow {
		return append(b, s.name[:s.length]...)
	}
	return strconv.AppendUint(append(b, "inherited:"...), flow>>32, 16)
}
