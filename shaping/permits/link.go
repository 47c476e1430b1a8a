package permits

import (
	"time"

	"weir/internal/base/mono"
)

// The protocol's times. doc.go says what depends on them.
const (
	batchGap    = 2 * time.Millisecond    // between the messages of a link, unless they move permits
	surgeReport = 25 * time.Millisecond   // between the reports of an adaptive pool whose requests in flight rise steeply
	tickEvery   = 100 * time.Millisecond  // for what is not urgent
	calmReport  = 500 * time.Millisecond  // between the reports of a pool that only uses free permits of a fixed limit
	lateAfter   = 50 * time.Millisecond   // without a confirmation, plus three round trips
	lostAfter   = time.Second             // likewise
	reserveFor  = 1500 * time.Millisecond // the permits of a gateway that is not heard
	// afterSilence replaces reserveFor if the gateway was lost to silence, which has taken a second already.
	afterSilence = reserveFor - lostAfter
)

// Link is one end of a reliable, ordered stream between a member and a gateway that may coordinate it.
type Link struct {
	peer   string
	twin   *Link // the other end, if both are in this gateway
	closed bool
	silent bool // it was closed because the peer did not confirm

	uplink  bool     // this gateway is the member
	session *session // if it is the coordinator, after the member's hello

	// Counts of the messages that need confirming.
	confirmed uint64
	sentAt    []mono.Time // of those that are not confirmed yet
	lastMove  uint64      // the last one that moved permits
	received  uint64
	acked     uint64
	ackNow    bool

	lastSent  mono.Time
	roundTrip time.Duration // includes the peer's wait for its next batch
}

func (l *Link) sent() uint64 { return l.confirmed + uint64(len(l.sentAt)) }

// overdueAt returns when the oldest message will have been unconfirmed for d beyond its usual time.
func (l *Link) overdueAt(d time.Duration) mono.Time {
	if len(l.sentAt) == 0 || l.twin != nil {
		return mono.Never
	}
	return l.sentAt[0].Add(d + 3*l.roundTrip)
}

// canMove reports whether a message may move permits. Only one such message is under way, so a peer that stops swallows few.
func (l *Link) canMove() bool { return l.confirmed >= l.lastMove }

// nextBatch returns when a message that is not urgent may be sent.
func (l *Link) nextBatch() mono.Time { return l.lastSent.Add(batchGap) }

// stamp makes m the next message of the link.
func (l *Link) stamp(m *message, now mono.Time) {
	m.ack = l.received
	l.acked = l.received
	l.ackNow = false
	l.lastSent = now
	if m.flags&needsAck != 0 {
		l.sentAt = append(l.sentAt, now)
	}
	if m.flags&moves != 0 {
		l.lastMove = l.sent()
	}
}

// note counts a message that has arrived, and takes its confirmation.
func (l *Link) note(m *message, now mono.Time) error {
	if m.ack < l.confirmed || m.ack > l.sent() {
		return errMalformed
	}
	if m.flags&needsAck != 0 {
		l.received++
	}
	l.ackNow = l.ackNow || m.flags&(moves|hello) != 0
	n := int(m.ack - l.confirmed)
	if n == 0 {
		return nil
	}
	took := min(now.Sub(l.sentAt[n-1]), lostAfter/4)
	if l.confirmed == 0 {
		l.roundTrip = took
	}
	l.roundTrip += (took - l.roundTrip) / 16
	l.confirmed = m.ack
	l.sentAt = l.sentAt[n:]
	return nil
}
