package shaping

import (
	"container/heap"
	"errors"
	"fmt"
	"sync"
	"time"

	"weir/internal/mono"
)

// Key identifies a flow: a keyed hash of its dimension values.
type Key struct{ Hi, Lo uint64 }

// keep is how long a flow that nobody holds is known, so that one that comes again and again need not be made anew.
const keep = mono.Time(10 * time.Second)

// maxTiers bounds the work when a flow becomes busy or idle, which goes over all tiers.
const maxTiers = 64

// Tier is the bandwidth of each flow in a class. Rates are in bytes per second.
type Tier struct {
	Rate      int64 // ceiling; 0 means the total
	Burst     int64 // as in PacerConfig
	Guarantee int64 // minimum part of the total; needs a total
	Weight    int64 // share of what is left of the total, relative to other flows; 0 counts as 1
}

// PacersConfig configures one direction of a shaping rule.
type PacersConfig struct {
	Tiers []Tier // at least one
	Total int64  // bytes per second for all flows together; 0 is unlimited
	Burst int64  // for all flows together, as in PacerConfig
	Flows int    // maximum number of tracked flows, at least 1
}

// Validate returns an error if c is out of range or contradicts itself.
func (c PacersConfig) Validate() error {
	if len(c.Tiers) < 1 || len(c.Tiers) > maxTiers {
		return fmt.Errorf("%d tiers: 1 to %d are possible", len(c.Tiers), maxTiers)
	}
	if c.Flows < 1 {
		return fmt.Errorf("room for %d flows: at least 1 is needed", c.Flows)
	}
	if c.Total != 0 || c.Burst != 0 {
		if err := (PacerConfig{c.Total, c.Burst}).Validate(); err != nil {
			return fmt.Errorf("total: %w", err)
		}
	}
	for i, t := range c.Tiers {
		if err := t.validate(c.Total); err != nil {
			return fmt.Errorf("tier %d: %w", i, err)
		}
	}
	return nil
}

func (t Tier) validate(total int64) error {
	switch {
	case t.Rate == 0 && total == 0:
		return errors.New("neither a rate nor a total")
	case t.Guarantee < 0 || t.Weight < 0 || t.Weight > 1e6:
		return fmt.Errorf("guarantee %d, weight %d: below 0, or a weight above 1,000,000", t.Guarantee, t.Weight)
	case t.Guarantee > 0 && total == 0:
		return errors.New("a guarantee needs a total to be a part of")
	case t.Guarantee > total || t.Rate > 0 && t.Guarantee > t.Rate:
		return fmt.Errorf("a guarantee of %d is more than the rate or the total", t.Guarantee)
	case t.Rate == 0:
		return PacerConfig{total, t.Burst}.Validate()
	}
	return PacerConfig{t.Rate, t.Burst}.Validate()
}

// PacersStats holds the state and counters of Pacers.
type PacersStats struct {
	Flows    int    // tracked flows
	Waiting  int    // pieces that wait for their time
	Bytes    uint64 // admitted and not refunded
	Waits    uint64 // pieces that had to wait
	Overflow uint64 // holds that found the table full
}

// Pacers holds the flows for one direction of a shaping rule. The first Hold creates a flow. An unheld flow without debt is dropped
// after 10 s, or when the table is full. Keys that find no room share one overflow flow in tier 0. A flood of keys thus gets one
// flow's rate and cannot evict a flow in debt.
//
// Safe for concurrent use, under one mutex. Operations are O(1), or O(log flows + tiers) with a total. It has no timer or
// goroutine, and does not allocate for known keys.
type Pacers struct {
	mu       sync.Mutex
	config   PacersConfig
	at       mono.Time
	ahead    mono.Time // at, and the time by which shares run ahead
	served   mono.Time // what they have run of it
	tiers    []tierClock
	total    *Pacer // nil: none
	flows    map[Key]*Flow
	overflow Flow
	unheld   flowList
	stats    PacersStats
}

// NewPacers returns an empty set of flows.
func NewPacers(c PacersConfig) (*Pacers, error) {
	p := &Pacers{flows: map[Key]*Flow{}}
	p.overflow = Flow{pacers: p, index: idle}
	if err := p.Reshape(c, 0); err != nil {
		return nil, err
	}
	return p, nil
}

// Hold returns k's flow, which lives until every Hold is released. The latest Hold sets its tier; an unknown tier means 0.
func (p *Pacers) Hold(k Key, tier int, now mono.Time) *Flow {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceLocked(now)
	if tier < 0 || tier >= len(p.tiers) {
		tier = 0
	}
	f := p.flows[k]
	if f == nil {
		p.forgetLocked()
		if len(p.flows) >= p.config.Flows {
			p.stats.Overflow++
			p.overflow.held++
			return &p.overflow
		}
		f = &Flow{pacers: p, key: k, tier: tier, index: idle, booked: p.tiers[tier].ceiling.pos}
		p.flows[k] = f
	} else if f.held == 0 {
		p.unheld.remove(f)
	}
	if f.tier != tier {
		p.moveLocked(f, tier)
	}
	f.held++
	return f
}

// Release ends a Hold. The caller must cancel its turns first.
func (f *Flow) Release(now mono.Time) {
	p := f.pacers
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.held == 0 {
		panic("BUG: shaping: flow released twice")
	}
	f.held--
	if f.held > 0 || f == &p.overflow {
		return
	}
	p.advanceLocked(now)
	p.unheld.push(f)
	f.since = p.at
	p.forgetLocked()
}

// forgetLocked drops flows that nobody holds and that owe nothing. It looks at a few, and at others the next time.
func (p *Pacers) forgetLocked() {
	for range 4 {
		f := p.unheld.first
		if f == nil || len(p.flows) < p.config.Flows && p.at-f.since < keep {
			return
		}
		p.unheld.remove(f)
		if p.owesLocked(f) {
			p.unheld.push(f)
			f.since = p.at
			continue
		}
		delete(p.flows, f.key)
	}
}

// owesLocked reports whether f is in debt, or busy, at the last advance.
func (p *Pacers) owesLocked(f *Flow) bool {
	return f.index != idle || f.booked-p.tiers[f.tier].ceiling.pos > 0
}

// Reshape applies c and keeps flows, debts and waiting turns. Flows in a removed tier move to tier 0.
func (p *Pacers) Reshape(c PacersConfig, now mono.Time) error {
	if err := c.Validate(); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceLocked(now)
	old, had := p.tiers, p.total != nil
	p.config, p.tiers = c, make([]tierClock, len(c.Tiers))
	for i, t := range c.Tiers {
		n := &p.tiers[i]
		if i < len(old) {
			n.ceiling, n.share = old[i].ceiling, old[i].share
		}
		n.ceiling.at, n.share.at = p.at, p.ahead
		n.set(t, c)
	}
	p.served = p.ahead
	p.reshapeTotalLocked(now)
	other := had != (p.total != nil)
	p.rejoinLocked(&p.overflow, old, other)
	for _, f := range p.flows {
		p.rejoinLocked(f, old, other)
	}
	p.fillLocked()
	return nil
}

func (p *Pacers) reshapeTotalLocked(now mono.Time) {
	c := PacerConfig{p.config.Total, p.config.Burst}
	switch {
	case c.Rate == 0:
		p.total = nil
		return
	case p.total == nil:
		p.total = &Pacer{}
	}
	p.config.Burst = c.withDefaults().Burst
	if err := p.total.Reshape(c, now); err != nil {
		panic("BUG: shaping: total: " + err.Error()) // validated
	}
}

// rejoinLocked makes f, which was of the old tiers, one of the new. other: there is a total and there was none, or the other way round;
// then all are out of debt to it, and flows with a turn that waits become busy.
func (p *Pacers) rejoinLocked(f *Flow, old []tierClock, other bool) {
	busy := f.index != idle && p.total != nil
	f.index = idle
	if f.tier >= len(p.tiers) {
		f.shift(&old[f.tier], &p.tiers[0])
		f.tier = 0
	}
	if other {
		f.shift(&p.tiers[f.tier], &p.tiers[f.tier])
		for t := f.first; t != nil; t = t.next {
			t.inTotal = false
			t.shareEnd = p.shareLocked(f, t.n)
			t.visit = f.visit
		}
	} else if busy {
		heap.Push(&p.tiers[f.tier].busy, f)
	}
}

// Stats returns a snapshot.
func (p *Pacers) Stats() PacersStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stats
	s.Flows = len(p.flows)
	return s
}

// flowList is a list of flows, the longest unheld first.
type flowList struct{ first, last *Flow }

func (l *flowList) push(f *Flow) {
	f.prev, f.next = l.last, nil
	if l.last != nil {
		l.last.next = f
	} else {
		l.first = f
	}
	l.last = f
}

func (l *flowList) remove(f *Flow) {
	if f.prev != nil {
		f.prev.next = f.next
	} else {
		l.first = f.next
	}
	if f.next != nil {
		f.next.prev = f.prev
	} else {
		l.last = f.prev
	}
	f.prev, f.next = nil, nil
}
