// Package work measures for how long each tenant holds a pool's permits.
package work

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/lane"
	"weir/internal/base/mono"
	"weir/shaping"
)

const (
	// Listed is how many tenants a Summary has at most.
	Listed = 16
	// MaxName is how many bytes of a name are kept.
	MaxName = 96

	tracked = 64 // tenants in a Meter, but at least Listed in each lane
	periods = 10 // in the window
	period  = time.Second

	// Each period brings all accounts up to date. A longer step means that the gateway was paused.
	longestStep = period * 5 / 4
)

// Summary is how a pool's permits were used in the last ten seconds. It is immutable.
type Summary struct {
	Permits float64  `json:"permits"`           // held on average
	Tenants []Tenant `json:"tenants,omitempty"` // the heaviest first
}

// Tenant is the work of one flow.
type Tenant struct {
	shaping.Class // of its latest request

	Name    string  `json:"name"`
	Permits float64 `json:"permits"`
}

// Add returns the work of two gateways together.
func (s Summary) Add(other Summary) Summary {
	sum := Summary{Permits: s.Permits + other.Permits, Tenants: slices.Clone(s.Tenants)}
	for _, t := range other.Tenants {
		if i := sum.index(t.Flow); i >= 0 {
			sum.Tenants[i].Permits += t.Permits
		} else {
			sum.Tenants = append(sum.Tenants, t)
		}
	}
	return sum
}

// Heaviest returns s with only its n heaviest tenants, in order.
func (s Summary) Heaviest(n int) Summary {
	heavier := func(a, b Tenant) int { return cmp.Or(cmp.Compare(b.Permits, a.Permits), cmp.Compare(a.Flow, b.Flow)) }
	all := slices.SortedFunc(slices.Values(s.Tenants), heavier)
	return Summary{Permits: s.Permits, Tenants: all[:min(n, len(all))]}
}

// IsHeavy reports whether c's flow does at least half as much work, for its weight, as the heaviest flow of its priority. A flow
// that is not listed counts like the last one in a full list.
func (s Summary) IsHeavy(c shaping.Class) bool {
	var own, most float64
	if i := s.index(c.Flow); i >= 0 {
		own = s.Tenants[i].Permits
	} else if len(s.Tenants) >= Listed {
		own = s.Tenants[len(s.Tenants)-1].Permits
	}
	for _, t := range s.Tenants {
		if t.Band == c.Band {
			most = max(most, t.Permits/float64(max(1, t.Weight)))
		}
	}
	return 2*own/float64(max(1, c.Weight)) >= most
}

func (s Summary) index(flow uint64) int {
	return slices.IndexFunc(s.Tenants, func(t Tenant) bool { return t.Flow == flow })
}

// Meter follows the heaviest tenants in tables of fixed size. A flow's hash selects its table, so each lane has one. A new tenant
// replaces the lightest one that holds no permit. If there is none, its request counts only in the total. The zero value is
// ready. Safe for concurrent use.
type Meter struct {
	isStarted atomic.Bool
	tables    []table // set by the first request, before isStarted

	mu      sync.Mutex // taken before a table's mutex
	period  int        // the index of the current one
	began   mono.Time
	summary Summary
	naming  string
}

// table keeps what each request touches apart from the rest, so that a request reads few cache lines.
type table struct {
	mu    sync.Mutex
	total account
	slots []slot          // nil until its first request
	flows [tracked]uint64 // of the slots

	totalPast history
}

type slot struct {
	account
	class  shaping.Class
	named  bool
	length int
	name   [MaxName]byte
	past   history
}

// history is the time for which permits were held in each period of the window.
type history [periods]time.Duration

// account is the time for which permits were held.
type account struct {
	running int
	at      mono.Time
	current time.Duration // in this period
	earlier time.Duration // the sum of its history
}

// add changes the number of permits.
func (a *account) add(n int, now mono.Time) {
	if now > a.at {
		a.current += time.Duration(a.running) * min(now.Sub(a.at), longestStep)
		a.at = now
	}
	a.running += n
}

func (a *account) sum() time.Duration { return a.current + a.earlier }

// Hold is a permit that a Meter counts. The zero value counts nothing.
type Hold struct {
	table *table
	slot  *slot // nil: it counts only in the total
}

// Begin counts a permit for c's flow until End. If the flow is new to the meter, the caller must call Name. Only a table's first
// request allocates.
func (m *Meter) Begin(c shaping.Class, now mono.Time) (h Hold, isNew bool) {
	t := m.tableOf(c.Flow, now)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.total.add(1, now)
	i := slices.Index(t.flows[:len(t.slots)], c.Flow)
	if i < 0 {
		i = t.vacancy(max(Listed, tracked/len(m.tables)))
		if i < 0 {
			return Hold{table: t}, false
		}
		t.flows[i] = c.Flow
		t.slots[i] = slot{}
	}
	s := &t.slots[i]
	isNew = !s.named
	if isNew {
		s.named = true
		s.length = 0
	}
	s.class = c
	s.add(1, now)
	return Hold{table: t, slot: s}, isNew
}

func (m *Meter) tableOf(flow uint64, now mono.Time) *table {
	if !m.isStarted.Load() {
		m.start(now)
	}
	return &m.tables[lane.Of(flow, len(m.tables))]
}

// start creates the tables, unless another request has just done so.
func (m *Meter) start(now mono.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tables == nil {
		m.tables = make([]table, lane.Count())
		m.began = now
		m.isStarted.Store(true)
	}
}

// eachLocked calls f for each table, under that table's lock too.
func (m *Meter) eachLocked(f func(*table)) {
	for i := range m.tables {
		t := &m.tables[i]
		t.mu.Lock()
		f(t)
		t.mu.Unlock()
	}
}

// vacancy returns the slot for a new flow, or -1. size is the number of slots.
func (t *table) vacancy(size int) int {
	if t.slots == nil {
		t.slots = make([]slot, 0, size) // Holds point into it, so it must never move.
	}
	if len(t.slots) < size {
		t.slots = append(t.slots, slot{})
		return len(t.slots) - 1
	}
	lightest := -1
	for i := range t.slots {
		if s := &t.slots[i]; s.running == 0 && (lightest < 0 || s.sum() < t.slots[lightest].sum()) {
			lightest = i
		}
	}
	return lightest
}

// Name names the flow of a Hold for which Begin reported isNew. It copies the name.
func (h Hold) Name(name []byte) {
	h.table.mu.Lock()
	defer h.table.mu.Unlock()
	h.slot.length = copy(h.slot.name[:], name)
}

// SetNaming says what the names stand for. If that changes, as when they become secret, the meter forgets the old ones.
func (m *Meter) SetNaming(naming string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if naming == m.naming {
		return
	}
	m.naming = naming
	m.summary = Summary{}
	m.eachLocked(func(t *table) {
		for i := range t.slots {
			t.slots[i].named = false
		}
	})
}

// End stops counting the permit. Further calls do nothing.
func (h *Hold) End(now mono.Time) {
	if h.table != nil {
		h.table.end(h.slot, now)
		*h = Hold{}
	}
}

func (t *table) end(s *slot, now mono.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.total.add(-1, now)
	if s != nil {
		s.add(-1, now)
	}
}

// Tick renews the summary once a second, and returns it. Call it several times a second.
func (m *Meter) Tick(now mono.Time) Summary {
	if !m.isStarted.Load() {
		return Summary{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.began) < period {
		return m.summary
	}
	m.began = max(m.began.Add(period), now.Add(-period/2))
	var all Summary
	m.eachLocked(func(t *table) {
		all.Permits += m.turn(&t.total, &t.totalPast, now)
		for i := range t.slots {
			s := &t.slots[i]
			if permits := m.turn(&s.account, &s.past, now); permits > 0 && s.named {
				all.Tenants = append(all.Tenants, Tenant{Class: s.class, Name: Shorten(string(s.name[:s.length])), Permits: permits})
			}
		}
	})
	m.period = (m.period + 1) % periods
	m.summary = all.Heaviest(Listed)
	return m.summary
}

// turn ends the current period of a, and returns its mean number of permits in the window.
func (m *Meter) turn(a *account, past *history, now mono.Time) float64 {
	a.add(0, now)
	a.earlier += a.current - past[m.period]
	past[m.period] = a.current
	a.current = 0
	return float64(a.earlier) / float64(periods*period)
}

// Summary returns the result of the last Tick.
func (m *Meter) Summary() Summary {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.summary
}

// Shorten returns a name as summaries show it: at most MaxName bytes of it, as valid UTF-8.
func Shorten(name string) string {
	return strings.ToValidUTF8(name[:min(len(name), MaxName)], "\uFFFD")
}

// Count counts an event for c's flow, in a meter that counts nothing else. The summary's permits are then events per second.
// name is called if the flow is new to the meter.
func (m *Meter) Count(c shaping.Class, now mono.Time, name func() []byte) {
	h, isNew := m.Begin(c, now)
	if isNew {
		h.Name(name())
	}
	h.table.mu.Lock()
	defer h.table.mu.Unlock()
	h.table.total.endAfter(time.Second)
	if h.slot != nil {
		h.slot.endAfter(time.Second)
	}
}

// endAfter ends a permit that has just begun, and counts it as held for d.
func (a *account) endAfter(d time.Duration) {
	a.running--
	a.current += d
}
