package relay

import (
	"cmp"
	"sync"
	"time"

	"weir/gateway/policy"
	"weir/gateway/relay/throttle"
	"weir/gateway/relay/tunnel"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/grpc"
	"weir/internal/net/grpcstream"
)

// This file holds back the messages of a gRPC call that is over a limit.

// callLimits is the state of a gRPC call whose messages count.
type callLimits struct {
	stream   *policy.Stream
	request  requestMessages
	response grpcstream.Scanner // position after the admitted bytes
	idle     idleClock
}

// requestMessages follows the request body, which a retry sends again without paying again.
type requestMessages struct {
	scanner  grpcstream.Scanner // position after the admitted bytes
	admitted int64              // bytes of all attempts
	sent     int64              // bytes of this attempt
}

// mayWait reports whether p, which follows what was sent, has a message that a limit may hold back.
func (m *requestMessages) mayWait(p []byte) bool {
	var free int64
	if m.admitted == 0 { // The first message always passes.
		free = 1
	}
	unseen := p[min(m.admitted-m.sent, int64(len(p))):]
	return m.scanner.CountMessages(unseen, free+1) > free
}

// sendCounted is send for a call whose messages count. A body that may have to wait is left to the upload.
func (r *Relay) sendCounted() (rest []byte, all bool, err error) {
	if stream := r.Bill.Stream(); r.limits == nil || r.limits.stream != stream {
		r.limits = &callLimits{stream: stream}
	}
	m := &r.limits.request
	m.sent = 0
	trailers := r.FilterTrailers(r.Client.Trailers())
	if r.stored && !m.mayWait(r.body) {
		if int64(len(r.body)) > m.admitted {
			throttle.Next(r.body[m.admitted:], &m.scanner, &r.limits.stream.In, nil)
			m.admitted = int64(len(r.body))
		}
		return nil, true, r.conn.Send(&r.head, r.body, trailers, true)
	}
	if r.stored {
		r.kept = append(r.kept[:0], r.body...)
		r.body, r.stored = r.kept, false
	}
	return r.kept, false, r.conn.Send(&r.head, nil, trailers, false)
}

// admitRequest returns how many bytes of p the upload may send, or 0 if it must stop.
func (r *Relay) admitRequest(up *upload, p []byte) int {
	m := &r.limits.request
	if m.admitted == m.sent {
		sender := &requestSender{callSender: callSender{relay: r}, upload: up}
		n, v := throttle.Next(p, &m.scanner, &r.limits.stream.In, sender)
		m.admitted += int64(n)
		if v.Reason == verdict.Limited {
			sender.awaitLastAnswers()
		}
		r.endCallIfRefused(v)
		sender.resume()
	}
	return int(min(m.admitted-m.sent, int64(len(p))))
}

// admitResponse returns how many bytes of p the client may get. If that is none, the call is ending, or else err is set.
func (r *Relay) admitResponse(p []byte) (n int, err error) {
	sender := &responseSender{callSender: callSender{relay: r}}
	n, v := throttle.Next(p, &r.limits.response, &r.limits.stream.Out, sender)
	sender.resume()
	r.endCallIfRefused(v)
	if v.Refuses() && !r.call.isEnding() {
		return 0, cmp.Or(sender.failure, errClientLeft)
	}
	return n, nil
}

func (r *Relay) endCallIfRefused(v verdict.Verdict) {
	switch {
	case v.Reason == verdict.Limited:
		r.endCall(tunnel.Limited, grpc.ResourceExhausted, v.Detail)
	case v.Cause == verdict.ShortOfMemory:
		r.endCall(tunnel.NoMemory, grpc.Unavailable, tunnel.NoMemory.Reason())
	}
}

// callSender is the part of a policy.Sender that both directions of a call share.
type callSender struct {
	relay    *Relay
	isPaused bool
}

// Gone implements policy.Sender.
func (s *callSender) Gone() bool {
	r := s.relay
	return r.Client.WasReset() || r.call.isEnding() || r.permit.Lost() != tunnel.NotEnded
}

// pause keeps the stream from passing for a silent one, until resume.
func (s *callSender) pause() {
	if !s.isPaused {
		s.isPaused = true
		s.relay.call.pauses.Add(1)
	}
}

func (s *callSender) resume() {
	if s.isPaused {
		s.relay.call.pauses.Add(-1)
	}
}

// requestSender is the client of a call. It belongs to the upload's goroutine.
type requestSender struct {
	callSender
	upload *upload
}

// Pause implements policy.Sender.
func (s *requestSender) Pause(until mono.Time) (stop <-chan struct{}, ok bool) {
	s.pause()
	s.relay.limits.idle.stopUntil(&s.relay.conn.Conn, until)
	return s.upload.stop, s.relay.mayPause()
}

// awaitLastAnswers lets the endpoint answer the messages that have passed.
func (s *requestSender) awaitLastAnswers() {
	stop, _ := s.Pause(mono.Now().Add(tunnel.LastAnswers))
	select {
	case <-stop:
	case <-time.After(tunnel.LastAnswers):
	}
}

// responseSender is the endpoint of a call.
type responseSender struct {
	callSender
	failure error // of sending what had gathered before a pause
}

// Pause implements policy.Sender.
func (s *responseSender) Pause(mono.Time) (stop <-chan struct{}, ok bool) {
	r := s.relay
	s.pause()
	s.failure = cmp.Or(s.failure, r.Client.Flush())
	r.Bill.Progress(0, r.BytesOut)
	r.Visit.BecomeStream(mono.Now())
	if r.relaysCall() && !r.Visit.HasCallDeadline() {
		r.watchCall(nil)
	}
	return nil, r.mayPause()
}

// Gone implements policy.Sender.
func (s *responseSender) Gone() bool { return s.failure != nil || s.callSender.Gone() }

// idleClock times the silence of a response. It stands still while the request is paused, because the endpoint then has nothing
// to answer. It is safe for concurrent use.
type idleClock struct {
	mu          sync.Mutex
	idleAt      mono.Time // 0 if there is no idle timeout
	latest      mono.Time // deadline that no pause moves, or 0
	pausedUntil mono.Time
}

// start sets the deadline for the next read from c.
func (k *idleClock) start(c *conn.Conn, timeout time.Duration, latest mono.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.idleAt, k.latest = 0, latest
	if timeout > 0 {
		k.idleAt = max(mono.Now(), k.pausedUntil).Add(timeout)
	}
	c.ReadBy(k.dueLocked())
}

// stopUntil leaves the time until then out of the silence.
func (k *idleClock) stopUntil(c *conn.Conn, until mono.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	longer := until.Sub(max(mono.Now(), k.pausedUntil))
	k.pausedUntil = max(k.pausedUntil, until)
	if k.idleAt != 0 && longer > 0 {
		k.idleAt = k.idleAt.Add(longer)
		c.ReadBy(k.dueLocked())
	}
}

func (k *idleClock) dueLocked() mono.Time {
	return min(cmp.Or(k.idleAt, k.latest), cmp.Or(k.latest, k.idleAt))
}
