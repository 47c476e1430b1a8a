package limiter

import (
	"encoding/binary"
	"math"
	"time"

	"weir/internal/base/mono"
)

// A state is all that a node knows of hot keys, for one that joins, little endian:
//
//	version 1 · node 8 · then keys: limit 8 · key 16 · level 8 · charged in the window 8 · refill 8 · window 8 · age 8 · lines 2,
//	sub-windows 2, and per line: node 8 · incarnation 4 · life 2 · count 8 · slope 4 · demand 4; per sub-window, from the oldest: charged 4
//
// Numbers are floating point. A key under a tier is preceded by a key without lines for the limit XOR tierMark, which begins with the
// tier's record.
const (
	stateVersion = 1
	stateHead    = 9
	stateKey     = 68
	stateLine    = 30
)

// State returns a snapshot for a joining node, limited to most bytes.
func (f *Fleet) State(most int, now mono.Time) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.view().n == 1 {
		for _, l := range f.limiters {
			// A lone node has no hot keys, but the joining node must learn of those that are well used.
			for i := range l.shards {
				l.shards[i].heat(now, func(owed float64, old *shares) bool { return owed > old.size/20 })
			}
		}
	}
	b := binary.LittleEndian.AppendUint64([]byte{stateVersion}, f.self)
	f.each(func(c *cell) {
		if len(b)+c.stateHeads()*stateKey+(1+len(c.peers))*stateLine+4*len(c.win.ring) <= most {
			c.advance(now)
			if c.of.kind == kindSliding && c.used-c.told.on(now) > 0.5 {
				f.tell(c, now, &f.unsent) // so that what comes back is counted by all alike
			}
			b = f.appendState(b, c, now)
		}
	})
	return b
}

// stateHeads returns how many keys of a state c takes.
func (c *cell) stateHeads() int {
	if c.of.tier == (Rate{}) {
		return 1
	}
	return 2
}

func (f *Fleet) appendState(b []byte, c *cell, now mono.Time) []byte {
	le := binary.LittleEndian
	if c.stateHeads() > 1 {
		b = tierRecord(c.of.tier).append(le.AppendUint64(b, c.of.id^tierMark))
		b = append(b, make([]byte, stateKey-8-recordLen)...)
	}
	f64 := func(v float64) { b = le.AppendUint64(b, math.Float64bits(v)) }
	f32 := func(v float64) { b = le.AppendUint32(b, math.Float32bits(float32(v))) }
	b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b, c.of.id), c.key.Hi), c.key.Lo)
	untold := max(0, c.used-c.self.on(now)) // as if it were told
	f64(c.level - untold)
	f64(c.win.cur + untold)
	f64(c.win.refill)
	b = le.AppendUint64(b, uint64(c.win.number))
	b = le.AppendUint64(b, uint64(now.Sub(c.born)))
	at, n := len(b), 0
	b = le.AppendUint32(b, 0)
	line := func(id uint64, incarnation uint32, life uint16, spent, s, d float64) {
		b = le.AppendUint16(le.AppendUint32(le.AppendUint64(b, id), incarnation), life)
		f64(spent)
		f32(s)
		f32(d)
		n++
	}
	line(f.self, f.incarnation, c.life, c.self.on(now)+untold, c.self.s, c.demand)
	for i := range c.peers {
		if q := &c.peers[i]; q.known {
			line(f.peers[i].id, q.incarnation, q.life, q.spent(now), q.s, q.d)
		}
	}
	le.PutUint16(b[at:], uint16(n))
	le.PutUint16(b[at+2:], uint16(len(c.win.ring)))
	for k := range c.win.ring {
		f32(c.win.part(c.win.number + int64(k)).total)
	}
	return b
}

// Merge applies another node's State. A malformed state is an error; keys before the fault stay applied.
func (f *Fleet) Merge(state []byte, now mono.Time) error {
	if len(state) < stateHead || state[0] != stateVersion {
		return errFrame
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.known(binary.LittleEndian.Uint64(state[1:]), now); !ok {
		return errFrame
	}
	le := binary.LittleEndian
	var tier record // of the next key
	for b := state[stateHead:]; len(b) > 0; {
		if len(b) < stateKey {
			return errFrame
		}
		n := int(le.Uint16(b[64:]))
		end := stateKey + n*stateLine + 4*int(le.Uint16(b[66:]))
		if len(b) < end {
			return errFrame
		}
		if l := f.limiters[le.Uint64(b)]; l != nil {
			l.learn(f, b[:end], tier.asTier(), now)
		}
		tier = record{}
		if f.limiters[le.Uint64(b)^tierMark] != nil {
			tier.read(b[8:])
		}
		b = b[end:]
	}
	return nil
}

// learn takes in what a state says of one key.
func (l *Limiter) learn(f *Fleet, b []byte, numbers Rate, now mono.Time) {
	le := binary.LittleEndian
	f64 := func(at int) float64 { return math.Float64frombits(le.Uint64(b[at:])) }
	k := Key{Hi: le.Uint64(b[8:]), Lo: le.Uint64(b[16:])}
	s, _ := l.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.common == nil {
		return
	}
	tier, ok := s.heardTier(numbers)
	if !ok {
		return
	}
	_, c := s.heardCellLocked(k, tier, now)
	if c == nil {
		f.stats.NoRoom++
		return
	}
	c.advance(now)
	m := c.of
	level, refill := f64(24), f64(40)
	if m.tier != numbers {
		level += m.size - s.meterUnder(tier).(*shares).size
	}
	if !finite(level) || !finite(refill) || !finite(f64(32)) {
		return
	}
	if window := int64(le.Uint64(b[48:])); window != c.win.number && m.kind == kindFixed || !(level < c.level) && m.kind != kindSliding {
		return // of another window, or nothing that is not known
	}
	age, mine := time.Duration(le.Uint64(b[56:])), now.Sub(c.born)
	if m.kind != kindBucket && age <= mine+mine/10+time.Second/10 && c.heard() {
		return // counts say it all
	}
	c.setLevel(min(c.level, max(level, -(1<<53))))
	if age > mine && age < 1<<61 {
		c.born = now.Add(-age)
	}
	lines := int(le.Uint16(b[64:]))
	if parts := b[stateKey+lines*stateLine:]; m.kind == kindSliding {
		c.learnParts(parts, refill, now)
	}
	for b = b[stateKey:]; lines > 0; b, lines = b[stateLine:], lines-1 {
		c.learnLine(f, b, now)
	}
	c.draw(now)
}

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// learnLine takes in what a node said of a third, which has said nothing itself yet.
func (c *cell) learnLine(f *Fleet, b []byte, now mono.Time) {
	le := binary.LittleEndian
	count := math.Float64frombits(le.Uint64(b[14:]))
	i, ok := f.numbers[le.Uint64(b)]
	if !ok {
		return
	}
	q := c.peer(i)
	if q.known {
		return
	}
	s, d := float64(math.Float32frombits(le.Uint32(b[22:]))), float64(math.Float32frombits(le.Uint32(b[26:])))
	if !f.peers[i].alive {
		s, d = 0, 0
	}
	if !(count >= 0 && count < 1<<53 && s >= 0 && s <= c.of.steepest() && d >= 0 && d < 1<<40) {
		return
	}
	*q = peerLine{line: line{count, s, now}, d: d, incarnation: le.Uint32(b[8:]), life: le.Uint16(b[12:]), known: true, hearsay: true, window: c.of.epoch(c)}
	q.past.push(now, d, f.silence()/3)
	c.sumS += s
	c.sumD += d
	c.sumV += f.stockWeight(d) - f.stockWeight(0)
}

// Leave returns this node's final frames, which give up its shares.
func (f *Fleet) Leave(now mono.Time) [][]byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := recordBatch{}
	for _, l := range f.limiters {
		// Windows do not refill soon, so peers must also learn what cold keys have spent.
		for i := range l.shards {
			l.shards[i].heat(now, func(owed float64, m *shares) bool {
				return (m.kind == kindFixed || m.kind == kindSliding) && owed > float64(m.part)/20
			})
		}
	}
	f.each(func(c *cell) {
		c.advance(now)
		c.slow, c.fast, c.attempts, c.counted = 0, 0, 0, now
		f.tell(c, now, &w)
	})
	return f.frames(now, false, &w)
}
