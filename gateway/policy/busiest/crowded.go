package busiest

import (
	"iter"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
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
	policy     string
	overflow   uint64
	until      mono.Time // end of its being crowded
	growth     uint64
	tightUntil mono.Time // end of its being nearly full
}

// Table is the state of one count, or of one limit's buckets.
type Table struct {
	ID       uint64
	Policy   string
	Overflow uint64 // how often a key has found no room; it only rises

	// Counts know whether they are nearly full. Buckets keep their memory once they have refilled, so they count as nearly full
	// only while Growth changes.
	NearlyFull bool
	Growth     uint64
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
		t.policy = table.Policy
		if table.Overflow > t.overflow {
			t.overflow = table.Overflow
			t.until = now.Add(crowdedFor)
		}
		if table.NearlyFull || table.Growth != t.growth {
			t.growth = table.Growth
			t.tightUntil = now.Add(crowdedFor)
		}
		if t.overflow > 0 || t.tightUntil != 0 {
			next[table.ID] = t
		}
	}
	c.tables = next
}

// Policies returns the sorted names of the policies in which a key has found no room within the last minute.
func (c *Crowding) Policies(now mono.Time) []string {
	return c.policies(func(t crowdedTable) bool { return now < t.until })
}

// NearlyFull returns the sorted names of the policies with a table that is not crowded, but was nearly full within the last minute.
func (c *Crowding) NearlyFull(now mono.Time) []string {
	return c.policies(func(t crowdedTable) bool { return now < t.tightUntil && now >= t.until })
}

func (c *Crowding) policies(matches func(crowdedTable) bool) (policies []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.tables {
		if matches(t) {
			policies = append(policies, t.policy)
		}
	}
	slices.Sort(policies)
	return slices.Compact(policies)
}
