package limiter

import (
	"fmt"
	"hash/crc32"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/escrow"
)

// Soon is the Retry of a request whose units may be free in a moment: they are reserved, or another gateway holds them.
const Soon = time.Second - 1

// CountTable holds one exact count per key, which several limiters with different limits may share. It is safe for concurrent use.
// Package escrow does the counting; this type gives it the periods, and makes it a step of a [Charge].
type CountTable struct {
	*escrow.Table
	epoch   int64
	shared  atomic.Bool
	waiters waiters
}

// NewCountTable returns the limiters' view of a table. epoch is as in Options.
func NewCountTable(t *escrow.Table, epoch int64) *CountTable {
	return &CountTable{Table: t, epoch: epoch}
}

// Install says how the table is used from now on. It fills in u.Kind, u.Freed and u.Convert.
func (t *CountTable) Install(s Spec, u escrow.Use, now mono.Time) {
	switch s.Algorithm {
	case SlidingWindow:
		u.Kind = escrow.Sliding
	case Concurrency:
		u.Kind = escrow.Concurrent
	default:
		u.Kind = escrow.Fixed
	}
	u.Convert = s.convert
	u.Freed = func(k escrow.Key) { t.waiters.wake(Key(k)) }
	t.shared.Store(u.Shared)
	t.Table.Install(u, t.Time(now))
}

// Periods returns the escrow.PeriodBits of a count's table: a window's seconds, or a hash of a quota's time zone.
func (s Spec) Periods() uint64 {
	switch s.Algorithm {
	case Concurrency:
		return 0
	case Quota:
		return uint64(crc32.ChecksumIEEE([]byte(s.Calendar.Location.String()))) >> (32 - escrow.PeriodBits)
	}
	return uint64(s.Rate.Per/time.Second) & (1<<escrow.PeriodBits - 1)
}

// convert returns until when units count under s that did so until then under other Periods. A sliding window keeps the time at which
// they were spent. A fixed window takes the start of their window for that, and a quota the middle of their period.
func (s Spec) convert(periods uint64, until escrow.Time) escrow.Time {
	if s.Algorithm == Quota {
		return escrow.Time(s.Calendar.NearestEnd(time.Unix(0, int64(until))).UnixNano())
	}
	spent := until.Add(-time.Duration(periods) * time.Second)
	if s.Algorithm == FixedWindow {
		spent -= spent % escrow.Time(s.Rate.Per)
	}
	return spent.Add(s.Rate.Per)
}

// Limiter returns a limiter that counts in t. s must be a quota, a concurrency limit, or a fixed or sliding window.
func (t *CountTable) Limiter(name string, s Spec) (*Limiter, error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("limiter %s: %w", name, err)
	}
	l := &Limiter{name: name, epoch: t.epoch, waiters: &t.waiters, count: &count{table: t}}
	l.spec.Store(&s)
	l.count.rule.Store(newRule(s, t.epoch))
	return l, nil
}

// Time converts an instant for package escrow.
func (t *CountTable) Time(now mono.Time) escrow.Time {
	return escrow.Time(saturate(int64(now), t.epoch))
}

// count is what a Limiter of a CountTable has in place of shards.
type count struct {
	table *CountTable
	rule  atomic.Pointer[rule]
}

// rule is a count's limit and periods. A concurrency limit has neither windows nor sliding.
type rule struct {
	limit   int64
	windows *windows
	sliding *sliding
}

func newRule(s Spec, epoch int64) *rule {
	m := newMeter(s, epoch)
	r := &rule{limit: s.Rate.N}
	r.windows, _ = m.(*windows)
	r.sliding, _ = m.(*sliding)
	return r
}

func (c *count) request(k Key, t *Tier, n int64, now mono.Time) escrow.Request {
	rule := c.rule.Load()
	r := escrow.Request{Key: escrow.Key(k), Units: n, Limit: rule.limit, Now: c.table.Time(now)}
	if t != nil {
		r.Limit = t.rate.N
	}
	switch {
	case rule.windows != nil:
		r.Until = c.table.Time(rule.windows.periods.at(now).end)
	case rule.sliding != nil:
		r.Until = c.table.Time(rule.sliding.back(rule.sliding.part(now)))
	}
	return r
}

// Period returns a request for nothing, which tells the period that a limiter of a CountTable counts in now.
func (l *Limiter) Period(now mono.Time) escrow.Request { return l.count.request(Key{}, nil, 0, now) }

func decisionOf(r *escrow.Request, out *escrow.Result) Decision {
	d := Decision{OK: out.Outcome == escrow.Granted, Left: max(0, r.Limit-out.Used)}
	seats := r.Until == 0
	switch {
	case out.Used == 0:
	case seats:
		d.Reset = Unknown
	case r.Until == escrow.Endless:
		d.Reset = Never
	default:
		d.Reset = max(0, out.Reset.Sub(r.Now))
	}
	switch {
	case d.OK:
	case r.Units > r.Limit:
		d.Retry = Never
	case out.Outcome != escrow.Exhausted:
		d.Retry = Soon
	case seats:
		d.Retry = Unknown
	case r.Until == escrow.Endless:
		d.Retry = Never
	default:
		d.Retry = max(1, out.Retry.Sub(r.Now))
	}
	return d
}

// stands returns the decision for n units, with Left and Reset as they are with nothing spent.
func (c *count) stands(k Key, t *Tier, n int64, now mono.Time) Decision {
	r := c.request(k, t, n, now)
	out := c.table.Peek(&r)
	return decisionOf(&r, &out)
}

func (c *count) peek(k Key, t *Tier, n int64, now mono.Time) Decision {
	r := c.request(k, t, n, now)
	out := c.table.Peek(&r)
	if out.Outcome == escrow.Granted && n > 0 {
		out.Used += n
		out.Reset = r.Until
	}
	return decisionOf(&r, &out)
}

// try queues the step for a round if it can't decide. Then finish follows.
func (c *count) try(p *step, now mono.Time, d *Decision) (decided bool) {
	p.seats = p.limiter.spec.Load().Algorithm == Concurrency
	if p.n == 0 {
		*d = c.stands(p.key, p.tier, 0, now)
		return true
	}
	r := c.request(p.key, p.tier, p.n, now)
	r.Open, r.Soft = p.estimate, p.soft
	r.Strict = p.isStrict()
	var out escrow.Result
	c.table.Take(&r, &out)
	c.unprepare(p)
	*d = decisionOf(&r, &out)
	p.hold = out.Hold
	p.round = out.Waiter
	return p.round == nil
}

// prepare gets room for a step before its turn.
func (c *count) prepare(p *step, now mono.Time) {
	if p.n > 0 && !p.soft {
		r := c.request(p.key, p.tier, p.n, now)
		p.prepared = c.table.Prepare(&r)
	}
}

func (c *count) unprepare(p *step) {
	if p.prepared != nil {
		c.table.Cancel(p.prepared)
		p.prepared = nil
	}
}

func (c *count) finish(p *step, now mono.Time, d *Decision) {
	r := c.request(p.key, p.tier, p.n, now)
	out := c.table.Finish(p.round)
	*d = decisionOf(&r, &out)
	p.hold = out.Hold
}

func (c *count) give(p *step, n int64, undo bool, _ mono.Time) {
	later := min(n, p.more)
	if later > 0 {
		c.table.Give(&p.laterHold, later, false)
		p.more -= later
	}
	if n = min(n-later, p.own); n > 0 {
		c.table.Give(&p.hold, n, undo)
		p.own -= n
	}
}

func (c *count) charge(p *step, n int64, now mono.Time) {
	r := c.request(p.key, p.tier, n, now)
	switch hold := c.table.Debit(&r); {
	case !p.spent:
		p.hold = hold
		p.own, p.more = n, 0
	case p.more > 0 && hold == p.laterHold:
		p.more = saturate(p.more, n)
	default:
		p.laterHold, p.more = hold, n
	}
}

func (c *count) close(p *step, _ mono.Time) { c.table.Close(&p.hold) }

func (c *count) wake(p *step) {
	if p.hold.Overflowed(escrow.Key(p.key)) {
		c.table.waiters.wakeSharing(func(Key) bool { return true })
	} else {
		c.table.waiters.wake(p.key)
	}
}

func (c *count) noteDecision(p *step, allowed bool, _ mono.Time) {
	c.table.Decided(escrow.Key(p.key), allowed)
}

func (c *count) noteRefund(p *step) { c.table.Refunded(escrow.Key(p.key)) }

func (c *count) noteRetry(p *step) { c.table.Retried(escrow.Key(p.key)) }

func (c *count) stats(maxBytes int64) Stats {
	st := c.table.Stats()
	return Stats{
		Allowed:   st.Allowed,
		Refused:   st.Refused,
		Refunded:  st.Refunded,
		Overflow:  st.Overflow,
		Evictions: st.Evictions,
		Keys:      st.Keys,
		Bytes:     st.Bytes,
		MaxBytes:  maxBytes,
	}
}

// ForCounts returns b as the budget of an escrow.Node. Counts may exceed it by the lines of keys that they have already.
func (b *Budget) ForCounts() escrow.Budget { return countBudget{b} }

type countBudget struct{ *Budget }

func (b countBudget) Fits(bytes int64) bool { return b.Budget == nil || b.Used()+bytes <= b.Most() }
func (b countBudget) Add(bytes int64)       { b.give(-bytes) }
