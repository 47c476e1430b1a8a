package keyowner

import (
	"time"

	"weir/internal/base/mono"
)

const (
	// These bound how long a peer may fail to answer.
	minTimeout = 4 * batchEvery
	maxTimeout = 1500 * time.Millisecond
	// closeAfter is how long the stream to a silent peer stays open. TCP would take long to notice that a partition has healed.
	closeAfter = 3 * time.Second
	// watchEvery is how often a gateway tests the one peer that it watches, so that an idle fleet notices a failure too.
	watchEvery = time.Second
)

// health finds the peers that have stopped answering. Only a peer that owes a confirmation can be late.
type health struct {
	node     *Node
	timeout  time.Duration
	lastStep mono.Time
	started  bool
}

// SetMaxWait says how long requests wait for an owner. The node gives up on a peer early enough for the next owner to answer them.
func (n *Node) SetMaxWait(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.health.timeout = min(max(d*4/5, minTimeout), maxTimeout)
	n.health.started = false // The next step was planned by the old timeout.
	signal(n.wake)
}

// Unlinked returns the peers that have no stream to this gateway, or have stopped answering on it.
func (n *Node) Unlinked() (names []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range n.rounds.peers {
		if l := n.linkTo(name); l == nil || !l.live() {
			names = append(names, name)
		}
	}
	return names
}

func (h *health) hasStalled(now mono.Time) bool {
	return h.started && now.Sub(h.lastStep) >= h.timeout*3/4
}

// noticeStall finds out that this process has been paused for so long that its peers may have taken over its keys.
func (h *health) noticeStall(now mono.Time) {
	if !h.hasStalled(now) {
		return
	}
	stall := now.Sub(h.lastStep)
	h.lastStep = now
	for _, l := range h.node.links {
		l.lastHeard = now // The silence was not the peer's.
		l.suspected = false
	}
	// On standby there are no keys to lose, and a round would make the peers wait.
	r := &h.node.rounds
	if r.own.role != standby || stall >= standbyTimeout*3/4 {
		r.noteStall(now)
	}
}

// lateAt returns when a peer becomes suspect. Late answers to and from a gateway on standby are expected. If a round gave up
// on such a gateway, each of its returns would begin another.
func (h *health) lateAt(l *Link) mono.Time {
	if h.node.rounds.own.role == standby || l.status.role == standby {
		return l.lateAt(standbyTimeout)
	}
	return l.lateAt(h.timeout / 2)
}

// hear notes that a message has arrived.
func (h *health) hear(l *Link, now mono.Time) {
	l.lastHeard = now
	l.suspected = false
	if l.silent {
		l.silent = false
		h.node.rounds.noteReturn(now)
	}
}

// suspect gives a peer half of the timeout to answer.
func (h *health) suspect(l *Link, now mono.Time) {
	if l.suspected || l.silent {
		return
	}
	l.suspected = true
	l.lostAt = now.Add(h.timeout/2 + 2*l.roundTrip)
	h.node.send(l, &record{kind: kindPing}, atOnce, now)
	signal(h.node.wake)
}

func (h *health) check(now mono.Time) {
	n := h.node
	h.lastStep = max(h.lastStep, now)
	h.started = true
	watched := h.watched()
	for _, l := range n.links {
		switch {
		case l.silent:
			if now.Sub(l.lastHeard) >= closeAfter {
				n.close(l, now)
			}
		case l.suspected:
			if now >= l.lostAt {
				l.silent = true
				n.giveUpOn(l, now)
			}
		case now >= h.lateAt(l):
			h.suspect(l, now)
			n.rounds.shareSuspicion(l, now)
		case !l.isIdle():
		case (len(l.asks) > 0 || n.rounds.waitsFor(l)) && now.Sub(l.lastHeard) >= batchEvery,
			l == watched && now.Sub(l.measuredAt) >= watchEvery:
			n.send(l, &record{kind: kindPing}, atOnce, now)
		}
	}
}

// watched returns the next member in the ring of ids, or nil.
func (h *health) watched() (next *Link) {
	self := h.node.self.id
	for _, l := range h.node.links {
		if l.isMember() && (next == nil || l.id-self < next.id-self) {
			next = l
		}
	}
	return next
}

func (h *health) due(now mono.Time) mono.Time {
	next := now.Add(min(h.timeout/4, stepEvery))
	for _, l := range h.node.links {
		switch {
		case l.silent:
		case l.suspected:
			next = min(next, l.lostAt)
		default:
			next = min(next, h.lateAt(l))
		}
	}
	return next
}
