package shaping

import (
	"time"

	"weir/internal/base/mono"
)

// timeShare is what a fairQueue needs to share the time for which seats are held. doc.go derives the rules.
//
// Virtual time then counts nanoseconds of a seat, divided by the flow's weight.
type timeShare struct {
	now       mono.Time
	contended [Bands]time.Duration // how long each lane has had waiters; flows are charged only for that time
	evened    [Bands]time.Duration // contended, at the last recharge
	horizon   time.Duration        // the longest recent time in which a flow released none of its seats
	recharged mono.Time
	holders   []*flow // the flows that hold seats or have calls
	calls     int     // of all holders
	releases  float64 // per second, by all holders
}

// holding is the seats of a flow.
type holding struct {
	band    Band
	running int         // seats that it holds
	calls   int         // requests that a Dispatcher has called, and that have no seat yet
	deposit virtualTime // the part of start that stands for them; it is refunded as they end
	lag     virtualTime // how far it was behind its lane when it stopped waiting
	index   int         // in timeShare.holders

	chargedAt mono.Time
	contended time.Duration // its lane's contended time at chargedAt
	released  mono.Time     // its last release, or when it took its first seat
	spent     time.Duration // its recent seat time
	ended     int           // the requests that ended in that time
	releases  float64       // its part of timeShare.releases
}

const (
	leastHorizon  = time.Second
	horizonFades  = 8  // seconds in which the horizon loses one
	mostDebt      = 2  // horizons
	rememberEnded = 64 // requests in a flow's mean duration
	leadVaries    = 4  // times the dispatcher's lead that calls may take to start

	// All holders are charged this often, and less often if there are many.
	rechargeEvery = 10 * time.Millisecond
	rechargeEach  = 10 * time.Microsecond
)

func (h *holding) holds() bool { return h.running > 0 || h.calls > 0 }

// shareTime says what flows share from now on. A change keeps the waiting requests, and forgets debts and seats.
func (q *fairQueue) shareTime(on bool, now mono.Time) {
	if on == (q.time != nil) {
		return
	}
	var waiters []*waiter
	for b := range q.lanes {
		for w := q.lanes[b].line.head; w != nil; w = w.links[byLane].next {
			waiters = append(waiters, w)
		}
	}
	debtors := q.debtors
	*q = fairQueue{}
	q.init(debtors)
	if on {
		q.time = &timeShare{now: now, recharged: now, horizon: leastHorizon}
		for b := range q.lanes {
			q.lanes[b].credit = 0 // a flow with few seats goes first anyway
		}
	}
	for _, w := range waiters {
		q.push(w)
	}
}

// advance tells the queue the time, which never goes back.
func (q *fairQueue) advance(now mono.Time) {
	t := q.time
	if t == nil {
		return
	}
	for b := 0; b < Bands && q.length > 0; b++ {
		if q.lanes[b].length > 0 {
			t.contended[b] += now.Sub(t.now)
		}
	}
	t.now = now
}

// hold adds to the calls and the seats of c's flow. It reports false, and does nothing, unless flows share time.
func (q *fairQueue) hold(c Class, calls, running int) bool {
	t, l := q.time, &q.lanes[c.Band]
	if t == nil {
		return false
	}
	f := l.flows[c.Flow]
	switch {
	case f != nil && f.holds():
		q.charge(f)
	case calls <= 0 && running <= 0: // the seat was taken before the last shareTime
		return true
	default:
		f = q.activate(c)
		t.add(f, c.Band)
	}
	if running < 0 || f.running == 0 {
		f.released = t.now
	}
	calls = max(calls, -f.calls)
	f.calls += calls
	t.calls += calls
	f.running = max(0, f.running+running)
	f.ended += max(0, -calls) - running
	if f.ended > rememberEnded {
		f.ended /= 2
		f.spent /= 2
	}
	q.renewDeposit(f)
	if !f.holds() {
		t.remove(f)
		if f.length == 0 {
			q.rest(l, f)
		}
	}
	return true
}

// holdSince adds seats to c's flow, which last released one at that time.
func (q *fairQueue) holdSince(c Class, running int, released mono.Time) {
	flows := q.lanes[c.Band].flows
	if f := flows[c.Flow]; f != nil && f.running > 0 {
		f.released = max(f.released, released)
	}
	if running == 0 {
		return
	}
	q.hold(c, 0, running)
	if f := flows[c.Flow]; f.running == running {
		f.released = released
	}
}

func (t *timeShare) add(f *flow, b Band) {
	f.band = b
	f.lag = 0
	f.index = len(t.holders)
	f.chargedAt = t.now
	f.contended = t.contended[b]
	t.holders = append(t.holders, f)
}

func (t *timeShare) remove(f *flow) {
	last := len(t.holders) - 1
	t.holders[f.index] = t.holders[last]
	t.holders[f.index].index = f.index
	t.holders[last] = nil
	t.holders = t.holders[:last]
	if last == 0 {
		t.releases = 0 // without the errors of rounding
	}
}

// charge makes f pay for its seats up to now. renewDeposit must follow.
func (q *fairQueue) charge(f *flow) {
	t := q.time
	if contended := t.contended[f.band] - f.contended; contended > 0 {
		f.start += virtualTime(time.Duration(f.running)*contended) / virtualTime(f.weight)
	}
	f.spent += time.Duration(f.running) * t.now.Sub(f.chargedAt)
	f.contended = t.contended[f.band]
	f.chargedAt = t.now
	if held := t.now.Sub(f.released); f.running > 0 && held > t.horizon {
		t.horizon = held
	}
}

// turnover returns how many requests one seat of the flow ends in a second, or 0 if that is not known.
func (h *holding) turnover() float64 {
	return float64(max(0, h.ended)) / max(time.Microsecond, h.spent).Seconds()
}

// expected returns how many seats f will hold when the next request to be called starts. Under a Dispatcher that is in the future:
// each call waits for a release. So calls of long requests add to a flow's seats, while short ones follow each other on the same seats.
func (q *fairQueue) expected(f *flow) float64 {
	t := q.time
	between := leadVaries * q.lead.Seconds() / float64(t.calls+1) // seconds from one release to the next
	if t.releases > 0 {
		between = min(between, 1/t.releases)
	}
	ending := float64(t.calls) * between * f.turnover() // on each seat, until all calls have started
	seats := float64(f.running)*max(0, 1-ending) + float64(f.calls)/max(1, ending)
	return max(0, seats-f.releases*between)
}

// renewDeposit sets the deposit of f to a horizon for each of its seats, and moves f to its place.
func (q *fairQueue) renewDeposit(f *flow) {
	seats := float64(f.running + f.calls)
	if q.lead > 0 {
		releases := float64(f.running) * f.turnover()
		q.time.releases += releases - f.releases
		f.releases = releases
		seats = q.expected(f)
	}
	deposit := virtualTime(seats * float64(q.time.horizon) / float64(f.weight))
	f.start += deposit - f.deposit
	f.deposit = deposit
	if f.length > 0 {
		q.lanes[f.band].order.fix(f)
	}
}

// recharge charges all flows for the seats that they still hold, and caps their debts. It does nothing if it has run recently.
func (q *fairQueue) recharge() {
	t := q.time
	if t == nil || q.length == 0 {
		return
	}
	passed := t.now.Sub(t.recharged)
	if passed < rechargeEvery+rechargeEach*time.Duration(len(t.holders)+q.flows()) {
		return
	}
	t.recharged = t.now
	t.horizon = max(leastHorizon, t.horizon-passed/horizonFades)
	for _, f := range t.holders {
		q.charge(f)
		q.renewDeposit(f)
	}
	for b := range Band(Bands) {
		if l := &q.lanes[b]; l.length > 0 {
			l.reach(l.v + q.evenShare(b, t.contended[b]-t.evened[b]))
			l.reach(q.leastCharged(b))
		}
		t.evened[b] = t.contended[b]
	}
	for _, f := range t.holders {
		q.bound(f)
		q.renewDeposit(f)
	}
}

// pause notes that a flow that holds seats has stopped waiting.
func (l *lane) pause(f *flow) {
	f.lag = 0
	if charged := f.start - f.deposit; l.v.after(charged) {
		f.lag = l.v - charged
	}
}

// resume lets it wait again. It keeps its lag, but gains nothing for the time in which it asked for no more.
func (l *lane) resume(f *flow) {
	if least := l.v - f.lag + f.deposit; least.after(f.start) {
		f.start = least
	}
}

// bound keeps what a flow that holds seats has been charged within mostDebt horizons of its lane's virtual time.
func (q *fairQueue) bound(f *flow) {
	even := q.lanes[f.band].v + f.deposit
	reach := mostDebt * virtualTime(q.time.horizon) / virtualTime(f.weight)
	switch {
	case f.start.after(even + reach):
		f.start = even + reach
	case (even - reach).after(f.start):
		f.start = even - reach
	}
}

// evenShare returns what each flow of a band that has waiters would be charged in d, if they shared the band's seats evenly by weight.
// Without it, a stream of new flows would hold virtual time still, and all others would stay in debt.
func (q *fairQueue) evenShare(b Band, d time.Duration) virtualTime {
	var seats, weights uint64
	for _, f := range q.lanes[b].order.flows {
		weights += f.weight
	}
	for _, f := range q.time.holders {
		if f.band != b {
			continue
		}
		seats += uint64(f.running)
		if f.length == 0 {
			weights += f.weight
		}
	}
	return virtualTime(seats * uint64(d) / weights)
}

// leastCharged returns the least that a waiting flow of the band has been charged. Of the flows without a deposit, only the next
// one to be served can have it.
func (q *fairQueue) leastCharged(b Band) virtualTime {
	next := q.lanes[b].order.top()
	least := next.start - next.deposit
	for _, f := range q.time.holders {
		if charged := f.start - f.deposit; f.band == b && f.length > 0 && least.after(charged) {
			least = charged
		}
	}
	return least
}
