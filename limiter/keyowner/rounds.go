package keyowner

import (
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/lateness"
)

const (
	// announceGap is the least time between two announcements of a round. Gateways that start together would cause many.
	announceGap = 2 * time.Millisecond
	// joinTimeout is how long a starting gateway waits for its streams to the others.
	joinTimeout = 3 * time.Second
	// returnTimeout is the same for a gateway that was paused.
	returnTimeout = time.Second
)

// role says whether a gateway owns keys. The values of role and phase are part of the wire format.
type role uint8

const (
	joining role = iota
	serving
	leaving
	standby // slow, so it owns no keys and has no allowances; on the wire, leaving with statusStandby
)

// phase is how far a gateway has come in a round. The package comment describes the phases.
type phase uint8

const (
	draining phase = iota
	moving
	moved
	recalling
	ready
)

// status is what a gateway tells its peers about itself.
type status struct {
	role    role
	round   uint64
	phase   phase
	view    uint64 // a hash of the members
	members int
	age     time.Duration // for how long the gateway, or those that it has taken keys from, have been running
	suspect uint64        // the id of a peer that is late, or 0

	lateness lateness.State

	plansChange bool // whether it will give up its keys, or return from standby
	owesCopies  bool // whether the receiver must wait for its copies before taking keys
}

// rounds gives each slot its owner, and moves the keys when the members change.
type rounds struct {
	node   *Node
	own    status
	next   role // role that this gateway wants
	copies copies
	slots  slots
	peers  []string // the other gateways of the cluster, with or without a link
	lost   []string // those of them that have stopped answering without leaving

	// lendsTo is the number of members that allowances are computed for, or 0 while no allowances of this gateway's keys are in use.
	lendsTo   int
	scans     []scan
	scanning  bool      // A long scan is in progress. Only Step continues it, so that messages are confirmed in between.
	nextSlice mono.Time // end of its pause, or 0 before that is known
	newcomers []*Link   // These members have had no news from this gateway yet.

	startedAt  mono.Time
	peersSince mono.Time // The fleet has been running since then, by what the peers say.

	unannounced bool // The peers have not been told of the last change of own.
	announcedAt mono.Time

	agreeUntil  mono.Time // After this, a round goes on although views differ.
	expected    []string  // These peers must be heard before this gateway takes keys, or expectUntil must pass.
	expectUntil mono.Time
	stalled     bool // The process was paused, so no slot counts as settled until the round ends.

	joined, left chan struct{}
}

func newRounds(n *Node) rounds {
	r := rounds{node: n, expectUntil: mono.Never, peersSince: mono.Never, joined: make(chan struct{}), left: make(chan struct{})}
	r.own.lateness = lateness.Prompt
	r.next = serving
	return r
}

// Join starts the node. The returned channel is closed once the node has its keys. Call Join before Connect.
func (n *Node) Join(name string, peers []string, now mono.Time) <-chan struct{} {
	now = n.lock(now)
	defer n.unlock(now)
	r := &n.rounds
	n.self = newLink(name)
	r.startedAt = now
	r.copies.until = now.Add(longestCopy)
	r.peers, r.expected = peers, peers
	r.expectUntil = now.Add(joinTimeout)
	r.advance(now)
	return r.joined
}

// SetPeers names the other gateways that are up. The node stops reserving the permits of all others.
func (n *Node) SetPeers(peers []string, now mono.Time) {
	now = n.lock(now)
	defer n.unlock(now)
	r := &n.rounds
	for _, l := range n.links {
		if slices.Contains(r.peers, l.peer) && !slices.Contains(peers, l.peer) {
			n.health.suspect(l, now)
		}
	}
	r.peers = peers
	r.lost = slices.DeleteFunc(r.lost, func(name string) bool { return !slices.Contains(peers, name) })
	n.dropClaims(now, func(c *claim) bool { return !r.isPresent(c.from) && !slices.Contains(peers, c.from) })
	r.advance(now)
}

// LeaveWithin gives this gateway's keys to the others within d. The returned channel is closed once they have them.
func (n *Node) LeaveWithin(d time.Duration, now mono.Time) <-chan struct{} {
	now = n.lock(now)
	defer n.unlock(now)
	r := &n.rounds
	r.plan(leaving, now.Add(d-uncopiedRound))
	r.advance(now)
	return r.left
}

// PeersSince returns since when other gateways have kept the table's keys without a break, or mono.Never if none has been heard.
func (t *Table) PeersSince() mono.Time {
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	return t.node.rounds.peersSince
}

// route returns the link to a key's owner, or nil while the key is moving.
func (r *rounds) route(k Key) *Link {
	if s := r.slots.of(k); s.owner == s.settled && !r.stalled {
		return s.owner
	}
	return nil
}

// owns reports whether this gateway is the owner of a key by its own view.
func (r *rounds) owns(k Key) bool { return r.slots.of(k).owner == r.node.self }

// mayBorrow reports whether the allowances of a peer's keys are valid.
func (r *rounds) mayBorrow(l *Link) bool {
	return r.own.role == serving && l.status.round == r.own.round && l.status.phase == ready
}

// waitsFor reports whether the round is unfinished at a peer.
func (r *rounds) waitsFor(l *Link) bool {
	return r.own.role != joining && l.takesPart() && (l.status.round != r.own.round || l.status.phase != ready)
}

// isPresent reports whether a gateway is this one, or takes part in rounds.
func (r *rounds) isPresent(name string) bool {
	l := r.node.linkTo(name)
	return name == r.node.self.peer || l != nil && l.takesPart()
}

// begin starts a round, or enters one that a peer has started.
func (r *rounds) begin(round uint64, now mono.Time) {
	r.own.round = round
	r.own.phase = draining
	r.scans = nil
	r.scanning = false
	r.copies.isRunning = false
	r.copies.isOutdated = true
	r.agreeUntil = now.Add(r.node.health.timeout)
	r.updateView()
	r.unannounced = true
	signal(r.node.wake)
	r.node.unpark(now) // A slot may have got its old owner back.
	for a := range r.node.undecided {
		a.owner.answerWaiting(a, now)
	}
}

// updateView follows a change of the members.
func (r *rounds) updateView() {
	var members []*Link
	for _, l := range r.node.links {
		l.hasCopies = false // This gateway may get further slots.
		if l.isMember() {
			members = append(members, l)
		}
	}
	if r.own.role == serving {
		members = append(members, r.node.self)
	}
	r.own.members = len(members)
	r.own.view = 0
	for _, l := range members {
		r.own.view += l.id
	}
	r.slots.assign(members, r.node.self)
}

func (r *rounds) statusFor(l *Link, now mono.Time) status {
	s := r.own
	s.owesCopies = r.owesCopies(l)
	s.age = now.Sub(min(r.startedAt, r.peersSince))
	return s
}

func (r *rounds) announce(now mono.Time) {
	r.unannounced = false
	r.announcedAt = now
	for _, l := range r.node.links {
		if !l.silent {
			r.node.send(l, &record{kind: kindStatus, status: r.statusFor(l, now)}, atOnce, now)
		}
	}
	r.own.suspect = 0
}

// hear takes in a peer's status.
func (r *rounds) hear(l *Link, s status, now mono.Time) {
	tookPart, wasMember := l.takesPart(), l.isMember()
	hadMoved := l.status.round == s.round && l.status.phase == moved
	if !l.heard || s.plansChange != l.status.plansChange {
		r.copies.isOutdated = true
	}
	r.lost = slices.DeleteFunc(r.lost, func(name string) bool { return name == l.peer })
	l.status = s
	l.heard = true
	r.peersSince = min(r.peersSince, now.Add(-s.age))
	if s.phase == moved && !hadMoved {
		r.node.forgetKeysOf(l) // The peer says again what still holds.
		r.keepCopies()
	}
	if i := slices.IndexFunc(r.node.links, func(other *Link) bool { return other.id == s.suspect }); i >= 0 {
		r.node.health.suspect(r.node.links[i], now)
	}
	isNew := l.takesPart() && !tookPart
	isAhead := s.round > r.own.round
	switch {
	case r.own.role == joining:
		r.own.round = max(r.own.round, s.round)
	case !l.takesPart():
	case isAhead && s.phase == draining:
		r.begin(s.round, now)
	case isAhead: // The peer has gone on without this gateway.
		r.begin(s.round+1, now)
	case isNew && (s.round < r.own.round || s.phase != draining):
		r.begin(r.own.round+1, now)
	case wasMember != l.isMember() || isNew:
		r.noteChange(now)
	case s.round == r.own.round && s.phase >= recalling:
		r.settle(l, now)
	}
}

// noteChange follows a change of the members. A round that has not moved any keys yet can include it.
func (r *rounds) noteChange(now mono.Time) {
	if r.own.phase == draining {
		r.begin(r.own.round, now)
	} else {
		r.begin(r.own.round+1, now)
	}
}

// noteLoss handles a peer that is silent or gone. Its buckets are rebuilt from what the other gateways know of them.
func (r *rounds) noteLoss(l *Link, now mono.Time) {
	r.copies.isOutdated = true
	wasServing := l.status.role == serving || l.status.role == standby
	if wasServing && slices.Contains(r.peers, l.peer) && !slices.Contains(r.lost, l.peer) {
		r.lost = append(r.lost, l.peer)
	}
	affected := l.status.role == standby && r.own.role != joining // A round drops its open charges.
	for i := range r.slots.all {
		if s := &r.slots.all[i]; s.settled == l || s.owner == l {
			s.settled = nil
			s.duty = max(s.duty, mustMerge)
			affected = true
		}
	}
	if affected {
		r.noteChange(now)
	}
}

// minorityShare returns how many permits of a key this gateway's side may use while it hears no majority: its allowances.
func (r *rounds) minorityShare(terms Terms) (permits int64, isMinority bool) {
	all := len(r.peers) + 1
	heard := all - len(r.lost)
	return int64(heard) * terms.allowance(all), 2*heard <= all
}

// noteReturn handles a silent peer that is heard again.
func (r *rounds) noteReturn(now mono.Time) {
	if r.own.role != joining {
		r.begin(r.own.round+1, now)
	}
}

// noteStall keeps a gateway that was paused from deciding anything until it has heard what happened meanwhile.
func (r *rounds) noteStall(now mono.Time) {
	if r.own.role == joining || !slices.ContainsFunc(r.node.links, (*Link).takesPart) {
		return
	}
	r.stalled = true
	r.expected = r.peers
	r.expectUntil = now.Add(returnTimeout)
	r.begin(r.own.round+1, now)
}

// shareSuspicion has all gateways test a late peer now, so that they give up on it at the same time.
func (r *rounds) shareSuspicion(l *Link, now mono.Time) {
	if r.own.role != joining && l.isMember() {
		r.own.suspect = l.id
		r.noteChange(now)
	}
}

// settle opens the slots of an owner that has all its buckets.
func (r *rounds) settle(l *Link, now mono.Time) {
	for i := range r.slots.all {
		if s := &r.slots.all[i]; s.owner == l {
			s.settled = l
			if l == r.node.self {
				s.duty = mustHandOver
			}
		}
	}
	r.node.unpark(now)
}

// advance takes the round as far as it can go.
func (r *rounds) advance(now mono.Time) {
	r.followPlan(now)
	if r.own.role == joining {
		return
	}
	if r.unannounced && now >= r.announcedAt.Add(announceGap) {
		r.announce(now)
	}
	if r.own.phase == draining && r.isDrained(now) {
		r.own.phase = moving
		r.beginMoving(now)
	}
	if r.own.phase == moving && r.runScans(now) {
		r.endMoving(now)
		r.own.phase = moved
		r.announce(now)
	}
	if r.own.phase == moved && r.allHaveMoved() {
		r.own.phase = recalling
		r.beginRecalling(now)
		r.openSlots(now)
	}
	if r.own.phase == recalling && r.runScans(now) {
		r.endRecalling()
		r.announce(now)
	}
	if r.own.phase == ready {
		if r.runScans(now) {
			r.advanceCopies()
		}
		r.notifyWaiting()
		r.followPlan(now)
	}
}

// openSlots lets this gateway answer for its keys. Only their allowances wait for the end of a long scan.
func (r *rounds) openSlots(now mono.Time) {
	if r.runScans(now) {
		r.endRecalling()
	}
	r.stalled = false
	r.expected = nil
	r.announce(now)
	r.settle(r.node.self, now)
	r.node.dropRefusals()
}

func (r *rounds) lacksExpected(now mono.Time) bool {
	isMissing := func(name string) bool {
		l := r.node.linkTo(name)
		return (l == nil || !l.live()) && slices.Contains(r.peers, name)
	}
	return now < r.expectUntil && (r.node.self.peer == "" || slices.ContainsFunc(r.expected, isMissing))
}

// isDrained reports whether no record about a moving key is still on its way to or from this gateway.
func (r *rounds) isDrained(now mono.Time) bool {
	if r.lacksExpected(now) {
		return false
	}
	for _, l := range r.node.links {
		if !l.takesPart() {
			continue
		}
		agrees := l.status.view == r.own.view || now >= r.agreeUntil
		if l.status.round != r.own.round || !agrees {
			return false
		}
		for _, w := range l.asks {
			if r.slots.of(w.request.Key).owner != l {
				return false
			}
		}
	}
	return true
}

func (r *rounds) allHaveMoved() bool {
	return !slices.ContainsFunc(r.node.links, func(l *Link) bool { return l.takesPart() && l.status.phase < moved })
}

// notifyWaiting ends the waits of Join and LeaveWithin.
func (r *rounds) notifyWaiting() {
	links := r.node.links
	if !isClosed(r.joined) && !slices.ContainsFunc(links, r.waitsFor) {
		close(r.joined)
	}
	if r.own.role == leaving && !isClosed(r.left) && !slices.ContainsFunc(links, func(l *Link) bool { return l.takesPart() && !l.isIdle() }) {
		close(r.left)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// due returns when the round can advance without a message.
func (r *rounds) due(now mono.Time) mono.Time {
	switch {
	case len(r.scans) > 0:
		return max(now, r.nextSlice)
	case r.unannounced && r.own.role != joining:
		return r.announcedAt.Add(announceGap)
	case r.own.phase == draining && now < r.agreeUntil:
		return r.agreeUntil
	}
	return mono.Never
}
