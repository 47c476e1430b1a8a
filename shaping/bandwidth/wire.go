package bandwidth

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

// A frame has this format. Sizes are in bytes, numbers are big endian, and v is a varint.
//
//	frame    version (1), sequence number (4), length of the sender's name (1), the name, sections
//	section  rule (8), rate (v), burst (v), total (v), five float32 of the summary, number of flows (1), flows
//	flow     key (8), bytes (v), rate (v), balance (signed v), span in milliseconds × 4 + held × 2 + waiting (v)
//
// The frames of one step have the same sequence number, and each can be used without the others. A section whose limits are 0 says
// that the sender doesn't share the rule.
const (
	version = 1

	// MaxFrame is the size of the largest frame.
	MaxFrame = 1300

	maxSectionHead = 8 + 3*binary.MaxVarintLen64 + 5*4 + 1
	maxUsage       = 8 + 4*binary.MaxVarintLen64
	maxSpan        = 30 * time.Second
	maxNumber      = 1e18 // no rate or weight comes near this, and sums of such numbers stay finite
)

var (
	errVersion   = errors.New("a bandwidth message from another gateway has an unknown version")
	errMalformed = errors.New("malformed bandwidth message from another gateway")
)

type frame struct {
	sender   string
	sequence uint32
	sections []section
}

// section is one gateway's report on one rule.
type section struct {
	summary
	rule  uint64
	flows []usage
}

// summary describes all flows of a rule at one gateway, during one step.
type summary struct {
	limits     Limits
	level      float64 // the level that was applied
	used       float64 // in bytes per second
	weight     float64 // the usage of the flows that waited, divided by the level
	active     float64 // the number of flows in use; a flow at several gateways counts in part
	correction float64
}

// usage describes one flow at one gateway.
type usage struct {
	key     uint64
	bytes   uint64        // since the sender began to track the flow
	rate    uint64        // in bytes per second, during span
	balance int64         // the sender's copy
	span    time.Duration // the time since the flow's last report
	held    bool          // a connection is open
	waiting bool
}

// encode packs the sections into frames. A section that doesn't fit continues in the next frame.
func encode(sender string, sequence uint32, sections []section) (frames [][]byte) {
	sender = sender[:min(len(sender), math.MaxUint8)]
	var b []byte
	for _, s := range sections {
		for more := true; more; more = len(s.flows) > 0 {
			if b != nil && len(b)+maxSectionHead+maxUsage > MaxFrame {
				frames = append(frames, b)
				b = nil
			}
			if b == nil {
				b = append(make([]byte, 0, MaxFrame), version)
				b = binary.BigEndian.AppendUint32(b, sequence)
				b = append(b, byte(len(sender)))
				b = append(b, sender...)
			}
			b = s.appendHead(b)
			countAt := len(b)
			b = append(b, 0)
			for len(s.flows) > 0 && len(b)+maxUsage <= MaxFrame {
				b = s.flows[0].append(b)
				b[countAt]++
				s.flows = s.flows[1:]
			}
		}
	}
	if b != nil {
		frames = append(frames, b)
	}
	return frames
}

func (s *section) appendHead(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, s.rule)
	for _, v := range [...]int64{s.limits.Rate, s.limits.Burst, s.limits.Total} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	for _, v := range [...]float64{s.level, s.used, s.weight, s.active, s.correction} {
		b = binary.BigEndian.AppendUint32(b, math.Float32bits(float32(v)))
	}
	return b
}

func (u *usage) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, u.key)
	b = binary.AppendUvarint(b, u.bytes)
	b = binary.AppendUvarint(b, u.rate)
	b = binary.AppendVarint(b, u.balance)
	last := uint64(u.span.Milliseconds()) * 4
	if u.held {
		last += 2
	}
	if u.waiting {
		last++
	}
	return binary.AppendUvarint(b, last)
}

func decode(b []byte) (f frame, err error) {
	if len(b) > 0 && b[0] != version {
		return frame{}, errVersion
	}
	r := reader{rest: b}
	r.take(1)
	f.sequence = binary.BigEndian.Uint32(r.take(4))
	f.sender = string(r.take(int(r.take(1)[0])))
	for len(r.rest) > 0 && !r.bad {
		f.sections = append(f.sections, r.section())
	}
	if r.bad {
		return frame{}, errMalformed
	}
	return f, nil
}

// reader reads the fields of a frame. After an error it sets bad, and its results mean nothing.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) section() (s section) {
	s.rule = binary.BigEndian.Uint64(r.take(8))
	s.limits.Rate = int64(r.uvarint())
	s.limits.Burst = int64(r.uvarint())
	s.limits.Total = int64(r.uvarint())
	s.level = r.float(0, maxNumber)
	s.used = r.float(0, maxNumber)
	s.weight = r.float(0, maxNumber)
	s.active = r.float(0, maxNumber)
	s.correction = r.float(-1, 1)
	s.flows = make([]usage, r.take(1)[0])
	for i := range s.flows {
		s.flows[i] = r.usage()
	}
	return s
}

func (r *reader) usage() (u usage) {
	u.key = binary.BigEndian.Uint64(r.take(8))
	u.bytes = r.uvarint()
	u.rate = r.uvarint()
	zigzag := r.uvarint()
	u.balance = int64(zigzag>>1) ^ -int64(zigzag&1)
	last := r.uvarint()
	u.waiting = last&1 != 0
	u.held = last&2 != 0
	if ms := last / 4; ms == 0 || ms > uint64(maxSpan.Milliseconds()) {
		r.bad = true
	}
	u.span = time.Duration(last/4) * time.Millisecond
	return u
}

func (r *reader) take(n int) []byte {
	if len(r.rest) < n {
		r.bad = true
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) float(lowest, highest float64) float64 {
	v := float64(math.Float32frombits(binary.BigEndian.Uint32(r.take(4))))
	if math.IsNaN(v) || v < lowest || v > highest {
		r.bad = true
	}
	return v
}
