package balancer

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// BreakerConfig says when a breaker opens and how it closes.
type BreakerConfig struct {
	FailureThreshold  int           // failures in a row that open it; 0 is off
	RecoveryThreshold int           // successes in a row, half open, that close it
	Timeout           time.Duration // time until half-open; doubles after each failed trial
	MaxTimeout        time.Duration // limit on the doubling
	HalfOpen          int           // concurrent trials while half-open

	// GuardsLast lets a pool shut out its last endpoint, once the failures in a row span three paths. See [Lease.SetPage].
	GuardsLast bool
	// Plain applies the breaker to every endpoint and path, even if the endpoint is not the cause. See [Lease.CountAsFailure].
	Plain bool
}

func (c *BreakerConfig) check() error {
	if c.FailureThreshold == 0 {
		return nil
	}
	if c.FailureThreshold < 0 || c.FailureThreshold > countMask || c.RecoveryThreshold < 1 || c.HalfOpen < 1 || c.HalfOpen > countMask {
		return fmt.Errorf("breaker: the thresholds (%d and %d) and the half-open limit (%d) must be at least 1",
			c.FailureThreshold, c.RecoveryThreshold, c.HalfOpen)
	}
	if c.Timeout <= 0 || c.MaxTimeout < c.Timeout {
		return fmt.Errorf("breaker: timeout %v must be positive and no longer than the maximum timeout %v", c.Timeout, c.MaxTimeout)
	}
	return nil
}

// wait returns how long the nth opening in a row lasts, n from 1.
func (c *BreakerConfig) wait(n int) time.Duration {
	w := c.Timeout
	for ; n > 1 && w < c.MaxTimeout; n-- {
		if w > c.MaxTimeout/2 {
			return c.MaxTimeout
		}
		w *= 2
	}
	return w
}

// BreakerState is the state of a circuit breaker.
type BreakerState uint8

const (
	BreakerStateClosed   BreakerState = iota // passes all requests
	BreakerStateOpen                         // passes none until its timeout
	BreakerStateHalfOpen                     // passes a few trials
)

// String returns closed, open or half_open.
func (s BreakerState) String() string { return [...]string{"closed", "open", "half_open", "?"}[s&3] }

// A breaker's word: generation (32 bits), state (2), count (30): failures in a row when closed, permits out when half open.
const (
	countBits = 30
	countMask = 1<<countBits - 1
)

func packBreaker(gen uint32, s BreakerState, count int) uint64 {
	return uint64(gen)<<32 | uint64(s)<<countBits | uint64(count)
}

func unpackBreaker(w uint64) (gen uint32, s BreakerState, count int) {
	return uint32(w >> 32), BreakerState(w >> countBits & 3), int(w & countMask)
}

// Breaker is a circuit breaker for one endpoint. Create it with NewBreaker. Safe for concurrent use.
//
// It opens after FailureThreshold failures in a row, or fewer after Warn. The first Permit after the timeout half-opens it.
// RecoveryThreshold successes in a row then close it; one failure reopens it for twice as long. Each transition starts a new
// generation, so a slow response from before it has no effect. A closed breaker without failures takes no lock.
type Breaker struct {
	word        atomic.Uint64
	until       atomic.Int64 // mono.Time at which open ends; stored before the word says open
	transitions atomic.Uint64
	unreachable atomic.Bool                               // it is open, and a failed connection opened it
	binding     atomic.Bool                               // it is not closed, and refuses even requests that have nowhere else to go
	changed     func(to BreakerState, wait time.Duration) // not under mu; may be nil

	mu        sync.Mutex // guards writes to all of the above, and:
	cfg       BreakerConfig
	successes int           // in a row, half open
	openings  int           // since it was last closed
	wait      time.Duration // of the present or last opening; 0 after closing
	warned    mono.Time     // until then fewer failures open it
	failedAt  mono.Time     // time of the last failure that counted
	early     bool          // the last opening was by fewer
	brief     bool          // the last opening lasts trialEvery at most
	span      failureSpan
}

// NewBreaker returns a closed breaker. changed may be nil. It runs after each transition, on the goroutine that caused it; wait is
// how long the breaker stays open.
func NewBreaker(c BreakerConfig, changed func(to BreakerState, wait time.Duration)) *Breaker {
	return &Breaker{cfg: c, changed: changed}
}

// Permit asks to send one request. If ok, pass gen to Report or Cancel exactly once.
func (b *Breaker) Permit(now mono.Time) (gen uint32, ok bool) {
	// Fast path: closed.
	gen, s, _ := unpackBreaker(b.word.Load())
	if s == BreakerStateClosed {
		return gen, true
	}
	// Slow path: open, or half open with permits to count.
	b.mu.Lock()
	gen, s, n := unpackBreaker(b.word.Load())
	moved := false
	switch s {
	case BreakerStateClosed:
		ok = true
	case BreakerStateOpen:
		if ok = now >= mono.Time(b.until.Load()); ok {
			moved = true
			gen = b.moveLocked(BreakerStateHalfOpen, 1)
		}
	case BreakerStateHalfOpen:
		if ok = n < b.cfg.HalfOpen; ok {
			b.word.Store(packBreaker(gen, s, n+1))
		}
	}
	b.mu.Unlock()
	if moved {
		b.announce(BreakerStateHalfOpen, 0)
	}
	return gen, ok
}

// Ready reports whether Permit would succeed at now. It changes nothing.
func (b *Breaker) Ready(now mono.Time) bool {
	_, s, n := unpackBreaker(b.word.Load())
	switch s {
	case BreakerStateClosed:
		return true
	case BreakerStateOpen:
		return now >= mono.Time(b.until.Load())
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return n < b.cfg.HalfOpen
}

// Report records the outcome of a permitted request. It ignores older generations.
func (b *Breaker) Report(gen uint32, success bool, now mono.Time) {
	if !success {
		b.fail(gen, failure{}, now)
		return
	}
	// Fast path: closed, and nothing has failed.
	g, s, n := unpackBreaker(b.word.Load())
	if g != gen || s == BreakerStateClosed && n == 0 {
		return
	}
	b.mu.Lock()
	g, s, n = unpackBreaker(b.word.Load())
	if g == gen {
		b.span.reset()
	}
	closed := false
	switch {
	case g != gen || s == BreakerStateOpen:
	case s == BreakerStateClosed:
		b.word.Store(packBreaker(g, s, 0))
	default:
		b.successes++
		b.word.Store(packBreaker(g, s, max(n-1, 0)))
		if closed = b.successes >= b.cfg.RecoveryThreshold; closed {
			b.closeLocked()
		}
	}
	b.mu.Unlock()
	if closed {
		b.announce(BreakerStateClosed, 0)
	}
}

// trialEvery is the longest that a breaker stays open during an outage.
const trialEvery = time.Second

// failure says what a failed request may do to a breaker. The zero value opens it as configured.
type failure struct {
	unreachable bool // no connection was made
	spare       bool // it must not open
	brief       bool // it opens for trialEvery at most

	isLast bool         // no other endpoint can take the requests
	isLost bool         // the connection broke, as in a restart
	path   uint32       // hash of the request's path
	page   uint32       // see Lease.SetPage
	served *servedPages // the pool's pages, or nil

	begun mono.Time // start of the attempt if a burst counts once, or 0
}

// burstLength is the longest time in which the failures of concurrent attempts count as one.
const burstLength = 500 * time.Millisecond

// fail counts a failed request and reports whether that opened the breaker, or would have without f.spare.
func (b *Breaker) fail(gen uint32, f failure, now mono.Time) (tripped bool) {
	b.mu.Lock()
	g, s, n := unpackBreaker(b.word.Load())
	binds := false
	if g == gen {
		binds = b.weighFailureLocked(&f, now)
	}
	switch {
	case g != gen || s == BreakerStateOpen || b.cfg.FailureThreshold == 0:
	case s == BreakerStateClosed && n > 0 && b.continuesBurstLocked(f, now):
	case s == BreakerStateClosed && n+1 < b.thresholdLocked(now):
		b.failedAt = now
		b.word.Store(packBreaker(g, s, n+1))
	case f.spare && s == BreakerStateHalfOpen:
		tripped = true
		b.word.Store(packBreaker(g, s, max(n-1, 0)))
		if !b.binding.Load() { // Otherwise one broken path would keep the whole pool on trial.
			b.successes = 0
		}
	case f.spare:
		tripped = true
		b.word.Store(packBreaker(g, s, max(n, 1))) // With a count, the next success resets the paths.
	default:
		tripped = true
		b.early = s == BreakerStateClosed && n+1 < b.cfg.FailureThreshold
		b.binding.Store(binds)
		b.openLocked(f, now)
	}
	wait := b.wait
	b.mu.Unlock()
	if tripped && !f.spare {
		b.announce(BreakerStateOpen, wait)
	}
	return tripped
}

// weighFailureLocked notes a failure's path, and reports whether an opening would refuse requests that have nowhere else to go.
// If so, it takes back what f spares the endpoint.
func (b *Breaker) weighFailureLocked(f *failure, now mono.Time) (binds bool) {
	if b.cfg.Plain {
		f.spare = false
		f.brief = false
		return true
	}
	if !b.cfg.GuardsLast || f.unreachable {
		return false
	}
	b.span.add(f.path, f.page)
	// A restart breaks the connections of all paths at once, so it must not shut an endpoint out for long.
	if !b.span.isWide(f.served, now) || (f.isLost && !f.isLast) {
		return false
	}
	f.spare = f.spare && !f.isLast
	f.brief = f.isLost
	return true
}

// continuesBurstLocked reports whether f's attempt was already running when the last failure was counted, a moment ago.
func (b *Breaker) continuesBurstLocked(f failure, now mono.Time) bool {
	return f.begun != 0 && f.begun < b.failedAt && now.Sub(b.failedAt) < burstLength
}

// shorten makes the present opening, if there is one, end trialEvery after it began at the latest. A binding one stays.
func (b *Breaker) shorten() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.State() == BreakerStateOpen && !b.binding.Load() {
		b.brief = true
		b.retimeLocked()
	}
}

// Cancel returns a permit without an outcome.
func (b *Breaker) Cancel(gen uint32) {
	g, s, _ := unpackBreaker(b.word.Load())
	if g != gen || s != BreakerStateHalfOpen {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if g, s, n := unpackBreaker(b.word.Load()); g == gen && s == BreakerStateHalfOpen {
		b.word.Store(packBreaker(g, s, max(n-1, 0)))
	}
}

// HalfOpen ends an open breaker's timeout early, for an endpoint that is known to have recovered.
func (b *Breaker) HalfOpen() {
	b.mu.Lock()
	_, s, _ := unpackBreaker(b.word.Load())
	if s == BreakerStateOpen {
		b.moveLocked(BreakerStateHalfOpen, 0)
	}
	b.mu.Unlock()
	if s == BreakerStateOpen {
		b.announce(BreakerStateHalfOpen, 0)
	}
}

// resetBackoff makes the next opening last Timeout again.
func (b *Breaker) resetBackoff() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.openings = 0
}

// warnedPart is the part of FailureThreshold that opens a warned breaker.
const warnedPart = 4

// Warn lowers FailureThreshold to a quarter, but at least 1, until the given time. The last call wins, so 0 cancels it.
func (b *Breaker) Warn(until mono.Time) {
	b.mu.Lock()
	b.warned = until
	b.mu.Unlock()
}

func (b *Breaker) thresholdLocked(now mono.Time) int {
	if now < b.warned {
		return max(1, b.cfg.FailureThreshold/warnedPart)
	}
	return b.cfg.FailureThreshold
}

// openedEarly reports whether the last opening is owed to a warning.
func (b *Breaker) openedEarly() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.early
}

// configure applies c and keeps state, counts and permits. An open breaker gets the new timeout. If c disables the breaker it
// closes, which the caller must announce.
func (b *Breaker) configure(c BreakerConfig) (closed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cfg = c
	if !c.Plain && !c.GuardsLast {
		b.binding.Store(false)
	}
	_, s, _ := unpackBreaker(b.word.Load())
	switch {
	case s == BreakerStateClosed:
	case c.FailureThreshold == 0:
		b.closeLocked()
		return true
	case s == BreakerStateOpen:
		b.retimeLocked()
	}
	return false
}

// State returns the present state. An open breaker past its timeout is open until the next Permit.
func (b *Breaker) State() BreakerState {
	_, s, _ := unpackBreaker(b.word.Load())
	return s
}

// yields reports whether a request that has nowhere else to go may pass in spite of the breaker.
func (b *Breaker) yields() bool { return !b.unreachable.Load() && !b.binding.Load() }

// Transitions returns how often the state has changed.
func (b *Breaker) Transitions() uint64 { return b.transitions.Load() }

func (b *Breaker) openLocked(f failure, now mono.Time) {
	if b.brief && !f.brief {
		b.openings = 0 // the trials of an outage don't double the timeout
	}
	b.openings++
	b.brief = f.brief
	b.wait = b.waitLocked()
	b.until.Store(int64(now.Add(b.wait)))
	b.unreachable.Store(f.unreachable)
	b.moveLocked(BreakerStateOpen, 0)
}

// waitLocked returns how long the present opening should last.
func (b *Breaker) waitLocked() time.Duration {
	if b.brief {
		return min(b.cfg.wait(b.openings), trialEvery)
	}
	return b.cfg.wait(b.openings)
}

func (b *Breaker) retimeLocked() {
	wait := b.waitLocked()
	b.until.Add(int64(wait - b.wait))
	b.wait = wait
}

func (b *Breaker) closeLocked() {
	b.openings, b.wait = 0, 0
	b.binding.Store(false)
	b.moveLocked(BreakerStateClosed, 0)
}

func (b *Breaker) moveLocked(to BreakerState, count int) (gen uint32) {
	gen, _, _ = unpackBreaker(b.word.Load())
	gen++
	if to != BreakerStateOpen {
		b.unreachable.Store(false)
	}
	b.successes = 0
	b.span.reset()
	b.word.Store(packBreaker(gen, to, count))
	b.transitions.Add(1)
	return gen
}

func (b *Breaker) announce(to BreakerState, wait time.Duration) {
	if b.changed != nil {
		b.changed(to, wait)
	}
}
