package permits

import (
	"slices"
	"sync"

	"weir/internal/base/mono"
)

// Node is one gateway's part in the protocol: always a member, and sometimes the coordinator. Safe for concurrent use.
type Node struct {
	name string
	wake chan struct{} // has room for one

	mu          sync.Mutex
	peers       []Peer   // nil until SetPeers
	slow        []string // see SetSlow
	links       []*Link
	member      member
	coordinator coordinator
	left        bool

	now, next mono.Time // of the last Step, and when the next is due
	outbox    []Send
}

// Peer is another gateway of the cluster.
type Peer struct {
	Name string
	Lost bool // it has crashed or is cut off
}

// Send is a message for a link. If Message is nil, the link is to be closed after its earlier messages.
type Send struct {
	Link    *Link
	Message []byte
}

// NewNode returns the node of the gateway with that name. Its pools have no permits until SetPeers and Step are called.
func NewNode(name string) *Node {
	n := &Node{name: name, wake: make(chan struct{}, 1), next: mono.Never}
	own, other := &Link{peer: name, uplink: true}, &Link{peer: name}
	own.twin, other.twin = other, own
	n.links = []*Link{own, other}
	n.member = member{node: n, ready: make(chan struct{})}
	n.coordinator = coordinator{node: n}
	return n
}

// Name returns the gateway's name.
func (n *Node) Name() string { return n.name }

// Wake gets a value when Step is due sooner than it said.
func (n *Node) Wake() <-chan struct{} { return n.wake }

// Ready is closed once the pools have their first permits.
func (n *Node) Ready() <-chan struct{} { return n.member.ready }

func (n *Node) signal() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// SetPeers says which other gateways the cluster has. The node stops following those that are lost or have left.
func (n *Node) SetPeers(peers []Peer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.peers = append([]Peer{}, peers...)
	for _, l := range slices.Clone(n.links) {
		if l.uplink && l.twin == nil && !slices.Contains(peers, Peer{Name: l.peer}) {
			n.close(l, n.now)
		}
	}
	n.member.testLinks = true // a peer may have restarted without closing its streams
	n.signal()
}

// SetSlow names the gateways that are often late, which may include this one. They coordinate only if no other gateway can.
func (n *Node) SetSlow(names []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow = names
	n.signal()
}

// outranks reports whether members prefer the gateway a to b as their coordinator.
func (n *Node) outranks(a, b string) bool {
	if isSlow := slices.Contains(n.slow, a); isSlow != slices.Contains(n.slow, b) {
		return !isSlow
	}
	return a < b
}

// Candidates returns the gateways to which this one needs a link: those that outrank it, now or once no gateway is slow.
func (n *Node) Candidates() (names []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.peers {
		mayCoordinate := p.Name < n.name || n.outranks(p.Name, n.name)
		if !p.Lost && mayCoordinate && !n.left {
			names = append(names, p.Name)
		}
	}
	return names
}

// Dialed adds a stream that this gateway has opened to a candidate.
func (n *Node) Dialed(peer string) *Link { return n.add(&Link{peer: peer, uplink: true}) }

// Accepted adds a stream that another gateway has opened.
func (n *Node) Accepted(peer string) *Link { return n.add(&Link{peer: peer}) }

func (n *Node) add(l *Link) *Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links = append(n.links, l)
	n.signal()
	return l
}

// Closed says that a link's stream has ended.
func (n *Node) Closed(l *Link, now mono.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.close(l, now)
	n.signal()
}

// Receive takes a message from a link, and keeps it. Call Step afterwards. After an error the link is closed.
func (n *Node) Receive(l *Link, data []byte, now mono.Time) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.receive(l, data, n.clock(now))
	if err != nil {
		n.close(l, n.now)
	}
	return err
}

func (n *Node) receive(l *Link, data []byte, now mono.Time) error {
	if l.closed || n.left {
		return nil
	}
	m, err := decode(data)
	if err != nil {
		return err
	}
	if err := l.note(m, now); err != nil {
		return err
	}
	if l.uplink {
		return n.member.receive(l, m, now)
	}
	return n.coordinator.receive(l, m, now)
}

// Step does what is due. It returns what to send, in order, and when to call it again.
func (n *Node) Step(now mono.Time) (sends []Send, next mono.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now = n.clock(now)
	n.next = mono.Never
	if n.left {
		n.closeAll(now)
	}
	for again := n.peers != nil && !n.left; again; {
		n.closeSilent(now)
		n.member.step(now)
		again = n.deliverOwn(now)
		n.coordinator.step(now)
		n.confirm(now)
		again = n.deliverOwn(now) || again
	}
	sends, n.outbox = n.outbox, nil
	return sends, n.next
}

// Leave gives up the permits and the coordinator's role. Call it once no request is in progress; the next Step has the last messages.
func (n *Node) Leave(now mono.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.member.link; l != nil && l.twin == nil && !n.left {
		n.send(l, &message{flags: bye | leaving}, n.clock(now))
	}
	n.left = true
	n.signal()
}

// clock returns a time that never goes back. If this gateway was itself paused, its peers get that long again to confirm.
func (n *Node) clock(now mono.Time) mono.Time {
	n.now = max(n.now, now)
	if n.next == mono.Never || n.now.Sub(n.next) < lateAfter {
		return n.now
	}
	paused := n.now.Sub(n.next)
	n.next = n.now
	for _, l := range n.links {
		for i, at := range l.sentAt {
			l.sentAt[i] = min(n.now, at.Add(paused))
		}
	}
	return n.now
}

// due reports whether the time at has come. If not, it asks for a Step then.
func (n *Node) due(at mono.Time) bool {
	if at > n.now {
		n.next = min(n.next, at)
	}
	return at <= n.now
}

func (n *Node) send(l *Link, m *message, now mono.Time) {
	l.stamp(m, now)
	n.due(l.overdueAt(lateAfter))
	n.outbox = append(n.outbox, Send{Link: l, Message: m.encode()})
}

// confirm sends the confirmations that no other message has carried.
func (n *Node) confirm(now mono.Time) {
	for _, l := range n.links {
		if l.acked != l.received && (l.ackNow || n.due(l.nextBatch())) {
			n.send(l, &message{}, now)
		}
	}
}

// deliverOwn passes on the messages between this gateway's member and coordinator, and reports whether there were any.
func (n *Node) deliverOwn(now mono.Time) (delivered bool) {
	sends := n.outbox
	n.outbox = nil
	for _, s := range sends {
		if s.Link.twin == nil {
			n.outbox = append(n.outbox, s)
			continue
		}
		if err := n.receive(s.Link.twin, s.Message, now); err != nil {
			panic("BUG: permits: a gateway rejected its own message: " + err.Error())
		}
		delivered = true
	}
	return delivered
}

func (n *Node) closeSilent(now mono.Time) {
	for {
		i := slices.IndexFunc(n.links, func(l *Link) bool { return n.due(l.overdueAt(lostAfter)) })
		if i < 0 {
			return
		}
		n.links[i].silent = true
		n.close(n.links[i], now)
	}
}

func (n *Node) closeAll(now mono.Time) {
	for _, l := range slices.Clone(n.links) {
		if l.twin == nil {
			n.close(l, now)
		}
	}
}

func (n *Node) close(l *Link, now mono.Time) {
	if l.closed {
		return
	}
	l.closed = true
	n.links = slices.DeleteFunc(n.links, func(other *Link) bool { return other == l })
	n.outbox = append(n.outbox, Send{Link: l})
	if l.session != nil {
		n.coordinator.lose(l.session, now)
	}
}
