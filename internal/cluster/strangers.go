package cluster

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
)

const (
	strangerFor = maxBackoff + 10*time.Second // after the last refusal, which outlasts the pause before the next attempt
	twinFor     = 3 * maxContested            // after the last conflict
)

// Stranger is a node that runs but can't become a member.
type Stranger struct {
	Address netip.AddrPort
	Twin    string    // the member whose name it has; empty if it has another key or belongs to another cluster
	Seen    time.Time // when it last answered
}

// strangers remembers the nodes that were refused, or that refused this one.
type strangers struct {
	mu     sync.Mutex
	recent map[netip.AddrPort]Stranger
	looked chan struct{} // is closed after the rejoiner's next turn; nil if nobody waits
}

// beginTurn returns the function that ends a turn of the rejoiner.
func (s *strangers) beginTurn() (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	looked := s.looked
	s.looked = nil
	return func() {
		if looked != nil {
			close(looked)
		}
	}
}

// Rejoin tries the addresses that are no members, and waits until that is done or ctx ends. Strangers is then up to date.
func (c *Cluster) Rejoin(ctx context.Context) {
	s := &c.strangers
	s.mu.Lock()
	if s.looked == nil {
		s.looked = make(chan struct{})
	}
	looked := s.looked
	s.mu.Unlock()
	c.rejoinSoon()
	select {
	case <-looked:
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
}

func (s *strangers) note(a netip.AddrPort, twin string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.recent == nil || len(s.recent) >= maxMembers {
		s.recent = map[netip.AddrPort]Stranger{}
	}
	s.recent[a] = Stranger{Address: a, Twin: twin, Seen: mono.Now().Wall()}
}

func (s *strangers) forget(a netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.recent, a)
}

// Strangers returns the nodes that have lately answered but can't join. An address where nothing answers is not among them.
func (c *Cluster) Strangers() []Stranger {
	members, _ := c.table.addresses()
	now := mono.Now().Wall()
	s := &c.strangers
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.recent, func(a netip.AddrPort, x Stranger) bool {
		lasts := strangerFor
		if x.Twin != "" {
			lasts = twinFor
		}
		return now.Sub(x.Seen) > lasts || a == c.transport.advertise || slices.Contains(members, a)
	})
	return slices.SortedFunc(maps.Values(s.recent), func(a, b Stranger) int { return a.Address.Compare(b.Address) })
}
