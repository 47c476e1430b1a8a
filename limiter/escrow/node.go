package escrow

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	reportEvery  = 100 * time.Millisecond // bounds what the peers don't know when a gateway is killed
	releaseEvery = time.Second
	retryAfter   = time.Millisecond // between two rounds for the same waiting request
	pausedAfter  = 2 * time.Second  // without a Step for so long, the peers may have dropped this node
)

// state is how far a node is in its life.
type state uint8

const (
	joining state = iota // it reads the peers' logs, and nobody waits for it
	serving
	leaving // it has published its last lines
	left    // all its peers have them
)

// Node holds a gateway's tables and keeps them in step with its peers. It is safe for concurrent use.
type Node struct {
	Copy Copy

	run    atomic.Uint64 // this run's origin
	home   atomic.Uint64 // the origin of what is spent in tables that are not shared
	budget Budget
	inbox  inbox

	currentUntil atomic.Int64  // requests may use their room before this Time
	delivered    atomic.Uint64 // the version up to which all peers have the log
	ticket       atomic.Uint64 // a Lamport clock
	reports      atomic.Uint32 // It counts the periodic reports.
	bytes        atomic.Int64  // sum of Table.bytes, less those that are excused
	hasSpent     atomic.Bool   // whether any request has been charged
	saving       atomic.Bool
	savesAll     atomic.Bool // see SaveAll
	waited, busy atomic.Uint64
	late         atomic.Uint64 // see Status.Late

	mu          sync.Mutex
	name        string
	state       state
	ready       bool
	metPeer     bool
	tables      []*Table
	byID        map[uint64]*Table
	byNumber    map[uint32]*Table
	lastTable   uint32 // number of the newest table
	links       []*link
	linksByName map[string]*link
	peers       []*peer
	roster      roster
	chores      chores

	heirs    map[uint64][]*Table // by the family that they inherit from
	bequests []bequest

	successions    []*succession
	nextSuccession Time
	excused        int64 // bytes of formers that the budget doesn't count

	log        keyLog
	version    uint64
	news       uint64 // the last version that the peers need
	flushed    uint64 // the peers are called until they have confirmed this version
	awaited    uint64 // version of the last round that requests wait for
	sequence   uint64 // of messages
	maxMessage int
	scratch    []byte // buffer for the records of a message
	wantsAll   bool   // a member is silent, so the others must pass on its lines

	isSlow      bool
	slowVersion uint64 // version at which isSlow last changed

	standingVersion   uint64 // the highest of the tables
	standingConfirmed uint64

	shards  []*shard // those with keys in use
	urgent  []item
	retries []item
	rounds  []item // running, by version
	held    []item // earlier rounds of strict keys, which wait while this node is cut off

	isCutOff bool // see watchMajority

	current     bool   // nothing keeps this node from knowing the counts
	syncVersion uint64 // once the peers confirm it, they have reported everything
	syncs       []chan struct{}

	stepped, nextReport, nextRelease, nextRetry Time
}

// NewNode returns a node without peers. seed must be random, and different for each run.
func NewNode(seed uint64, budget Budget) *Node {
	n := &Node{
		heirs:       map[uint64][]*Table{},
		budget:      budget,
		state:       serving,
		ready:       true,
		current:     true,
		byID:        map[uint64]*Table{},
		byNumber:    map[uint32]*Table{},
		linksByName: map[string]*link{},
		maxMessage:  messageBytes,
	}
	n.Copy.node = n
	n.inbox.wake = make(chan struct{}, 1)
	n.delivered.Store(math.MaxUint64)
	n.run.Store(uint64(derive(0, seed)))
	n.SetHome(seed)
	return n
}

func (n *Node) self() origin { return origin(n.run.Load()) }

// author returns the origin under which this node spends in a table.
func (n *Node) author(tm *terms) origin {
	if tm.Shared {
		return n.self()
	}
	return origin(n.home.Load())
}

// SetHome names the gateway's disk, so that local counts continue their lines after a restart. Call it before the first request.
func (n *Node) SetHome(id uint64) { n.home.Store(uint64(derive(permanentBit|localBit, id))) }

// Wake signals that Step has work before the time that it returned.
func (n *Node) Wake() <-chan struct{} { return n.inbox.wake }

// Join makes the node a member of a fleet. The channel is closed once it knows the counts, or that no member can tell them.
// members are the names of the other gateways that are known so far.
func (n *Node) Join(name string, members []string, now Time) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.name = name
	n.state = joining
	n.ready = false
	n.note(record{origin: n.self(), since: now}, now)
	n.setMembers(members)
	n.renewAllTerms()
	n.doubt()
	return n.awaitSync()
}

// Sync has all gateways exchange what they have not reported. The channel is closed once all that answer have done so.
func (n *Node) Sync() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.report()
	n.beginSync()
	return n.awaitSync()
}

// Leave publishes the last lines and gives up all claims. The channel is closed once all peers that answer have them.
func (n *Node) Leave() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.state = max(n.state, leaving)
	n.report()
	n.relayNow()
	n.doubt()
	return n.awaitSync()
}

// doubt keeps requests from using their room until the peers have been heard.
func (n *Node) doubt() {
	n.current = false
	n.currentUntil.Store(0)
	n.beginSync()
}

func (n *Node) beginSync() {
	n.version++
	n.syncVersion = n.version
	n.flush()
}

func (n *Node) awaitSync() <-chan struct{} {
	done := make(chan struct{})
	n.syncs = append(n.syncs, done)
	return done
}

// flush has the peers called for all that is in the log.
func (n *Node) flush() {
	if n.flushed < n.version {
		n.flushed = n.version
		n.inbox.signal()
	}
}

// Step does the work that is due. It returns the calls to make, and when to step again unless Wake signals first.
func (n *Node) Step(now Time) (calls []Call, next Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if gap := now.Sub(n.stepped); n.stepped != 0 && gap > 2*reportEvery {
		n.resume(gap, now)
	}
	n.stepped = now
	n.watchPeers(now)

	news := n.news
	if now >= n.nextRetry && len(n.retries) > 0 {
		n.nextRetry = now.Add(retryAfter)
		n.urgent = append(n.urgent, n.retries...)
		n.retries = n.retries[:0]
	}
	n.publishUrgent()
	if now >= n.nextRelease {
		n.nextRelease = now.Add(releaseEvery)
		n.releaseIdle(now)
		n.log.compact()
		n.excuseFormers()
	}
	reporting := now >= n.nextReport
	if reporting {
		n.nextReport = now.Add(reportEvery - time.Duration(now)%reportEvery) // All gateways report together, so each wakes less often.
		n.report()
	}
	choresAt := min(n.doChores(now), n.continueSuccessions(now))
	n.settleBequests(now)
	if reporting || n.news > news {
		n.flushed = max(n.flushed, n.news)
	}
	n.advance(now)

	next = min(n.nextReport, choresAt)
	if len(n.retries) > 0 {
		next = min(next, n.nextRetry)
	}
	calls, callAt := n.dueCalls(now)
	return calls, min(next, callAt)
}

// publishUrgent begins the rounds that requests have called for.
func (n *Node) publishUrgent() {
	n.inbox.take(&n.shards, &n.urgent)
	for _, it := range n.urgent {
		it.shard.mu.Lock()
		if own := it.entry.share; own != nil && own.urgent && own.mayBeginRound() {
			n.beginRound(it.shard, it.entry)
		}
		it.shard.mu.Unlock()
	}
	clear(n.urgent)
	n.urgent = n.urgent[:0]
}

// report publishes all keys that have changed.
func (n *Node) report() {
	n.reports.Add(1)
	n.inbox.take(&n.shards, &n.urgent)
	for _, s := range n.shards {
		s.mu.Lock()
		s.dirty = slices.DeleteFunc(s.dirty, func(e *entry) bool { return n.reportKey(s, e) })
		s.mu.Unlock()
	}
}

// reportKey publishes a key that has changed, and reports whether it is clean now.
func (n *Node) reportKey(s *shard, e *entry) (clean bool) {
	switch own := e.share; {
	case own == nil || !own.dirty:
	case own.round != 0: // the lines need not wait for it
		n.publish(s, e)
		return false
	case own.unchanged(e, s.table.terms.Load()):
		own.dirty = false
	default:
		n.beginRound(s, e)
	}
	return true
}

// unchanged reports whether a concurrency limit is back where the peers know it to be.
func (own *share) unchanged(e *entry, tm *terms) bool {
	standing := !own.tight && !own.urgent && own.room >= tm.announced
	return tm.Kind == Concurrent && standing && own.published == claim{allowance: standingAllowance, open: e.open}
}

func (n *Node) releaseIdle(now Time) {
	n.shards = slices.DeleteFunc(n.shards, func(s *shard) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.releaseIdleLocked(now)
		s.listed = len(s.entries) > 0
		return !s.listed
	})
}

// advance ends the rounds that all peers have confirmed, and moves the node on in its life.
func (n *Node) advance(now Time) {
	confirmed, byPrompt := n.confirmed()
	if n.syncVersion != 0 && confirmed >= n.syncVersion {
		n.synced()
		confirmed, byPrompt = n.confirmed()
	}
	if n.current {
		n.currentUntil.Store(int64(n.stepped.Add(pausedAfter)))
	}
	if n.state == joining || now.Sub(n.stepped) > pausedAfter {
		return
	}
	n.confirmStanding(confirmed)
	n.watchMajority()
	ended := 0
	for _, it := range n.rounds {
		if it.version > byPrompt || (!n.current && n.state == serving) {
			break
		}
		it.shard.mu.Lock()
		switch own := it.entry.share; {
		case own == nil || own.round != it.version: // A later round has replaced this one.
		case n.isCutOff && !it.shard.table.terms.Load().mayGoAlone(&own.latest):
			n.held = append(n.held, it)
		default:
			n.endRound(it.shard, it.entry)
		}
		it.shard.mu.Unlock()
		ended++
	}
	clear(n.rounds[:ended])
	n.rounds = n.rounds[ended:]
	if len(n.rounds) == 0 {
		n.rounds = nil // A burst of new keys may have made it large.
	}
}

// synced follows an exchange in which all peers that answer have reported everything.
func (n *Node) synced() {
	switch {
	case n.state == joining:
		n.state = serving
		n.renewAllTerms()
		n.beginSync()
		return
	case n.state == leaving && !n.missesPeer():
		n.state = left
		n.beginSync()
		return
	case n.state == serving:
		n.ready, n.current = true, true
	}
	n.syncVersion = 0
	for _, done := range n.syncs {
		close(done)
	}
	n.syncs = nil
}
