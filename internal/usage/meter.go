package usage

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	shardBits = 4
	fewCells  = 8    // in a shard's smallest table
	keptCells = 4096 // of a shard, between flushes; a dropped cell only costs its next request a Begin
	maxLists  = 1024 // of policies, shared among cells

	// Minutes without a request after which a payer gives up its place.
	forgetVisitor = 5 // it was seen in one minute only, like the payers of a flood
	forgetRegular = 60
)

// ID stands for a Key, so that counting a request needs none of its strings.
type ID struct {
	Payer PayerID
	Item  uint64 // a hash of the route, the plan and the policies
}

// PayerID is a hash of a scheme and a payer's values, under a key that clients don't know. Zero is the Payer "", which needs no place.
type PayerID struct{ Hi, Lo uint64 }

func (id ID) hash() uint64 { return id.Payer.Lo ^ id.Item }

// Meter sums requests until they are flushed. It is safe for concurrent use, with one Flush at a time.
//
// It tells a bounded number of recent payers apart, and counts the others as Overflow. A payer that has a place keeps it
// while it is active. Payers whose requests are refused may take only half of the places. Known payers get further places:
// see SetNamed and SetEarlier.
type Meter struct {
	shards   [1 << shardBits]shard
	overflow atomic.Uint64
	sweptAt  time.Time

	mu       sync.Mutex
	accounts map[PayerID]account
	lists    map[string]string
	most     int
	taken    [ranks]int // places
	known    known
	minute   int64 // counts the minutes in which Flush ran

	// Activity is kept up to date by the callers of Add and Begin.
	Activity Activity
}

// account is a payer's place in the meter.
type account struct {
	payer       Payer
	first, last int64 // by Meter.minute
	rank        rank
}

// shard is a hash table with linear probing, at most half full. Unlike a map, it reaches a cell with one cache miss,
// and keeps its order from flush to flush, which Adder profits from.
type shard struct {
	mu    sync.Mutex
	cells []cell
	used  int
	_     [24]byte // fills the cache line
}

// cell is a row since the last flush. It fills two cache lines.
type cell struct {
	id     ID // zero if the cell is free
	counts Counts
	key    Key
}

// find returns the cell of id, or the free one where it belongs.
func (s *shard) find(id ID) *cell {
	for i, mask := id.hash(), uint64(len(s.cells)-1); ; i++ {
		if c := &s.cells[i&mask]; c.id == id || c.id == (ID{}) {
			return c
		}
	}
}

func (s *shard) grow() {
	old := s.cells
	s.cells = make([]cell, 2*len(old))
	for i := range old {
		if c := &old[i]; c.id != (ID{}) {
			*s.find(c.id) = *c
		}
	}
}

// empty drops all cells, and the memory if most of it was unused.
func (s *shard) empty() {
	if len(s.cells) > max(fewCells, 8*s.used) {
		s.cells = make([]cell, fewCells)
	}
	clear(s.cells)
	s.used = 0
}

// NewMeter returns a meter that has no room for payers before SetPayers.
func NewMeter() *Meter {
	m := &Meter{accounts: map[PayerID]account{}, lists: map[string]string{}}
	for i := range m.shards {
		m.shards[i].cells = make([]cell, fewCells)
	}
	return m
}

// SetPayers sets how many payers the meter tells apart.
func (m *Meter) SetPayers(most int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.most = most
}

// Stats returns how many payers have a place, and how many requests were counted as Overflow.
func (m *Meter) Stats() (payers int, overflow uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.accounts), m.overflow.Load()
}

func (m *Meter) shard(id ID) *shard { return &m.shards[id.hash()>>(64-shardBits)] }

// Add adds used to a row, or returns false if the row needs BeginWithPlan. id must not be zero.
func (m *Meter) Add(id ID, used *Counts) bool {
	s := m.shard(id)
	s.mu.Lock()
	c := s.find(id)
	found := c.id == id
	if found {
		c.counts.Add(*used)
	}
	s.mu.Unlock()
	return found
}

// BeginWithPlan is Add with the parts of the row's Key. It calls payer only to name a new one. It returns whom it has counted for,
// which is the scheme's Overflow if there is no room. The request's other rows must go there too.
// plan must be a part of id.Item. A payer has one place under all plans.
func (m *Meter) BeginWithPlan(id ID, used *Counts, scheme *Scheme, payer func() Payer, plan Plan, route string, policies []byte) PayerID {
	key := Key{Payer: scheme.overflow, Route: route, Policy: m.list(policies)}
	if id.Payer != scheme.overflowID {
		if name, ok := m.admit(id.Payer, payer, plan, used.Refused > 0); ok {
			key.Payer = name
		} else {
			id.Payer = scheme.overflowID
			m.overflow.Add(uint64(used.Requests + used.Refused))
		}
	}
	s := m.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.find(id)
	c.counts.Add(*used)
	if c.id != id {
		c.id, c.key = id, key
		if s.used++; 2*s.used > len(s.cells) {
			s.grow()
		}
	}
	return id.Payer
}

// admit gives a payer a place or renews it, and returns its name with the plan. It returns false if there is no room.
func (m *Meter) admit(id PayerID, name func() Payer, plan Plan, refused bool) (Payer, bool) {
	if id == (PayerID{}) {
		return "", true
	}
	m.mu.Lock()
	a, placed := m.accounts[id]
	if !placed && (m.hasRoomLocked(refused) || !m.known.empty()) {
		known := m.known
		m.mu.Unlock()
		payer := name()
		r := known.rank(payer)
		m.mu.Lock()
		a, placed = m.placeLocked(id, payer, r, refused)
	}
	defer m.mu.Unlock()
	if !placed {
		return "", false
	}
	if payer, last := a.payer.CutPlan(); last != plan {
		a.payer = payer.WithPlan(plan)
	}
	a.last = m.minute
	m.accounts[id] = a
	return a.payer, true
}

func (m *Meter) hasRoomLocked(refused bool) bool {
	n := m.taken[stranger]
	return n < m.most/2 || n < m.most && !refused
}

// placeLocked returns a place for a payer, which the caller must store.
func (m *Meter) placeLocked(id PayerID, payer Payer, r rank, refused bool) (account, bool) {
	if a, placed := m.accounts[id]; placed { // another request of this payer was faster
		return a, true
	}
	if m.hasRoomLocked(refused) {
		r = stranger
	} else if r == stranger || m.taken[r] >= m.most+m.known.places(r) {
		return account{}, false
	}
	m.taken[r]++
	return account{payer: payer, first: m.minute, rank: r}, true
}

// list returns policies as a string, and allocates only for a new list.
func (m *Meter) list(policies []byte) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	list, known := m.lists[string(policies)]
	if !known {
		if len(m.lists) >= maxLists {
			clear(m.lists)
		}
		list = string(policies)
		m.lists[list] = list
	}
	return list
}

// Flush returns what was counted since the last flush. It reuses the memory of rows.
//
// Once a minute it drops all cells. Active payers then pass through Begin again, which renews their places.
func (m *Meter) Flush(rows []Row, now time.Time) []Row {
	rows = rows[:0]
	sweep := now.Sub(m.sweptAt) >= time.Minute
	if sweep {
		m.sweptAt = now
		m.nextMinute()
	}
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		for j := range s.cells {
			if c := &s.cells[j]; c.id != (ID{}) && c.counts != (Counts{}) {
				rows, c.counts = append(rows, Row{c.key, c.counts}), Counts{}
			}
		}
		if sweep || s.used > keptCells {
			s.empty()
		}
		s.mu.Unlock()
	}
	return rows
}

// nextMinute frees the places of idle payers.
func (m *Meter) nextMinute() {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.accounts, func(_ PayerID, a account) bool {
		idle := m.minute-a.last >= forgetRegular || m.minute-a.last >= forgetVisitor && a.last == a.first
		if idle {
			m.taken[a.rank]--
		}
		return idle
	})
	m.minute++
}
