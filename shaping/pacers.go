package shaping

import (
	"container/heap"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/htb"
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
	Weight    int64 // share of what the guarantees leave of the total, relative to other flows; 0 counts as 1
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
		return fmt.Errorf("the number of tiers (%d) must be between 1 and %d", len(c.Tiers), maxTiers)
	}
	if c.Flows < 1 {
		return fmt.Errorf("the capacity must be at least 1 flow, not %d", c.Flows)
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
		return errors.New("set a per-flow rate or a total rate")
	case t.Guarantee < 0 || t.Weight < 0 || t.Weight > 1e6:
		return fmt.Errorf("the guaranteed rate (%d) and the weight (%d) must not be negative, and the weight must be at most 1,000,000", t.Guarantee, t.Weight)
	case t.Guarantee > 0 && total == 0:
		return errors.New("a guaranteed rate requires a total rate")
	case t.Guarantee > total || t.Rate > 0 && t.Guarantee > t.Rate:
		return fmt.Errorf("the guaranteed rate (%d) exceeds the per-flow rate or the total rate", t.Guarantee)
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
// after 10 s, or when the table is full. Keys that find no room share one overflow flow in their tier. A flood of keys thus gets one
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

	classes   []htb.Class // scratch of fillLocked
	kept      float64     // share of the guarantees that fits
	keptUntil mono.Time   // last time at which they all did
}

// NewPacers returns an empty set of flows.
func NewPacers(c PacersConfig) (*Pacers, error) {
	p := &Pacers{flows: map[Key]*Flow{}, kept: 1}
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
	if p.flows[k] == nil {
		p.forgetLocked()
		if len(p.flows) >= p.config.Flows {
			p.stats.Overflow++
			if tier == 0 {
				p.overflow.held++
				return &p.overflow
			}
			k = Key{Hi: math.MaxUint64, Lo: uint64(tier)} // The tier's own overflow flow is beyond the capacity.
		}
	}
	f := p.flows[k]
	if f == nil {
		f = &Flow{pacers: p, key: k, tier: tier, index: idle, booked: p.tiers[tier].ceiling.pos}
		p.flows[k] = f
	} else if f.held == 0 {
		p.unheld.remove(f)
		f.prompt = p.total != nil && p.at.Sub(f.since).Seconds() < float64(p.config.Burst)/float64(p.config.Total)
	}
	if f.tier != tier {
		p.moveLocked(f, tier)
	}
	if f.held == 0 {
		p.tiers[tier].held++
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
	p.tiers[f.tier].held--
	p.advanceLocked(now)
	p.waiveLagLocked(f)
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
		p.tiers[f.tier].held += min(f.held, 1)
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

// A turn that waits longer than patience looks half-way whether things have changed, and after glance at the latest.
const (
	patience = 40 * time.Millisecond
	glance   = 250 * time.Millisecond
)

// Flow is the bandwidth of one key, shared by its connections.
type Flow struct {
	pacers     *Pacers // whose mutex guards the rest
	key        Key
	held       int
	prev, next *Flow // unheld
	since      mono.Time
	prompt     bool // after its last release, it was held again within Burst/Total

	tier        int
	moves       int   // how often the tier changed
	booked      int64 // where the last piece ends on the tier's ceiling
	shared      int64 // and on its share, if busy
	waived      int64 // what waiveLagLocked has taken off shared
	visit       int   // how often it became busy
	index       int   // among the tier's busy flows, or idle
	first, last *Turn // that wait, in order of arrival
}

// linger is how long the rest of a turn is good for, but not more than a quarter of the burst.
const linger = 20 * time.Millisecond

// Turn is a connection's place in its flow, reused for each piece. The zero value is ready. Do not copy it or use it concurrently.
// Cancel it before using it with other Pacers.
type Turn struct {
	flow   *Flow
	left   int       // bytes of it that may go without asking
	until  mono.Time // so long
	isSlow bool      // whether the connection has let a turn expire, and has not had to wait since

	// The rest is guarded by the mutex of the flow's Pacers.
	prev, next *Turn
	waits      bool
	n          int   // bytes
	moves      int   // the flow's when the ends were set
	end        int64 // where it ends on the tier's ceiling
	shareEnd   int64 // and on its share
	visit      int   // the flow's when it was booked there
	wake       mono.Time

	inTotal  bool  // booked on the total's clock, too
	totalEnd int64 // where it ends there
	totalDue mono.Time
}

// Reserve books n bytes and returns how long to wait; 0 means send now. After waiting, call t.Wait until it returns 0, or give up
// with t.Cancel:
//
//	for wait := f.Reserve(&t, n, now); wait > 0; wait = t.Wait(mono.Now()) { sleep(wait) }
//
// A flow serves its turns in order. A turn covers Chunk bytes, or n if that is more. Pieces within the next 20 ms use its remainder
// without a lock. Connections thus get equal shares whatever their write size. A large piece is never split.
func (f *Flow) Reserve(t *Turn, n int, now mono.Time) time.Duration {
	n = max(n, 0)
	if t.flow == f && n <= t.left && now <= t.until {
		t.left -= n
		return 0
	}
	p := f.pacers
	p.mu.Lock()
	defer p.mu.Unlock()
	if t.waits || t.flow != nil && t.flow.pacers != p {
		panic("BUG: shaping: Reserve with a turn that is waiting or belongs to other Pacers")
	}
	p.advanceLocked(now)
	p.returnLocked(t, t.left)
	turn := max(n, p.pieceLocked(f))
	hasExpired := t.left > 0 && now > t.until
	isSlow := p.total != nil && t.flow == f && (t.isSlow || hasExpired)
	if isSlow { // It would leave the rest of a turn unused, and the other flows would lose that.
		turn = n
	}
	f.booked = p.tiers[f.tier].ceiling.book(f.booked, turn)
	*t = Turn{flow: f, left: turn - n, n: turn, end: f.booked, moves: f.moves, shareEnd: p.shareLocked(f, turn), visit: f.visit}
	var before mono.Time
	if f.last != nil {
		before = f.last.wake
	}
	start := max(before, p.startLocked(t, before))
	if start <= now {
		t.isSlow = isSlow
		p.goLocked(t)
		return 0
	}
	p.stats.Waits++
	p.stats.Waiting++
	f.push(t)
	t.waits, t.wake = true, start
	return start.Sub(now)
}

// Wait returns how long to sleep before asking again; 0 means send now. It may return less than the whole wait, to notice
// cancellations and rate changes.
func (t *Turn) Wait(now mono.Time) time.Duration {
	if t.flow == nil {
		return 0
	}
	p := t.flow.pacers
	p.mu.Lock()
	defer p.mu.Unlock()
	if !t.waits {
		return 0
	}
	p.advanceLocked(now)
	start := p.startLocked(t, 0)
	if start <= now {
		t.flow.remove(t)
		p.stats.Waiting--
		p.goLocked(t)
		return 0
	}
	t.wake = start
	return start.Sub(now)
}

// startLocked is when t should look next whether it may go; not after p.at if it may. Until before it waits in any case.
func (p *Pacers) startLocked(t *Turn, before mono.Time) mono.Time {
	c := &p.tiers[t.flow.tier]
	wait, least := c.ceiling.until(t.end-c.Burst), shortest(c.Burst, c.Rate)
	if p.total != nil {
		wait = max(wait, c.share.until(t.shareEnd-int64(t.n)))
		least = min(least, shortest(p.config.Burst/4, p.config.Total))
	}
	if wait > 0 {
		if p.at.Add(wait) > before {
			wait = max(wait, least)
		}
	} else if p.total != nil {
		if !t.inTotal {
			var w time.Duration
			t.totalEnd, w = p.total.reserve(t.n, p.at)
			if p.outpacesOthersLocked(c) {
				w = 0
			}
			t.inTotal, t.totalDue = true, p.at.Add(w)
		}
		wait = t.totalDue.Sub(p.at)
	}
	if wait > patience {
		wait = min(wait/2, glance)
	}
	return p.at.Add(wait)
}

// outpacesOthersLocked reports whether a tier's flows are far faster than another's. The smallest pieces of hundreds of slow flows
// queue at the total for longer than a fast flow's patience, so its pieces count there but don't wait.
func (p *Pacers) outpacesOthersLocked(c *tierClock) bool {
	const far, turnsASecond = 2, 50
	for i := range p.tiers {
		if t := &p.tiers[i]; len(t.busy) > 0 && t.share.rate*far <= c.share.rate && t.share.rate < minPiece*turnsASecond {
			return true
		}
	}
	return false
}

func (p *Pacers) goLocked(t *Turn) {
	t.waits = false
	t.until = p.at.Add(min(linger, p.quarterLocked(&p.tiers[t.flow.tier])))
	p.stats.Bytes += uint64(t.n)
}

// quarterLocked is what a quarter of the burst takes, the flow's or all flows', if that is less.
func (p *Pacers) quarterLocked(c *tierClock) time.Duration {
	q := time.Duration(float64(c.Burst) / float64(c.Rate) * 250e6)
	if p.total != nil {
		q = min(q, time.Duration(float64(p.config.Burst)/float64(p.config.Total)*250e6))
	}
	return q
}

// Cancel ends the turn, refunding its remainder and the last n bytes, which were not sent. A waiting turn is refunded in full, and
// later turns move up. Bandwidth whose time has passed is lost. A finished connection cancels 0 bytes.
func (t *Turn) Cancel(n int, now mono.Time) {
	if t.flow == nil {
		return
	}
	p := t.flow.pacers
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceLocked(now)
	if t.waits {
		t.flow.remove(t)
		p.stats.Waiting--
		p.stats.Bytes += uint64(t.n) // to be taken off again
		n = t.n
	}
	p.returnLocked(t, min(max(n, 0)+t.left, t.n))
	*t = Turn{}
}

// returnLocked gives back n bytes of a turn that does not wait, and moves up who waits behind it.
func (p *Pacers) returnLocked(t *Turn, n int) {
	if n == 0 {
		return
	}
	p.stats.Bytes -= uint64(n)
	f := t.flow
	if t.moves != f.moves {
		return // it went on another clock
	}
	if t.inTotal && p.total != nil {
		p.total.cancel(t.totalEnd, n, p.at)
	}
	shared := p.unshareLocked(f, t.visit, n)
	back := p.tiers[f.tier].ceiling.refund(t.end, n)
	f.booked -= back
	for b := f.first; b != nil; b = b.next {
		if b.end-t.end > 0 {
			b.end -= back
			b.shareEnd -= shared
		}
	}
}

// Chunk returns how many bytes to write at a time: about 20 ms of the flow's rate, divided among its connections. The minimum is 2
// to 16 KiB, depending on the rate. It never exceeds half the burst or 1 MiB.
func (f *Flow) Chunk(now mono.Time) int {
	p := f.pacers
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceLocked(now)
	return min(p.pieceLocked(f), maxPiece)
}

func (p *Pacers) pieceLocked(f *Flow) int {
	t := &p.tiers[f.tier]
	if p.total == nil {
		return piece(t.Rate, t.Burst, f.held)
	}
	rate := min(t.Rate, p.config.Total)
	if !p.idleLocked() {
		rate = t.share.rate // 0 if the tier has no busy flow: to begin with a small piece is safe
	}
	return piece(rate, min(t.Burst, p.config.Burst), f.held)
}

// shift moves what f has booked from the clocks of one tier to those of another.
func (f *Flow) shift(from, to *tierClock) {
	ceiling, share := to.ceiling.ceil()-from.ceiling.ceil(), to.share.ceil()-from.share.ceil()
	f.booked += ceiling
	f.shared += share
	f.moves++
	for t := f.first; t != nil; t = t.next {
		t.end += ceiling
		t.shareEnd += share
		t.moves = f.moves
	}
}

func (f *Flow) push(t *Turn) {
	t.prev = f.last
	if f.last != nil {
		f.last.next = t
	} else {
		f.first = t
	}
	f.last = t
}

func (f *Flow) remove(t *Turn) {
	if t.prev != nil {
		t.prev.next = t.next
	} else {
		f.first = t.next
	}
	if t.next != nil {
		t.next.prev = t.prev
	} else {
		f.last = t.prev
	}
	t.prev, t.next = nil, nil
}
