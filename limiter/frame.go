package limiter

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"weir/internal/base/mono"
)

// frames packs what w has; a regular step has one even if there is nothing, to be heard.
func (f *Fleet) frames(now mono.Time, regular bool, w *recordBatch) (frames [][]byte) {
	slices.SortStableFunc(w.records, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.limit, b.limit), cmp.Compare(a.tier.N, b.tier.N), cmp.Compare(a.tier.Burst, b.tier.Burst))
	})
	rest := w.records
	for first := true; first || len(rest) > 0; first = false {
		b := f.head(now, regular)
		for len(rest) > 0 && len(b)+sectionHead+rest[0].room() <= MaxFrame {
			b, rest = appendSection(b, rest)
		}
		frames = append(frames, b)
	}
	f.stats.Frames += uint64(len(frames))
	f.stats.Records += uint64(len(w.records))
	return frames
}

// room returns the bytes that r takes at the start of a section.
func (r *record) room() int {
	if r.tier == (Rate{}) {
		return recordLen
	}
	return 2 * recordLen
}

// appendSection appends the first records that have the same limit and tier, as far as they fit the frame, and returns the rest.
func appendSection(b []byte, records []record) (frame []byte, rest []record) {
	limit, tier := records[0].limit, records[0].tier
	at := len(b) + sectionHead - 1 // of the number of records
	if tier == (Rate{}) {
		b = append(binary.LittleEndian.AppendUint64(b, limit), 0)
	} else {
		b = append(binary.LittleEndian.AppendUint64(b, limit^tierMark), 1)
		b = tierRecord(tier).append(b)
	}
	for len(records) > 0 && records[0].limit == limit && records[0].tier == tier && len(b)+recordLen <= MaxFrame {
		b = records[0].append(b)
		b[at]++
		records = records[1:]
	}
	return b, records
}

func (f *Fleet) head(now mono.Time, regular bool) []byte {
	f.seq++
	b := make([]byte, 0, 256)
	b = append(b, frameVersion, 0)
	if regular {
		b[1] = 1
	}
	b[1] |= byte(f.rest/restUnit) << 1
	b = binary.LittleEndian.AppendUint64(b, f.self)
	b = binary.LittleEndian.AppendUint32(b, f.incarnation)
	b = binary.LittleEndian.AppendUint32(b, f.seq)
	at, n := len(b), 0
	b = append(b, 0)
	for _, p := range f.peers {
		if (p.member && !p.removed || p.failed) && (p.silent || f.silent(now, p)) && n < maxDeaf {
			b = binary.LittleEndian.AppendUint64(b, p.id)
			n++
		}
	}
	b[at] = byte(n)
	return b
}

// Receive applies another node's frame. A malformed frame, another version or an invalid sender is an error. Records before the
// fault stay applied.
func (f *Fleet) Receive(frame []byte, now mono.Time) error {
	le := binary.LittleEndian
	if len(frame) < frameHead || frame[0] != frameVersion {
		return errFrame
	}
	from, incarnation, seq := le.Uint64(frame[2:]), le.Uint32(frame[10:]), le.Uint32(frame[14:])
	b, mutual := frame[frameHead:], true
	for n := int(frame[18]); n > 0; n-- {
		if len(b) < 8 {
			return errFrame
		}
		mutual = mutual && le.Uint64(b) != f.self
		b = b[8:]
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	i, ok := f.known(from, now)
	if !ok {
		return errFrame
	}
	p := f.peers[i]
	if incarnation < p.incarnation && now.Sub(p.heard) < time.Second {
		return nil // of an earlier life; but a clock may have been set back before this one
	}
	if incarnation != p.incarnation {
		p.incarnation, p.seq = incarnation, 0
	}
	p.seq = max(p.seq, seq)
	p.rest = time.Duration(frame[1]>>1) * restUnit
	if !f.meet(now, i, mutual) {
		return nil
	}
	f.admit()
	for len(b) > 0 {
		if len(b) < sectionHead || len(b) < sectionHead+int(b[8])*recordLen {
			return errFrame
		}
		limit, n := le.Uint64(b), int(b[8])
		b = b[sectionHead:]
		l := f.limiters[limit]
		var r record
		if l == nil && n > 0 {
			l = f.limiters[limit^tierMark]
			r.read(b)
			r.tier = r.asTier()
			b, n = b[recordLen:], n-1
		}
		for ; n > 0; n-- {
			if l != nil { // else another configuration
				r.read(b)
				l.hear(f, i, &r, incarnation, seq, now)
			}
			b = b[recordLen:]
		}
	}
	return nil
}

// hear takes in a record of peer i.
func (l *Limiter) hear(f *Fleet, i int, r *record, incarnation, seq uint32, now mono.Time) {
	s, _ := l.shard(r.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.common == nil {
		return
	}
	tier, ok := s.heardTier(r.tier)
	if !ok {
		return
	}
	e, c := s.heardCellLocked(r.key, tier, now)
	if c == nil {
		f.stats.NoRoom++
		return
	}
	c.advance(now)
	late := c.followWindow(r.window, now)
	q := c.peer(i)
	if q.known && !q.hearsay && q.incarnation == incarnation && seq <= q.seq {
		return // an old one: the newer stands
	}
	if c.of.tier != r.tier {
		s.reconcileLocked(e, q, r, tier, now)
	}
	m := c.of
	count := float64(r.count) / 256
	same := q.known && q.incarnation == incarnation && q.life == r.life && (q.window == r.window || m.kind != kindFixed)
	if same && !q.rebase && !q.hearsay {
		count = max(count, q.least(m.kind))
	}
	next := line{count, min(unpack(r.slope), m.steepest()), now.Add(-f.delay)} // when it was true, as far as we know
	d := unpack(r.demand)
	c.book(q, r, &next, late, same, now)
	apart, compared := q.apart, q.compared
	if !same || q.rebase {
		apart, compared = 0, now
	}
	if m.kind == kindBucket && c.comparable(r, now) {
		apart += min(0.3, sec(now.Sub(compared))) * (float64(r.level)/8192*m.size - c.level - apart)
		compared = now
	}
	c.sumS += next.s - q.s
	c.sumD += d - q.d
	c.sumV += f.stockWeight(d) - f.stockWeight(q.d)
	past := q.past
	past.push(now, d, f.silence()/3)
	if late {
		count = q.own
	}
	growth := uint8(0)
	if count > q.own || !same && count > 0 {
		growth = min(q.growth+1, steadyGrowth)
	}
	*q = peerLine{line: next, own: count, d: d, incarnation: incarnation, seq: seq, life: r.life, known: true, past: past, apart: apart, compared: compared, window: r.window}
	q.growth = growth
	q.refundable = next.on(now) - next.c
	if late {
		q.window = m.epoch(c)
	}
	if m.kind == kindBucket {
		c.agree()
	}
	c.draw(now)
	c.answer(now)
}

// comparable reports whether the level in r may be compared with this node's. A large report of its own must count here first.
func (c *cell) comparable(r *record, now mono.Time) bool {
	pending := c.told.on(now) - c.self.on(now)
	return r.age&calmBit != 0 && r.level != -levelRange && c.calm(now) && pending <= max(5, c.of.size/10)
}

// least is the count that q cannot go below. What was presumed of it in a fixed window comes back when it says that it was less.
func (q *peerLine) least(k kind) float64 {
	if k == kindFixed {
		return q.own
	}
	return q.c
}

// book charges what the record r of q says, of which next is what q goes by from now on.
func (c *cell) book(q *peerLine, r *record, next *line, late, same bool, now mono.Time) {
	m := c.of
	switch {
	case late: // that window is closed
		next.c = q.on(next.t)
	case !q.known && m.kind == kindFixed:
		c.charge(next.on(now))
	case !q.known:
		mine := now.Sub(c.born)
		if r.lifetime() <= mine+mine/10+100*time.Millisecond {
			c.charge(next.on(now)) // it knows the key no longer than we do: all of it is news
		} else {
			c.correct(min(c.level, m.levelOf(r)))
		}
	case q.rebase: // the first word after a long silence
	case !same:
		c.charge(next.on(now)) // it counts from zero again
	default:
		c.charge(max(next.on(now)-q.on(now), -c.foretold(q)))
		if q.hearsay && m.kind == kindBucket { // who told of it first may have kept something back
			c.correct(min(c.level, float64(r.level)/8192*m.size))
		}
	}
}

// levelOf returns the level that the sender of r sees. A debt too deep for the record follows from the sender's count.
func (m *shares) levelOf(r *record) float64 {
	level := float64(r.level) / 8192 * m.size
	if r.level == -levelRange && r.age&^calmBit < maxAge {
		level = min(level, m.size-float64(r.count)/256+m.refill*sec(r.lifetime()))
	}
	return level
}

// foretold returns the most that comes back if q has not used its forecast.
func (c *cell) foretold(q *peerLine) float64 {
	if c.of.kind != kindBucket {
		return math.Inf(1)
	}
	return q.refundable
}

// followWindow has c follow a clock that is a little ahead. It reports whether the record was written before c's window began.
func (c *cell) followWindow(window uint8, now mono.Time) (late bool) {
	if c.of.kind != kindFixed {
		return false // sub-windows are each node's own
	}
	switch window - c.of.epoch(c) {
	case 1:
		if c.win.end.Sub(now) < time.Second {
			c.rollover(now)
		}
	case 255:
		return true
	}
	return false
}

// answer has c tell what the news of a peer make worth telling.
func (c *cell) answer(now mono.Time) {
	drift := c.used - c.told.on(now)
	calm := c.of.kind == kindBucket && c.level > 0 && drift <= max(0.5, c.stock*c.level/2) && c.steady(now)
	if !calm && (c.attempts > 0 || drift > 0.5) {
		c.of.fleet.agenda.note(c)
	}
	if c.e < -0.5 && drift > 0.5 {
		c.owe = true // the others may believe that this is not spent
		c.call()
	}
}
