package keyowner

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/lateness"
)

const (
	fullMessage  = 256 << 10              // in bytes; further records go into another message
	maxRoundTrip = 250 * time.Millisecond // A longer one is a stall, and says nothing about the network.
)

// Link is one end of a reliable, ordered stream to another gateway.
type Link struct {
	peer string
	id   uint64 // a hash of peer
	wake chan struct{}
	done chan struct{}

	status status // The peer said this last.
	heard  bool   // Its first status has arrived.
	silent bool   // It has stopped answering, and owns no keys until it is heard again.
	closed bool

	informed   bool // It has had news of all keys that this gateway owned at the end of a round.
	hasCopies  bool // whether it has the buckets that it would get from this gateway
	isInSlice  bool // whether the scan's current slice has sent it a record
	openSlices int  // slices that it has not confirmed

	out      encoder
	outFlags uint8
	full     [][]byte // These messages wait for the writer, before out.
	signaled bool     // The writer has been woken for out.

	confirmed    uint64         // the number of messages that the peer has confirmed
	unconfirmed  []sentMessage  // The later ones, oldest first.
	pending      []confirmation // oldest first
	received     uint64         // the number of the peer's messages that needed confirming
	lastHeard    mono.Time
	suspected    bool
	lostAt       mono.Time // if it is suspected
	roundTrip    time.Duration
	shortestTrip time.Duration
	measuredAt   mono.Time // end of the last round trip
	timing       lateness.Peer

	// These are about the keys that the peer owns.
	asks     map[uint64]*Waiter
	recalled map[tableKey]struct{}
	unlisted int                // the number of recalled keys that there was no memory for
	inUse    map[tableKey]int64 // permits, by the latest news
}

type tableKey struct {
	table uint64
	key   Key
}

type sentMessage struct {
	at     mono.Time
	urgent bool
}

// confirmation is a record that waits for the peer to confirm its message.
type confirmation struct {
	message uint64
	kind    kind
	table   *Table
	key     Key
	units   int64
}

func newLink(peer string) *Link {
	h := fnv.New64a()
	h.Write([]byte(peer))
	return &Link{
		peer:     peer,
		id:       mix(h.Sum64()),
		wake:     make(chan struct{}, 1),
		done:     make(chan struct{}),
		asks:     map[uint64]*Waiter{},
		recalled: map[tableKey]struct{}{},
		inUse:    map[tableKey]int64{},
	}
}

// Wake returns a channel that signals when [Node.Flush] has something for the link.
func (l *Link) Wake() <-chan struct{} { return l.wake }

// Done returns a channel that is closed with the link. The caller must close the stream then.
func (l *Link) Done() <-chan struct{} { return l.done }

// live reports whether the peer answers.
func (l *Link) live() bool { return l.heard && !l.silent && !l.closed }

// takesPart reports whether rounds wait for the peer.
func (l *Link) takesPart() bool { return l.live() && l.status.role != joining }

// isMember reports whether the peer owns keys.
func (l *Link) isMember() bool { return l.live() && l.status.role == serving }

// lastMessage returns the number of the message that has the last record, which must be one that needs confirming.
func (l *Link) lastMessage() uint64 {
	return l.confirmed + uint64(len(l.unconfirmed)+len(l.full)) + 1
}

// isIdle reports whether the peer has confirmed all that there is to send.
func (l *Link) isIdle() bool {
	return len(l.unconfirmed) == 0 && len(l.full) == 0 && l.outFlags&needsAck == 0
}

// put adds a record to the next message.
func (l *Link) put(r *record, flags uint8) {
	if len(l.out.b) >= fullMessage {
		l.full = append(l.full, l.out.b)
		l.out = encoder{}
		l.signal()
	}
	l.out.put(r)
	l.outFlags |= flags
}

// await notes that the record that was put last needs its confirmation.
func (l *Link) await(c confirmation) {
	c.message = l.lastMessage()
	l.pending = append(l.pending, c)
}

func (l *Link) signal() {
	if !l.signaled {
		l.signaled = true
		signal(l.wake)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// nextMessage returns the next message to send, or nil. The link takes over spare as its buffer.
func (l *Link) nextMessage(spare []byte, now mono.Time) (message []byte) {
	flags := uint8(needsAck | ackAtOnce)
	if len(l.full) > 0 {
		message = l.full[0]
		l.full[0] = nil
		l.full = l.full[1:]
		signal(l.wake)
	} else {
		l.signaled = false
		if len(l.out.b) == 0 {
			return nil
		}
		message, flags = l.out.b, l.outFlags
		l.out = encoder{b: spare[:0]}
		l.outFlags = 0
	}
	stamp(message, flags, now)
	if flags&needsAck != 0 {
		l.unconfirmed = append(l.unconfirmed, sentMessage{at: now, urgent: flags&ackAtOnce != 0})
	}
	return message
}

// noteAck takes in that the peer has received so many messages.
func (l *Link) noteAck(count uint64, now mono.Time) error {
	if count <= l.confirmed || count-l.confirmed > uint64(len(l.unconfirmed)) {
		return errMalformed
	}
	n := int(count - l.confirmed)
	if last := l.unconfirmed[n-1]; last.urgent {
		l.measuredAt = now
		l.timing.NoteRoundTrip(last.at, now)
		took := min(now.Sub(last.at), maxRoundTrip)
		if l.confirmed == 0 {
			l.roundTrip = took
		}
		l.shortestTrip = min(cmp.Or(l.shortestTrip, took), took)
		l.roundTrip += (took - l.roundTrip) / 8
	}
	l.confirmed = count
	l.unconfirmed = slices.Delete(l.unconfirmed, 0, n)
	return nil
}

// lateAt returns when the peer will have kept this gateway waiting for d beyond the network's delay.
func (l *Link) lateAt(d time.Duration) mono.Time {
	if len(l.unconfirmed) == 0 {
		return mono.Never
	}
	return max(l.unconfirmed[0].at, l.lastHeard).Add(d + 2*l.roundTrip)
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
