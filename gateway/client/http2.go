package client

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/tls"
)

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
	sess := &session{transport: nc.Socket(), nc: nc, listener: l}
	hc := h2.New(nc.Conn, read, &h2.Options{
		Handle:  func(st *h2.Stream) { s.serveStream(sess, st.Owner.(*channel)) },
		Acquire: func() *h2.Stream { return streams.Get().(*h2.Stream) },
		Release: func(st *h2.Stream) { streams.Put(st) },
		Limits:  func() http1.Limits { return cmp.Or((*s.listeners.Load())[l.CurrentName()], l).head },
		Gone: func(st *h2.Stream) {
			c := st.Owner.(*channel)
			c.endWait(c.state.Load())
		},
		Streams: l.Limits.Streams, Resets: l.Limits.Resets, ControlFrames: l.Limits.ControlFrames,
		HeadTimeout: l.Limits.HeaderTimeout + nc.HeaderGrace(), IdleTimeout: l.Limits.IdleTimeout, Stall: sessionStall,
	})
	sess.drainer = hc
	s.addSession(sess, from)
	defer s.removeSession(sess)
	nc.SetDeadline(time.Time{}) //nolint:errcheck // the next read reports it
	if s.Draining() || from != nil && from.closing.Load() {
		sess.Drain()
	}

	if flood, frame := hc.Serve(); flood != h2.NoFlood {
		l.floods[flood].Inc()
		if suppressed, ok := s.floods.Allow(mono.Now()); ok {
			s.opts.Log.Info("closed an HTTP/2 connection because the client sent a flood of frames",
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
	st := c.stream.(*stream)
	if st.IsGone() {
		return
	}
	sess.streams.enter(sess.listener.Limits.Streams)
	defer sess.streams.leave(sess.listener.Limits.Streams)
	st.Renew()
	c.nc = sess.nc
	c.listener = sess.listener
	c.config = nil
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
		s.remove(c)
	}()

	s.configure(c)
	x := acquireExchange(c)
	if !x.Listener.HTTP2 {
		sess.Drain() // a reload has switched it off
	}
	if head, fault := st.Head(); fault != http1.None {
		x.reject(fault)
		x.rejected = lineOf(head)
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
