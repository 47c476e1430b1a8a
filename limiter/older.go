package limiter

import (
	"encoding/binary"
	"math"

	"weir/internal/base/mono"
)

// Older gateways share quotas and long windows by frames. This file lets a node that counts in a CountTable hear them and tell them.

// tallyLife marks the records of Tell, so that no node takes them for an older gateway's.
const tallyLife = math.MaxUint16

// Tally is what one node has spent of a key in the current window of a limit that has no Limiter in the Fleet. Frames don't say that
// of a sliding window, so there Node is 0, and Units is what all nodes have spent together.
type Tally struct {
	Node   uint64
	Share  uint64
	Key    Key
	Units  int64
	Window uint8 // see Limiter.Window
}

// Window returns the number by which frames name the current period of a limiter of a CountTable. It is 0 for a sliding window.
func (l *Limiter) Window(now mono.Time) uint8 {
	w := l.count.rule.Load().windows
	if w == nil {
		return 0
	}
	return windowByte(w.periods.at(now).id, l.Spec().Algorithm == Quota)
}

func windowByte(number int64, calendar bool) uint8 {
	if calendar {
		return uint8(number / 3600)
	}
	return uint8(number)
}

// Tell returns frames that say what this node has spent. It ignores Tally.Node.
func (f *Fleet) Tell(tallies []Tally, now mono.Time) [][]byte {
	var w recordBatch
	for _, t := range tallies {
		w.records = append(w.records, record{limit: t.Share, key: t.Key, count: uint64(t.Units) * 256, life: tallyLife, window: t.Window})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.frames(now, false, &w)
}

// IsPeer reports whether a node is another one that is alive.
func (f *Fleet) IsPeer(node uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	i, known := f.numbers[node]
	return known && f.peers[i].alive
}

// FrameTallies calls each for the records of a frame, except those of Tell and those for whose share limit returns nil.
func FrameTallies(frame []byte, limit func(share uint64) *Limiter, each func(Tally)) {
	if len(frame) < frameHead || frame[0] != frameVersion {
		return
	}
	node := binary.LittleEndian.Uint64(frame[2:])
	b := frame[min(len(frame), frameHead+8*int(frame[18])):]
	for len(b) >= sectionHead && len(b) >= sectionHead+int(b[8])*recordLen {
		share, n := binary.LittleEndian.Uint64(b), int(b[8])
		l := limit(share)
		for b = b[sectionHead:]; n > 0; n-- {
			var r record
			r.read(b)
			b = b[recordLen:]
			switch {
			case l == nil || r.life == tallyLife:
			case l.Spec().Algorithm == SlidingWindow:
				used := (1 - float64(r.level)/8192) * float64(l.Spec().Rate.N)
				each(Tally{Share: share, Key: r.key, Units: int64(math.Round(used))})
			default:
				each(Tally{Node: node, Share: share, Key: r.key, Units: int64(r.count / 256), Window: r.window})
			}
		}
	}
}

// StateTallies is FrameTallies for a State. It skips lines that are forecasts. hearsay says that a line is not the sender's own.
func StateTallies(state []byte, limit func(share uint64) *Limiter, each func(t Tally, hearsay bool)) {
	if len(state) < stateHead || state[0] != stateVersion {
		return
	}
	le := binary.LittleEndian
	for b := state[stateHead:]; len(b) >= stateKey; {
		lines := int(le.Uint16(b[64:]))
		end := stateKey + lines*stateLine + 4*int(le.Uint16(b[66:]))
		if len(b) < end {
			return
		}
		if l := limit(le.Uint64(b)); l != nil {
			keyTallies(b[:end], l.Spec(), le.Uint64(state[1:]), each)
		}
		b = b[end:]
	}
}

// keyTallies reads one key of a state.
func keyTallies(b []byte, s Spec, sender uint64, each func(t Tally, hearsay bool)) {
	le := binary.LittleEndian
	t := Tally{Share: le.Uint64(b), Key: Key{Hi: le.Uint64(b[8:]), Lo: le.Uint64(b[16:])}}
	say := func(units float64, hearsay bool) {
		if units >= 0.5 && units < 1<<47 {
			t.Units = int64(math.Round(units))
			each(t, hearsay)
		}
	}
	if s.Algorithm == SlidingWindow {
		say(float64(s.Rate.N)-math.Float64frombits(le.Uint64(b[24:])), false)
		return
	}
	t.Window = windowByte(int64(le.Uint64(b[48:])), s.Algorithm == Quota)
	for i := range int(le.Uint16(b[64:])) {
		line := b[stateKey+i*stateLine:]
		if life, slope := le.Uint16(line[12:]), le.Uint32(line[22:]); life != tallyLife && slope == 0 {
			t.Node = le.Uint64(line)
			say(math.Float64frombits(le.Uint64(line[14:])), t.Node != sender)
		}
	}
}
