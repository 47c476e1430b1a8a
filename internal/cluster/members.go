package cluster

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"weir/internal/base/mono"
)

const (
	maxMembers  = 1024                         // known nodes, the gone ones included
	forgetAfter = 600 * mono.Time(time.Second) // gone nodes are shown, and dead ones tried again, for ten minutes
	probeEvery  = time.Second                  // memberlist's LAN default: it probes one node each
	welcomers   = 3                            // members that exchange states with a node that came back
)

// ID returns a node's stable id: the first 8 bytes of the SHA-256 of its name.
func ID(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// State is a node's membership state.
type State uint8

const (
	Alive   State = iota
	Suspect       // a member still, but long silent; see Member.Silent
	Dead          // crashed or unreachable
	Left          // left gracefully
)

func (s State) String() string {
	return [...]string{"alive", "suspect", "dead", "left"}[min(s, Left)]
}

// Member is one node as another one sees it.
type Member struct {
	Name    string
	ID      uint64 // ID(Name)
	Self    bool
	Address netip.AddrPort // that it advertises
	Zone    string
	Version string // program version
	State   State
	Since   time.Time // when it became a member, died or left, on this node's wall clock; suspicion does not count

	// FirstSeen is when this node learned the name. A restart or a rejoin does not change it. It is zero for this node.
	FirstSeen time.Time

	// RTT is the last round trip of memberlist's probe; 0: none yet. Each second one member is probed in turn.
	RTT time.Duration
	// Lag is the time since its last frame, or since it joined. It is 0 for departed nodes.
	Lag time.Duration
	// Silent is the time since its last frame or probe reply. After two probe rounds plus 3 s it is Suspect; memberlist does not expose
	// its own suspicion.
	Silent time.Duration

	Frames uint64 // frames received from it
	Lost   uint64 // estimated from gaps in sequence numbers
}

// peer is another node. Fields are under table.mu, but for the atomics.
type peer struct {
	node  memberlist.Node // our own copy: memberlist changes its one
	meta  meta
	state State // Alive, Dead or Left
	since mono.Time
	first mono.Time // when the name first joined

	dialing chan struct{} // holds a token for each handshake in progress

	rtt          time.Duration
	heard, frame mono.Time // the last sign of life, the last frame
	frames, lost uint64
	seq          uint32
	numbered     bool // seq is set
}

func (p *peer) address() netip.AddrPort { return addrPort(p.node.Addr, p.node.Port) }

func addrPort(ip []byte, port uint16) netip.AddrPort {
	a, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(a.Unmap(), port)
}

// table is who is there. memberlist's events keep it; they come with memberlist's lock held, so nothing is called out here.
type table struct {
	mu       sync.Mutex
	byName   map[string]*peer
	instance map[uint64]*peer
	left     []uint64         // gone gracefully since the last take
	meet     []netip.AddrPort // of nodes that came back, to exchange states with
	lastGone mono.Time        // when a node last left or died
	lastLeft bool             // whether that node left gracefully

	targets atomic.Pointer[[]memberlist.Node] // the alive ones; neither the slice nor its nodes ever change
}

func newTable() *table {
	t := &table{byName: map[string]*peer{}, instance: map[uint64]*peer{}}
	t.targets.Store(new([]memberlist.Node))
	return t
}

// put records what memberlist says of a node: it came (joined), or changed what it tells about itself. It reports whether the node
// has come back: it was known before, and has died, left or restarted since.
func (t *table) put(n *memberlist.Node, m meta, joined bool, now mono.Time) (back bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.byName[n.Name]
	back = p != nil && (joined || p.meta.instance != m.instance)
	if p == nil {
		p = &peer{first: now}
		t.byName[n.Name] = p
		joined = true
	}
	if joined || back {
		t.disown(p)
		*p = peer{state: p.state, since: now, first: p.first, heard: now, dialing: make(chan struct{}, dialsAtOnce)}
	}
	if joined {
		p.state = Alive
	}
	p.node, p.meta = *n, m
	p.node.Addr, p.node.Meta = slices.Clone(n.Addr), nil
	t.instance[m.instance] = p
	t.aim()
	return back
}

// plan notes a node that came back for an exchange of states if self is one of the few members, the same in the eyes of all,
// whose task it is. Gossip alone can bring it back without its knowing anybody, and nobody's frames of the meantime got to it.
func (t *table) plan(self uint64, name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	id, before := ID(name), 0
	weight := func(member uint64) uint64 { return (member ^ id) * 0x9e3779b97f4a7c15 }
	for n, p := range t.byName {
		if p.state == Alive && n != name && weight(ID(n)) < weight(self) {
			before++
		}
	}
	if before >= welcomers || len(t.meet) >= maxMembers {
		return false
	}
	t.meet = append(t.meet, t.byName[name].address())
	return true
}

// planAt notes an address for an exchange of states.
func (t *table) planAt(a netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.meet) < maxMembers {
		t.meet = append(t.meet, a)
	}
}

// planned returns the addresses that plan and planAt noted since the last call.
func (t *table) planned() []netip.AddrPort {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.meet
	t.meet = nil
	return m
}

// gone records that a node left or died, and returns which; ok is false if it was not known.
func (t *table) gone(name string, now mono.Time) (s State, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.byName[name]
	if p == nil {
		return 0, false
	}
	p.state, p.since = Dead, now
	t.lastGone = now
	t.lastLeft = p.meta.leaving
	if p.meta.leaving {
		p.state = Left
		t.left = append(t.left, ID(name))
	}
	t.aim()
	return p.state, true
}

// aim makes targets anew. The caller holds mu.
func (t *table) aim() {
	nodes := make([]memberlist.Node, 0, len(t.byName))
	for _, p := range t.byName {
		if p.state == Alive {
			nodes = append(nodes, p.node)
		}
	}
	t.targets.Store(&nodes)
}

// room reports whether a node of this name may be added. When the table is full, the one that is gone longest makes room.
func (t *table) room(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byName[name] != nil || len(t.byName) < maxMembers {
		return true
	}
	oldest := ""
	for n, p := range t.byName {
		if p.state != Alive && (oldest == "" || p.since < t.byName[oldest].since) {
			oldest = n
		}
	}
	if oldest == "" {
		return false
	}
	t.drop(oldest)
	return true
}

func (t *table) drop(name string) {
	t.disown(t.byName[name])
	delete(t.byName, name)
}

func (t *table) disown(p *peer) {
	if t.instance[p.meta.instance] == p {
		delete(t.instance, p.meta.instance)
	}
}

// prune drops nodes that are gone for long.
func (t *table) prune(now mono.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n, p := range t.byName {
		if p.state != Alive && now-p.since > forgetAfter {
			t.drop(n)
		}
	}
}

// take returns the ids of the alive nodes, self among them, and of those that left since the last call, in order.
func (t *table) take(self uint64) (alive, left []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	alive = []uint64{self}
	for n, p := range t.byName {
		if p.state == Alive {
			alive = append(alive, ID(n))
		}
	}
	slices.Sort(alive)
	left, t.left = t.left, nil
	slices.Sort(left)
	return alive, slices.Compact(left)
}

// hear notes a frame. It reports whether its sender is a node that is known, with that very instance.
func (t *table) hear(h header, now mono.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.instance[h.instance]
	if p == nil {
		return false
	}
	p.heard, p.frame = now, now
	p.frames++
	step := int32(h.seq - p.seq)
	switch {
	case !p.numbered:
		p.seq, p.numbered = h.seq, true
	case step > 0:
		p.lost += uint64(step - 1)
		p.seq = h.seq
	case p.lost > 0:
		p.lost-- // late, not lost
	}
	return true
}

// find returns a copy of a node's entry.
func (t *table) find(name string) (peer, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.byName[name]; p != nil {
		return *p, true
	}
	return peer{}, false
}

func (t *table) knows(instance uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.instance[instance] != nil
}

func (t *table) pinged(name string, rtt time.Duration, now mono.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.byName[name]; p != nil {
		p.rtt, p.heard = rtt, now
	}
}

// addresses returns those of the members, and those of the nodes that died without having left.
func (t *table) addresses() (alive, dead []netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.byName {
		switch p.state {
		case Alive:
			alive = append(alive, p.address())
		case Dead:
			dead = append(dead, p.address())
		}
	}
	return alive, dead
}

// members lists the other nodes.
func (t *table) members(now mono.Time) []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	patience := 3*time.Second + 2*time.Duration(len(*t.targets.Load()))*probeEvery
	all := make([]Member, 0, len(t.byName)+1)
	for name, p := range t.byName {
		m := Member{
			Name: name, ID: ID(name), Address: p.address(), Zone: p.meta.zone, Version: p.meta.version,
			State: p.state, Since: p.since.Wall(), FirstSeen: p.first.Wall(), RTT: p.rtt,
			Silent: now.Sub(p.heard), Frames: p.frames, Lost: p.lost,
		}
		if p.state == Alive {
			m.Lag = now.Sub(max(p.frame, p.since))
			if m.Silent > patience {
				m.State = Suspect
			}
		}
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
