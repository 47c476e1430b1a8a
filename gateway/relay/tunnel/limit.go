package tunnel

import (
	"strings"
	"time"

	"weir/gateway/relay/throttle"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/websocket"
)

// This file holds back the messages of a WebSocket that is over a limit.

// LastAnswers is how long the endpoint may still answer the messages that have passed, after a limit has refused the next.
const LastAnswers = time.Second

// Limits admit the messages of a WebSocket.
type Limits struct {
	In, Out  throttle.Limit // from the client, and to it
	WasReset func() bool    // whether a side has aborted its connection; it must not read
	MayPause func() bool    // whether there is memory for a pause
}

// limited is the part of a direction that only a WebSocket with Limits uses.
type limited struct {
	limit     throttle.Limit
	ahead     websocket.Frames // position after the admitted bytes
	isStopped bool             // whether the remaining messages are dropped, because the tunnel is ending
}

// forward writes p, each message once it is admitted.
func (d *direction) forward(p []byte) error {
	if d.limit == nil {
		return d.write(p)
	}
	for len(p) > 0 && !d.isStopped {
		if d.closing.Load() { // Only the rest of the current frame is still sent.
			return d.write(p)
		}
		n, err := d.admit(p)
		if err == nil {
			err = d.write(p[:n])
		}
		if err != nil {
			return err
		}
		p = p[n:]
	}
	d.ahead.Feed(p)
	return nil
}

// admit returns how many bytes of p may be forwarded. It stops the direction if no more may.
func (d *direction) admit(p []byte) (int, error) {
	t := d.t
	_, wasClosed := d.ahead.Closed()
	n, v := throttle.Next(p, &d.ahead, d.limit, d)

	// A lenient server may find messages in bytes that can't be counted.
	isUncountable := d == &t.in && (wasClosed || d.ahead.Broken()) && d.limit.IsEnforced()
	switch {
	case isUncountable && wasClosed:
	case isUncountable:
		t.leaveBy(mono.Now(), Malformed)
	case !v.Refuses():
		return n, nil
	case v.Reason == verdict.Limited && d == &t.in:
		t.refuse(v.Detail, LastAnswers)
	case v.Reason == verdict.Limited:
		t.refuse(v.Detail, 0)
	case v.Cause == verdict.ShortOfMemory:
		t.leaveBy(mono.Now(), NoMemory)
	case !t.out.closing.Load():
		return 0, conn.ErrAborted
	}
	d.isStopped = true
	return 0, nil
}

// Pause implements policy.Sender.
func (d *direction) Pause(until mono.Time) (stop <-chan struct{}, ok bool) {
	d.last.Store(int64(until)) // A pause is no idleness.
	d.t.report()
	return d.t.stop, d.t.Limits.MayPause()
}

// Gone implements policy.Sender.
func (d *direction) Gone() bool { return d.t.Limits.WasReset() }

// refuse ends the tunnel after a wait, because a limit allows no more messages.
func (t *tunnel) refuse(reason string, wait time.Duration) {
	t.mu.Lock()
	if t.refusal == "" && t.ended == NotEnded {
		t.refusal = strings.ToValidUTF8(reason[:min(len(reason), websocket.MaxReason)], "")
	}
	t.mu.Unlock()
	t.leaveBy(mono.Now().Add(wait), Limited)
}

// endPausesLocked wakes the directions that wait for a limit.
func (t *tunnel) endPausesLocked() {
	if t.stop != nil && !t.hasStopped {
		t.hasStopped = true
		close(t.stop)
	}
}

// hasDroppedClose reports whether the sender's Close frame is among what a stopped direction has dropped.
func (d *direction) hasDroppedClose() bool {
	_, dropped := d.ahead.Closed()
	_, forwarded := d.frames.Closed()
	return d.isStopped && dropped && !forwarded
}

// closeInstead closes both sides of a tunnel whose client's Close frame was dropped.
func (t *tunnel) closeInstead() {
	t.leaveBy(mono.Now(), Limited)
	t.tick()
	t.in.sendClose()
	t.hurry()
}
