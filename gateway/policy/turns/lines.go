package turns

import (
	"container/list"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/shaping"
)

// Key names a line.
type Key struct {
	Limiter *limiter.Limiter
	Key     limiter.Key
}

// Terms are the settings of a key's policy. A line follows those of its latest request.
type Terms struct {
	Fair  bool          // whether priorities and tenants decide the order
	Aging time.Duration // wait after which a lower band shares the open turns; 0 is never
	Rate  limiter.Rate
	Paced bool  // whether the bucket is a leaky one
	Lends int64 // most units of estimates whose surplus may come back; 0 if costs are final
}

// refill returns the time in which so many units refill.
func (t *Terms) refill(units float64) time.Duration {
	return time.Duration(min(math.Round(units*float64(t.Rate.Per)/float64(max(1, t.Rate.N))), float64(24*time.Hour)))
}

// State says how far a waiter has come.
type State uint8

// The states.
const (
	Waiting   State = iota
	Called          // it has its units, or may ask for them
	Displaced       // a more deserving request has taken its place, or a shutdown leaves it no time
	Ended
)

// Waiter is a request in a line. The caller sets the exported fields, joins once, and ends with Leave or Finish.
type Waiter struct {
	Class   shaping.Class
	Units   int64 // at least 1
	Arrived mono.Time
	Signal  chan struct{} // gets a value when the state changes; it needs room for one

	// The mutex of its line guards the rest.
	line             *line
	state            State
	number           uint64 // its place in the order of arrival
	tenant           *tenant
	inTenant, inBand *list.Element
	charge           charge
	cost             int64 // its settled cost, or 0
	calledAt         mono.Time

	turn       *turn // the one that it has booked, or nil
	hadOwnTurn bool
	sharesTurn bool
	lent       int64 // its part of line.lent
	asks       bool  // whether it counts in line.askers
}

// Lines has the lines that are in use. The zero value is empty. It is safe for concurrent use, as are its waiters.
type Lines struct {
	shards  [64]shard
	stopsAt atomic.Int64 // See StopsAt.
}

type shard struct {
	mu    sync.Mutex
	lines map[Key]*line
}

// line is the queue of one key. Its methods take no lock and read no clock.
type line struct {
	shard *shard
	key   Key
	timer *time.Timer // nil until it is needed

	terms    Terms
	order    order
	members  int // waiters that have not ended
	numbers  uint64
	accuracy accuracy  // of all tenants' estimates
	stopsAt  mono.Time // See Lines.StopsAt.

	schedule // See schedule.go.
	asking   // See asking.go.

	slots, secondSlots spacing // for Late and LateAgain requests
}

func newLine(terms Terms) *line {
	l := &line{terms: terms, asking: asking{width: 1}}
	l.turns.position = func(t *turn) *int { return &t.position }
	l.turns.before = func(a, b *turn) bool { return a.at < b.at || (a.at == b.at && a.number < b.number) }
	return l
}

func (ls *Lines) shardOf(k Key) *shard { return &ls.shards[k.Key.Lo%uint64(len(ls.shards))] }

// visit calls f with k's line, if there is one.
func (ls *Lines) visit(k Key, f func(l *line, now mono.Time)) {
	s := ls.shardOf(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lines[k]; l != nil {
		l.runLocked(f)
	}
}

// open calls f with k's line, which it creates if needed.
func (ls *Lines) open(k Key, terms Terms, f func(l *line, now mono.Time)) {
	s := ls.shardOf(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lines[k]
	if l == nil {
		l = newLine(terms)
		l.shard, l.key = s, k
		l.stopsAt = ls.StopsAt()
		if s.lines == nil {
			s.lines = map[Key]*line{}
		}
		s.lines[k] = l
	}
	l.runLocked(func(l *line, now mono.Time) {
		l.adopt(terms, now)
		f(l, now)
	})
}

func (l *line) run(f func(l *line, now mono.Time)) {
	l.shard.mu.Lock()
	defer l.shard.mu.Unlock()
	l.runLocked(f)
}

// runLocked brings the line up to date before and after f. It then sets the timer, or deletes a line that is no longer in use.
func (l *line) runLocked(f func(l *line, now mono.Time)) {
	now := mono.Now()
	l.advance(now)
	f(l, now)
	l.advance(now)

	wake := max(l.slots.spacedUntil, l.secondSlots.spacedUntil)
	if t := l.turns.first(); t != nil {
		wake = t.at
	} else if len(l.saved) > 0 {
		wake = max(wake, l.saved[len(l.saved)-1].until+1)
	}
	switch {
	case wake > now && l.timer == nil:
		l.timer = time.AfterFunc(wake.Sub(now), func() { l.run(func(*line, mono.Time) {}) })
	case wake > now:
		l.timer.Reset(wake.Sub(now))
	case l.members == 0 && l.shard.lines[l.key] == l:
		delete(l.shard.lines, l.key)
	}
}

// advance calls the waiters whose time has come.
func (l *line) advance(now mono.Time) {
	if l.isAsked {
		l.callAskers(now)
	} else {
		l.serveTurns(now)
	}
}

func (l *line) admit(w *Waiter) {
	w.line = l
	l.numbers++
	w.number = l.numbers
	l.members++
	l.order.add(w)
}

func (w *Waiter) become(s State) {
	w.state = s
	select {
	case w.Signal <- struct{}{}:
	default:
	}
}

func (l *line) call(w *Waiter, now mono.Time) {
	l.order.serve(w, w.expectedCost(&l.terms))
	w.calledAt = now
	w.become(Called)
}

// State returns the waiter's state.
func (w *Waiter) State() State {
	w.line.shard.mu.Lock()
	defer w.line.shard.mu.Unlock()
	return w.state
}

// Leave ends the stay of a request that is not sent. gaveUp says that its client has left, or has run out of time.
// It reports whether the bucket may refund the turn that w has booked. Otherwise that turn belongs to others, and a refund
// would sell it twice.
func (w *Waiter) Leave(gaveUp bool) (mayRefund bool) {
	w.line.run(func(l *line, now mono.Time) { mayRefund = l.leave(w, gaveUp, now) })
	return mayRefund
}

func (l *line) leave(w *Waiter, gaveUp bool, now mono.Time) (mayRefund bool) {
	if w.state == Ended {
		return false
	}
	hasPassed := w.state == Called && !w.asks
	switch waited := now.Sub(w.Arrived); {
	case gaveUp && (!hasPassed || w.lostTimeInLine(now)):
		w.tenant.noteLeaver(waited, now)
	case !gaveUp && waited > w.tenant.timeout: // An earlier refusal says nothing about the client's patience.
		w.tenant.noteStayer(waited)
	}
	return l.withdraw(w, now)
}

// withdraw ends the stay of a request that is not sent, and passes on what it holds.
func (l *line) withdraw(w *Waiter, now mono.Time) (mayRefund bool) {
	switch {
	case w.state == Displaced:
		mayRefund = w.turn != nil && w.turn.isVoid
	case w.state == Waiting:
		l.order.remove(w)
		mayRefund = l.takeBackTurn(w)
	case w.asks:
		l.stopAsking(w)
		l.order.uncharge(w)
	case w.state == Called && !l.isAsked:
		mayRefund = l.takeBackUnits(w, now)
	}
	l.end(w)
	return mayRefund
}

// Finish ends the stay of a request that was sent. gaveUp says that its client had no time for the response.
func (w *Waiter) Finish(gaveUp bool) {
	w.line.run(func(l *line, now mono.Time) { l.finish(w, gaveUp, now) })
}

func (l *line) finish(w *Waiter, gaveUp bool, now mono.Time) {
	if w.state == Ended {
		return
	}
	l.learnCost(w)
	switch took := now.Sub(w.Arrived); {
	case !gaveUp:
		w.tenant.noteStayer(took)
	case w.lostTimeInLine(now):
		w.tenant.noteLeaver(took, now)
	}
	l.end(w)
}

// lostTimeInLine reports whether the line took much of a called request's time. Otherwise its client gave up because of the server.
func (w *Waiter) lostTimeInLine(now mono.Time) bool {
	return w.calledAt.Sub(w.Arrived) >= now.Sub(w.Arrived)/4
}

func (l *line) end(w *Waiter) {
	w.state = Ended
	l.lent -= w.lent
	w.lent = 0
	l.members--
}

// Retune follows a reload that has changed the rates of some limiters. before has their earlier rates. Lines with other numbers,
// such as a plan's, learn of a change from their next request.
func (ls *Lines) Retune(before map[*limiter.Limiter]limiter.Rate) {
	for i := range ls.shards {
		s := &ls.shards[i]
		s.mu.Lock()
		for k, l := range s.lines {
			if rate, ok := before[k.Limiter]; ok && rate == l.terms.Rate {
				terms := l.terms
				terms.Rate = k.Limiter.Spec().Rate
				l.runLocked(func(l *line, now mono.Time) { l.adopt(terms, now) })
			}
		}
		s.mu.Unlock()
	}
}
