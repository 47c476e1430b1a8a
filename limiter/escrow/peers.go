package escrow

import (
	"math"
	"slices"
	"time"
)

const (
	heartbeatEvery  = time.Second
	silentAfter     = time.Second            // without a reply to a call
	joinSilentAfter = 5 * time.Second        // the same for a node that does not know the counts yet
	dropAfter       = 2 * time.Second        // without a message from a peer that is no member
	redialAfter     = 100 * time.Millisecond // after a call has failed
	maxPeers        = 1024

	// MaxCalls is the most calls that are in flight to one gateway.
	MaxCalls = 8
	// overlapGap is the pause before a further call, for each one in flight. Each call repeats all that is unconfirmed.
	overlapGap = 5 * time.Millisecond

	// A large fleet without trouble sends its heartbeats less often.
	heartbeatPerPeer = 250 * time.Millisecond
	longestHeartbeat = 10 * time.Second
)

// link is a gateway's name, by which it is called.
type link struct {
	name    string
	member  bool  // the failure detector lists it; otherwise only a message has named it
	peer    *peer // who replied last; nil if nobody has
	probe   bool  // another run has used the name, so call at once
	silent  bool
	owed    Time // since when a reply is outstanding; 0: none is
	replied Time
	failed  Time

	calls  int    // calls in flight
	called Time   // time of the last call
	sent   uint64 // end of the log at that time
}

// noteReply ends a call that p has answered.
func (l *link) noteReply(p *peer, now Time) {
	l.calls = max(0, l.calls-1)
	l.peer = p
	l.probe, l.silent = false, false
	l.replied = now
	l.failed = 0
	l.owed = 0
	if l.calls > 0 {
		l.owed = now
	}
}

// peer is another run of a gateway.
type peer struct {
	origin     origin
	name       string
	state      state
	met, heard Time // its first message and its last
	in         *stream
	excuses    bool // whether it is slow, and waits for this node; see Node.excuses

	// What it has of this node's log.
	session    uint64 // tells this reading of the log from one before the peer was dropped
	have       uint64
	complete   uint64 // the end of the last message that reached the log's end; 0: it reads from the start
	confirmed  uint64 // complete, as told by a message that reached the end of its own log
	wantsAll   bool
	goal       uint64 // the log's end when maxMessage was set
	maxMessage int
}

// stream is what this node has of a peer's log. Claims belong to it, and end with it.
type stream struct {
	origin   origin
	session  uint64
	sequence uint64
	have     uint64
	complete uint64
	behind   bool // the peer has more
	silent   bool
	lost     bool             // it is silent, and does not call this node either
	standing map[uint64]int64 // by table
}

// final reports whether the peer has sent its last lines. p may be nil.
func (p *peer) final() bool { return p != nil && p.state >= leaving }

// SetMembers gives the names of the other gateways that the failure detector takes to be alive.
func (n *Node) SetMembers(names []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.setMembers(names)
	n.inbox.signal()
}

func (n *Node) setMembers(names []string) {
	for _, l := range n.links {
		l.member = false
	}
	for _, name := range names {
		if l := n.link(name); l != nil {
			l.member = true
		}
	}
}

// link returns the link of that name, which may be new. It returns nil for this node's own name, and if there are too many.
func (n *Node) link(name string) *link {
	if l := n.linksByName[name]; l != nil {
		return l
	}
	if name == n.name || len(n.links) >= maxPeers {
		return nil
	}
	l := &link{name: name}
	n.links = append(n.links, l)
	n.linksByName[name] = l
	n.renewAllTerms()
	n.inbox.signal()
	return l
}

func (n *Node) peer(o origin) *peer {
	for _, p := range n.peers {
		if p.origin == o {
			return p
		}
	}
	return nil
}

// linked reports whether a peer is the one that replies under some name.
func (n *Node) linked(p *peer) bool {
	if l := n.linksByName[p.name]; l != nil && l.peer == p {
		return true
	}
	return slices.ContainsFunc(n.links, func(l *link) bool { return l.peer == p })
}

// confirmed returns the version that all peers have confirmed, and the same without the slow ones. A node that knows the counts
// waits only for peers that may be spending.
func (n *Node) confirmed() (byAll, byPrompt uint64) {
	byAll, byPrompt = n.version, n.version
	await := func(p *peer) {
		if p.state != serving && n.current {
			return
		}
		byAll = min(byAll, p.confirmed)
		if !n.skips(p) {
			byPrompt = min(byPrompt, p.confirmed)
		}
	}
	for _, l := range n.links {
		switch {
		case l.silent:
		case l.peer == nil && !n.current:
			return 0, 0
		case l.peer != nil && !l.probe:
			await(l.peer)
		default: // Any run of that name may be the one that replies next.
			for _, p := range n.peers {
				if p == l.peer || p.name == l.name {
					await(p)
				}
			}
		}
	}
	return byAll, byPrompt
}

// missesPeer reports whether some gateway may lack what this node has published.
func (n *Node) missesPeer() bool {
	return slices.ContainsFunc(n.peers, func(p *peer) bool { return p.in.silent && !p.final() }) ||
		slices.ContainsFunc(n.links, func(l *link) bool { return l.silent && !l.peer.final() })
}

// watchPeers notices silence, and drops the gateways that are gone.
func (n *Node) watchPeers(now Time) {
	before := len(n.links) + len(n.peers)
	patience := goneAfter(max(len(n.links), len(n.peers)))
	n.links = slices.DeleteFunc(n.links, func(l *link) bool {
		timeout := silentAfter
		if !n.ready && l.member {
			timeout = joinSilentAfter
		}
		if l.owed != 0 && now.Sub(l.owed) >= timeout {
			n.silence(l)
		}
		unheard := l.silent && (l.peer == nil || now.Sub(l.peer.heard) > patience)
		isGone := !l.member && (unheard || l.peer != nil && l.peer.state == left && !l.probe)
		if isGone {
			delete(n.linksByName, l.name)
		}
		return isGone
	})
	delivered := uint64(math.MaxUint64)
	n.peers = slices.DeleteFunc(n.peers, func(p *peer) bool {
		if !n.linked(p) && (p.state == left || now.Sub(p.heard) > patience) {
			n.dropped(p, now)
			return true
		}
		l := n.linksByName[p.name]
		p.in.silent = l == nil || l.silent || l.peer != p && now.Sub(p.heard) >= silentAfter
		p.in.lost = p.in.silent && p.unheard(n.links, now)
		delivered = min(delivered, p.complete)
		return false
	})
	n.delivered.Store(delivered)
	if len(n.links)+len(n.peers) != before {
		n.renewAllTerms()
	}
}

// silence stops waiting for a gateway. If this node is still to read its log, it reads the others' again, with that gateway's lines.
func (n *Node) silence(l *link) {
	l.silent = true
	if n.ready || n.wantsAll || l.peer != nil && l.peer.in.complete != 0 {
		return
	}
	n.wantsAll = true
	for _, p := range n.peers {
		p.in.have, p.in.complete = 0, 0
		p.confirmed = 0
	}
}

// dropped passes on the lines of a peer that is gone, unless all gateways have them.
func (n *Node) dropped(p *peer, now Time) {
	replaced := slices.ContainsFunc(n.links, func(l *link) bool { return l.name == p.name && l.peer != nil })
	ended := record{origin: p.origin, since: now}
	if replaced {
		ended.state = leaving
	}
	n.note(ended, now)
	n.roster.touch(p.origin, now)
	if p.state != left {
		n.chores.relay = append(n.chores.relay, p.origin)
	}
}

// resume follows a pause of this node, which must not count as the peers' silence. After a long one they may have dropped it.
func (n *Node) resume(gap time.Duration, now Time) {
	for _, l := range n.links {
		l.silent = l.silent && gap <= pausedAfter
		if l.owed != 0 {
			l.owed = min(now, l.owed.Add(gap))
		}
	}
	if gap <= pausedAfter {
		return
	}
	for _, p := range n.peers {
		p.heard = now
	}
	n.doubt()
}

// Call is a message for another gateway's Node.Answer. Pass the reply to Replied, or else call Failed.
type Call struct {
	To      string
	Message []byte
}

// dueCalls returns a call to each gateway that needs one, and when the next one is due.
func (n *Node) dueCalls(now Time) (calls []Call, next Time) {
	next = math.MaxInt64
	heartbeat := heartbeatFor(n.links, len(n.peers))
	for _, l := range n.links {
		at := n.nextCall(l, heartbeat)
		if now < at {
			next = min(next, at)
			continue
		}
		l.calls++
		l.called = now
		l.sent = n.version
		if l.owed == 0 {
			l.owed = now
		}
		calls = append(calls, Call{To: l.name, Message: n.compose(l.peer)})
	}
	return calls, next
}

// nextCall returns when a gateway needs its next call.
func (n *Node) nextCall(l *link, heartbeat time.Duration) Time {
	p := l.peer
	isUnknown := p == nil || l.probe
	if l.calls > 0 {
		// A waiting request would need two round trips if its round had to wait for the calls in flight.
		isAwaited := !isUnknown && !l.silent && l.sent < n.awaited && !n.skips(p)
		if isAwaited && p.goal == 0 && l.calls < MaxCalls {
			return l.called.Add(overlapGap * time.Duration(l.calls))
		}
		return math.MaxInt64
	}
	isBehind := !isUnknown && p.state != left && (p.confirmed < n.flushed || p.in.behind)
	if isBehind && p.state == joining && p.goal != 0 && !p.in.behind { // It fetches the rest itself, so a call would only repeat that.
		return max(max(l.replied, p.heard).Add(reportEvery), l.failed.Add(redialAfter))
	}
	if isUnknown || isBehind || l.owed != 0 {
		return l.failed.Add(redialAfter)
	}
	return l.replied.Add(heartbeat)
}

// heartbeatFor returns how long a gateway that has confirmed everything goes without a call.
func heartbeatFor(links []*link, peers int) time.Duration {
	inTrouble := func(l *link) bool { return l.silent || !l.member }
	if peers != len(links) || slices.ContainsFunc(links, inTrouble) {
		return heartbeatEvery
	}
	return calmHeartbeat(peers)
}

func calmHeartbeat(peers int) time.Duration {
	return min(max(heartbeatEvery, time.Duration(peers)*heartbeatPerPeer), longestHeartbeat)
}

// goneAfter is dropAfter in a fleet of any size. A gateway that can't be called sees no trouble, so it keeps its slow heartbeat.
// Its allowances must last from one heartbeat to the next.
func goneAfter(peers int) time.Duration { return dropAfter - heartbeatEvery + calmHeartbeat(peers) }

// Failed says that a call got no reply. absent says that certainly no such node runs there, so there is no need to wait for it.
func (n *Node) Failed(to string, absent bool, now Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failedLocked(to, absent, now)
}

func (n *Node) failedLocked(to string, absent bool, now Time) {
	if l := n.linksByName[to]; l != nil {
		l.calls = max(0, l.calls-1)
		l.failed = now
		if absent {
			n.silence(l)
		}
	}
	n.inbox.signal()
}
