package policy

import (
	"slices"
	"sync"
	"time"

	"weir/internal/mono"
)

const (
	crowdedFor   = time.Minute // after the last key that found no room
	crowdedEvery = time.Second
)

// crowding remembers when keys of each count last found no room.
type crowding struct {
	mu      sync.Mutex
	checked mono.Time
	tables  map[uint64]crowdedTable
}

type crowdedTable struct {
	policy   string
	overflow uint64
	until    mono.Time
}

func (c *crowding) tick(s *Set, now mono.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.checked) < crowdedEvery {
		return
	}
	c.checked = now
	next := map[uint64]crowdedTable{}
	for id, counter := range s.counters {
		t := c.tables[id]
		if overflow := counter.Overflow(); overflow > t.overflow {
			t = crowdedTable{policy: counter.variants[0].policy.Name, overflow: overflow, until: now.Add(crowdedFor)}
		}
		if t.overflow > 0 {
			next[id] = t
		}
	}
	c.tables = next
}

// Crowded returns the policies whose counts are not exact, because new keys have found no memory within the last minute.
func (g *Registry) Crowded(now mono.Time) (policies []string) {
	c := &g.crowding
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.tables {
		if now < t.until {
			policies = append(policies, t.policy)
		}
	}
	slices.Sort(policies)
	return slices.Compact(policies)
}
