package keyowner

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

const (
	// batchEvery is how long a record that is not urgent waits for others.
	batchEvery = 40 * time.Millisecond
	// busyFor is how long after such a record the node keeps stepping at that pace, so that requests don't have to wake it.
	busyFor = 200 * time.Millisecond
	// tidyEvery is how often expired refusals and unused tables are dropped.
	tidyEvery = 5 * time.Second
)

// urgency says how soon a record is sent and confirmed.
type urgency uint8

const (
	batched urgency = iota
	atOnce
)

// Options configure a Node.
type Options struct {
	NewLedger func(Terms) (Ledger, error)
	Budget    Budget
	Seed      uint64 // It must differ from those of all other gateways and runs.
}

// Node is one gateway's part in the protocol. It is safe for concurrent use.
type Node struct {
	options Options
	wake    chan struct{}

	now    atomic.Int64 // mono.Time of the latest operation
	shards shards

	mu     sync.RWMutex
	self   *Link   // It stands for this gateway where a link is expected.
	links  []*Link // These are open.
	tables map[uint64]*Table
	rounds rounds
	health health

	slowness slowness

	stopped   bool
	lastID    uint64
	open      map[uint64]*charge    // the open charges of this gateway's requests
	claims    map[uint64]*claim     // the open charges of the keys that this gateway owns
	undecided map[*account]struct{} // Questions of these keys wait for the outcome of tentative charges.
	parked    []operation           // These wait for their key to get its new owner.
	loopback  []record              // These go from this gateway to itself.
	reviews   reviewQueue
	listed    int // the entries of all links' recalled and inUse
	scratch   []Spend

	lockedPermitAt mono.Time // time of the last request for permits that took the lock

	busyUntil mono.Time
	tidyAt    mono.Time
	stats     Stats
}

// Stats are a node's counters.
type Stats struct {
	Asked    uint64 // requests that waited for an owner
	TimedOut uint64 // those of them that got no answer in time
	Records  uint64 // records about keys that were sent to other gateways
}

// NewNode returns a node that does nothing until Join.
func NewNode(o Options) *Node {
	n := &Node{
		options:   o,
		wake:      make(chan struct{}, 1),
		self:      newLink(""),
		tables:    map[uint64]*Table{},
		lastID:    mix(o.Seed),
		open:      map[uint64]*charge{},
		undecided: map[*account]struct{}{},
		claims:    map[uint64]*claim{},
	}
	n.rounds = newRounds(n)
	n.health = health{node: n, timeout: maxTimeout}
	return n
}

// Wake returns a channel that signals when Step is due earlier than it has said.
func (n *Node) Wake() <-chan struct{} { return n.wake }

// Stats returns the counters.
func (n *Node) Stats() Stats {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stats
}

// lock begins an operation, and returns the time that counts for it. Callers read the clock before they lock, so an earlier time
// than the last operation's counts as that one.
func (n *Node) lock(now mono.Time) mono.Time {
	n.mu.Lock()
	now = n.advanceClock(now)
	n.emptyShards(now)
	n.health.noticeStall(now)
	return now
}

func (n *Node) advanceClock(now mono.Time) mono.Time {
	for {
		last := n.now.Load()
		if last >= int64(now) || n.now.CompareAndSwap(last, int64(now)) {
			return max(now, mono.Time(last))
		}
	}
}

func (n *Node) unlock(now mono.Time) {
	defer n.mu.Unlock()
	n.runLoopback(now)
}

// runLoopback handles the records that this gateway has sent to itself.
func (n *Node) runLoopback(now mono.Time) {
	for i := 0; i < len(n.loopback); i++ { //nolint:intrange // Handling a record may add more.
		r := n.loopback[i]
		_ = n.handleKeyed(n.self, &r, now) // This gateway's own terms are valid.
	}
	clear(n.loopback)
	n.loopback = n.loopback[:0]
}

// Connect returns the link for a new stream to a peer. It closes an earlier link to that peer.
func (n *Node) Connect(peer string, now mono.Time) *Link {
	now = n.lock(now)
	defer n.unlock(now)
	if old := n.linkTo(peer); old != nil {
		n.close(old, now)
	}
	l := newLink(peer)
	l.lastHeard = now
	n.links = append(n.links, l)
	if n.stopped {
		n.close(l, now)
	}
	n.rounds.countKeys()
	n.send(l, &record{kind: kindStatus, status: n.rounds.statusFor(l, now)}, atOnce, now)
	return l
}

// Closed says that a link's stream has ended.
func (n *Node) Closed(l *Link, now mono.Time) {
	now = n.lock(now)
	defer n.unlock(now)
	n.close(l, now)
}

// Stop closes all links at once, and any later ones. Call it after LeaveWithin. Losing them one by one would begin needless rounds.
func (n *Node) Stop(now mono.Time) {
	now = n.lock(now)
	defer n.unlock(now)
	n.stopped = true
	for _, l := range n.links {
		l.silent = true
	}
	for _, l := range n.links {
		n.close(l, now)
	}
}

func (n *Node) close(l *Link, now mono.Time) {
	if l.closed {
		return
	}
	l.closed = true
	n.links = slices.DeleteFunc(slices.Clone(n.links), func(other *Link) bool { return other == l })
	close(l.done)
	n.forgetKeysOf(l)
	n.giveUpOn(l, now)
}

// giveUpOn stops waiting for a peer that is silent or gone.
func (n *Node) giveUpOn(l *Link, now mono.Time) {
	n.rounds.noteLoss(l, now)
	for _, id := range slices.Sorted(maps.Keys(l.asks)) {
		w := l.asks[id]
		delete(l.asks, id)
		if w.ahead != nil {
			w.reportToNextOwner(now)
		} else {
			n.dispatch(w.operation(), now)
		}
	}
	n.confirm(l, l.lastMessage(), now)
	n.rounds.advance(now)
}

// forgetKeysOf drops what a peer has said about its keys.
func (n *Node) forgetKeysOf(l *Link) {
	n.listed -= len(l.recalled) + len(l.inUse)
	clear(l.recalled)
	clear(l.inUse)
	l.unlisted = 0
}

func (n *Node) linkTo(peer string) *Link {
	for _, l := range n.links {
		if l.peer == peer {
			return l
		}
	}
	return nil
}

// Flush returns the next message for a link's stream, or nil. spare is a buffer that the caller no longer needs, such as the last
// message.
func (n *Node) Flush(l *Link, spare []byte, now mono.Time) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.closed {
		return nil
	}
	return l.nextMessage(spare, max(mono.Time(n.now.Load()), now))
}

// send adds a record to a link's next message.
func (n *Node) send(l *Link, r *record, u urgency, now mono.Time) {
	if l == n.self {
		n.loopback = append(n.loopback, *r)
		return
	}
	if l.closed {
		return
	}
	var flags uint8
	if r.kind != kindAck && r.kind != kindAnswer && r.kind != kindNews {
		flags = needsAck | flagIf(u == atOnce && r.kind.isAwaited(), ackAtOnce)
	}
	l.put(r, flags)
	if r.kind >= kindAsk {
		n.stats.Records++
	}
	if u == atOnce {
		l.signal()
		return
	}
	n.keepStepping(now)
}

// keepStepping has a step follow each batchEvery for a while.
func (n *Node) keepStepping(now mono.Time) {
	if now >= n.busyUntil {
		signal(n.wake)
	}
	n.busyUntil = max(n.busyUntil, now.Add(busyFor))
}

// isAwaited reports whether the sender of an urgent record waits for its confirmation.
func (k kind) isAwaited() bool {
	switch k {
	case kindPing, kindStatus, kindAsk, kindSpent, kindRecall, kindPoll:
		return true
	}
	return false
}

// Receive takes in a message of a link's stream. After an error, the caller must close the stream.
func (n *Node) Receive(l *Link, message []byte, now mono.Time) error {
	now = n.lock(now)
	defer n.unlock(now)
	if l.closed {
		return nil
	}
	n.health.hear(l, now)
	d, flags := newDecoder(message, now)
	for r := d.next(); r != nil; r = d.next() {
		if err := n.handle(l, r, now); err != nil {
			return err
		}
	}
	if d.err != nil {
		return d.err
	}

	// The ack renews the peer's allowances, so it must follow the recalls that the message has caused.
	if flags&needsAck != 0 {
		l.received++
		u := batched
		if flags&ackAtOnce != 0 {
			u = atOnce
		}
		n.send(l, &record{kind: kindAck, id: l.received}, u, now)
	}
	n.rounds.advance(now)
	return nil
}

func (n *Node) handle(l *Link, r *record, now mono.Time) error {
	switch r.kind {
	case kindPing:
	case kindAck:
		if err := l.noteAck(r.id, now); err != nil {
			return err
		}
		n.confirm(l, r.id, now)
	case kindStatus:
		isNews := r.status.role != l.status.role || r.status.lateness != l.status.lateness
		l.timing.SetState(r.status.lateness)
		n.rounds.hear(l, r.status, now)
		if isNews {
			n.followVerdict(now)
		}
	default:
		return n.handleKeyed(l, r, now)
	}
	return nil
}

func (n *Node) handleKeyed(l *Link, r *record, now mono.Time) error {
	t, err := n.table(r.table, r.terms)
	switch {
	case err != nil:
		return err
	case r.kind < kindAnswer:
		t.owner.handle(l, r, now)
	default:
		t.hear(l, r, now)
	}
	return nil
}

// confirm ends the wait of the records in a link's messages up to that number.
func (n *Node) confirm(l *Link, message uint64, now mono.Time) {
	done := 0
	for ; done < len(l.pending) && l.pending[done].message <= message; done++ {
		c := l.pending[done]
		switch c.kind {
		case kindSpent:
			c.table.unconfirmed.add(c.key, -c.units)
		case kindPing:
			l.openSlices--
		default:
			c.table.owner.confirm(c, now)
		}
	}
	l.pending = slices.Delete(l.pending, 0, done)
}

// Step does the work that is due, and returns when to call it again.
func (n *Node) Step(now mono.Time) (next mono.Time) {
	now = n.lock(now)
	defer n.unlock(now)
	n.health.check(now)
	n.judgeSelf(now)
	n.rounds.refreshCopies(now)
	n.rounds.resumeScan(now)
	n.rounds.advance(now)
	n.reviews.runDue(now)
	if now >= n.tidyAt {
		n.tidyAt = now.Add(tidyEvery)
		n.tidy(now)
	}
	for _, l := range n.links {
		if len(l.out.b) > 0 {
			l.signal()
		}
	}
	next = min(n.health.due(now), n.rounds.due(now), n.reviews.due(now))
	if now < n.busyUntil {
		next = min(next, now.Add(batchEvery))
	}
	n.slowness.stepDue = max(now, next)
	return next
}

func (n *Node) tidy(now mono.Time) {
	n.rounds.countKeys()
	for id, t := range n.tables {
		maps.DeleteFunc(t.refusals, func(_ Key, r refusal) bool { return now >= r.until })
		if t.isUnused(now) {
			delete(n.tables, id)
			if t.ledger != nil {
				t.ledger.Close()
			}
		}
	}
}

func (n *Node) nextID() uint64 {
	n.lastID = max(n.lastID+1, 1) // Zero stands for no ID.
	return n.lastID
}
