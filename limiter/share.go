package limiter

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

// kind is how the level of a cell comes back.
type kind uint8

const (
	kindBucket  kind = iota // steadily, up to the size
	kindSliding             // what was spent a window ago
	kindFixed               // all at once at the end of the window
)

// shares is the meter of a shared limit. It handles cold keys, with a plain meter of 1/n of the limit. A hot key's bucket only
// points to its cell, which the shard calls directly.
type shares struct {
	spec   Spec
	kind   kind
	size   float64 // units
	refill float64 // a second
	unit   float64 // seconds in which one unit refills
	n      int     // nodes
	cold   meter
	part   int64 // units of a cold key's full bucket
	others int64 // units of the whole limit that part has not
	enough int64 // what is left of part while a key is sure to stay cold
	smooth bool  // requests go on one by one
	whole  meter // of the whole limit, for its windows
	fleet  *Fleet
	id     uint64
	tier   Rate // zero: the numbers are the limiter's own
}

// hot is the last of a bucket whose x is the number of its cell.
const hot mono.Time = math.MaxInt64

func newShares(s Spec, epoch int64, f *Fleet, id uint64) *shares {
	m := &shares{spec: s, size: float64(s.Rate.N), n: f.view().n, whole: newMeter(s, epoch), fleet: f, id: id}
	m.part = s.Rate.N / int64(m.n)
	switch s.Algorithm {
	case SlidingWindow:
		m.kind = kindSliding
		m.part = min(s.Rate.N, m.part+1)
		w := *m.whole.(*sliding)
		w.limit = m.part
		m.cold = &w
	case FixedWindow, Quota:
		m.kind = kindFixed
		w := *m.whole.(*windows)
		w.limit = m.part
		m.cold = &w
	default:
		m.size, m.refill = float64(s.Rate.Burst), float64(s.Rate.N)/sec(s.Rate.Per)
		m.unit = 1 / m.refill
		slack := int64(m.slack(m.n))
		m.part = min(s.Rate.Burst, max(1, s.Rate.Burst/int64(m.n)+slack))
		m.cold = coldBucket(s, m.part, m.n)
	}
	m.others = s.units() - m.part
	m.enough = m.part - m.part/2
	if m.kind == kindSliding {
		m.enough = m.part - m.part/8
	}
	m.smooth = s.Algorithm == LeakyBucket && s.MaxWait > 0
	return m
}

// coldBucket is a bucket of 1/n of the rate that holds part units, or one that never refills if that took too long.
func coldBucket(s Spec, part int64, n int) meter {
	r := Rate{N: s.Rate.N, Per: s.Rate.Per, Burst: part}
	if per := r.Per * time.Duration(n); per/time.Duration(n) == r.Per {
		if slow := (Rate{N: r.N, Per: per, Burst: part}); slow.Validate() == nil {
			r = slow
		}
	}
	s.Rate = r
	return newMeter(s, 0)
}

// slack is the units by which each of n nodes may overdraw its share.
func (m *shares) slack(n int) float64 {
	if m.kind == kindFixed {
		return 0
	}
	size := m.size
	if m.kind == kindBucket {
		size += m.refill
	}
	least := 1.0 // a whole request
	if m.size/float64(n) < 4 && m.size >= 40 {
		least = 2 // shares of a few units: requests that come in clumps need more
	}
	return max(least, slackShare*size/float64(n))
}

// least is the lowest level to which forecasts take a cell. Only units that were spent take it lower.
func (m *shares) least() float64 {
	if m.kind == kindBucket {
		return -m.size - m.refill*(debtTime+sec(m.spec.MaxWait))
	}
	return -m.size
}

// nominal is the mean rate of the limit.
func (m *shares) nominal() float64 {
	if m.kind == kindBucket {
		return m.refill
	}
	return m.size / sec(m.length())
}

// length is how long a window takes.
func (m *shares) length() time.Duration {
	switch w := m.whole.(type) {
	case *sliding:
		return time.Duration(w.per)
	case *windows:
		p := w.periods.at(0)
		return p.end.Sub(p.start)
	}
	return 0
}

// window is the one that now is in; of a sliding window, the sub-window.
func (m *shares) window(now mono.Time) (number int64, start, end mono.Time) {
	switch w := m.whole.(type) {
	case *sliding:
		n := w.part(now)
		return n, w.begin(n), w.begin(n + 1)
	case *windows:
		p := w.periods.at(now)
		return p.id, p.start, p.end
	}
	return 0, 0, 0
}

// following is the window after that of number.
func (m *shares) following(number int64) (next int64, start, end mono.Time) {
	if w, ok := m.whole.(*windows); ok {
		p := w.periods.at(w.periods.of(number).end)
		return p.id, p.start, p.end
	}
	w := m.whole.(*sliding)
	return number + 1, w.begin(number + 1), w.begin(number + 2)
}

// epoch tells windows of nodes whose clocks differ from each other.
func (m *shares) epoch(c *cell) uint8 {
	if m.spec.Algorithm == Quota {
		return uint8(c.win.number / 3600)
	}
	return uint8(c.win.number)
}

func (m *shares) idle(b *bucket, now mono.Time) bool {
	return b.last != hot && m.cold.idle(b, now)
}

func (m *shares) forward(r *rings, b *bucket, now mono.Time) {
	if b.last != hot {
		m.cold.forward(r, b, now)
	}
}

func (m *shares) inherit(b, gone *bucket) {
	if b.last != hot && gone.last != hot {
		m.cold.inherit(b, gone)
	}
}

func (m *shares) fresh() bucket { return m.cold.fresh() }

func (m *shares) clone(b *bucket) bucket { return m.cold.clone(b) }

func (m *shares) drop(r *rings, b *bucket) {
	if b.last != hot {
		m.cold.drop(r, b)
	}
}

// owed is what a cold bucket lacks, in units.
func (m *shares) owed(r *rings, b *bucket, now mono.Time) float64 {
	switch cold := m.cold.(type) {
	case *gcra:
		at, tat := cold.at(b, now)
		s := cold.sub(tat, span{ns: int64(at)})
		return sec(time.Duration(s.ns)) * float64(cold.rate.N) / sec(cold.rate.Per)
	case *windows:
		_, used := cold.at(b, now)
		return float64(used)
	case *sliding:
		_, used := cold.at(r, b, now)
		return float64(used)
	}
	panic("BUG: limiter: a shared limit without a cold meter")
}

// cool reports whether b, which is cold, is still far from exhausting this node's share after so many more units.
func (m *shares) cool(r *rings, b *bucket, more float64, now mono.Time) bool {
	part := float64(m.part) / 2
	if m.kind == kindSliding {
		part /= 4 // what is told late comes back late
	}
	return m.n == 1 || m.owed(r, b, now)+more <= part
}

func (m *shares) decide(r *rings, b *bucket, n int64, now mono.Time) Decision {
	d := m.cold.decide(r, b, n, now)
	d.Left += m.others
	if !d.OK && m.n > 1 && n <= d.Left { // the key would become hot and use the other nodes' shares
		d.OK, d.Retry = true, 0
		d.Left -= n
	}
	if d.Retry == Never && n <= m.spec.units() { // too much only for this node's part
		d.Retry = d.Reset
	}
	return d
}

func (m *shares) spend(r *rings, b *bucket, n int64, now mono.Time) mark {
	k := m.cold.spend(r, b, n, now)
	k.from = max(k.from, now)
	return k
}

func (m *shares) give(r *rings, b *bucket, n int64, of *mark, now mono.Time) (void bool) {
	return m.cold.give(r, b, n, of, now)
}

func (m *shares) convert(r *rings, from meter, b *bucket, now mono.Time) {
	m.cold.convert(r, from.(*shares).cold, b, now)
}

// steepest bounds the rate a peer can foretell: more than all there is comes of no honest one.
func (m *shares) steepest() float64 {
	return 2 * (m.refill + m.size/stockTime)
}

// tolerance is by how much levels may differ for good.
func (m *shares) tolerance() float64 { return max(3, idleShare*m.size) }

// bound is the most by which the limit can be exceeded while all nodes are in touch and no key is asked for more than peak units a second.
// A burst can be too short to show in peak, so the bound also allows every node a loan of that many units.
func (m *shares) bound(peak, loan float64) float64 {
	v := m.fleet.view()
	if v.n == 1 {
		return 0
	}
	n := float64(v.n)
	flight := min(max(2*max(m.nominal(), peak)*sec(2*v.delay+minGap), n*loan), m.size)
	if m.kind == kindFixed {
		return n + flight
	}
	return n*(m.slack(v.n)+0.5) + flight + m.nominal()*sec(m.fleet.interval)/2 + m.tolerance()
}
