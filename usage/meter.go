package usage

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/prefetch"
)

const (
	shards        = 64
	cellsPerShard = 1024         // kept between flushes; a dropped cell only costs its next request an allocation
	shortcuts     = 256 * shards // a multiple, so that each belongs to one shard

	// Minutes without a request after which a payer gives up its place.
	forgetVisitor = 5 // it was seen in one minute only, like the payers of a flood
	forgetRegular = 60
)

// Charge is what a request spent at one policy.
type Charge struct {
	Policy string
	Units  int64
}

// Meter sums requests until they are flushed. It is safe for concurrent use, with one Flush at a time.
//
// It tells a bounded number of recent payers apart, and counts the others as Overflow. A payer that has a place keeps it
// while it is active. Payers whose requests are refused may take only half of the places.
type Meter struct {
	shards   [shards]shard
	shortcut [shortcuts]atomic.Pointer[cell] // by hash, written under the shard's lock; it saves the cache misses of a map lookup
	names    atomic.Pointer[[]string]        // of the newest cell
	overflow atomic.Uint64
	minute   atomic.Int64 // counts the minutes in which Flush ran
	sweptAt  time.Time

	mu       sync.Mutex // taken after a shard's
	accounts map[string]*account
	most     int
}

type shard struct {
	mu    sync.Mutex
	cells map[string]*cell // by Tab.key
	dirty []*cell
	_     [24]byte // fills the cache line
}

// account is a payer's place in the meter.
type account struct {
	payer  Payer
	scheme string
	first  int64 // by Meter.minute
	last   atomic.Int64
}

// cell is what a payer has used of a route since the last flush. A usual request touches only its first two cache lines.
type cell struct {
	key     []byte
	keyRoom [39]byte
	dirty   bool
	usual   Counts    // of the requests that cost the same at each of names, and met no other policy
	names   *[]string // the policies of the cell's first request

	total    Counts // of all other requests
	policies []policyCounts
	account  *account
	route    string
	_        [24]byte // aligns cells with cache lines
}

type policyCounts struct {
	name string
	Counts
}

// NewMeter returns a meter that has no room for payers before SetPayers.
func NewMeter() *Meter {
	m := &Meter{accounts: map[string]*account{}}
	for i := range m.shards {
		m.shards[i].cells = map[string]*cell{}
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

// Locate and then Prefetch may precede Count, each a little ahead of the next. They load its memory while the caller does other work.
func (m *Meter) Locate(t *Tab) { prefetch.Line(&m.shortcut[t.hash%shortcuts]) }

// Prefetch follows Locate.
func (m *Meter) Prefetch(t *Tab) {
	prefetch.Line(&m.shards[t.hash%shards])
	prefetch.Line(&t.key[0])
	if c := m.shortcut[t.hash%shortcuts].Load(); c != nil {
		prefetch.Line(c)
		prefetch.Line(&c.usual)
	}
}

// Count adds used to the tab's totals, and to each charge's policy with the units of that charge.
// It allocates only for a payer, route or policy that it has not seen lately.
func (m *Meter) Count(t *Tab, used Counts, charges []Charge) {
	s, shortcut := &m.shards[t.hash%shards], &m.shortcut[t.hash%shortcuts]
	s.mu.Lock()
	c := shortcut.Load()
	if c == nil || !bytes.Equal(c.key, t.key) {
		c = s.cells[string(t.key)]
		shortcut.Store(c)
	}
	if c == nil {
		a := m.admit(t, used.Refused > 0)
		if a == nil {
			s.mu.Unlock()
			m.overflow.Add(uint64(used.Requests + used.Refused))
			others := *t
			others.Open(t.scheme, t.route)
			m.Count(&others, used, charges)
			return
		}
		c = &cell{account: a, route: t.route, names: m.namesOf(charges)}
		c.key = append(c.keyRoom[:0], t.key...)
		s.cells[string(t.key)] = c
	}
	if !c.dirty {
		c.dirty, s.dirty = true, append(s.dirty, c)
	}
	names := *c.names
	usual := len(charges) == len(names)
	for i := 0; usual && i < len(names); i++ {
		usual = charges[i].Units == used.Units && charges[i].Policy == names[i]
	}
	if usual {
		c.usual.Add(used)
	} else {
		c.total.Add(used)
		for _, charge := range charges {
			used.Units = charge.Units
			c.policy(charge.Policy).Add(used)
		}
	}
	s.mu.Unlock()
}

// namesOf returns the policies of charges. Cells share the list where they can, which keeps it in the processor's cache.
func (m *Meter) namesOf(charges []Charge) *[]string {
	names := make([]string, len(charges))
	for i, charge := range charges {
		names[i] = charge.Policy
	}
	if last := m.names.Load(); last != nil && slices.Equal(*last, names) {
		return last
	}
	m.names.Store(&names)
	return &names
}

// appendRows appends the cell's totals, and a row for each policy.
func (c *cell) appendRows(rows []Row) []Row {
	payer, first := c.account.payer, len(rows)
	rows = append(rows, Row{Key{payer, c.route, ""}, c.total})
	for _, p := range c.policies {
		rows = append(rows, Row{Key{payer, c.route, p.name}, p.Counts})
	}
	if c.usual == (Counts{}) {
		return rows
	}
	rows[first].Add(c.usual)
	for _, name := range *c.names {
		if i := slices.IndexFunc(c.policies, func(p policyCounts) bool { return p.name == name }); i >= 0 {
			rows[first+1+i].Add(c.usual)
		} else {
			rows = append(rows, Row{Key{payer, c.route, name}, c.usual})
		}
	}
	return rows
}

func (c *cell) policy(name string) *Counts {
	for i := range c.policies {
		if c.policies[i].name == name {
			return &c.policies[i].Counts
		}
	}
	c.policies = append(c.policies, policyCounts{name: name})
	return &c.policies[len(c.policies)-1].Counts
}

// admit returns the account of a tab, or nil if there is no room. A tab without values always finds room.
func (m *Meter) admit(t *Tab, refused bool) *account {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.accounts[string(t.account())]
	if a == nil {
		if n := len(m.accounts); len(t.values()) > 0 && (n >= m.most || refused && n >= m.most/2) {
			return nil
		}
		a = &account{payer: t.scheme.payer(t.values()), scheme: t.scheme.id, first: m.minute.Load()}
		m.accounts[string(t.account())] = a
	}
	a.last.Store(m.minute.Load())
	return a
}

// Flush returns what was counted since the last flush, each key once. It reuses the memory of rows.
func (m *Meter) Flush(rows []Row, now time.Time) []Row {
	rows = rows[:0]
	sweep := now.Sub(m.sweptAt) >= time.Minute
	if sweep {
		m.sweptAt = now
		m.minute.Add(1)
	}
	minute, scheme, mixed := m.minute.Load(), "", false
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		for _, c := range s.dirty {
			a := c.account
			if a.last.Load() != minute {
				a.last.Store(minute)
			}
			mixed, scheme = mixed || scheme != "" && scheme != a.scheme, a.scheme
			rows = c.appendRows(rows)
			c.usual, c.total, c.policies, c.dirty = Counts{}, Counts{}, c.policies[:0], false
		}
		clear(s.dirty)
		if s.dirty = s.dirty[:0]; sweep || len(s.cells) > cellsPerShard {
			maps.DeleteFunc(s.cells, func(_ string, c *cell) bool { return len(s.cells) > cellsPerShard || minute-c.account.last.Load() > 2 })
			for at := i; at < shortcuts; at += shards {
				m.shortcut[at].Store(nil)
			}
		}
		s.mu.Unlock()
	}
	if sweep {
		m.forget(minute)
	}
	if mixed { // around a reload, two schemes may give the same payer
		sums := Tally{}
		sums.Add(rows)
		return sums.Rows()
	}
	return rows
}

// forget frees the places of idle payers. Their cells are gone already.
func (m *Meter) forget(minute int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.accounts, func(_ string, a *account) bool {
		last := a.last.Load()
		return minute-last > forgetRegular || minute-last > forgetVisitor && last == a.first
	})
}
