package busiest

import (
	"iter"
	"slices"
	"sync"
	"time"

	"weir/internal/mono"
)

const (
	crowdedFor   = time.Minute // after the last key that found no room
	crowdedEvery = time.Second
)

// Crowding remembers when keys of each count last found no room. The zero value is empty.
type Crowding struct {
	mu      sync.Mutex
	checked mono.Time
	tables  map[uint64]crowdedTable
}

type crowdedTable struct {
	policy   string
	overflow uint64
	until    mono.Time
}

// Table is the state of one count.
type Table struct {
	ID       uint64
	Policy   string
	Overflow uint64 // how often a key has found no room; it only rises
}

// Tick reads the tables, at most once a second. It forgets those that are gone.
func (c *Crowding) Tick(tables iter.Seq[Table], now mono.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.checked) < crowdedEvery {
		return
	}
	c.checked = now
	next := map[uint64]crowdedTable{}
	for table := range tables {
		t := c.tables[table.ID]
		if table.Overflow > t.overflow {
			t = crowdedTable{policy: table.Policy, overflow: table.Overflow, until: now.Add(crowdedFor)}
		}
		if t.overflow > 0 {
			next[table.ID] = t
		}
	}
	c.tables = next
}

// Policies returns the sorted names of the policies in which a key has found no room within the last minute.
func (c *Crowding) Policies(now mono.Time) (policies []string) {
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
