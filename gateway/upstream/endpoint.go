package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"weir/gateway/conn"
	"weir/internal/base/mono"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
)

// Options describe an endpoint. All fields are required.
type Options struct {
	Pool    string                // for the log
	Name    string                // as configured; the certificate must match its host
	Address string                // to dial
	Dial    *atomic.Pointer[Dial] // the pool's current settings
	Log     *slog.Logger
	Floods  *conn.FloodLog
}

// Endpoint keeps the connections to one server. It does not limit how many are in use. It is safe for concurrent use.
type Endpoint struct {
	o    Options
	idle idleConns

	mu         sync.Mutex
	links      []link // another is opened only when all are full
	dialing    *linkDial
	http1Until mono.Time // until then, protocol auto assumes HTTP/1
	closed     bool
}

// link is an HTTP/2 connection.
type link struct {
	*h2.Client
	identity string
}

// linkDial is a link being dialed on behalf of all requests that need one.
type linkDial struct {
	identity string
	done     chan struct{}
	err      error // valid after done
}

const (
	// peekAfter is the idle time after which a connection is checked before reuse. It may have been closed, or hold stray bytes that
	// would pass for the next response. A busy connection hardly has time for either, and is spared the system call.
	peekAfter = 5 * time.Millisecond

	linkQuiet    = 15 * time.Second // silence before a ping
	linkDead     = 5 * time.Second  // wait for the ping's reply, or for a stalled write
	linkHead     = 30 * time.Second // wait for the rest of a head, which blocks all other streams
	linkSettings = 10 * time.Minute // longest wait for the settings, which no dial timeout exceeds
	linkStreams  = 1000             // concurrent streams, even if the endpoint allows more
	linkFrames   = 2000             // burst of control frames from the endpoint
	http1For     = time.Minute      // wait before expecting HTTP/2 again from an endpoint that chose HTTP/1
)

// ErrNoTunnel is wrapped by the errors of GetForTunnel.
var ErrNoTunnel = errors.New("the endpoint does not support WebSockets over HTTP/2 (RFC 8441); use a pool whose protocol is http1")

var (
	errNoStreams = errors.New("the endpoint does not allow any HTTP/2 streams")
	errNoHTTP2   = errors.Join(ErrHandshake, errors.New("the endpoint does not speak HTTP/2"))
)

// NewEndpoint returns an endpoint without connections.
func NewEndpoint(o Options) *Endpoint { return &Endpoint{o: o, idle: idleConns{dial: o.Dial}} }

// Get returns a stream, an idle connection or a new one. fresh rules out idle HTTP/1 connections. careful checks them however
// briefly they were idle, for a request that cannot be sent twice.
func (e *Endpoint) Get(now mono.Time, fresh, careful bool) (*Conn, error) {
	return e.GetFor(nil, now, fresh, careful)
}

// GetFor is Get for a request that decides by itself how long to keep connecting after the dial timeout.
func (e *Endpoint) GetFor(request connector, now mono.Time, fresh, careful bool) (*Conn, error) {
	d := e.o.Dial.Load()
	if d.http2 {
		if c, err := e.getStream(request, now, d); c != nil || err != nil {
			return c, err
		}
	}
	for !fresh {
		c := e.idle.pop()
		if c == nil {
			break
		}
		if c.hasExpired(now, d) || c.identity != d.identity || e.isStale(c, now, careful) {
			c.Close() //nolint:errcheck // nothing to do about it
			continue
		}
		if careful && now.Sub(c.since) > d.carefulIdle {
			c.Close()
			break // The others are even older, but still good for other requests.
		}
		c.since = max(c.since, now)
		c.Dialed = false
		return c, nil
	}
	ctx, stop := d.startClock(request)
	defer stop()
	nc, http2, err := d.connect(ctx, e.o.Name, e.o.Address, nil)
	switch {
	case err != nil:
		return nil, err
	case http2: // it chose HTTP/1 a moment ago
		return e.addLink(ctx, d, nc)
	}
	return e.newConn(d, nc)
}

// isStale reports whether an idle connection has been closed, or holds stray bytes. See peekAfter.
func (e *Endpoint) isStale(c *Conn, now mono.Time, careful bool) bool {
	if !careful {
		if now.Sub(max(c.since, c.emptyAt)) <= peekAfter {
			return false
		}
		e.idle.lookAhead(now)
	}
	return c.peeker.Stale()
}

// GetForTunnel returns a new HTTP/1 connection, for an upgrade that failed with ErrNoConnect. That needs TLS, where the endpoint can
// choose the protocol. A cleartext endpoint is only known to speak HTTP/2.
func (e *Endpoint) GetForTunnel() (*Conn, error) {
	d := e.o.Dial.Load()
	if d.tls == nil {
		return nil, ErrNoTunnel
	}
	ctx, stop := d.startClock(nil)
	defer stop()
	nc, _, err := d.connect(ctx, e.o.Name, e.o.Address, []string{"http/1.1"}) // the handshake fails if it chooses anything else
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrNoTunnel, err)
	}
	return e.newConn(d, nc)
}

// newConn wraps an HTTP/1 connection.
func (e *Endpoint) newConn(d *Dial, nc net.Conn) (*Conn, error) {
	plain := nc
	if d.tls != nil {
		plain = nc.(*tls.Conn).NetConn()
	}
	raw, err := plain.(syscall.Conn).SyscallConn()
	if err != nil {
		plain.Close() // the first error matters
		return nil, err
	}
	c := &Conn{Conn: conn.Conn{Conn: nc, Final: d.tls != nil}, home: &e.idle, peeker: conn.NewPeeker(raw), identity: d.identity}
	c.Dialed = true
	c.rd = http1.NewReader(&c.Conn)
	if d.tls == nil {
		c.UseRaw(raw)
		c.idler = c.NewIdleReader(c.roomForHead, c.rd.Release)
	}
	return c, nil
}

// newStream returns the stream that was reserved on l.
func newStream(d *Dial, l link, dialed bool) *Conn {
	c := streamConns.Get().(*Conn)
	c.Dialed = dialed
	c.stream.begin(l.Client, d.tls != nil)
	return c
}

// getStream returns a stream, or nil if the endpoint speaks HTTP/1. Only one link is dialed at a time. If the dial fails, every
// request waiting for it fails too. If its request only gives up, a more patient one dials again.
func (e *Endpoint) getStream(request connector, now mono.Time, d *Dial) (*Conn, error) {
	c, dial, isMine := e.reserveStream(now, d, false)
	if dial == nil {
		return c, nil
	}
	ctx, stop := d.startClock(request)
	defer stop()
	for !isMine {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: %w", e.o.Address, context.Cause(ctx))
		case <-dial.done:
		}
		mayOutlast := request != nil && errors.Is(dial.err, os.ErrDeadlineExceeded)
		if dial.err != nil && dial.identity == d.identity && !mayOutlast {
			return nil, dial.err
		}
		if c, dial, isMine = e.reserveStream(now, d, true); dial == nil {
			return c, nil
		}
	}

	c, err := e.dialLink(ctx, d)

	e.mu.Lock()
	defer e.mu.Unlock()
	if c == nil && err == nil {
		e.http1Until = mono.Now().Add(http1For)
	}
	e.dialing, dial.err = nil, err
	close(dial.done)
	return c, err
}

// reserveStream returns a stream of an open link, or else the dial of a new one. If isMine is set, the caller must carry out that
// dial. Both are nil if the endpoint speaks HTTP/1.
func (e *Endpoint) reserveStream(now mono.Time, d *Dial, waited bool) (c *Conn, dial *linkDial, isMine bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if d.protocol == "auto" && now < e.http1Until {
		return nil, nil, false
	}
	for _, l := range e.links {
		if l.identity == d.identity && l.Reserve() {
			return newStream(d, l, waited), nil, false
		}
	}
	e.links = slices.DeleteFunc(e.links, func(l link) bool {
		useless := l.identity != d.identity || !l.Usable()
		if useless {
			l.Retire() // it closes after its last stream
		}
		return useless
	})
	if e.dialing != nil {
		return nil, e.dialing, false
	}
	e.dialing = &linkDial{identity: d.identity, done: make(chan struct{})}
	return nil, e.dialing, true
}

// dialLink returns the first stream of a new link, or nil if the endpoint chose HTTP/1 and may do so.
func (e *Endpoint) dialLink(ctx context.Context, d *Dial) (*Conn, error) {
	nc, http2, err := d.connect(ctx, e.o.Name, e.o.Address, nil)
	if err != nil {
		return nil, err
	}
	if http2 || d.tls == nil {
		return e.addLink(ctx, d, nc)
	}
	nc.Close() //nolint:errcheck // nothing to do about it
	if d.protocol == "auto" {
		return nil, nil
	}
	return nil, errNoHTTP2
}

// startLink starts HTTP/2 on nc, and reserves its first stream. It waits for the endpoint's settings, because an earlier request
// might exceed them.
func (e *Endpoint) startLink(ctx context.Context, d *Dial, nc net.Conn) (link, error) {
	l := link{identity: d.identity, Client: h2.NewClient(nc, &h2.ClientOptions{
		Streams: linkStreams, Limits: Limits, ControlFrames: linkFrames,
		HeadTimeout: linkHead, IdleTimeout: d.idleTimeout, Quiet: linkQuiet, Dead: linkDead,
	})}
	go func() {
		if why, by := l.Serve(); why != h2.NoFlood {
			if suppressed, ok := e.o.Floods.Allow(mono.Now()); ok {
				e.o.Log.Warn("closed an HTTP/2 connection because the endpoint sent a flood of frames", "pool", e.o.Pool, "endpoint", e.o.Address, "frame", by.String(), "suppressed", suppressed)
			}
		}
	}()
	keep := context.AfterFunc(ctx, func() { nc.Close() })
	err := l.Ready(time.Now().Add(linkSettings))
	if !keep() {
		err = context.Cause(ctx)
	}
	if err != nil {
		return link{}, fmt.Errorf("waiting for HTTP/2 settings: %w", err)
	}
	if !l.Reserve() {
		l.Retire()
		return link{}, errNoStreams
	}
	return l, nil
}

// addLink starts a link for all requests, and returns its first stream. If e is closed, the link serves only that stream.
func (e *Endpoint) addLink(ctx context.Context, d *Dial, nc net.Conn) (*Conn, error) {
	l, err := e.startLink(ctx, d, nc)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.http1Until = 0
	if e.closed {
		l.Retire()
	} else {
		e.links = append(e.links, l)
	}
	return newStream(d, l, true), nil
}

// Idle returns the number of idle HTTP/1 connections.
func (e *Endpoint) Idle() int {
	e.idle.mu.Lock()
	defer e.idle.mu.Unlock()
	return len(e.idle.conns)
}

// Expire closes HTTP/1 connections that have been idle too long. HTTP/2 connections do that themselves.
func (e *Endpoint) Expire(now mono.Time) { e.idle.expire(now) }

// Close closes idle connections now, and the others when their exchanges end.
func (e *Endpoint) Close() {
	e.idle.expire(mono.Never)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.links {
		l.Retire()
	}
	e.closed, e.links = true, nil
}
