package shaping

import (
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/overload"
)

// Ask is a request for a seat.
type Ask struct {
	Class
	Due    mono.Time // deadline for getting a seat, or mono.Never
	Client Client    // polled every 50 ms in the queue; may be nil

	MaxWait  time.Duration // replaces the gate's MaxWait if it is longer
	ClientID uint64        // the tenant or address whose departures count together
	Origin   any           // comparable identity of the client's connection, for Gate.Evict; may be nil

	// The rest is for a call that a service makes while it works on a request.
	Request    uint64 // identity of that request, or 0; once one of its calls gets a seat, the waiting ones have Begun
	Begun      bool   // whether the request has been served before, so that this call goes ahead of the others in its band
	Impatience Impatience
}

// GateConfig configures a Gate.
type GateConfig struct {
	Limit     int           // seats; 0 is no limit (they are counted all the same)
	Estimator Estimator     // adapts the limit between 1 and Limit; nil, or a pointer that no other gate uses
	MaxLength int           // queue length; 0 disables the queue
	MaxWait   time.Duration // longest wait; 0 disables the queue
	Aging     time.Duration // wait after which a lower band shares every 16th seat; 0 is never
	Floor     int           // refusals by the upstream don't take an adaptive limit below this
	ShareTime bool          // flows share the time for which they hold seats, instead of the number of requests
	Reserve   bool          // permits are reserved for critical requests when lower bands keep them out

	// LongWait replaces MaxWait, except for clients that give up or time out in a queue that stands. 0 turns it off.
	LongWait time.Duration
}

// Gate limits concurrent requests and queues the rest fairly. Safe for concurrent use.
type Gate struct {
	word  atomic.Uint64         // a gateState
	tuner atomic.Pointer[tuner] // nil: the limit is fixed
	timed atomic.Bool           // config.ShareTime

	wasFree atomic.Bool // whether a request has found a free permit since Gate.stoodLocked last looked

	uncharged atomic.Pointer[unchargedSeats] // nil unless timed is set, and there are several lanes

	overload atomic.Pointer[overload.Status] // nil: no controller runs, here or at the dispatcher

	reserves atomic.Bool // config.Reserve
	reserve  reserve
	response responseTime

	reshape sync.Mutex // taken before a tuner's mutex, and that before mu
	waiters sync.Pool  // of *waiter

	mu      sync.Mutex
	config  GateConfig
	learnt  int       // the estimator's limit
	now     mono.Time // the latest there was
	queue   fairQueue
	waited  uint64
	refused [Refusals][Bands]uint64
	strays  uint64 // see GateStats
	pace    serviceRate
	delay   standingDelay

	testEnd mono.Time // end of the grace period after the last test
	choice  waitChoice
	exempt  exemptRequests

	lease      *Lease // nil: the gate owns its seats
	dispatched bool   // a Dispatcher takes requests from the queue, and the gate grants nothing
}

// gateState packs what a decision needs: seats in use (bits 0-30), limit (bits 31-61), and bit 62, somebody waits. While bit 62
// is set only the holder of the mutex changes it. A Lease and a Dispatcher may keep it set while the queue is empty.
type gateState uint64

const waiting gateState = 1 << 62

func pack(limit, used int, w gateState) gateState {
	return gateState(limit)<<31 | gateState(used) | w&waiting
}

func (w gateState) used() int  { return int(w & maxSeats) }
func (w gateState) limit() int { return int(w >> 31 & maxSeats) }
func (w gateState) room() bool { return w.used() < w.limit() }

// Seat is the right to be in progress. Only one copy may call Leave.
type Seat struct {
	gate  *Gate
	class Class // of the request
	grantFacts
}

// Held reports whether s has been granted, and not yet given back.
func (s *Seat) Held() bool { return s.gate != nil }

// grantFacts says how a Seat was granted. It is a type of its own because the compiler keeps at most four fields in registers.
type grantFacts struct {
	crowd    int32 // see Observation.Crowd
	timed    bool  // its time is charged to the request's flow
	critical bool  // it counts in Gate.CriticalPermits
	exempt   bool  // it is no permit; see Gate.TryEnterExempt
}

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
		panic("BUG: shaping: invalid concurrency limit or queue settings")
	}
}

// Enter takes a seat, waiting until a.Due or for the queue's wait, whichever ends first. A free seat is granted even after Due, with one
// compare-and-swap and no allocation. A refusal returns an empty Seat, which is safe to leave.
func (g *Gate) Enter(a Ask, now mono.Time) (Seat, Refusal) {
	if crowd := g.tryEnter(); crowd > 0 {
		return g.seat(a.Class, crowd, now), OK
	}
	w, wait, r := g.enqueue(&a, now)
	switch {
	case w != nil:
		return g.await(w, wait, a.Client)
	case r != OK:
		return Seat{}, r
	}
	return g.seat(a.Class, g.used(), now), OK
}

// TryEnterAs is TryEnter for a request of class c. If the gate shares time, the seat is charged to its flow.
func (g *Gate) TryEnterAs(c Class, now mono.Time) (Seat, bool) {
	if crowd := g.tryEnter(); crowd > 0 {
		return g.seat(c, crowd, now), true
	}
	return Seat{}, false
}

// used returns the permits in use.
func (g *Gate) used() int { return gateState(g.word.Load()).used() }

// seat returns the seat that a request has taken without waiting.
func (g *Gate) seat(c Class, crowd int, now mono.Time) Seat {
	// While permits are plentiful, critical requests are spared the counter.
	critical := c.Band == Critical && g.isScarce(gateState(g.word.Load())) && g.countCritical(c.Band)
	facts := grantFacts{crowd: int32(crowd), critical: critical, timed: g.chargeSeat(c, now)}
	return Seat{gate: g, class: c, grantFacts: facts}
}

// Transfer returns the permit for a request of class c, which holds it from now on. s must not be used afterwards.
func (s Seat) Transfer(c Class, now mono.Time) Seat {
	g := s.gate
	if g == nil || s.exempt {
		return s
	}
	if s.critical {
		g.reserve.critical.Add(-1)
	}
	if s.timed && !g.dropUncharged(s.class, now) {
		g.mu.Lock()
		g.clockLocked(now)
		g.dischargeLocked(s.class)
		g.mu.Unlock()
	}
	return g.seat(c, g.used(), now)
}

// TryEnter takes a seat if one is free and the queue is empty. It never blocks.
func (g *Gate) TryEnter() (Seat, bool) {
	if crowd := g.tryEnter(); crowd > 0 {
		return Seat{gate: g, grantFacts: grantFacts{crowd: int32(crowd)}}, true
	}
	return Seat{}, false
}

// tryEnter takes a seat if there is room beside the reserve and nobody waits. It returns the permits in use then, or 0.
func (g *Gate) tryEnter() (crowd int) {
	for {
		w := gateState(g.word.Load())
		if w&waiting != 0 || g.isScarce(w) {
			return 0
		}
		if g.word.CompareAndSwap(uint64(w), uint64(w+1)) {
			g.noteFree()
			return w.used() + 1
		}
	}
}

// enqueue returns a waiter in the queue and its short wait, or no waiter: OK if a seat came free meanwhile and is
// taken, else why nobody may wait.
func (g *Gate) enqueue(a *Ask, now mono.Time) (*waiter, time.Duration, Refusal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now = g.clockLocked(now)
	if g.reserve.size.Load() > 0 { // The reserve may have lapsed, and waiting requests get its permits first.
		g.grantLocked(now)
	}
	for {
		w := gateState(g.word.Load())
		if g.hasRoomLocked(w, a.Band) {
			g.noteGrantLocked(a.Band, 0)
			if a.Band != Critical { // A critical request may have found only a reserved permit.
				g.noteFree()
			}
			if g.word.CompareAndSwap(uint64(w), uint64(w+1)) {
				return nil, 0, OK
			}
		} else if w&waiting != 0 {
			break
		} else if g.word.CompareAndSwap(uint64(w), uint64(w|waiting)) {
			g.collectSeatsLocked()
			break
		}
	}
	_, short := g.boundsLocked()
	short = max(short, a.MaxWait)
	wait := min(a.Due.Sub(now), g.heedCallerLocked(a, short))
	short = min(short, wait)
	victim, r := g.placeLocked(a.Class, a.Begun, wait)
	if r == QueueTimeout && a.Due <= now {
		r = TooLate
	}
	if r != OK {
		g.refused[r][a.Band]++
		if a.Impatience.isNarrow() {
			g.strays++
		}
		g.missLocked(a.Band)
		g.noteRefusalLocked(a.ClientID, wait, now)
		g.restLocked()
		return nil, 0, r
	}
	q := g.waiters.Get().(*waiter)
	q.request = a.Request
	q.begun = a.Begun
	g.pushLocked(q, a.Class, wait, victim)
	q.origin = a.Origin
	q.client = a.ClientID
	q.impatience = a.Impatience
	q.shortDeadline = now.Add(short)
	if victim != nil {
		victim.answer <- Displaced
	}
	g.lease.arriveLocked(q)
	return q, short, OK
}

// pushLocked puts w into the queue, in place of victim if that isn't nil.
func (g *Gate) pushLocked(w *waiter, c Class, wait time.Duration, victim *waiter) {
	if g.queue.length == 0 {
		g.pace.begin(g.now)
		g.delay.note(0, g.now)
	}
	if victim != nil {
		g.removeLocked(victim, Displaced)
	}
	w.band = c.Band
	w.weight = c.weight()
	w.id = c.Flow
	w.arrived = g.now
	w.deadline = g.now.Add(wait)
	w.shortDeadline = w.deadline
	w.extended = false
	g.queue.push(w)
}

// boundsLocked returns how many requests may wait, and the short wait. Under a Lease they can always wait for an answer.
func (g *Gate) boundsLocked() (length int, wait time.Duration) {
	length = g.config.MaxLength
	if g.lease == nil {
		return length, g.config.MaxWait
	}
	return max(length, LeaseQueue), g.lease.waitLocked()
}

// placeLocked decides whether a request of class c that can wait as long as wait may do so, and who has to give way to it, if anybody.
func (g *Gate) placeLocked(c Class, begun bool, wait time.Duration) (victim *waiter, r Refusal) {
	length, _ := g.boundsLocked()
	if length == 0 {
		return nil, QueueFull
	}
	if wait <= 0 {
		return nil, QueueTimeout
	}
	switch {
	case begun: // It passes the queue that the forecasts count.
	case g.lease != nil: // Only the dispatcher knows how fast the queue moves.
		if r = g.lease.repeatRefusalLocked(c); r != OK {
			return nil, r
		}
	case g.tooLateLocked(c, wait):
		return nil, TooLate
	}
	if g.queue.length < length {
		return nil, OK
	}
	if victim = g.queue.victimFor(c, begun); victim == nil {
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
	if !w.called {
		g.queue.remove(w)
	}
	g.lease.departLocked(w)
	g.refused[r][w.band]++
	isStrayDeparture := r == Gone && !g.standsLocked(g.now)
	if isStrayDeparture || w.impatience.isNarrow() {
		g.strays++
	}
	g.missLocked(w.band)
	g.noteEndLocked(w, r)
}

// abandon takes w out of the queue because of r and reports false if it has had its answer already.
func (g *Gate) abandon(w *waiter, r Refusal) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w.flow == nil && !w.called {
		return false
	}
	g.removeLocked(w, r)
	g.restLocked()
	return true
}

// restLocked lets everybody change the word again if nobody waits. The word must have its waiting bit.
func (g *Gate) restLocked() {
	if g.queue.length > 0 {
		return
	}
	g.delay.note(0, g.now)
	if !g.dispatched && !g.lease.guardsLocked() {
		g.word.And(^uint64(waiting))
	}
}

// Leave releases the seat and reports k and rtt to the estimator. Under contention the estimator may miss successes, but never
// drops. Further calls do nothing. It does not allocate, and locks only for waiters or an estimator.
func (s *Seat) Leave(k Sample, rtt time.Duration, now mono.Time) {
	s.LeaveWith(Observation{Sample: k, RTT: rtt, Now: now}, rtt)
}

// LeaveWith is Leave with a whole observation, in which the gate sets InFlight, Crowd and Flow. head is the time to the response
// head, for Gate.ResponseTime.
func (s *Seat) LeaveWith(o Observation, head time.Duration) {
	g := s.gate
	if g == nil {
		return
	}
	s.gate = nil
	if s.critical {
		g.reserve.critical.Add(-1)
	}
	if !s.exempt && (o.Sample == Success || o.Sample == Drop) {
		g.response.add(head)
	}
	o.Crowd = int(s.crowd)
	if s.timed {
		o.Flow = s.class.Flow
	}
	switch {
	case s.exempt:
		o.InFlight = g.releaseExempt(o.Now)
	case s.timed && !g.dropUncharged(s.class, o.Now):
		o.InFlight = g.releaseSlow(&s.class, o.Now)
	default:
		o.InFlight = g.release(o.Now)
	}
	if t := g.tuner.Load(); t != nil {
		g.observe(t, o)
	}
}

// release gives a seat back and returns how many were in use.
func (g *Gate) release(now mono.Time) (used int) {
	for {
		w := gateState(g.word.Load())
		if w&waiting != 0 {
			return g.releaseSlow(nil, now)
		}
		if g.word.CompareAndSwap(uint64(w), uint64(w-1)) {
			return w.used()
		}
	}
}

// releaseSlow is release under the mutex. timed is the class that the seat was charged to, or nil.
func (g *Gate) releaseSlow(timed *Class, now mono.Time) (used int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now = g.clockLocked(now)
	if timed != nil {
		g.dischargeLocked(*timed)
	}
	for {
		w := gateState(g.word.Load()) // the queue may have emptied before the lock was got
		if g.word.CompareAndSwap(uint64(w), uint64(w-1)) {
			g.grantLocked(now)
			g.lease.releasedLocked(w.used())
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
	if g.exempt.running > 0 {
		limit = min(limit, max(1, g.exempt.hardLimit-g.exempt.running))
	}
	if g.lease != nil {
		limit = g.lease.terms.Seats
	}
	g.fitReserveLocked(limit)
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
		t = newTuner(c.Estimator)
	}
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.floor = c.Floor
		t.forecast.maxWait = c.MaxWait
		t.limit = t.wanted()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.config = c
	g.exempt.hardLimit = c.hardLimit()
	if g.tuner.Swap(t) != t {
		g.overload.Store(nil)
	}
	if t != nil {
		t.relays.Store(g.lease != nil)
		g.learnt = t.limit
		g.publishLocked(t)
	}
	now = g.clockLocked(now)
	g.reserves.Store(c.Reserve)
	g.queue.resize(c.MaxLength)
	g.shareTimeLocked(c.ShareTime, now)
	g.limitLocked(now)
}

// grantLocked gives free seats to those who wait, in their order. While anybody waits the word is the mutex holder's.
func (g *Gate) grantLocked(now mono.Time) {
	g.reviewReserveLocked()
	w := gateState(g.word.Load())
	if w&waiting == 0 || g.dispatched {
		return
	}
	for w.room() {
		q, open := g.nextLocked(now)
		if q == nil {
			break
		}
		if g.dueLocked(q) <= now {
			g.refuseLocked(q, QueueTimeout)
			continue
		}
		q.timed = g.queue.hold(q.class(), 0, 1)
		g.serveLocked(q, open, w.limit())
		q.critical = g.countCritical(q.band)
		g.lease.startLocked(q)
		g.noteStartLocked(q)
		w++
		q.crowd = int32(w.used())
		g.word.Store(uint64(w))
		q.answer <- OK
	}
	g.restLocked()
}

// nextLocked returns the request that gets the next seat, or nil, and whether that is an open seat.
func (g *Gate) nextLocked(now mono.Time) (w *waiter, open bool) {
	if l := g.lease; l != nil && (l.called.head != nil || l.terms.Ordered) {
		return l.called.head, false
	}
	g.queue.recharge()
	if !g.holdsBackLocked() {
		return g.queue.next(now, g.config.Aging)
	}
	if g.queue.lanes[Critical].length == 0 {
		return nil, false
	}
	return g.queue.next(now, 0) // An aged request must not take a reserved permit.
}

// serveLocked ends the wait of w, which nextLocked has returned.
func (g *Gate) serveLocked(w *waiter, open bool, limit int) {
	if !w.called {
		g.promoteSiblingsLocked(w, nil)
		g.queue.serve(w, open)
	}
	g.waited++
	g.noteGrantLocked(w.band, g.now.Sub(w.arrived))
	g.pace.grant(limit, g.now)
	// Only an empty queue may read as zero. The caller can have read the clock before the request arrived.
	g.delay.note(max(g.now.Sub(w.arrived), time.Nanosecond), g.now)
}

// clockLocked returns now, or the latest instant there was if it is later.
func (g *Gate) clockLocked(now mono.Time) mono.Time {
	g.now = max(g.now, now)
	g.queue.advance(g.now)
	g.noteTestLocked()
	return g.now
}

// await returns w's answer and forgets w. Whatever comes first is it: a seat, a refusal by another request that took its place, its
// deadline, that its client is gone. Should c panic, w is taken out of the queue, or the seat it has got given back.
func (g *Gate) await(w *waiter, wait time.Duration, c Client) (seat Seat, answer Refusal) {
	answered := false
	defer func() {
		if !answered && !g.abandon(w, Gone) && <-w.answer == OK {
			seat := g.seatOf(w)
			seat.Leave(Ignore, 0, w.arrived)
		}
	}()
	w.timer.Reset(wait)
	var poll <-chan time.Time
	if c != nil {
		w.poll.Reset(pollEvery)
		poll = w.poll.C
	}
	for !answered {
		select {
		case answer = <-w.answer:
			answered = true
		case <-w.timer.C:
			if !g.extend(w) {
				answer, answered = g.giveUp(w, QueueTimeout), true
			}
		case <-poll:
			if c.Gone() {
				answer, answered = g.giveUp(w, Gone), true
			} else {
				w.poll.Reset(pollEvery)
			}
		}
	}
	if answer == OK {
		seat = g.seatOf(w)
	}
	w.timer.Stop()
	w.poll.Stop()
	w.origin = nil
	g.waiters.Put(w)
	return seat, answer
}

// seatOf returns the seat that w was granted.
func (g *Gate) seatOf(w *waiter) Seat {
	return Seat{gate: g, class: w.class(), grantFacts: w.grantFacts}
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
	if !g.knowsPaceLocked(c.Band) {
		return false
	}
	limit := gateState(g.word.Load()).limit()
	if d, _ := g.pace.expect(g.queue.upTo(c.Band), limit); d/margin < wait {
		return false // not even if all of them come first
	}
	d, _ := g.pace.expect(g.queue.ahead(c, g.config.Aging, scan), limit)
	return d/margin >= wait
}

// knowsPaceLocked reports whether the service rate says how long a request of band b will wait. It doesn't for critical requests
// while they have a reserve, because the rate includes the slow requests that the reserve lets them pass. Nor does it
// during a test, which may lift the limit at any moment.
func (g *Gate) knowsPaceLocked(b Band) bool {
	if g.meetsTestLocked(g.now) {
		return false
	}
	return g.pace.per > 0 && (b != Critical || g.reserve.size.Load() == 0)
}
