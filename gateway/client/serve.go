package client

import (
	"bytes"
	"runtime"
	"strings"
	"syscall"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/internal/net/socket"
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
	first    []byte                // where a connection without Poll waits for a request
	readable func(fd uintptr) bool // serveReadable, bound once; nil without Poll
	resting  bool                  // Poll has returned so that the connection can be parked
	rested   uint64                // the idle state in which that last happened
	partial  partialHead           // the head that is being read outside Poll, or zero
}

// partialHead is a request head whose end hasn't arrived.
type partialHead struct {
	due   mono.Time // the deadline without grace
	reads int       // the reads so far
}

// A head trickles if it comes in many tiny pieces. A bad network delays whole packets instead, so such a head gets no grace.
const (
	trickleReads = 8
	trickleBytes = 32 // the mean size of a piece
)

func (h partialHead) trickles(size int) bool {
	return h.reads >= trickleReads && size < h.reads*trickleBytes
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
	c := s.newConnection(nc, l)
	s.add(&c.channel)
	s.open.Add(1)
	c.expectRequest(mono.Now())
	c.run()
}

// firstBytes is how much a cleartext connection without Poll reads of a request before it takes a buffer. Most heads fit.
const firstBytes = 1 << 10

func (s *Server) newConnection(nc *tls.Conn, l *Listener) *connection {
	c := &connection{srv: s}
	c.nc = nc
	c.listener = l
	c.Conn.Conn = nc.Conn
	c.Final = nc.Secure
	c.rd = http1.NewReader(c)
	if sc, ok := nc.Conn.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			c.UseRaw(raw)
		}
	}
	switch {
	case c.Raw() != nil && l.engine == nil:
		c.readable = c.serveReadable
	case nc.Secure: // TLS has a buffer of its own
		c.first = make([]byte, 1)
	default:
		c.first = make([]byte, firstBytes)
	}
	return c
}

// run serves requests until the connection ends or is parked.
func (c *connection) run() {
	s, parked := c.srv, false
	defer func() {
		if !parked {
			s.open.Add(-1)
			s.remove(&c.channel)
		}
	}()
	for !c.over {
		switch arrived := c.await(); {
		case c.resting:
			c.resting = false
			parked = c.park()
			if parked {
				return
			}
		case !arrived:
			c.over = true
		case c.number == 1 && c.x == nil && c.startsHTTP2():
			s.serveHTTP2(c.nc, c.listener, &c.channel)
			return
		case c.readable == nil && c.listener.engine != nil:
			c.listener.engine.Serve(Requests{c})
		default:
			c.serveRequest()
		}
	}
	if c.x != nil {
		defer c.x.release()
		c.x.lingerIfNeeded()
	}
	c.rd.Release()
	_ = c.Close() // the client has its responses
}

// Read is the source of c.rd. Inside Poll it returns http1.ErrMore.
func (c *connection) Read(p []byte) (int, error) {
	if c.polling.Load() {
		return 0, http1.ErrMore
	}
	if c.partial.due != 0 {
		c.partial.reads++
		if c.partial.trickles(c.rd.Buffered()) {
			c.ReadBy(min(c.ReadDue(), c.partial.due))
		}
	}
	return c.Conn.Read(p)
}

// expectRequest prepares the wait for the next request.
func (c *connection) expectRequest(now mono.Time) {
	c.number++
	if string(c.rd.Bytes()) == "\r\n" {
		c.rd.Discard(2) // an empty line after a request doesn't start another (RFC 9112, section 2.2)
	}
	if c.rd.Buffered() == 0 {
		c.srv.configure(&c.channel)
		c.enter(phaseIdle)
		c.limitIdle(now)
	}
}

// limitIdle sets the deadline for the first byte of a request. A draining connection still serves a request that has arrived.
// A new one also waits briefly, as its client is about to send.
func (c *connection) limitIdle(now mono.Time) {
	wait := c.listener.Limits.IdleTimeout
	c.Idle = !c.closing.Load()
	switch {
	case c.Idle:
	case c.number == 1:
		wait = min(wait, drainHead)
	default:
		wait = time.Millisecond
		now = mono.Now() // the caller's time may be older than that
	}
	c.ReadBy(now.Add(wait))
}

// await waits, without a buffer, until there is a request for the caller to serve. It returns false at the end of the connection,
// and if the connection is resting.
func (c *connection) await() bool {
	for !c.over && !c.resting && c.x == nil && c.rd.Buffered() == 0 {
		c.rd.Release()
		var err error
		if c.readable != nil {
			err = c.poll()
		} else {
			err = c.readFirst()
		}
		if err == conn.ErrWoken {
			c.limitIdle(mono.Now())
		} else if err != nil || c.killed.Load() {
			c.over = true
		}
	}
	return !c.over && !c.resting
}

func (c *connection) poll() error {
	c.polling.Store(true)
	defer c.polling.Store(false)
	if c.killed.Load() {
		return nil
	}
	return c.Poll(c.readable)
}

func (c *connection) readFirst() error {
	n, err := c.Conn.Read(c.first)
	if err != nil {
		return err
	}
	if c.nc.Socket() != nil {
		c.srv.turnstile.Pass(c.srv.open.Load())
	}
	c.rd.Grew(copy(c.rd.Room(), c.first[:n]))
	return nil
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
		c.over = n == 0
		if c.over || c.number == 1 && room[0] == h2.Preface[0] { // these bytes may be HTTP/2's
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
	if state := c.state.Load(); c.rests.Load() == state && c.rested != state {
		c.resting = true
		c.rested = state
	}
	return c.resting || c.ArmRead() != nil
}

// serveRequest serves the request that was set aside, or the one that starts in the buffer. It returns false if the connection
// is over, or if the request can't be served inside Poll.
func (c *connection) serveRequest() bool {
	if c.x == nil {
		if !c.readRequest() || c.polling.Load() && (c.x.MayUpgrade() || !c.x.body.Here()) {
			return false
		}
	}
	c.srv.opts.Serve(c.x)
	return c.endRequest()
}

// readRequest checks the head that starts in the buffer, and sets c.x. It returns false if there is nothing to answer yet.
func (c *connection) readRequest() bool {
	c.srv.configure(&c.channel)
	x := acquireExchange(&c.channel)
	reads := c.Reads
	if !c.polling.Load() {
		c.limitHead(x.Start)
		c.partial.due = x.Start.Add(c.listener.Limits.HeaderTimeout)
	}
	err := c.rd.ReadRequest(x.Head, c.listener.head)
	c.partial = partialHead{}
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
		x.rejected = firstLine(c.rd.Bytes())
		x.isHEAD = strings.HasPrefix(x.rejected, "HEAD ")
	}
	c.x = x
	return true
}

// endRequest follows the pipeline, and reports whether another request may come.
func (c *connection) endRequest() bool {
	x := c.x
	bodyDone := x.body.Done()
	if !x.keepAlive || !bodyDone && !x.dropBody(lingerTime) {
		c.over = true
		return false
	}
	now := x.Ended
	if now == 0 || !bodyDone {
		now = mono.Now()
	}
	c.x = nil
	x.release()
	c.expectRequest(now)
	return true
}

// limitHead sets the deadline for the rest of a head.
func (c *connection) limitHead(now mono.Time) {
	c.Idle = false
	wait := c.listener.Limits.HeaderTimeout + c.nc.HeaderGrace()
	c.ReadBy(now.Add(wait))
	c.enter(phaseReading)
	if c.closing.Load() {
		c.ReadBy(now.Add(min(wait, drainHead)))
	}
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
