package limiter

import (
	"encoding/binary"
	"math"

	"weir/internal/mono"
)

// Older gateways share quotas and long windows by frames. This file lets a node that counts in a CountTable hear them and tell them.

// tallyLife marks the records of Tell, so that no node takes them for an older gateway's.
const tallyLife = math.MaxUint16

// Tally is what one node has spent of a key in the current window of a limit that has no Limiter in the Fleet.
type Tally struct {
	Node   uint64
	Share  uint64
	Key    Key
	Units  int64
	Window uint8 // see Limiter.Window
}

// Window returns the number by which frames name the current period of a quota or fixed window in a CountTable.
func (l *Limiter) Window(now mono.Time) uint8 {
	number := l.count.rule.Load().windows.periods.at(now).id
	return windowByte(number, l.Spec().Algorithm == Quota)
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

// IsMember reports whether a node is this one, or one that is alive.
func (f *Fleet) IsMember(node uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	i, known := f.numbers[node]
	return node == f.self || known && f.peers[i].alive
}

// FrameTallies calls each for the records of a frame, except those of Tell.
func FrameTallies(frame []byte, each func(Tally)) {
	if len(frame) < frameHead || frame[0] != frameVersion {
		return
	}
	node := binary.LittleEndian.Uint64(frame[2:])
	b := frame[min(len(frame), frameHead+8*int(frame[18])):]
	for len(b) >= sectionHead && len(b) >= sectionHead+int(b[8])*recordLen {
		share, n := binary.LittleEndian.Uint64(b), int(b[8])
		for b = b[sectionHead:]; n > 0; n-- {
			var r record
			r.read(b)
			if r.life != tallyLife {
				each(Tally{Node: node, Share: share, Key: r.key, Units: int64(r.count / 256), Window: r.window})
			}
			b = b[recordLen:]
		}
	}
}

// StateTallies calls each for the lines of a State that are no forecasts. hearsay says that the line is not the sender's own.
// calendar reports whether a share is a quota.
func StateTallies(state []byte, calendar func(share uint64) bool, each func(t Tally, hearsay bool)) {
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
		t := Tally{Share: le.Uint64(b), Key: Key{Hi: le.Uint64(b[8:]), Lo: le.Uint64(b[16:])}}
		t.Window = windowByte(int64(le.Uint64(b[48:])), calendar(t.Share))
		for i := range lines {
			line := b[stateKey+i*stateLine:]
			units, slope := math.Float64frombits(le.Uint64(line[14:])), le.Uint32(line[22:])
			if le.Uint16(line[12:]) != tallyLife && slope == 0 && units >= 1 && units < 1<<53 {
				t.Node, t.Units = le.Uint64(line), int64(units)
				each(t, t.Node != le.Uint64(state[1:]))
			}
		}
		b = b[end:]
	}
}
