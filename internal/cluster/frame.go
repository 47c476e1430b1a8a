package cluster

import (
	"encoding/binary"
	"errors"
	"sync"
)

// Kind is a frame's type. The values are part of the wire format; nodes skip unknown ones.
type Kind byte

const (
	KindSpending  Kind = 1 // usage of shared limits
	KindPressure  Kind = 2 // load and open breakers
	KindPurge     Kind = 3 // cache purges
	KindBandwidth Kind = 4 // usage of shared shaping rules

	kinds = 5 // one more than the highest kind
)

func (k Kind) known() bool { return k >= KindSpending && k < kinds }

const (
	// MaxFrame is the maximum frame size. With our header (14), memberlist's (35) and IPv6 with UDP (48), it fits 1,400 bytes.
	MaxFrame = 1300
	// MaxState is the maximum state size. A state is held in memory whole.
	MaxState = 8 << 20

	wireVersion = 1
	frameHeader = 14   // version, kind, instance (8), sequence number (4)
	stateHeader = 9    // version, instance (8)
	queueFrames = 1024 // frames that wait for Receive; about 1.3 MiB when full
)

func appendFrame(dst []byte, k Kind, instance uint64, seq uint32, frame []byte) []byte {
	dst = append(dst, wireVersion, byte(k))
	dst = binary.BigEndian.AppendUint64(dst, instance)
	dst = binary.BigEndian.AppendUint32(dst, seq)
	return append(dst, frame...)
}

type header struct {
	version  byte
	kind     Kind
	instance uint64
	seq      uint32
}

// parseFrame splits a frame. Not ok: it is too short to have a header, or too long.
func parseFrame(b []byte) (h header, frame []byte, ok bool) {
	if len(b) < frameHeader || len(b) > frameHeader+MaxFrame {
		return header{}, nil, false
	}
	h = header{b[0], Kind(b[1]), binary.BigEndian.Uint64(b[2:]), binary.BigEndian.Uint32(b[10:])}
	return h, b[frameHeader:], true
}

func appendState(instance uint64, state []byte) []byte {
	b := make([]byte, 0, stateHeader+len(state))
	b = append(b, wireVersion)
	b = binary.BigEndian.AppendUint64(b, instance)
	return append(b, state...)
}

func parseState(b []byte) (version byte, instance uint64, state []byte, ok bool) {
	if len(b) < stateHeader || len(b) > stateHeader+MaxState {
		return 0, 0, nil, false
	}
	return b[0], binary.BigEndian.Uint64(b[1:]), b[stateHeader:], true
}

type queuedFrame struct {
	kind  Kind
	frame []byte
}

// queue holds frames between memberlist's goroutines and the one that calls Receive. It never blocks and never grows: when it
// is full the oldest frame goes. Its buffers are used again.
type queue struct {
	mu      sync.Mutex
	ring    []queuedFrame
	head, n int

	wake chan struct{} // has room for one
}

func newQueue(size int) *queue {
	return &queue{ring: make([]queuedFrame, size), wake: make(chan struct{}, 1)}
}

// push copies the frame, and reports whether an older one had to go for it.
func (q *queue) push(k Kind, frame []byte) (dropped bool) {
	q.mu.Lock()
	if q.n == len(q.ring) {
		q.head = (q.head + 1) % len(q.ring)
		q.n--
		dropped = true
	}
	slot := &q.ring[(q.head+q.n)%len(q.ring)]
	slot.kind = k
	slot.frame = append(slot.frame[:0], frame...)
	q.n++
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return dropped
}

// pop exchanges *into for the oldest frame. The buffer that was in *into is used for a later one.
func (q *queue) pop(into *queuedFrame) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.n == 0 {
		return false
	}
	q.ring[q.head], *into = *into, q.ring[q.head]
	q.head = (q.head + 1) % len(q.ring)
	q.n--
	return true
}

// meta is what a node tells about itself with memberlist's announcement of it.
type meta struct {
	leaving  bool   // it goes on purpose: memberlist itself does not tell a leave from a death
	instance uint64 // drawn at each start: frames and states of another one with that name are refused
	cluster  string
	zone     string
	version  string
}

const (
	flagLeaving = 1 << iota
	flagCalls
	flagStreams
	flagOwnsKeys

	// Every node sends these flags, because 0.9.0 neither calls a peer that lacks them nor shares exact limits with it.
	capabilities = flagCalls | flagStreams | flagOwnsKeys
)

var errMeta = errors.New("the peer is not a weir gateway")

func (m *meta) encode() []byte {
	flags := byte(capabilities)
	if m.leaving {
		flags |= flagLeaving
	}
	b := binary.BigEndian.AppendUint64([]byte{wireVersion, flags}, m.instance)
	for _, s := range []string{m.cluster, m.zone, m.version} {
		b = append(b, byte(len(s)))
		b = append(b, s...)
	}
	return b
}

// decodeMeta reads what encode writes. What follows, and flags that are not known, are for later versions.
func decodeMeta(b []byte) (m meta, err error) {
	if len(b) < 10 || b[0] != wireVersion {
		return meta{}, errMeta
	}
	m.leaving = b[1]&flagLeaving != 0
	m.instance = binary.BigEndian.Uint64(b[2:])
	b = b[10:]
	for _, s := range []*string{&m.cluster, &m.zone, &m.version} {
		if len(b) == 0 || len(b) < 1+int(b[0]) || b[0] > maxWord {
			return meta{}, errMeta
		}
		*s = string(b[1 : 1+b[0]])
		b = b[1+b[0]:]
	}
	return m, nil
}
