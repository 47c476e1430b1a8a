package escrow

import "errors"

const (
	messageBytes     = 256 << 10 // where a message is cut off; the rest of the log follows in the next one
	mostMessageBytes = 32 << 20
)

var errRefused = errors.New("escrow: this gateway does not share usage counters with the sender")

// publish logs an entry with its changed lines and its claim. The caller holds the shard's lock too.
func (n *Node) publish(s *shard, e *entry) {
	n.append(e, s.table.number)
	n.news = n.version
	n.noteBequests(s.table, e.key)
	for i := range e.lines {
		if l := &e.lines[i]; l.version == unpublished {
			l.version = n.version
		}
	}
}

// append moves an entry to the log's end. table is as in logItem.
func (n *Node) append(e *entry, table uint32) {
	n.log.remove(e.version)
	n.version++
	e.version = n.version
	n.log.add(e.version, e.key, table)
}

// compose returns the next message for a peer. If p is nil, the message only introduces this node.
func (n *Node) compose(p *peer) []byte {
	n.sequence++
	m := message{from: n.self(), name: n.name, state: n.state, sequence: n.sequence, wantsAll: n.wantsAll && !n.ready}
	if p == nil {
		return m.encode(nil)
	}
	m.to = p.origin
	m.excuses = n.excuses(p)
	m.session, m.yourSession = p.session, p.in.session
	m.have, m.complete = p.in.have, p.in.complete
	m.wantsReport = p.confirmed < n.syncVersion
	m.hasAll = p.wantsAll
	m.start = p.have
	if p.state != serving || p.complete == 0 {
		for _, other := range n.peers {
			if other != p && !other.final() && !other.in.silent {
				m.names = append(m.names, other.name)
			}
		}
	}
	m.roster = n.roster.since(p.complete)

	// Messages grow while the log grows as fast as the peer reads it. Otherwise none would ever reach its end.
	if p.have >= p.goal {
		p.goal = n.version
		p.maxMessage = min(max(2*p.maxMessage, n.maxMessage), mostMessageBytes)
	}
	body := recordWriter{bytes: n.scratch[:0]}
	m.end, m.whole = n.writeLog(&body, p)
	if cap(body.bytes) <= messageBytes {
		n.scratch = body.bytes
	}
	if m.whole {
		p.goal, p.maxMessage = 0, 0
	}
	if m.whole && n.standingVersion > p.complete {
		for _, t := range n.tables {
			if t.standingVersion > p.complete {
				m.standing = append(m.standing, tableAllowance{table: t.id, allowance: t.terms.Load().announced})
			}
		}
	}
	return m.encode(body.bytes)
}

// writeLog writes the records that a peer lacks. It returns the last version written, and whether that is the log's end.
func (n *Node) writeLog(w *recordWriter, p *peer) (end uint64, whole bool) {
	// A peer that reads from the start also needs the lines that no other gateway will send it.
	fresh := p.complete == 0
	sentByOthers := func(o origin) bool {
		other := n.peer(o)
		return other != nil && (other == p || !p.wantsAll && other.state == serving && !other.in.silent)
	}
	due := func(l *line) bool { return l.version > p.complete || fresh && !sentByOthers(l.origin) }
	var lines []line
	var t *Table
	read := 0
	for version, it := range n.log.after(p.have) {
		// Keys that other gateways will send add no bytes, but reading millions of them would hold the lock for seconds.
		if max(len(w.bytes), read*keyBytes) >= p.maxMessage {
			return version - 1, false
		}
		isQuiet := it.table&quietItem != 0
		if isQuiet && !fresh {
			continue
		}
		if t == nil || t.number != it.table&tableMask {
			t = n.byNumber[it.table&tableMask]
		}
		r := t.record(it.key, lines[:0], due)
		read++
		lines = r.lines
		if len(lines) > 0 || !isQuiet {
			w.write(n.self(), &r)
		}
	}
	return n.version, true
}

// record returns the claim of a key in the log, and appends the lines that are due.
func (t *Table) record(k Key, lines []line, due func(*line) bool) keyRecord {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.borrowLocked(k)
	defer e.release()
	r := keyRecord{table: t.id, key: k, claim: noClaim, lines: lines}
	tm := s.table.terms.Load()
	for i := range e.lines {
		if l := &e.lines[i]; due(l) && (tm.Shared || !l.origin.is(localBit)) {
			r.lines = append(r.lines, *l)
		}
	}
	if e.share != nil {
		r.claim = e.share.published
		r.claim.need = min(r.claim.need, e.share.waiting()) // Units that have been granted since are in the lines.
		if tm.Kind != Concurrent {
			r.claim.open = e.open // as new as the lines
		}
	}
	return r
}

// Answer takes in another node's call, and returns the reply.
func (n *Node) Answer(call []byte, now Time) ([]byte, error) {
	m, err := decode(call)
	if err != nil {
		return nil, err
	}
	var freed []freedKey
	defer func() { announce(freed) }()
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.meet(m, now)
	if p == nil {
		return nil, errRefused
	}
	if l := n.link(m.name); l != nil && l.peer != p && !l.probe {
		l.probe = true
		l.failed = 0
		n.inbox.signal()
	}
	freed = n.receive(p, m, now)
	return n.compose(p), nil
}

// Replied takes in the reply to a Call.
func (n *Node) Replied(to string, reply []byte, now Time) error {
	m, err := decode(reply)
	var freed []freedKey
	defer func() { announce(freed) }()
	n.mu.Lock()
	defer n.mu.Unlock()
	if err != nil {
		n.failedLocked(to, false, now)
		return err
	}
	p := n.meet(m, now)
	if p == nil {
		n.failedLocked(to, false, now)
		return errRefused
	}
	if l := n.link(to); l != nil {
		l.noteReply(p, now)
		p.in.silent = false
	}
	freed = n.receive(p, m, now)
	n.inbox.signal()
	return nil
}

// meet returns the peer that sent a message, which may be new, or nil if it can be none.
func (n *Node) meet(m *message, now Time) *peer {
	if p := n.peer(m.from); p != nil {
		return p
	}
	if n.name == "" || m.from == n.self() || n.roster.state(m.from) == left || len(n.peers) >= maxPeers {
		return nil
	}
	n.sequence++
	p := &peer{origin: m.from, name: m.name, met: now, heard: now, session: n.sequence, in: &stream{origin: m.from}}
	n.peers = append(n.peers, p)
	n.metPeer = true
	n.delivered.Store(0)
	n.note(record{origin: m.from, since: now}, now)
	n.renewAllTerms()
	return p
}

// receive applies a peer's message, and returns the keys whose open units were closed.
func (n *Node) receive(p *peer, m *message, now Time) (freed []freedKey) {
	if m.sequence <= p.in.sequence {
		return nil // a later message has said all of it
	}
	p.in.sequence = m.sequence
	p.heard = now
	p.in.lost = false
	p.wantsAll = m.wantsAll
	p.excuses = m.excuses
	p.state = max(p.state, min(m.state, serving)) // the later states count once its last lines are here
	if m.to != n.self() {
		return nil
	}
	if m.session != p.in.session { // it has dropped this node meanwhile, and sends its log anew
		p.in = &stream{origin: p.origin, session: m.session, sequence: m.sequence, silent: p.in.silent}
		p.confirmed = 0
		n.renewAllTerms()
	}
	p.have, p.complete = 0, 0
	if m.yourSession == p.session {
		p.have, p.complete = min(m.have, n.version), min(m.complete, n.version)
	}
	for _, name := range m.names {
		n.link(name)
	}
	if m.wantsReport {
		n.report()
	}
	lacksLines := n.wantsAll && p.in.complete == 0 && !m.hasAll && !n.ready
	if m.start > p.in.have || lacksLines {
		p.in.behind = true
		return nil
	}

	for _, r := range m.roster {
		n.note(r, now)
	}
	if n.takenForEnded() {
		n.becomeAnother(now)
		return nil
	}
	for i := range m.records {
		freed = n.apply(p.in, &m.records[i], now, freed)
	}
	n.settleBequests(now)
	p.in.have = m.end
	p.in.behind = !m.whole
	if m.whole {
		n.caughtUp(p, m, now)
	}
	return freed
}

// caughtUp follows a message that reached the end of the peer's log.
func (n *Node) caughtUp(p *peer, m *message, now Time) {
	p.in.complete = m.end
	p.confirmed = p.complete
	for _, a := range m.standing {
		if p.in.standing == nil {
			p.in.standing = map[uint64]int64{}
		}
		p.in.standing[a.table] = a.allowance
		if a.allowance == 0 {
			delete(p.in.standing, a.table)
		}
		if t := n.byID[a.table]; t != nil {
			n.renewTerms(t, t.terms.Load().Use)
		}
	}
	for _, earlier := range n.peers {
		if earlier.name == p.name && earlier != p && !earlier.final() && n.roster.state(earlier.origin) == left { // see becomeAnother
			earlier.state = left
			n.renewAllTerms()
		}
	}
	if m.state > p.state {
		p.state = m.state
		if p.final() {
			n.note(record{origin: p.origin, state: p.state, since: now}, now)
			n.renewAllTerms()
		}
	}
	n.advance(now)
}

// apply takes in what a peer says about one key.
func (n *Node) apply(from *stream, r *keyRecord, now Time, freed []freedKey) []freedKey {
	t := n.tableLocked(r.table)
	s := t.shard(r.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[r.key]
	if e == nil && (len(r.lines) > 0 || r.claim != noClaim) {
		e = s.borrowHolderLocked(r.key, r.lines)
	}
	if e == nil {
		return freed
	}
	if r.claim != noClaim {
		e = s.keepLocked(e)
	}
	e.idle = 0 // A key that the peers serve is likely to come here again.
	defer s.returnLocked(e)
	n.mergeAll(s, e, r.lines, now)
	if len(r.lines) > 0 {
		n.noteBequests(t, r.key)
	}
	if notify := t.terms.Load().Freed; n.hear(s, e, from, r.claim, now) && notify != nil {
		freed = append(freed, freedKey{notify: notify, key: r.key})
	}
	return freed
}

// mergeAll merges the lines that have not expired, and gives the entry its place in the log.
func (n *Node) mergeAll(s *shard, e *entry, lines []line, now Time) {
	publish := false
	for _, l := range lines {
		if !expired(l.until, now) && s.mergeLocked(e, l) {
			publish = true
		}
	}
	switch {
	case publish:
		n.publish(s, e)
	case e.version == 0 && len(e.lines) > 0:
		n.append(e, s.table.number|quietItem)
	}
}

type freedKey struct {
	notify func(Key)
	key    Key
}

func announce(freed []freedKey) {
	for _, f := range freed {
		f.notify(f.key)
	}
}
