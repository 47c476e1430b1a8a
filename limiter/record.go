package limiter

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

// A frame is what a node tells the others, little endian:
//
//	version 1 · flags 1 · node 8 · incarnation 4 · sequence 4 · how many members it does not hear 1 · their nodes 8 each
//	then sections: limit 8 · how many records 1 · records of 35 bytes:
//	key 16 · count in 1/256 units 8 · slope 2 · demand 2 · level in 1/8192 of the size 2 · age in 10 ms 2 · life 2 · window 1
//
// A section for keys under a tier has the limit XOR tierMark. Its first record holds only the tier's N and burst in place of the key,
// and its period in place of the count.
//
// Slope and demand are 2^(x/2048)/256, in steps of 0.03 %; 0 is none. The sender goes by what it wrote, so that all compute alike.
const (
	frameVersion = 1
	frameHead    = 19
	sectionHead  = 9
	recordLen    = 35
	// MaxFrame is the maximum frame size in bytes.
	MaxFrame = 1280
	maxDeaf  = 64
	maxPeers = 1024
	calmBit  = 1 << 15 // of the age
	maxAge   = calmBit - 1
)

// levelRange bounds a record's level. A deeper debt is cut off there, and cannot be compared.
const levelRange = 32000

var errFrame = errors.New("limiter: malformed message from another gateway")

func packLog(v float64) uint16 {
	if !(v > 1.0/256) {
		return 0
	}
	return uint16(min(65535, max(1, math.Round(math.Log2(v*256)*2048))))
}

func unpack(q uint16) float64 {
	if q == 0 {
		return 0
	}
	return steps[q%2048] * math.Float64frombits(uint64(1023-8+q/2048)<<52)
}

// steps are 2^(x/2048).
var steps = func() (s [2048]float64) {
	for x := range s {
		s[x] = math.Exp2(float64(x) / 2048)
	}
	return s
}()

// record is what a frame says of a key.
type record struct {
	limit  uint64
	tier   Rate // zero: the limit's own numbers
	key    Key
	count  uint64
	slope  uint16
	demand uint16
	level  int16
	age    uint16
	life   uint16
	window uint8
}

// tierRecord returns the record that begins a section for a tier.
func tierRecord(t Rate) *record {
	return &record{key: Key{Hi: uint64(t.N), Lo: uint64(t.Burst)}, count: uint64(t.Per)}
}

// asTier is the inverse of tierRecord.
func (r *record) asTier() Rate {
	return Rate{N: int64(r.key.Hi), Per: time.Duration(r.count), Burst: int64(r.key.Lo)}
}

// lifetime is how long the sender has had its cell.
func (r *record) lifetime() time.Duration {
	return time.Duration(r.age&^calmBit) * 10 * time.Millisecond
}

func (r *record) append(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint64(le.AppendUint64(b, r.key.Hi), r.key.Lo)
	b = le.AppendUint16(le.AppendUint64(b, r.count), r.slope)
	b = le.AppendUint16(le.AppendUint16(b, r.demand), uint16(r.level))
	b = le.AppendUint16(le.AppendUint16(b, r.age), r.life)
	return append(b, r.window)
}

func (r *record) read(b []byte) {
	le := binary.LittleEndian
	r.key = Key{Hi: le.Uint64(b), Lo: le.Uint64(b[8:])}
	r.count, r.slope, r.demand = le.Uint64(b[16:]), le.Uint16(b[24:]), le.Uint16(b[26:])
	r.level, r.age, r.life, r.window = int16(le.Uint16(b[28:])), le.Uint16(b[30:]), le.Uint16(b[32:]), b[34]
}

// recordBatch collects records.
type recordBatch struct{ records []record }
