// Package usedup remembers the keys that Redis has reported as used up.
//
// While Redis answers, that spares it a flood of refusals. In an outage, it keeps those keys from starting again with a full limit.
package usedup

import (
	"math"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
)

const (
	trustFor   = 100 * time.Millisecond // longest use of a refusal while Redis answers
	renewAfter = trustFor * 3 / 4       // age at which one request asks again, so that a flood doesn't ask all at once

	shards      = 64
	maxPerShard = 512
	sampled     = 8 // entries that an eviction compares
)

// Key names one client's count in one policy.
type Key struct {
	Count uint64
	Hash  limiter.Key
}

// Limit is what applies to a key.
type Limit struct {
	Rate    limiter.Rate // with Burst set for every algorithm
	Period  string       // calendar period of a quota
	Refills bool         // whether units come back evenly, as in a bucket
	MaxWait time.Duration
}

// Request asks for more than 0 units of a key.
type Request struct {
	Key   Key
	Limit Limit
	Units int64
}

// Table holds up to 32,768 keys. It is safe for concurrent use, and its zero value is empty.
type Table struct{ shards [shards]shard }

type shard struct {
	mu      sync.Mutex
	entries map[Key]*entry
}

// entry is Redis's last answer for a key.
type entry struct {
	limit           Limit
	units           int64 // least cost that doesn't fit
	left            int64
	retry, reset    time.Duration // from answered on; retry is 0 unless a refusal stands
	asked, answered mono.Time
	isRenewing      bool
}

func (t *Table) lock(k Key) *shard {
	s := &t.shards[k.Hash.Lo%shards]
	s.mu.Lock()
	return s
}

// Note takes Redis's decision for a request, with the times before and after the call.
func (t *Table) Note(r *Request, d limiter.Decision, asked, answered mono.Time) {
	s := t.lock(r.Key)
	defer s.mu.Unlock()
	e := s.entries[r.Key]
	mayPassSoon := d.Retry == limiter.Soon || d.Retry == limiter.Unknown
	switch {
	case e != nil && e.answered > asked && d.OK && d.Left >= e.left: // The calls overlapped, so the other may be the later one.
		return
	case mayPassSoon || (d.OK && d.Left >= r.Units):
		delete(s.entries, r.Key)
		return
	case e == nil:
		e = s.addLocked(r.Key, answered)
	}
	*e = entry{limit: r.Limit, units: r.Units, left: d.Left, retry: d.Retry, reset: d.Reset, asked: asked, answered: answered}
}

// addLocked makes room by evicting a key that is among the first to be full again.
func (s *shard) addLocked(k Key, now mono.Time) *entry {
	if s.entries == nil {
		s.entries = map[Key]*entry{}
	}
	if len(s.entries) >= maxPerShard {
		var victim Key
		soonest, seen := limiter.Never, 0
		for other, e := range s.entries {
			if reset := e.remaining(e.reset, now); reset <= soonest {
				victim, soonest = other, reset
			}
			seen++
			if seen == sampled {
				break
			}
		}
		delete(s.entries, victim)
	}
	e := new(entry)
	s.entries[k] = e
	return e
}

// Refund gives units back to a key. Its next request asks Redis.
func (t *Table) Refund(k Key, units int64) {
	s := t.lock(k)
	defer s.mu.Unlock()
	e := s.entries[k]
	if e == nil {
		return
	}
	e.retry = 0
	e.left += units
	if e.limit.Refills {
		e.reset -= e.limit.timeFor(units)
	}
}

// Forget drops a key after a reset.
func (t *Table) Forget(k Key) {
	s := t.lock(k)
	defer s.mu.Unlock()
	delete(s.entries, k)
}

// JustRefused returns Redis's refusal if that is recent and also holds for r. Otherwise the caller must ask Redis.
func (t *Table) JustRefused(r *Request, now mono.Time) (d limiter.Decision, isRefused bool) {
	s := t.lock(r.Key)
	defer s.mu.Unlock()
	e := s.entries[r.Key]
	if e == nil || e.limit != r.Limit || r.Units < e.units || e.retry == 0 {
		return d, false
	}
	age := now.Sub(e.asked)
	if age >= min(e.retry, trustFor) {
		return d, false
	}
	if age >= renewAfter && !e.isRenewing {
		e.isRenewing = true
		return d, false
	}
	retry := e.remaining(e.retry, now)
	if e.limit.Refills && r.Units <= e.limit.Rate.Burst {
		retry += e.limit.timeFor(r.Units - e.units)
	}
	return e.refusal(r, retry, now), true
}

// WasRefused reports whether Redis's last answer for a key was a refusal, with no refund since.
func (t *Table) WasRefused(k Key) bool {
	s := t.lock(k)
	defer s.mu.Unlock()
	e := s.entries[k]
	return e != nil && e.retry != 0
}

// StillUsedUp returns a refusal if the key can't have refilled enough since Redis's last answer.
func (t *Table) StillUsedUp(r *Request, now mono.Time) (d limiter.Decision, isRefused bool) {
	s := t.lock(r.Key)
	defer s.mu.Unlock()
	e := s.entries[r.Key]
	if e == nil || !e.follow(r.Limit) || r.Units <= e.left {
		return d, false
	}
	retry := e.remaining(e.reset, now)
	if e.limit.Refills {
		retry -= e.limit.timeFor(max(0, e.limit.Rate.Burst-r.Units)) + e.limit.MaxWait
	}
	// A window has room again at that time. Only Redis knows how much, so the fallback decides from then on.
	if !e.limit.Refills && e.retry != 0 {
		retry = min(retry, e.remaining(e.retry, now))
	}
	return e.refusal(r, retry, now), retry > 0
}

// Spend counts a request that has passed in an outage. Otherwise the first unit to come back would admit a whole burst.
func (t *Table) Spend(r *Request, now mono.Time) {
	s := t.lock(r.Key)
	defer s.mu.Unlock()
	e := s.entries[r.Key]
	if e == nil || e.limit != r.Limit || e.remaining(e.reset, now) == 0 {
		return
	}
	e.left = max(0, e.left-r.Units)
	if e.limit.Refills {
		e.reset += e.limit.timeFor(r.Units)
	}
}

// follow carries the key's usage over to other numbers. It is false for another window, of which the entry says nothing.
func (e *entry) follow(l Limit) bool {
	was := e.limit
	if l == was || l.Rate.Per != was.Rate.Per || l.Period != was.Period {
		return l == was
	}
	e.limit = l
	e.left += l.Rate.Burst - was.Rate.Burst
	e.units = math.MaxInt64 // JustRefused must not repeat a refusal under other numbers.
	if l.Refills {
		e.reset = time.Duration(float64(min(e.reset, was.timeFor(l.Rate.Burst))) * float64(was.Rate.N) / float64(l.Rate.N))
	}
	return true
}

func (l Limit) timeFor(units int64) time.Duration {
	return time.Duration(float64(units) * float64(l.Rate.Per) / float64(l.Rate.N))
}

// remaining returns what is left of a duration in Redis's answer.
func (e *entry) remaining(d time.Duration, now mono.Time) time.Duration {
	if d == limiter.Never {
		return d
	}
	return max(0, d-now.Sub(e.answered))
}

func (e *entry) refusal(r *Request, retry time.Duration, now mono.Time) limiter.Decision {
	if r.Units > e.limit.Rate.Burst {
		retry = limiter.Never
	}
	return limiter.Decision{Left: max(0, e.left), Retry: retry, Reset: e.remaining(e.reset, now)}
}
