package permits

import (
	"encoding/json"
	"slices"
	"sync"

	"weir/internal/base/mono"
	"weir/shaping"
)

// member is the side of a node that holds permits for its gateway's pools.
type member struct {
	node  *Node
	ready chan struct{}

	pools      []*Pool
	watched    []*Pool // those that may need a report before the next tick
	lastNumber uint64
	ended      []uint64 // numbers of the pools that the coordinator still has
	local      []string // names of the pools that are not shared
	localSent  bool

	link      *Link  // to the coordinator; nil before the first Step
	helloAt   uint64 // the number of the session's first message
	late      bool   // the coordinator is slow to confirm
	testLinks bool
	ticker    ticker

	wokenMu sync.Mutex // requests take it, so nothing else is locked under it
	woken   []*Pool    // that are to be watched
}

// SetLocal names the pools that this gateway does not share, so that the others can report it.
func (n *Node) SetLocal(pools []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if m := &n.member; !slices.Equal(m.local, pools) {
		m.local = pools
		m.localSent = false
		n.signal()
	}
}

func (m *member) step(now mono.Time) {
	out := message{flags: m.elect(now)}
	if m.testLinks {
		out.flags |= needsAck
	}
	m.setLate(m.node.due(m.link.overdueAt(lateAfter)), now)
	m.checkReady()
	if m.testLinks {
		m.ping(now)
	}

	tick := len(m.pools) > 0 && m.ticker.tick(now)
	m.report(out, tick, now)
	if len(m.pools) > 0 {
		m.node.due(m.ticker.next())
	}
}

// report adds the pools' reports to out, and sends it, if anything is due.
func (m *member) report(out message, tick bool, now mono.Time) {
	canReturn := m.link.canMove() && !m.late
	urgency := m.urgency(canReturn, now)
	news := out.flags != 0 || !m.localSent || len(m.ended) > 0
	urgent := urgency == shaping.Now || urgency == shaping.Soon && m.node.due(m.link.nextBatch())
	if !news && !urgent && !tick {
		return
	}

	for _, number := range m.ended {
		out.reports = append(out.reports, report{pool: number, ends: true})
	}
	m.ended = nil
	if !m.localSent {
		out.local, _ = json.Marshal(m.local)
		m.localSent = true
	}
	due := m.watched
	if tick {
		due = m.pools
	}
	for _, p := range due {
		if p.urgency(canReturn, now) != shaping.Unchanged || tick && p.changed(now) {
			r := p.report(canReturn, now)
			if r.returned > 0 {
				out.flags |= moves
			}
			out.reports = append(out.reports, r)
		}
		m.ticker.want(p.nextReport(now))
	}
	if news || len(out.reports) > 0 {
		out.flags |= needsAck
		m.node.send(m.link, &out, now)
	}
}

// urgency returns the highest of the pools' urgencies. It looks only at the watched pools, so idle ones cost a step nothing.
func (m *member) urgency(canReturn bool, now mono.Time) shaping.Urgency {
	m.wokenMu.Lock()
	woken := m.woken
	m.woken = nil
	m.wokenMu.Unlock()
	for _, p := range woken {
		p.watch()
	}
	highest := shaping.Unchanged
	m.watched = slices.DeleteFunc(m.watched, func(p *Pool) bool {
		if p.ended {
			return true
		}
		urgency := p.urgency(canReturn, now)
		highest = max(highest, urgency)
		m.ticker.want(p.nextReport(now))
		p.watched = urgency != shaping.Unchanged || p.ordered || p.prompt || p.surging || p.held > p.keep
		return !p.watched
	})
	return highest
}

// elect follows the highest-ranking gateway among those that this one has a link to. It returns the flags of a new session.
func (m *member) elect(now mono.Time) flags {
	var best *Link
	for _, l := range m.node.links {
		if l.uplink && (best == nil || m.node.outranks(l.peer, best.peer)) {
			best = l
		}
	}
	if best == m.link {
		return 0
	}
	last := m.link
	if last != nil && !last.closed {
		m.node.send(last, &message{flags: bye}, now)
	}
	m.link = best
	m.helloAt = best.sent() + 1
	m.ended = nil
	m.localSent = false
	for _, p := range m.pools {
		p.restart(now)
	}
	switch {
	case last == nil || !last.closed:
		return hello
	case last.silent:
		return hello | orphaned | cutOff
	}
	return hello | orphaned
}

// setLate lets the pools go on alone while the coordinator is late. The other links are tested meanwhile, in case it is lost.
func (m *member) setLate(late bool, now mono.Time) {
	if late == m.late {
		return
	}
	m.late = late
	m.testLinks = m.testLinks || late
	for _, p := range m.pools {
		p.applyTerms(now)
	}
}

// ping has the candidates confirm a message, so that the links to those that are gone are closed.
func (m *member) ping(now mono.Time) {
	m.testLinks = false
	for _, l := range m.node.links {
		if l.uplink && l != m.link && l.twin == nil && len(l.sentAt) == 0 {
			m.node.send(l, &message{flags: needsAck}, now)
		}
	}
}

func (m *member) checkReady() {
	select {
	case <-m.ready:
		return
	default:
	}
	waits := func(p *Pool) bool { return p.Summary() == nil || p.Summary().Learning }
	if !slices.ContainsFunc(m.pools, waits) {
		close(m.ready)
	}
}

func (m *member) receive(l *Link, in *message, now mono.Time) error {
	m.testLinks = m.testLinks || in.flags&doubt != 0
	if l != m.link || in.ack < m.helloAt { // it belongs to an earlier session
		return nil
	}
	for i := range in.orders {
		o := &in.orders[i]
		at, found := slices.BinarySearchFunc(m.pools, o.pool, func(p *Pool, number uint64) int { return int(p.number - number) })
		if !found {
			continue
		}
		if err := m.pools[at].obey(o, now); err != nil {
			return err
		}
	}
	return nil
}
