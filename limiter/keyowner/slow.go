package keyowner

import (
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/lateness"
)

// This file gives package lateness its evidence, and follows its verdict. The streams of this protocol connect all gateways and
// are always open, so they measure for the other protocols too.

const (
	// stepEvery is the longest time between two steps, whose delays show stalls.
	stepEvery = 100 * time.Millisecond
	// After a late answer, a gateway measures the round trips to probedPeers peers every probeEvery.
	probeEvery  = 200 * time.Millisecond
	probedPeers = 4
	// standbyTimeout is how long a gateway on standby may fail to answer.
	standbyTimeout = 3 * time.Second
)

// slowness holds a node's verdict on slow gateways.
type slowness struct {
	judge    lateness.Judge
	stepDue  mono.Time // time of the next step, or 0
	probedAt mono.Time
	excluded []string // sorted names; replaced, never changed

	peers  []*lateness.Peer // scratch space
	states []lateness.State // scratch space
}

// Slow returns the sorted names of the gateways that the fleet doesn't wait for, which may include this one. The caller must not
// change them. Wake signals after a change.
func (n *Node) Slow() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.slowness.excluded
}

// judgeSelf updates what this gateway tells its peers about its own lateness.
func (n *Node) judgeSelf(now mono.Time) {
	s := &n.slowness
	if s.stepDue != 0 {
		s.judge.NoteTimer(s.stepDue, now)
	}
	s.peers = s.peers[:0]
	sawLateAnswer := false
	for _, l := range n.links {
		s.peers = append(s.peers, &l.timing)
		sawLateAnswer = sawLateAnswer || l.timing.WasLate(now)
	}
	if sawLateAnswer && now.Sub(s.probedAt) >= probeEvery {
		s.probedAt = now
		n.probe(now)
	}
	if state := s.judge.State(s.peers, now); state != n.rounds.own.lateness {
		n.rounds.own.lateness = state
		n.rounds.unannounced = true
	}
	n.followVerdict(now)
}

func (n *Node) probe(now mono.Time) {
	probed := 0
	for _, l := range n.links {
		if probed < probedPeers && l.isMember() {
			probed++
			n.send(l, &record{kind: kindPing}, atOnce, now)
		}
	}
}

// followVerdict works out which gateways are excluded. If this one is, it hands its keys over and goes on standby.
func (n *Node) followVerdict(now mono.Time) {
	if n.stopped {
		return
	}
	s, r := &n.slowness, &n.rounds
	var slow []string
	s.states = s.states[:0]
	add := func(name string, its *status) {
		if its.role == leaving || its.role == joining {
			return
		}
		s.states = append(s.states, its.lateness)
		if its.lateness.IsSlow() {
			slow = append(slow, name)
		}
	}
	add(n.self.peer, &r.own)
	for _, l := range n.links {
		if l.live() || l.status.lateness.IsSlow() {
			add(l.peer, &l.status)
		}
	}
	if !lateness.Excludes(s.states) {
		slow = nil
	}
	slices.Sort(slow)
	if !slices.Equal(slow, s.excluded) {
		s.excluded = slow
		signal(n.wake)
	}

	if r.own.role == joining || r.next == leaving {
		return
	}
	if slices.Contains(slow, n.self.peer) {
		r.plan(standby, now.Add(longestCopyIfSlow))
	} else {
		r.plan(serving, now.Add(longestCopy))
	}
	r.followPlan(now)
}
