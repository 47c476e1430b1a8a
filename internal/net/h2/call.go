package h2

import (
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// Call is one request to a server, and its response. One goroutine may read while another writes, and any may call Cancel. Begin
// accepts the zero value, or a closed call that no other goroutine uses.
type Call struct {
	stream
	conn     *Client
	reserved bool
	opened   bool
	toHead   bool // a HEAD
	tunnel   bool // a CONNECT

	// Under the connection's lock.
	heads     []*Response // those from taken on are unread
	taken     int
	headBytes int      // of all heads
	final     bool     // the final head has arrived
	response  Response // the final head

	interrupted bool // see Interrupt
}

// Response is a response head, interim or final. It is valid until its call is closed.
type Response struct {
	http1.Decoded       // all fields but content-length; the caller adds the framing it wants, and calls End
	Length        int64 // content-length, or -1 if absent or ambiguous
	Announces     bool  // it announces trailers
	Ends          bool  // no body follows
	Here          bool  // Read will not wait
}

// mostInterim is how many interim responses may precede the final one.
const mostInterim = 32

// Begin makes k a call on c. The caller must have reserved a stream.
func (k *Call) Begin(c *Client) {
	k.stream.begin(&c.base)
	k.stream.call, k.conn = k, c
	k.reserved, k.opened, k.toHead, k.tunnel = true, false, false, false
	clear(k.heads)
	k.heads, k.taken, k.headBytes, k.final = k.heads[:0], 0, 0, false
	k.interrupted = false
}

// Ask queues a request head without waiting; Flush sends it. It fails with [ErrNotActedOn], [ErrTooLong] or [ErrNoConnect], or because
// the call was cancelled.
func (k *Call) Ask(a *Request) error {
	c := k.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	const maxQueued = mostHeads + 32<<10
	size := a.sizeBound()
	if size > min(int64(c.allows.headList), maxQueued-int64(len(c.out))) {
		size = c.enc.requestSize(a)
	}
	switch {
	case k.err != nil:
		return k.err
	case c.gone != nil:
		return c.gone
	case c.err != nil, c.running+c.unheard >= c.limitLocked(), len(c.out) > 0 && int64(len(c.out))+size > maxQueued:
		return ErrNotActedOn
	case size > int64(c.allows.headList):
		return ErrTooLong
	case len(a.Protocol) > 0 && !c.allows.connect:
		return ErrNoConnect
	}
	k.releaseLocked()
	k.opened, k.toHead, k.tunnel = true, string(a.Head.Method()) == "HEAD", len(a.Protocol) > 0
	k.id, c.last = c.next, c.next
	c.next += 2
	k.sendWindow, k.left, k.localEnd = c.peerWindow, noLength, a.End
	c.streams[k.id] = &k.stream
	if c.running++; c.silent == 0 {
		c.silent = mono.Now()
	}
	c.gate.asked()
	at := k.beginBlockLocked(a.End)
	c.out = endHead(c.enc.request(c.out, a), at)
	return nil
}

// releaseLocked gives up the reservation.
func (k *Call) releaseLocked() {
	if k.reserved {
		k.reserved = false
		k.conn.reserved--
	}
}

// AddData queues as much of p as flow control and the output allow without waiting, and returns how much. end marks the last piece.
func (k *Call) AddData(p []byte, end bool) (int, error) {
	c := k.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for done := 0; ; {
		if err := k.writeErrLocked(); err != nil {
			return done, err
		}
		want := len(p) - done
		if want > 0 && (k.stream.sendWindow <= 0 || len(c.turns) > 0 || !c.fitsLocked(want)) {
			return done, nil
		}
		n := 0
		if want > 0 {
			n = k.mayLocked(want)
		}
		k.addLocked(p[done:done+n], end && n == want)
		if done += n; n == want {
			return done, nil
		}
	}
}

// AddTrailers is WriteTrailers without the wait. It reports whether there was room.
func (k *Call) AddTrailers(h *http1.Head) (bool, error) {
	c := k.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := k.writeErrLocked(); err != nil {
		return false, err
	}
	if len(c.turns) > 0 || !c.fitsLocked(0) {
		return false, nil
	}
	k.addTrailersLocked(h)
	return true, nil
}

// ReadHead waits for a head, and returns it.
func (k *Call) ReadHead() (*Response, error) {
	c := k.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		if k.readErr != nil {
			return nil, k.readErr
		}
		if k.taken < len(k.heads) {
			h := k.heads[k.taken]
			k.taken++
			h.Here = k.in.size > 0 || k.remoteEnd || k.err != nil
			return h, nil
		}
		if k.err != nil {
			return nil, k.err
		}
		if k.interrupted {
			return nil, errCut
		}
		k.readable.Wait()
	}
}

// Interrupt makes ReadHead fail instead of waiting, until Resume. Unlike Cancel, it leaves the stream open. Any goroutine may call it.
func (k *Call) Interrupt() { k.setInterrupted(true) }

// Resume undoes Interrupt.
func (k *Call) Resume() { k.setInterrupted(false) }

func (k *Call) setInterrupted(interrupted bool) {
	k.conn.mu.Lock()
	defer k.conn.mu.Unlock()
	k.interrupted = interrupted
	k.readable.Signal()
}

// Cancel ends the call in both directions, and resets the stream if it was opened. Blocked calls fail.
func (k *Call) Cancel() {
	c := k.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	k.cancelLocked()
	c.kickLocked()
}

func (k *Call) cancelLocked() {
	c := k.conn
	switch {
	case k.err != nil:
	case k.whole:
		k.err = errCut
	case !k.opened:
		k.err = errCut
		k.releaseLocked()
		c.leaveLocked()
	default:
		c.tellResetLocked(&k.stream, Cancel)
		c.gate.cancelledOf(k.recvWindow)
		if c.closeLocked(&k.stream, errCut, false); !c.patient {
			c.awaitLocked()
		}
	}
	k.dropLocked()
	k.readErr = errCut
	k.readable.Signal()
	k.writable.Signal()
}

// awaitLocked counts a reset stream as open until a ping proves that the server has seen the reset. The server may still be working on
// it, and would take more streams for an attack. Without a ping to spare, the stream is free at once.
func (c *Client) awaitLocked() {
	c.asked = c.asked || c.pingLocked(resetPing, mono.Now())
	if c.asked {
		c.unheard++
	}
}

// Close ends the call. An unfinished call is cancelled, unless only its END_STREAM is missing.
func (k *Call) Close() {
	c := k.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.err == nil && k.localEnd && k.final && k.left == 0 && !k.remoteEnd {
		k.trailLocked()
	}
	k.cancelLocked()
	k.countLocked(nil, false)
	k.releaseLocked()
	c.leaveLocked()
	c.kickLocked()
}

func (c *Client) beginHead() error {
	o := &c.opening
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.neverLocked(o.stream) {
		return connError(ProtocolError)
	}
	s := c.streams[o.stream]
	if o.trailers = s != nil && s.call.final; s == nil {
		c.gate.behind(lateHead, mono.Now())
	}
	o.head.begin(&o.own, c.o.Limits, c.most, o.trailers, true)
	return nil
}

func (c *Client) endHead(id uint32, ok bool) error {
	o := &c.opening
	c.mu.Lock()
	defer c.mu.Unlock()
	switch s := c.streams[id]; {
	case s == nil:
		if c.past.of(id) == endedByBoth {
			c.gate.provoked(mono.Now()) // nobody asked for it
		}
	case s.remoteEnd:
		c.blameLocked(s, StreamClosed)
	case !ok || o.head.tooLong() || o.trailers && (!o.end || s.left > 0):
		c.blameLocked(s, ProtocolError)
	case o.trailers:
		s.trailers, o.own = o.own, s.trailers
		s.endRemoteLocked()
	default:
		c.headLocked(s.call, o.end)
	}
	c.kickLocked()
	return c.calmLocked()
}

// headLocked gives a call a head.
func (c *Client) headLocked(k *Call, end bool) {
	h := &c.opening.head
	status := h.statusCode()
	interim := status < 200
	k.headBytes += h.size - len(h.status.value)
	if interim && (end || len(k.heads) >= mostInterim) || k.headBytes > c.most {
		c.blameLocked(&k.stream, ProtocolError)
		return
	}
	r := &k.response
	if interim {
		r = new(Response)
	}
	r.Decoded, *h.to = *h.to, r.Decoded
	r.Length, r.Announces, r.Ends = max(h.length, noLength), h.announces, end
	k.heads = append(k.heads, r)
	if interim {
		k.readable.Signal()
		return
	}
	k.final, k.headed = true, true
	switch {
	case k.toHead || status == 204 || status == 304:
		k.left = 0
	case k.tunnel && status < 300: // it has none
	default:
		k.left = r.Length
	}
	switch {
	case end && k.left > 0:
		c.blameLocked(&k.stream, ProtocolError) // behind the head: it can be seen that the answer is cut
	case end:
		k.endRemoteLocked()
	default:
		k.readable.Signal()
	}
}
