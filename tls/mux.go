package tls

import (
	"context"
	stdtls "crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"

	"weir/internal/base/lane"
	"weir/internal/base/shortage"
	"weir/internal/net/socket"
)

const defaultHandshakeTimeout = 10 * time.Second

// MuxOptions configures a [Mux].
type MuxOptions struct {
	TLS   *Store // nil: clear text
	HTTP2 bool   // offer h2 by ALPN

	// Listener is a key of [Options.Listeners], or "". If the store lacks the key, handshakes fail.
	Listener string

	// ProxyProtocol requires a v1 or v2 PROXY header from Trusted peers, and forbids it from others. A nil Trusted trusts no peer.
	ProxyProtocol bool
	Trusted       func(netip.Addr) bool

	// HandshakeTimeout bounds PROXY header and TLS handshake together; 0 is 10 s.
	HandshakeTimeout time.Duration

	// Connections limits open connections per listener, and PerIP per client; 0 is unlimited. A client is an IPv4 address or the first
	// IPv6Prefix bits (default 64), after any PROXY header. Trusted proxies are exempt from PerIP.
	Connections, PerIP, IPv6Prefix int

	// LenientPerIP applies PerIP only while more than half of Connections are open.
	LenientPerIP bool

	// HeaderGrace is the extra time for a handshake or a request head while at most half of Connections are open.
	HeaderGrace time.Duration

	Detachable bool // handlers may call Conn.Detach

	// Evict is asked to close n of the eligible connections when the listener is nearly full. It returns how many will
	// close. It may be nil.
	Evict func(n int, isEligible func(*Conn) bool) int

	// OnAccept gets each new connection's file descriptor, or math.MaxInt if there was none left. It may be nil.
	OnAccept func(descriptor int)

	// OnFailure gets each TCP connection that ends before [Conn.NoteRequest], unless it has sent nothing. The reason is limit,
	// per_ip, proxy_protocol, handshake or unused. client is invalid for a proxy's connection. OnFailure may be nil.
	OnFailure func(client netip.Addr, reason, detail string)

	Log *slog.Logger
}

func (o MuxOptions) normalize() *MuxOptions {
	if o.HandshakeTimeout <= 0 {
		o.HandshakeTimeout = defaultHandshakeTimeout
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &o
}

// frontend returns the listener's current TLS settings. TLS must not be nil.
func (o *MuxOptions) frontend() *frontend { return o.TLS.view.Load().frontendOf(o.Listener) }

// MuxStats counts connections. Accepted includes the refused ones.
type MuxStats struct {
	Open     int64
	Accepted uint64

	RefusedLimit, RefusedPerIP, RefusedHandshake, RefusedProxyProtocol uint64
}

// Mux accepts connections and prepares them for their first request. Safe for concurrent use.
type Mux struct {
	ln      net.Listener
	opts    atomic.Pointer[MuxOptions]
	clients clients
	graced  gracedHandshakes
	workers []workers // one for each lane

	failures   atomic.Int64 // failed accepts since the last success
	lastPlaces sync.Mutex   // held to admit a connection while the listener is nearly full

	relief, clientRelief shortage.Relief // for Connections, and for a lenient PerIP

	closing   sync.Once
	closed    chan struct{}
	closeErr  error
	tasks     atomic.Int64  // Serve and handlers
	idle      chan struct{} // a token when tasks came to nought; capacity 1
	open      atomic.Int64
	preparing atomic.Int64 // connections in their PROXY header or TLS handshake
	accepted  atomic.Uint64
	limit     atomic.Uint64
	perIP     atomic.Uint64
	handshake atomic.Uint64
	proxy     atomic.Uint64
}

// NewMux returns a Mux for ln, which it owns from now on. It accepts nothing before [Mux.Serve].
func NewMux(ln net.Listener, o MuxOptions) *Mux {
	lanes := lane.Count()
	m := &Mux{ln: ln, clients: newClients(lanes), workers: newWorkers(lanes), closed: make(chan struct{}), idle: make(chan struct{}, 1)}
	m.opts.Store(o.normalize())
	return m
}

// Reconfigure applies o to new connections.
func (m *Mux) Reconfigure(o MuxOptions) { m.opts.Store(o.normalize()) }

// Stats returns the counters, which are not read atomically.
func (m *Mux) Stats() MuxStats {
	return MuxStats{Open: m.open.Load(), Accepted: m.accepted.Load(), RefusedLimit: m.limit.Load(), RefusedPerIP: m.perIP.Load(),
		RefusedHandshake: m.handshake.Load(), RefusedProxyProtocol: m.proxy.Load()}
}

// Handshakes returns how many connections are waiting for their PROXY header or TLS handshake.
func (m *Mux) Handshakes() int { return int(m.preparing.Load()) }

// Close stops accepting. Open connections and handshakes continue, but handshakes lose their HeaderGrace.
func (m *Mux) Close() error {
	m.closing.Do(func() {
		close(m.closed)
		for i := range m.workers {
			close(m.workers[i].closed)
		}
		m.graced.hasten()
		m.closeErr = m.ln.Close()
	})
	return m.closeErr
}

// Wait returns when Serve and all handlers have returned, or with ctx's error when ctx is done.
func (m *Mux) Wait(ctx context.Context) error {
	for m.tasks.Load() > 0 {
		select {
		case <-m.idle:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	m.wake() // the token may have been for another Wait as well
	return nil
}

func (m *Mux) wake() {
	select {
	case m.idle <- struct{}{}:
	default:
	}
}

func (m *Mux) endTask() {
	if m.tasks.Add(-1) == 0 {
		m.wake()
	}
}

// enter counts a new connection of a client, or its refusal if that is over a limit.
func (m *Mux) enter(o *MuxOptions, client netip.Addr) bool {
	m.accepted.Add(1)
	n := m.open.Add(1)
	if o.isCrowded(n) {
		m.graced.hasten()
	}
	switch {
	case o.Connections > 0 && n > int64(o.Connections):
		m.limit.Add(1)
		o.reportFailure(client, "limit", "")
	case !m.clients.enter(client, o.perIPAt(n)):
		m.perIP.Add(1)
		o.reportFailure(client, "per_ip", "")
	default:
		return true
	}
	m.open.Add(-1)
	return false
}

// trusts reports whether a is a proxy that is believed.
func (o *MuxOptions) trusts(a netip.Addr) bool {
	return o.Trusted != nil && a.IsValid() && o.Trusted(a)
}

// clientOf is whom a connection from a counts for: nobody, which is the zero Addr, if a is a trusted proxy.
func (o *MuxOptions) clientOf(a netip.Addr) netip.Addr {
	if o.trusts(a) {
		return netip.Addr{}
	}
	return clientKey(a, o.IPv6Prefix)
}

// run is the life of a connection, or its part from Resume to the next Detach. Its frame lives as long as an idle connection does:
// what needs stack is in prepare.
func (m *Mux) run(c *Conn, handle func(*Conn)) {
	o, fresh, detached := c.opts, c.detached == nil, false
	c.detached = &detached
	defer func() {
		if p := recover(); p != nil {
			_ = c.Close() // whatever state it is in
			o.Log.Error("panic while serving a connection", "panic", p, "stack", string(debug.Stack()))
		}
		if !detached {
			o.reportIfUnused(c)
			m.clients.leave(c.client)
			m.open.Add(-1)
			m.endTask()
		}
	}()
	if fresh && (o.ProxyProtocol || o.TLS != nil) && !m.prepare(c, o, &c.client) {
		_ = c.Close() // nothing was served
		return
	}
	handle(c)
}

// prepare reads the PROXY header and makes the TLS handshake under one deadline, and reports whether the connection is to
// be handled. It counts what it refuses, and sets key to the client it counted the connection for.
func (m *Mux) prepare(c *Conn, o *MuxOptions, key *netip.Addr) bool {
	m.preparing.Add(1)
	defer m.preparing.Add(-1)
	m.limitHandshake(c, time.Now().Add(o.HandshakeTimeout))
	defer m.endHandshake(c)
	if o.ProxyProtocol && !m.unwrap(c, o, key) {
		return false
	}
	return o.TLS == nil || m.shake(c, o)
}

// unwrap takes the PROXY header of a trusted peer, and looks that others send none.
func (m *Mux) unwrap(c *Conn, o *MuxOptions, key *netip.Addr) bool {
	peer := c.Remote
	if !o.trusts(peer.Addr()) {
		return m.refuseHeader(c, o)
	}
	p, err := readProxyHeader(c.Conn)
	if err != nil {
		m.proxy.Add(1)
		o.Log.Debug("connection refused", "peer", peer, "reason", "proxy_protocol", "error", err)
		o.reportProxyHeader(peer.Addr(), err)
		return false
	}
	if !p.local {
		c.Remote, c.Local, c.Offloaded = p.source, p.destination, p.secure
	}
	client := o.clientOf(c.Remote.Addr())
	if !m.clients.enter(client, o.perIPAt(m.open.Load())) {
		m.perIP.Add(1)
		o.reportFailure(client, "per_ip", "")
		return false
	}
	*key = client
	return true
}

// refuseHeader reports whether the first bytes of a peer that is not trusted are no PROXY header. It takes none of them.
func (m *Mux) refuseHeader(c *Conn, o *MuxOptions) bool {
	if c.tcp == nil {
		return true
	}
	var first [12]byte
	n, err := peek(c.tcp, first[:])
	if err != nil {
		m.handshake.Add(1)
		return false
	}
	if opensProxyHeader(first[:n]) {
		m.proxy.Add(1)
		o.Log.Debug("connection refused", "peer", c.Remote, "reason", "proxy_protocol", "error", "PROXY header from an untrusted peer")
		o.reportFailure(netip.Addr{}, "proxy_protocol", c.Remote.Addr().String()+" sends one, but is not in trusted_proxies")
		return false
	}
	return true
}

const httpOnHTTPS = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 23\r\nConnection: close\r\n\r\n" +
	"this port speaks HTTPS\n"

// shake makes the TLS handshake. A TLS-ALPN-01 challenge ends here: its handshake is the answer.
func (m *Mux) shake(c *Conn, o *MuxOptions) bool {
	f := o.frontend()
	conf := f.http1
	if o.HTTP2 {
		conf = f.http2
	}
	t := stdtls.Server(c.Conn, conf)
	if err := t.HandshakeContext(context.WithValue(context.Background(), connKey{}, c)); err != nil {
		m.handshake.Add(1)
		o.Log.Debug("connection refused", "peer", c.Remote, "reason", "handshake", "error", err)
		o.reportHandshake(c, t, err)
		var record stdtls.RecordHeaderError
		if errors.As(err, &record) && record.Conn != nil && looksLikeHTTP(record.RecordHeader) {
			io.WriteString(record.Conn, httpOnHTTPS)
		}
		return false
	}
	if c.tcp != nil {
		socket.AckNow(c.tcp) // nothing answers the client's Finished, so its first request would wait 40 ms for a delayed ACK
	}
	c.secure(t, f.clients)
	return c.Protocol != acme.ALPNProto
}

func looksLikeHTTP(first [5]byte) bool {
	switch string(first[:]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "OPTIO", "DELET", "PATCH":
		return true
	}
	return false
}
