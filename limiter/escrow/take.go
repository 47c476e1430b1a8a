package escrow

import "slices"

// Request asks for units of one key.
type Request struct {
	Key   Key
	Units int64
	Limit int64
	Now   Time
	Until Time // when units that are spent now stop counting; unused by Concurrent tables
	Open  bool // the units may come back, until Close
	Soft  bool // it never waits, so it may exceed the limit by what the peers have not reported

	// Strict says that the request gets Busy if the peers don't answer in time. That holds anyway in a table that is not lenient.
	Strict bool
}

// Outcome is what became of a Request.
type Outcome uint8

// The outcomes.
const (
	Granted   Outcome = iota
	Exhausted         // the count leaves no room for it
	Busy              // units may be free in a moment: they are open, or a peer holds them and does not answer
	Waiting           // it needs a round; see Result.Waiter
)

// Result answers a Request.
type Result struct {
	Outcome Outcome
	Used    int64 // the count, including the units just granted
	Retry   Time  // if Exhausted: when enough units have expired; unused by Concurrent tables
	Reset   Time  // when all of Used has expired; likewise
	Hold    Hold  // if Granted
	Waiter  *Waiter
}

// Hold stands for units that were granted, so that they can be given back.
type Hold struct {
	key    Key
	origin origin
	until  Time
	open   int64
	resets uint32 // of the entry at the time
	report uint32 // This was Node.reports at the time, if the units were open.
}

// Waiter is a request that waits for a round.
type Waiter struct {
	Done chan struct{} // closed when Table.Finish has a result without a timeout

	request Request
	ticket  uint64 // its place among the needs of all gateways
	asked   bool   // a round has begun since it arrived
	result  Result

	firstRound uint64 // version of the round that set asked
	contested  bool   // whether the peers have answered that more requests wait than fit

	prepares *share // share that keeps room for the request, if it comes from Prepare
}

// balance is a key's count as one node knows it.
type balance struct {
	used       int64
	openAtPeer int64 // the part of used that may come back at the peers
	held       int64 // the peers' allowances
}

func (e *entry) balance(tm *terms, r *Request) balance {
	b := balance{held: tm.othersSum}
	for i := range e.claims {
		c := &e.claims[i]
		standing, live := tm.others[c.from]
		if !live {
			continue
		}
		b.openAtPeer = add(b.openAtPeer, c.open)
		if c.allowance != standingAllowance {
			b.held = add(b.held, c.allowance-standing)
		}
	}
	if tm.Kind == Concurrent {
		b.used = add(e.open, b.openAtPeer)
	} else {
		b.used = e.count(tm.Kind, r)
	}
	return b
}

// Take spends r.Units > 0, refuses them, or queues the request for a round. It allocates only for a key that is not in use, or for a Waiter.
func (t *Table) Take(r *Request, out *Result) {
	t.inherit(r)
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	tm := t.terms.Load()
	if r.Units > r.Limit && s.packed.get(r.Key) == nil {
		*out = Result{Outcome: Exhausted}
		return
	}
	e := s.payerLocked(r.Key)
	b := e.balance(tm, r)
	left := r.Limit - b.used
	alone := !tm.Shared || tm.members == 1 || r.Soft
	current := r.Now < Time(t.node.currentUntil.Load())
	if tm.Shared && r.Limit < tm.Limit && r.Units <= add(left, b.openAtPeer) {
		s.shareLocked(e, tm).fitTo(r.Limit, tm)
	}
	switch {
	case alone && r.Units <= left:
		s.grantLocked(e, tm, r, b, out)
	case alone, r.Units > r.Limit, current && r.Units > add(left, b.openAtPeer):
		s.refuseLocked(e, tm, r, b, out)
	case current && r.Units <= add(left, -b.held) && s.mayUseRoomLocked(e, tm, r):
		s.grantLocked(e, tm, r, b, out)
	default:
		*out = Result{Outcome: Waiting, Used: b.used, Waiter: s.queueLocked(e, tm, r)}
	}
	if (out.Outcome == Granted && e.isBulky(tm)) || !s.isWorthKeepingLocked(e) {
		s.restLocked(e)
	}
}

// mayUseRoomLocked reports whether a request fits this node's room, and has no other request ahead of it.
func (s *shard) mayUseRoomLocked(e *entry, tm *terms, r *Request) bool {
	own := s.shareLocked(e, tm)
	return r.Units <= own.room && len(own.waiters) == 0
}

func (s *shard) grantLocked(e *entry, tm *terms, r *Request, b balance, out *Result) {
	*out = Result{Outcome: Granted, Used: b.used + r.Units, Hold: s.spendLocked(e, tm, r)}
	out.Reset = out.Hold.until
	e.note(true)
	if !tm.Shared {
		return
	}
	// Begin a round ahead of need, when half of the room or of what the peers leave is gone.
	own := e.share
	if tm.members > 1 && min(own.room, add(r.Limit-out.Used, -b.held)) < own.low {
		own.tight = true
		s.hurryLocked(e)
	}
}

// spendLocked charges a request, whatever is left.
func (s *shard) spendLocked(e *entry, tm *terms, r *Request) Hold {
	h := Hold{key: e.key, origin: s.table.node.author(tm), resets: e.resets}
	if n := s.table.node; !n.hasSpent.Load() {
		n.hasSpent.Store(true)
	}
	if r.Open || tm.Kind == Concurrent {
		h.open = r.Units
		h.report = s.table.node.reports.Load()
		e.open = add(e.open, r.Units)
	}
	if tm.Shared {
		own := s.shareLocked(e, tm)
		own.latest = *r
		own.use(r.Units)
		s.dirtyLocked(e)
	}
	if tm.Kind == Concurrent {
		return h
	}
	l := s.ownLineLocked(e, tm, h.origin, r)
	l.spent = add(l.spent, r.Units)
	l.version = unpublished
	h.until = l.until
	e.bequeathedTo = 0
	if e.sumFor == r.Until {
		e.sum = add(e.sum, r.Units)
	} else {
		e.sumFor = 0
	}
	s.unsavedLocked(e, l.until)
	return h
}

// ownLineLocked returns the line that a request is charged to. When memory is full, a sliding window gets one line per window
// instead of one per sub-window, and its units count for up to two windows.
func (s *shard) ownLineLocked(e *entry, tm *terms, o origin, r *Request) *line {
	if l := e.line(o, r.Until); l != nil {
		return l
	}
	until := r.Until
	if tm.Kind == Sliding && len(e.lines) > 0 && s.table.isSwollen() {
		for i := e.after(until); i < len(e.lines); i++ {
			if e.lines[i].origin == o {
				return &e.lines[i]
			}
		}
		until = until.Add(until.Sub(r.Now))
	}
	return e.insert(line{origin: o, until: until})
}

// refuseLocked answers a request that the count leaves no room for.
func (s *shard) refuseLocked(e *entry, tm *terms, r *Request, b balance, out *Result) {
	if excess := b.used - r.Limit; excess > s.table.excess.Load() {
		s.table.excess.Store(excess)
	}
	e.describe(tm, r, b, out)
	e.note(false)
}

// describe sets out to what a request gets, as far as the count decides that.
func (e *entry) describe(tm *terms, r *Request, b balance, out *Result) {
	*out = Result{Outcome: Granted, Used: b.used}
	timed := tm.Kind != Concurrent
	if timed && b.used > 0 {
		out.Reset = e.freeAt(tm.Kind, r, b.used)
	}
	short := add(r.Units, b.used-r.Limit)
	switch {
	case short <= 0 || r.Units == 0:
	case !timed:
		out.Outcome = Exhausted
	case short <= add(e.open, b.openAtPeer) && r.Units <= r.Limit:
		out.Outcome = Busy
	default:
		out.Outcome = Exhausted
		out.Retry = e.freeAt(tm.Kind, r, short)
	}
}

// Peek returns what a request would get by the count that this node knows. It spends nothing, and Used lacks r.Units.
func (t *Table) Peek(r *Request) (out Result) {
	t.inherit(r)
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.borrowLocked(r.Key)
	if e == nil && s.levels != 0 && !t.hasRoom() {
		e = s.borrowOverflowLocked(r.Key)
	}
	if e == nil {
		e = borrowEmpty(r.Key)
	}
	defer e.release()
	tm := t.terms.Load()
	e.describe(tm, r, e.balance(tm, r), &out)
	return out
}

// Debit spends r.Units even beyond the limit. The peers hear at once of what exceeds this node's room.
func (t *Table) Debit(r *Request) Hold {
	t.inherit(r)
	defer t.passOn(r.Key)
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	tm := t.terms.Load()
	e := s.payerLocked(r.Key)
	h := s.spendLocked(e, tm, r)
	if tm.Shared && e.share.room < e.share.low {
		s.hurryLocked(e)
	}
	if !s.isWorthKeepingLocked(e) {
		s.restLocked(e)
	}
	return h
}

// Give returns units of a hold, and closes it. undo says that the request is not to count as allowed.
func (t *Table) Give(h *Hold, units int64, undo bool) {
	defer t.passOn(h.key)
	s := t.shard(h.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	open := h.open
	h.open = 0
	e := s.useLocked(h.key)
	if e == nil {
		return
	}
	e.open -= min(e.open, open)
	if undo && e.allowed > 0 {
		e.allowed--
	}
	forgiven := h.resets != e.resets && open == 0
	if l := e.line(h.origin, h.until); l != nil && units > 0 && !forgiven {
		l.returned = min(add(l.returned, units), l.spent, maxReturned)
		l.version = unpublished
		s.changedLocked(e, h.until)
	}
	tm := t.terms.Load()
	if !tm.Shared && e.share == nil {
		if !s.isWorthKeepingLocked(e) {
			s.restLocked(e)
		}
		return
	}
	own := s.shareLocked(e, tm)
	if tm.Kind == Concurrent {
		own.use(-open)
	}
	s.dirtyLocked(e)

	// Peers refuse without asking unless they know that units are open, and requests may be queued there.
	mayBeAwaited := units > 0 && own.low == 0 || units > open
	// If this node crashed before its next report, the peers would keep an estimate that they have already been told of.
	// That goes for a hold without returned units too, because Debit may have added to it.
	correctsReport := open > 0 && tm.Kind != Concurrent && h.report != t.node.reports.Load()
	if mayBeAwaited || correctsReport {
		s.hurryLocked(e)
	}
}

// Close makes the open units of a hold final. Those of a Concurrent table are free again.
func (t *Table) Close(h *Hold) {
	if h.open > 0 {
		t.Give(h, 0, false)
	}
}

// Reopen says that units of a hold may come back after all, until Close.
func (t *Table) Reopen(h *Hold, units int64) {
	s := t.shard(h.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.useLocked(h.key)
	if e == nil || h.open > 0 {
		return
	}
	h.open = units
	e.open = add(e.open, units)
	if e.share != nil {
		s.dirtyLocked(e)
	}
}

// Overflowed reports whether the hold's units were charged to another key than k, for lack of memory.
func (h *Hold) Overflowed(k Key) bool { return h.key != k }

func (s *shard) queueLocked(e *entry, tm *terms, r *Request) *Waiter {
	n := s.table.node
	w := &Waiter{Done: make(chan struct{}), request: *r, ticket: n.ticket.Add(1)}
	w.request.Key = e.key
	w.request.Open = true // its caller may have to give it back when another limit refuses
	w.result.Outcome = Waiting
	own := s.shareLocked(e, tm)
	own.latest = *r
	own.tight = true
	own.waiters = append(own.waiters, w)
	n.waited.Add(1)
	s.hurryLocked(e)
	return w
}

// Finish ends a wait and returns its result. If there is none yet, the known count decides, but a strict request gets Busy.
// Units that Finish grants are open.
func (t *Table) Finish(w *Waiter) Result {
	s := t.shard(w.request.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.result.Outcome == Waiting {
		if !w.contested {
			s.entries[w.request.Key].markContested(t.terms.Load(), false)
		}
		s.timeOutLocked(s.dequeueLocked(w), w)
	}
	return w.result
}

// Cancel ends a wait in place of Finish, and gives back what it has been granted.
func (t *Table) Cancel(w *Waiter) {
	s := t.shard(w.request.Key)
	s.mu.Lock()
	if w.result.Outcome == Waiting {
		s.dequeueLocked(w)
		w.result.Outcome = Busy
	}
	if w.prepares != nil {
		w.prepares.prepared -= w.request.Units
	}
	s.mu.Unlock()
	if w.result.Outcome == Granted {
		t.Give(&w.result.Hold, w.request.Units, true)
	}
}

func (s *shard) dequeueLocked(w *Waiter) *entry {
	e := s.entries[w.request.Key]
	e.share.waiters = slices.DeleteFunc(e.share.waiters, func(other *Waiter) bool { return other == w })
	s.hurryLocked(e)
	return e
}

// turnAwayLocked tells a waiter to retry.
func (s *shard) turnAwayLocked(e *entry, w *Waiter) {
	tm := s.table.terms.Load()
	s.refuseLocked(e, tm, &w.request, e.balance(tm, &w.request), &w.result)
	w.result.Outcome = Busy
	s.table.node.busy.Add(1)
}
