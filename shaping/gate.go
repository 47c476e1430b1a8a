package shaping

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/mono"
)

// Ask is a request for a seat.
type Ask struct {
	Class
	Due    mono.Time // deadline for getting a seat, or mono.Never
	Client Client    // polled every 50 ms in the queue; may be nil
}

// GateConfig configures a Gate.
type GateConfig struct {
	Limit     int           // seats; 0 is no limit (they are counted all the same)
	Estimator Estimator     // adapts the limit between 1 and Limit; nil, or a pointer that no other gate uses
	MaxLength int           // queue length; 0 disables the queue
	MaxWait   time.Duration // longest wait; 0 disables the queue
	Aging     time.Duration // wait after which a lower band shares every 16th seat; 0 is never
	Floor     int           // refusals by the upstream don't take an adaptive limit below this
}

// Gate limits concurrent requests and queues the rest fairly. Safe for concurrent use.
type Gate struct {
	word  atomic.Uint64         // a gateState
	tuner atomic.Pointer[tuner] // nil: the limit is fixed

	reshape sync.Mutex // taken before a tuner's mutex, and that before mu
	waiters sync.Pool  // of *waiter

	mu      sync.Mutex
	config  GateConfig
	learnt  int       // the estimator's limit
	now     mono.Time // the latest there was
	queue   fairQueue
	waited  uint64
	refused [Refusals][Bands]uint64
	pace    serviceRate
	delay   standingDelay
}

// gateState packs what a decision needs: seats in use (bits 0-30), limit (bits 31-61), and bit 62, somebody waits. While bit 62
// is set only the holder of the mutex changes it.
type gateState uint64

const (
	waiting  gateState = 1 << 62
	maxSeats           = math.MaxInt32
)

func pack(limit, used int, w gateState) gateState {
	return gateState(limit)<<31 | gateState(used) | w&waiting
}

func (w gateState) used() int  { return int(w & maxSeats) }
func (w gateState) limit() int { return int(w >> 31 & maxSeats) }
func (w gateState) room() bool { return w.used() < w.limit() }

// Seat is the right to be in progress. Only one copy may call Leave.
type Seat struct{ gate *Gate }

// NewGate returns a gate with every seat free. A negative number in c, or more than 2^31-1 seats, panics.
func NewGate(c GateConfig) *Gate {
	c.check()
	g := &Gate{waiters: sync.Pool{New: newWaiter}}
	g.queue.init(c.MaxLength)
	g.delay.init()
	g.Reshape(c, 0)
	return g
}

func (c *GateConfig) check() {
	if c.Limit < 0 || c.Limit > maxSeats || c.MaxLength < 0 || c.MaxWait < 0 || c.Aging < 0 {
		panic("BUG: shaping: gate of impossible size")
	}
}

// Enter takes a seat, waiting until a.Due or for MaxWait, whichever ends first. A free seat is granted even after Due, with one
// compare-and-swap and no allocation. A refusal returns an empty Seat, which is safe to leave.
func (g *Gate) Enter(a Ask, now mono.Time) (Seat, Refusal) {
	if g.tryEnter() {
		return Seat{g}, OK
	}
	w, wait, r := g.enqueue(&a, now)
	if w != nil {
		r = g.await(w, wait, a.Client)
	}
	if r != OK {
		return Seat{}, r
	}
	return Seat{g}, OK
}

// TryEnter takes a seat if one is free and the queue is empty. It never blocks.
func (g *Gate) TryEnter() (Seat, bool) {
	if g.tryEnter() {
		return Seat{g}, true
	}
	return Seat{}, false
}

// tryEnter takes a seat if there is room and nobody waits.
func (g *Gate) tryEnter() bool {
	for {
		w := gateState(g.word.Load())
		if w&waiting != 0 || !w.room() {
			return false
		}
		if g.word.CompareAndSwap(uint64(w), uint64(w+1)) {
			return true
		}
	}
}

// enqueue returns a waiter in the queue and how long it may wait, or no waiter: OK if a seat came free meanwhile and is
// taken, else why nobody may wait.
func (g *Gate) enqueue(a *Ask, now mono.Time) (*waiter, time.Duration, Refusal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now = g.clockLocked(now)
	for {
		w := gateState(g.word.Load())
		if w&waiting != 0 {
			break
		}
		if w.room() {
			if g.word.CompareAndSwap(uint64(w), uint64(w+1)) {
				return nil, 0, OK
			}
		} else if g.word.CompareAndSwap(uint64(w), uint64(w|waiting)) {
			break
		}
	}
	wait := min(a.Due.Sub(now), g.config.MaxWait)
	victim, r := g.placeLocked(a.Class, wait)
	if r == QueueTimeout && a.Due <= now {
		r = TooLate
	}
	if r != OK {
		g.refused[r][a.Band]++
		g.restLocked()
		return nil, 0, r
	}
	if g.queue.length == 0 {
		g.pace.begin(now)
		g.delay.note(0, now)
	}
	if victim != nil {
		g.refuseLocked(victim, Displaced)
	}
	q := g.waiters.Get().(*waiter)
	q.band, q.weight, q.id = a.Band, a.weight(), a.Flow
	q.arrived, q.deadline = now, now.Add(wait)
	g.queue.push(q)
	return q, wait, OK
}

// placeLocked decides whether a request of class c that can wait as long as wait may do so, and who has to give way to it, if anybody.
func (g *Gate) placeLocked(c Class, wait time.Duration) (victim *waiter, r Refusal) {
	if g.config.MaxLength == 0 {
		return nil, QueueFull
	}
	if wait <= 0 {
		return nil, QueueTimeout
	}
	if g.tooLateLocked(c, wait) {
		return nil, TooLate
	}
	if g.queue.length < g.config.MaxLength {
		return nil, OK
	}
	if victim = g.queue.victim(c); victim == nil {
		return nil, QueueFull
	}
	return victim, OK
}

// refuseLocked takes w out of the queue and tells it why.
func (g *Gate) refuseLocked(w *waiter, r Refusal) {
	g.removeLocked(w, r)
	w.answer <- r
}

func (g *Gate) removeLocked(w *waiter, r Refusal) {
	g.queue.remove(w)
	g.refused[r][w.band]++
}

// abandon takes w out of the queue because of r and reports false if it has had its answer already.
func (g *Gate) abandon(w *waiter, r Refusal) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w.flow == nil {
		return false
	}
	g.removeLocked(w, r)
	g.restLocked()
	return true
}

// restLocked lets everybody change the word again if nobody waits. The word must have its waiting bit.
func (g *Gate) restLocked() {
	if g.queue.length == 0 {
		g.word.Store(g.word.Load() &^ uint64(waiting))
		g.delay.note(0, g.now)
	}
}

// Leave releases the seat and reports k and rtt to the estimator. Under contention the estimator may miss successes, but never
// drops. Further calls do nothing. It does not allocate, and locks only for waiters or an estimator.
func (s *Seat) Leave(k Sample, rtt time.Duration, now mono.Time) { s.giveBack(k, false, rtt, now) }

// LeaveRefused is Leave for a request that the upstream refused, as it would when it is full. Such refusals cap an adaptive
// limit at the upstream's size, even below the estimator's minimum.
func (s *Seat) LeaveRefused(k Sample, rtt time.Duration, now mono.Time) {
	s.giveBack(k, true, rtt, now)
}

func (s *Seat) giveBack(k Sample, refused bool, rtt time.Duration, now mono.Time) {
	g := s.gate
	if g == nil {
		return
	}
	s.gate = nil
	used := g.release(now)
	if t := g.tuner.Load(); t != nil {
		g.observe(t, Observation{RTT: rtt, InFlight: used, Sample: k, Now: now, Refused: refused})
	}
}

// release gives a seat back and returns how many were in use.
func (g *Gate) release(now mono.Time) (used int) {
	for {
		w := gateState(g.word.Load())
		if w&waiting != 0 {
			return g.releaseSlow(now)
		}
		if g.word.CompareAndSwap(uint64(w), uint64(w-1)) {
			return w.used()
		}
	}
}

func (g *Gate) releaseSlow(now mono.Time) (used int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for {
		w := gateState(g.word.Load()) // the queue may have emptied before the lock was got
		if g.word.CompareAndSwap(uint64(w), uint64(w-1)) {
			g.grantLocked(g.clockLocked(now))
			return w.used()
		}
	}
}

// limitLocked puts into the word what the configuration and the estimator say, and lets in who finds room then.
func (g *Gate) limitLocked(now mono.Time) {
	limit := g.config.Limit
	if limit == 0 {
		limit = maxSeats
	}
	if g.config.Estimator != nil {
		limit = min(limit, max(1, g.learnt))
	}
	for {
		w := gateState(g.word.Load())
		if g.word.CompareAndSwap(uint64(w), uint64(pack(limit, w.used(), w))) {
			break
		}
	}
	g.grantLocked(now)
}

// Reshape applies c, and panics like NewGate. Seats in use stay counted, even above the new limit. Waiting requests keep their
// places and deadlines. Passing the same Estimator keeps what it has learned.
func (g *Gate) Reshape(c GateConfig, now mono.Time) {
	c.check()
	g.reshape.Lock()
	defer g.reshape.Unlock()
	t := g.tuner.Load()
	if c.Estimator == nil {
		t = nil
	} else if t == nil || t.estimator != c.Estimator {
		t = &tuner{estimator: c.Estimator}
	}
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.floor = c.Floor
		t.limit = t.ceiling.limit(t.resume.limit(c.Estimator.Limit()), t.floor)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.config = c
	g.tuner.Store(t)
	if t != nil {
		g.learnt = t.limit
	}
	g.queue.resize(c.MaxLength)
	g.limitLocked(g.clockLocked(now))
}

// grantLocked gives free seats to those who wait, in their order. While anybody waits the word is the mutex holder's.
func (g *Gate) grantLocked(now mono.Time) {
	if g.queue.length == 0 {
		return
	}
	w := gateState(g.word.Load())
	for w.room() {
		q, open := g.queue.next(now, g.config.Aging)
		if q == nil {
			break
		}
		if q.deadline <= now {
			g.refuseLocked(q, QueueTimeout)
			continue
		}
		g.queue.serve(q, open)
		g.waited++
		g.pace.grant(w.limit(), now)
		g.delay.note(now.Sub(q.arrived), now)
		q.answer <- OK
		w++
	}
	g.word.Store(uint64(w))
	g.restLocked()
}

// clockLocked returns now, or the latest instant there was if it is later.
func (g *Gate) clockLocked(now mono.Time) mono.Time {
	g.now = max(g.now, now)
	return g.now
}

// await returns w's answer and forgets w. Whatever comes first is it: a seat, a refusal by another request that took its place, its
// deadline, that its client is gone. Should c panic, w is taken out of the queue, or the seat it has got given back.
func (g *Gate) await(w *waiter, wait time.Duration, c Client) Refusal {
	answered := false
	defer func() {
		if !answered && !g.abandon(w, Gone) && <-w.answer == OK {
			g.release(w.arrived)
		}
	}()
	w.timer.Reset(wait)
	var poll <-chan time.Time
	if c != nil {
		w.poll.Reset(pollEvery)
		poll = w.poll.C
	}
	answer := OK
	for !answered {
		select {
		case answer = <-w.answer:
			answered = true
		case <-w.timer.C:
			answer, answered = g.giveUp(w, QueueTimeout), true
		case <-poll:
			if c.Gone() {
				answer, answered = g.giveUp(w, Gone), true
			} else {
				w.poll.Reset(pollEvery)
			}
		}
	}
	w.timer.Stop()
	w.poll.Stop()
	g.waiters.Put(w)
	return answer
}

// giveUp takes w out of the queue and returns r, or the answer that was given it meanwhile.
func (g *Gate) giveUp(w *waiter, r Refusal) Refusal {
	if g.abandon(w, r) {
		return r
	}
	return <-w.answer
}

// tooLateLocked reports whether a request of class c cannot have a seat within wait: if those who are served before it take longer
// at twice the rate at which seats were given lately, though all open seats were given in c's band. It says no if the rate is not known.
func (g *Gate) tooLateLocked(c Class, wait time.Duration) bool {
	if g.pace.per == 0 {
		return false
	}
	limit := gateState(g.word.Load()).limit()
	if d, _ := g.pace.expect(g.queue.upTo(c.Band), limit); d/margin < wait {
		return false // not even if all of them come first
	}
	d, _ := g.pace.expect(g.queue.ahead(c, g.config.Aging, scan), limit)
	return d/margin >= wait
}

// tuner is an estimator and its mutex.
type tuner struct {
	mu        sync.Mutex
	estimator Estimator
	resume    resume
	ceiling   ceiling
	floor     int
	limit     int
}

// observe passes o on to t.
func (g *Gate) observe(t *tuner, o Observation) {
	if o.Sample == Drop {
		t.mu.Lock()
	} else if !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	t.ceiling.observe(o)
	if limit := t.ceiling.limit(t.resume.observe(t.estimator, o, t.limit), t.floor); limit != t.limit {
		t.limit = limit
		g.follow(t, o.Now)
	}
}

// follow puts t's limit in force, if t is still the gate's. The caller holds t's mutex.
func (g *Gate) follow(t *tuner, now mono.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tuner.Load() == t {
		g.learnt = t.limit
		g.limitLocked(g.clockLocked(now))
	}
}

// Tune calls f with exclusive access to the estimator, then applies its limit. It returns false if there is no estimator.
func (g *Gate) Tune(f func(Estimator), now mono.Time) bool {
	return g.withTuner(func(t *tuner) { f(t.estimator) }, now)
}

func (g *Gate) withTuner(f func(*tuner), now mono.Time) bool {
	t := g.tuner.Load()
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t)
	t.limit = t.ceiling.limit(t.resume.limit(t.estimator.Limit()), t.floor)
	g.follow(t, now)
	return true
}
