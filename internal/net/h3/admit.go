package h3

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/quic-go/quic-go"
)

// handshake follows a connection from its first packet until it is served or has failed. A connection counts against the gate's
// limits only once its address is proven, or forged packets could lock a client out.
type handshake struct {
	opts   *Options
	proven bool
	over   sync.Once
}

type handshakeKey struct{}

var errRefused = errors.New("connection refused")

// wantsProof reports whether a new client must answer a Retry packet first. One that is over a limit must, so that it can be refused
// without the cost of a handshake.
func (l *Listener) wantsProof(from net.Addr) bool {
	if l.unproven.Load() < maxUnproven && l.opts.Load().Gate.HasRoom(addrPort(from).Addr()) {
		return false
	}
	l.retries.Add(1)
	return true
}

// beginHandshake admits or refuses a client. ctx ends with the connection.
func (l *Listener) beginHandshake(ctx context.Context, client *quic.ClientInfo) (context.Context, error) {
	l.mu.Lock()
	stopped := !l.stoppedAt.IsZero()
	l.mu.Unlock()
	h := &handshake{opts: l.opts.Load(), proven: client.AddrVerified}
	if stopped || h.proven && !h.admit(ctx, client.RemoteAddr) {
		return nil, errRefused
	}
	if !h.proven {
		l.unproven.Add(1)
	}
	l.update(func() { l.handshakes++ })
	context.AfterFunc(ctx, func() {
		if l.endHandshake(h) {
			h.opts.Gate.CountFailedHandshake()
		}
	})
	return context.WithValue(ctx, handshakeKey{}, h), nil
}

// admit counts the connection at the gate until ctx ends, or returns false.
func (h *handshake) admit(ctx context.Context, client net.Addr) bool {
	leave, ok := h.opts.Gate.Admit(addrPort(client).Addr())
	if ok {
		context.AfterFunc(ctx, leave)
	}
	return ok
}

// endHandshake stops counting h, and reports whether this call did that.
func (l *Listener) endHandshake(h *handshake) (first bool) {
	h.over.Do(func() {
		first = true
		if !h.proven {
			l.unproven.Add(-1)
		}
		l.update(func() { l.handshakes-- })
	})
	return first
}

// serve runs a connection whose handshake is complete, which has proven its address.
func (l *Listener) serve(qc *quic.Conn) {
	h := qc.Context().Value(handshakeKey{}).(*handshake)
	c := newConn(l, qc, h.opts.IdleTimeout)
	if !h.proven && !h.admit(qc.Context(), qc.RemoteAddr()) {
		l.endHandshake(h)
		c.closeWith(codeExcessiveLoad)
		return
	}
	l.update(func() {
		l.conns[c] = struct{}{}
		if !l.stoppedAt.IsZero() {
			c.Drain()
		}
	})
	l.endHandshake(h)
	defer l.update(func() { delete(l.conns, c) })
	defer c.closeWith(codeNoError)
	h.opts.Handle(c)
}
