package cluster

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"net/http"
	"strconv"
)

// A Handler answers Ask. Its context ends when the caller gives up or this node stops. The caller gets only the text of an error.
type Handler = func(ctx context.Context, body []byte) ([]byte, error)

// serveCalls answers calls until the transport shuts down, which also closes their connections.
func (c *Cluster) serveCalls() {
	l := callListener{c.transport, make(chan net.Conn)}
	server := &http.Server{Handler: http.HandlerFunc(c.serveCall), IdleTimeout: 2 * idleTimeout, ErrorLog: log.New(c.log, "[ERR] ", 0)}
	c.wg.Go(func() { _ = server.Serve(l) })
	for {
		select {
		case <-l.t.ctx.Done():
			return
		case s := <-l.t.calls:
			c.wg.Go(func() {
				conn, err := c.handshake(l.t.ctx, s, tls.Server)
				if err != nil {
					l.t.refused.Add(1)
					return
				}
				select {
				case l.conns <- conn:
				case <-l.t.ctx.Done():
					s.Close()
				}
			})
		}
	}
}

func (c *Cluster) serveCall(w http.ResponseWriter, r *http.Request) {
	status, reply := http.StatusMisdirectedRequest, c.misdirected(r)
	switch {
	case reply != nil:
		w.Header().Set("Connection", "close")
	case r.Header.Get("Upgrade") == upgrade && c.serveStream(w, r):
		return
	default:
		status, reply = c.answer(r)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(reply)))
	w.WriteHeader(status)
	_, _ = w.Write(reply)
}

// misdirected says why a call is not for this node, or returns nil.
func (c *Cluster) misdirected(r *http.Request) []byte {
	if err := c.credentials.Load().verify(*r.TLS); err != nil { // the key was removed after the handshake
		return []byte(err.Error())
	}
	if r.URL.Query().Get("to") != c.cfg.Name {
		return []byte("the gateway's address now belongs to " + c.cfg.Name)
	}
	return nil
}

func (c *Cluster) answer(r *http.Request) (status int, reply []byte) {
	var handle Handler
	if c.cfg.Handler != nil {
		handle = c.cfg.Handler(r.URL.Query().Get("topic"))
	}
	if handle == nil {
		return http.StatusNotFound, nil
	}
	body, err := readCall(r.Body, r.ContentLength)
	if err == nil {
		reply, err = handle(r.Context(), body)
	}
	if err != nil {
		return http.StatusInternalServerError, []byte(err.Error())
	}
	return http.StatusOK, reply
}

// callListener gives authenticated connections to the HTTP server.
type callListener struct {
	t     *transport
	conns chan net.Conn
}

func (l callListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.t.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l callListener) Addr() net.Addr { return l.t.tcp.Addr() }
func (l callListener) Close() error   { return nil }
