// Package work measures for how long each tenant holds a pool's permits.
package work

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

const (
	// Listed is how many tenants a Summary has at most.
	Listed = 16
	// MaxName is how many bytes of a name are kept.
	MaxName = 96

	tracked = 64 // tenants in a Meter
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

// Meter follows the heaviest tenants in a table of fixed size. A new tenant replaces the lightest one that holds no permit. If
// there is none, its request counts only in the total. The zero value is ready. Safe for concurrent use.
type Meter struct {
	mu      sync.Mutex
	table   *table // nil until the first request
	summary Summary
	naming  string
}

// table keeps what each request touches apart from the rest, so that a request reads few cache lines.
type table struct {
	total account
	used  int
	flows [tracked]uint64
	slots [tracked]slot

	period    int // the index of the current one
	began     mono.Time
	totalPast history
	past      [tracked]history
}

type slot struct {
	account
	class  shaping.Class
	named  bool
	length int
	name   [MaxName]byte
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
	meter *Meter
	slot  *slot // nil: it counts only in the total
}

// Begin counts a permit for c's flow until End. If the flow is new to the meter, the caller must call Name. It does not allocate.
func (m *Meter) Begin(c shaping.Class, now mono.Time) (h Hold, isNew bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.table == nil {
		m.table = &table{began: now}
	}
	t := m.table
	t.total.add(1, now)
	i := slices.Index(t.flows[:t.used], c.Flow)
	if i < 0 {
		i = t.vacancy()
		if i < 0 {
			return Hold{meter: m}, false
		}
		t.flows[i] = c.Flow
		t.slots[i].account = account{}
		t.past[i] = history{}
		t.slots[i].named = false
	}
	s := &t.slots[i]
	isNew = !s.named
	if isNew {
		s.named = true
		s.length = 0
	}
	s.class = c
	s.add(1, now)
	return Hold{meter: m, slot: s}, isNew
}

// vacancy returns the slot for a new flow, or -1.
func (t *table) vacancy() int {
	if t.used < tracked {
		t.used++
		return t.used - 1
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
	h.meter.mu.Lock()
	defer h.meter.mu.Unlock()
	h.slot.length = copy(h.slot.name[:], name)
}

// SetNaming says what the names stand for. If that changes, as when they become secret, the meter forgets the old ones.
func (m *Meter) SetNaming(naming string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if naming != m.naming && m.table != nil {
		m.summary = Summary{}
		for i := range m.table.slots {
			m.table.slots[i].named = false
		}
	}
	m.naming = naming
}

// End stops counting the permit. Further calls do nothing.
func (h *Hold) End(now mono.Time) {
	if h.meter != nil {
		h.meter.end(h.slot, now)
		*h = Hold{}
	}
}

func (m *Meter) end(s *slot, now mono.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.table
	t.total.add(-1, now)
	if s != nil {
		s.add(-1, now)
	}
}

// Tick renews the summary once a second, and returns it. Call it several times a second.
func (m *Meter) Tick(now mono.Time) Summary {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.table
	if t == nil || now.Sub(t.began) < period {
		return m.summary
	}
	t.began = max(t.began.Add(period), now.Add(-period/2))
	all := Summary{Permits: t.turn(&t.total, &t.totalPast, now)}
	for i := range t.slots[:t.used] {
		s := &t.slots[i]
		if permits := t.turn(&s.account, &t.past[i], now); permits > 0 && s.named {
			all.Tenants = append(all.Tenants, Tenant{Class: s.class, Name: Shorten(string(s.name[:s.length])), Permits: permits})
		}
	}
	t.period = (t.period + 1) % periods
	m.summary = all.Heaviest(Listed)
	return m.summary
}

// turn ends the current period of a, and returns its mean number of permits in the window.
func (t *table) turn(a *account, past *history, now mono.Time) float64 {
	a.add(0, now)
	a.earlier += a.current - past[t.period]
	past[t.period] = a.current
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
