package escrow

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// Time is an instant in nanoseconds since 1970. A node's time never goes back.
type Time int64

// Endless is the end of a period that never ends. It is the start of the year 2200, which Redis can still hold exactly in microseconds.
const Endless = Time(7_258_118_400 * time.Second)

// Add returns t+d.
func (t Time) Add(d time.Duration) Time { return t + Time(d) }

// Sub returns the time from u to t.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t - u) }

// Key is the hash that names a count in its table.
type Key struct{ Hi, Lo uint64 }

// origin names the writer of a line. Its top bits say what kind of writer that is; without any, it is a run of a gateway.
type origin uint64

const (
	foldBit      origin = 1 << 63 // the sum of ended runs
	permanentBit origin = 1 << 62 // no run, so it is never folded
	localBit     origin = 1 << 61 // written while its table was not shared, and kept private until it is
	inheritedBit origin = 1 << 60 // imported, or copied from another table whose tag is in sourceBits

	sourceShift        = 44
	sourceBits  origin = 0xffff << sourceShift
	hashBits    origin = inheritedBit - 1
)

func (o origin) is(bit origin) bool { return o&bit != 0 }

// source returns the tag of the table that an inherited origin comes from, or 0.
func (o origin) source() uint16 { return uint16(o & sourceBits >> sourceShift) }

// derive returns an origin of the given kind that is the same wherever the parts are.
func derive(kind origin, parts ...uint64) origin {
	b := make([]byte, 0, 64)
	for _, p := range parts {
		b = binary.BigEndian.AppendUint64(b, p)
	}
	sum := sha256.Sum256(b)
	return kind | origin(binary.BigEndian.Uint64(sum[:]))&hashBits
}
