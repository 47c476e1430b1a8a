package client

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"weir/gateway/conn"
	"weir/gateway/verdict"
	"weir/internal/h2"
	"weir/internal/http1"
	"weir/internal/mono"
	"weir/internal/socket"
	"weir/tls"
)

// connection is an HTTP/1 connection.
//
// Go's poller forgets a socket's readiness whenever a read call starts, so each call must first try a read, which usually finds
// nothing. A cleartext connection avoids that by staying inside one call, Poll, and serving its requests from the callback. No other
// read is possible there. A request that needs one is set aside, and continues once Poll has returned.
type connection struct {
	channel
	srv      *Server
	x        *Exchange             // the request that is set aside, or the last one
	over     bool                  // no more requests will be served
	first    [1]byte               // where TLS waits for a request
	readable func(fd uintptr) bool // serveReadable, bound once
}

// ServeConn serves the requests of a connection and closes it. listener is the name in the configuration.
func (s *Server) ServeConn(nc *tls.Conn, listener string) {
	l := (*s.listeners.Load())[listener]
	switch {
	case l == nil:
		nc.Close()
		return
	case nc.Protocol == "h2":
		s.serveHTTP2(nc, l, nil)
		return
	}
	c := &connection{srv: s}
	c.Conn.Conn, c.Final, c.nc, c.listener, c.rd = nc.Conn, nc.Secure, nc, l, http1.NewReader(c)
	if sc, ok := nc.Conn.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			c.UseRaw(raw)
			c.readable = c.serveReadable
		}
	}
	s.add(&c.channel)
	defer s.remove(&c.channel, nil)
	s.open.Add(1)
	defer s.open.Add(-1)

	for c.expectRequest(); !c.over && c.await(); c.serveRequest() {
		if c.number == 1 && c.startsHTTP2() {
			s.serveHTTP2(nc, c.listener, &c.channel)
			return
		}
	}
	if c.x != nil {
		defer c.x.release()
		c.x.lingerIfNeeded()
	}
	c.rd.Release()
	c.Close()
}

// Read is the source of c.rd. Inside Poll it returns http1.ErrMore.
func (c *connection) Read(p []byte) (int, error) {
	if c.polling.Load() {
		return 0, http1.ErrMore
	}
	return c.Conn.Read(p)
}

// expectRequest prepares the wait for the next request.
func (c *connection) expectRequest() {
	c.number++
	if string(c.rd.Bytes()) == "\r\n" {
		c.rd.Discard(2) // an empty line after a request doesn't start another (RFC 9112, section 2.2)
	}
	if c.rd.Buffered() == 0 {
		c.srv.configure(&c.channel)
		c.enter(phaseIdle)
		c.limitIdle()
	}
}

// limitIdle sets the deadline for the first byte of a request. A draining connection still serves a request that has arrived.
// A new one also waits briefly, as its client is about to send.
func (c *connection) limitIdle() {
	wait := c.listener.Limits.IdleTimeout
	switch c.Idle = !c.closing.Load(); {
	case c.Idle:
	case c.number == 1:
		wait = min(wait, drainHead)
	default:
		wait = time.Millisecond
	}
	c.ReadBy(mono.Now().Add(wait))
}

// await waits, without a buffer, until there is a request for the caller to serve. It returns false at the end of the connection.
func (c *connection) await() bool {
	for !c.over && c.x == nil && c.rd.Buffered() == 0 {
		c.rd.Release()
		var err error
		if c.readable != nil {
			c.polling.Store(true)
			if !c.killed.Load() {
				err = c.Poll(c.readable)
			}
			c.polling.Store(false)
		} else if _, err = io.ReadFull(&c.Conn, c.first[:]); err == nil {
			if c.nc.Raw != nil {
				c.srv.turnstile.Pass(c.srv.open.Load())
			}
			c.rd.Grew(copy(c.rd.Room(), c.first[:]))
		}
		if err == conn.ErrWoken {
			c.limitIdle()
		} else if err != nil || c.killed.Load() {
			return false
		}
	}
	return !c.over
}

// serveReadable is Poll's callback. It serves the requests that have arrived, and returns false to wait for more.
func (c *connection) serveReadable(fd uintptr) (stop bool) {
	for c.fd = fd; ; {
		c.srv.turnstile.Pass(c.srv.open.Load())
		room := c.rd.Room()
		n, errno := socket.Recv(fd, room, 0)
		if errno == syscall.EAGAIN {
			break
		}
		c.rd.Grew(n)
		if c.over = n == 0; c.over || c.number == 1 { // the first bytes may be HTTP/2's
			return true
		}
		for c.rd.Buffered() > 0 {
			if c.killed.Load() || !c.serveRequest() {
				return true
			}
		}
		if n < len(room) { // later bytes are a new event. A half-close that came with these is left to Sweep
			break
		}
		runtime.Gosched() // a client that never pauses must not keep the core
	}
	c.rd.Release()
	return c.ArmRead() != nil
}

// serveRequest serves the request that was set aside, or the one that starts in the buffer. It returns false if the connection
// is over, or if the request can't be served inside Poll.
func (c *connection) serveRequest() bool {
	x := c.x
	if x == nil {
		c.srv.configure(&c.channel)
		x = acquireExchange(&c.channel)
		polling, reads := c.polling.Load(), c.Reads
		if !polling {
			c.limitHead(x.Start)
		}
		err := c.rd.ReadRequest(x.Head, c.listener.head)
		c.Idle = false
		c.enter(phaseActive)
		switch {
		case err == nil:
			if c.Reads != reads {
				x.Start = mono.Now()
			}
			x.keepAlive = !x.Head.Close && (x.Head.Minor == 1 || x.Head.KeepAlive)
			x.body.Request(x.Head, &c.rd, c.listener.head)
			x.accept()
		case err == http1.BadVersion && c.foreign(x.Head.Buf), !x.reject(err):
			c.over = err != http1.ErrMore
			x.release()
			return false
		default:
			x.isHEAD = bytes.HasPrefix(bytes.TrimLeft(c.rd.Bytes(), "\r\n"), []byte("HEAD "))
		}
		c.x = x
		if polling && (x.Upgrade || !x.body.Here()) {
			return false
		}
	}

	c.srv.opts.Serve(x)

	if !x.keepAlive || !x.body.Done() && !x.dropBody(lingerTime) {
		c.over = true
		return false
	}
	c.x = nil
	x.release()
	c.expectRequest()
	return true
}

// limitHead sets the deadline for the rest of a head.
func (c *connection) limitHead(now mono.Time) {
	c.Idle = false
	wait := c.listener.Limits.HeaderTimeout
	c.ReadBy(now.Add(wait))
	c.enter(phaseReading)
	if c.closing.Load() {
		c.ReadBy(now.Add(min(wait, drainHead)))
	}
}

// accept notes what a well-formed head asks for.
func (x *Exchange) accept() {
	h := x.Head
	x.isHEAD, x.body.Max = string(h.Method()) == http.MethodHead, int64(x.Listener.Limits.Body)
	if h.Minor == 0 {
		return
	}
	if h.UpgradeOpt && x.body.Done() {
		// A tunnel that carries HTTP or TLS would take requests past routes and limits.
		to, ok := h.Get(http1.Upgrade)
		starts := func(s string) bool { return len(to) >= len(s) && http1.EqualFold(to[:len(s)], s) }
		x.Upgrade = ok && http1.Token(to) && !http1.EqualFold(to, "h2c") && !http1.EqualFold(to, "h2") && !starts("tls") && !starts("http")
	}
	switch v, ok := h.Get(http1.Expect); {
	case !ok:
	case http1.EqualFold(v, "100-continue"):
		x.expect = !x.body.Done() && x.ch.rd.Buffered() == 0
	default:
		x.keepAlive = false
		x.Refusal = verdict.Verdict{Reason: verdict.BadRequest, Status: http.StatusExpectationFailed, Detail: "only Expect: 100-continue is supported"}
	}
}

// reject prepares the refusal of a head that is malformed or late. It returns false for other errors, which get no response.
func (x *Exchange) reject(err error) bool {
	v := verdict.Verdict{Reason: verdict.BadRequest, Detail: err.Error(), Close: true}
	switch fault, malformed := errors.AsType[http1.Fault](err); {
	case fault == http1.TargetTooLong:
		v.Reason, v.Status = verdict.TooLarge, http.StatusRequestURITooLong
	case fault.TooLarge():
		v.Reason, v.Status = verdict.TooLarge, http.StatusRequestHeaderFieldsTooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		v.Reason, v.Detail = verdict.RequestTimeout, "the header did not arrive in time"
	case !malformed:
		return false
	}
	x.parsed.Reset() // none of it can be trusted
	x.Refusal, x.Malformed = v, true
	return true
}

// foreign reports whether the first line on a listener with HTTP/2 has neither a path nor an HTTP version. Its sender wouldn't
// understand an HTTP/1 response.
func (c *connection) foreign(line []byte) bool {
	_, target, _ := bytes.Cut(line, []byte(" "))
	return c.number == 1 && c.listener.HTTP2 && len(target) > 0 && target[0] != '/' && !bytes.Contains(target, []byte("HTTP/"))
}

// startsHTTP2 reports whether a cleartext connection starts with the HTTP/2 preface. It reads on for as long as it might.
func (c *connection) startsHTTP2() bool {
	c.srv.configure(&c.channel)
	if c.nc.Secure || !c.listener.HTTP2 {
		return false
	}
	c.limitHead(mono.Now())
	for !strings.HasPrefix(http1.View(c.rd.Bytes()), h2.Preface) {
		if !strings.HasPrefix(h2.Preface, http1.View(c.rd.Bytes())) || c.rd.Fill() != nil {
			return false
		}
	}
	return true
}

// sessionStall is the longest body_timeout. A client that stops reading loses each stream by the limits of its route, and then the
// connection by idle_timeout.
const sessionStall = 24 * time.Hour

// serveHTTP2 serves the streams of nc and closes it. from is the channel that has read the preface, or nil.
func (s *Server) serveHTTP2(nc *tls.Conn, l *Listener, from *channel) {
	var read []byte
	if from != nil {
		read = bytes.Clone(from.rd.Bytes())
		from.rd.Release()
	}
	sess := &session{nc: nc, listener: l}
	sess.Conn = h2.New(nc.Conn, read, &h2.Options{
		Handle:  func(st *h2.Stream) { s.serveStream(sess, st.Owner.(*channel)) },
		Acquire: func() *h2.Stream { return streams.Get().(*h2.Stream) },
		Release: func(st *h2.Stream) { streams.Put(st) },
		Limits:  func() http1.Limits { return cmp.Or((*s.listeners.Load())[l.Name], l).head },
		Gone: func(st *h2.Stream) {
			c := st.Owner.(*channel)
			c.endWait(c.state.Load())
		},
		Streams: l.Limits.Streams, Resets: l.Limits.Resets, ControlFrames: l.Limits.ControlFrames,
		HeadTimeout: l.Limits.HeaderTimeout, IdleTimeout: l.Limits.IdleTimeout, Stall: sessionStall,
	})
	s.mu.Lock()
	delete(s.channels, from)
	nc.SetDeadline(time.Time{}) //nolint:errcheck // the next read reports it
	s.sessions[sess] = struct{}{}
	s.mu.Unlock()
	defer s.remove(nil, sess)
	if s.Draining() || from != nil && from.closing.Load() {
		sess.Drain()
	}

	if flood, frame := sess.Serve(); flood != h2.NoFlood {
		l.floods[flood].Inc()
		if suppressed, ok := s.floods.Allow(mono.Now()); ok {
			s.opts.Log.Warn("closed an HTTP/2 connection because of a flood",
				"peer", nc.Remote, "listener", l.Name, "limit", floodNames[flood], "frame", frame.String(), "suppressed", suppressed)
		}
	}
}

var streams = sync.Pool{New: func() any {
	st := new(stream)
	c := &channel{stream: st}
	st.Owner, c.rd = c, http1.NewReader(&c.Conn)
	st.Init(&c.Conn, st, st.CloseRead, st.Reset)
	return &st.Stream
}}

// serveStream serves the request of an HTTP/2 stream. Package h2 resets the stream afterwards if the response is incomplete.
func (s *Server) serveStream(sess *session, c *channel) {
	st := c.stream
	if st.IsGone() {
		return
	}
	st.Renew()
	c.nc, c.listener, c.config = sess.nc, sess.listener, nil
	c.number++
	c.enter(phaseActive)
	s.add(c)
	defer func() {
		if p := recover(); p != nil {
			s.opts.Hub.Panics().Inc()
			s.opts.Log.Error("panic while serving an HTTP/2 stream", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			st.Reset()
		}
		st.Stop()
		c.rd.Release()
		s.remove(c, nil)
	}()

	s.configure(c)
	x := acquireExchange(c)
	if !x.Listener.HTTP2 {
		sess.Drain() // a reload has switched it off
	}
	if head, fault := st.Head(); fault != http1.None {
		x.reject(fault)
		x.isHEAD = string(head.Method()) == http.MethodHead
	} else {
		x.Head = head
		x.body.Request(head, &c.rd, c.listener.head)
		x.body.FromStream(st)
		x.accept()
		// DATA after content-length 0 makes a request malformed (RFC 9113, section 8.1.1), and then no endpoint may have seen it.
		if head.Length == 0 && st.HasBody() && !st.IsConnect() {
			if err := x.awaitBody(func() (int, error) { return 0, c.rd.Fill() }); err != io.EOF {
				x.Refusal = x.Fault(err)
			}
			x.Start = mono.Now()
		}
	}

	s.opts.Serve(x)

	if c.state.Load()&phaseMask == phaseTunnel {
		st.WriteData(nil, true) //nolint:errcheck // the tunnel was cut
	}
	x.lingerIfNeeded()
	x.release()
}
