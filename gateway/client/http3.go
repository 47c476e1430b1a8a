package client

import (
	"fmt"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"weir/internal/net/conn"
	"weir/internal/net/h3"
	"weir/internal/net/http1"
	"weir/tls"
)

// ServeHTTP3 serves the requests of a QUIC connection until it ends. listener is the name in the configuration.
func (s *Server) ServeHTTP3(qc *h3.Conn, listener string) {
	l := (*s.listeners.Load())[listener]
	if l == nil {
		return
	}
	sess := &session{drainer: qc, transport: qc, nc: tls.NewQUICConn(qc.Remote, qc.Local, qc.TLS()), listener: l}
	sess.nc.ClientCert = qc.ClientCert
	s.addSession(sess, nil)
	defer s.removeSession(sess)
	if s.Draining() {
		qc.Drain()
	}
	qc.Serve(func(st *h3.Stream) {
		var grace time.Duration
		if qc.HeaderGrace != nil {
			grace = qc.HeaderGrace()
		}
		s.serveQUICStream(sess, st, grace)
	})
}

// quicStream is an HTTP/3 stream that obeys its channel's write deadline.
type quicStream struct {
	*h3.Stream
	conn *conn.Conn
}

func (s quicStream) send(head *http1.Head, data []byte, trailers *http1.Head, end bool) error {
	s.conn.ArmWrite()
	return s.Send(head, data, trailers, end)
}

// serveQUICStream serves the request of an HTTP/3 stream. Package h3 resets the stream afterwards if the response is incomplete.
func (s *Server) serveQUICStream(sess *session, st *h3.Stream, headerGrace time.Duration) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Hub.Panics().Inc()
			s.opts.Log.Error("panic while serving an HTTP/3 stream", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		}
	}()
	sess.streams.enter(sess.listener.Limits.Streams)
	defer sess.streams.leave(sess.listener.Limits.Streams)
	c := &channel{nc: sess.nc, listener: sess.listener, number: 1}
	c.stream = quicStream{Stream: st, conn: &c.Conn}
	c.Conn.Conn = st
	c.Final = true
	c.rd = http1.NewReader(&c.Conn)
	defer c.rd.Release()
	s.configure(c)

	head, err := st.ReadHead(c.listener.head, c.listener.Limits.HeaderTimeout+headerGrace)
	if st.IsGone() {
		return
	}
	c.enter(phaseActive)
	s.add(c)
	defer s.remove(c)
	st.OnGone(func() { c.endWait(c.state.Load()) })

	x := acquireExchange(c)
	switch {
	case err == nil:
		x.Head = head
		x.body.Request(head, &c.rd, c.listener.head)
		x.body.FromStream(st)
		x.accept()
		s.opts.Serve(x)
	case x.reject(err):
		x.rejected = lineOf(head)
		x.isHEAD = string(head.Method()) == http.MethodHead
		s.opts.Serve(x)
	}
	x.release()
}

// advertise returns head as the client gets it. On a listener with HTTP/3, that is a copy whose only Alt-Svc is the listener's.
func (x *Exchange) advertise(head *http1.Head) *http1.Head {
	if !x.Listener.HTTP3 {
		return head
	}
	return x.withAltSvc(head)
}

func (x *Exchange) withAltSvc(head *http1.Head) *http1.Head {
	if x.advertised == nil {
		x.advertised = new(http1.Head)
	}
	h := x.advertised
	h.BeginResponse(head.Status, http1.View(head.Reason()))
	h.Length = head.Length
	for i := range head.Fields {
		if !http1.EqualFold(head.Name(i), "alt-svc") {
			h.AddFrom(head, i)
		}
	}
	port := x.Listener.HTTP3Port
	if port == 0 {
		port = int(x.Conn.Local.Port())
	}
	b := append(h.Open("Alt-Svc"), h3.Protocol+`=":`...)
	b = strconv.AppendInt(b, int64(port), 10)
	h.End(append(b, `"; ma=86400`...))
	return h
}
