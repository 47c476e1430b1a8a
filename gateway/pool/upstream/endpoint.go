package upstream

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"weir/internal/base/lane"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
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

	links      atomic.Pointer[[]link] // immutable list, replaced under mu
	linkLanes  atomic.Int32           // number of links to spread the streams over; at most 1 while the endpoint is quiet
	http1Until atomic.Int64           // mono.Time until which protocol auto assumes HTTP/1

	mu         sync.Mutex
	dialing    *linkDial
	inDoubt    *atomic.Bool // flag of the newest link
	spareAfter mono.Time    // earliest time for dialing a link that no request needs
	linkGauge  lane.Gauge
	uncounted  int // streams that linkGauge lacks, minus all those of the current links
	closed     bool
}

// peekAfter is the idle time after which a connection is checked before reuse. It may have been closed, or hold stray bytes that
// would pass for the next response. A busy connection hardly has time for either, and is spared the system call.
const peekAfter = 5 * time.Millisecond

// ErrNoTunnel is wrapped by the errors of GetForTunnel.
var ErrNoTunnel = errors.New("the endpoint does not support WebSockets over HTTP/2 (RFC 8441); use a pool whose protocol is http1")

// NewEndpoint returns an endpoint without connections.
func NewEndpoint(o Options) *Endpoint {
	e := &Endpoint{o: o, idle: idleConns{dial: o.Dial}}
	e.links.Store(new([]link))
	return e
}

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
	c.rd = http1.NewReader(responseSource{c})
	if d.tls == nil {
		c.UseRaw(raw)
		c.idler = c.NewIdleReader(c.roomForHead, c.rd.Release)
	}
	return c, nil
}

// Idle returns the number of idle HTTP/1 connections.
func (e *Endpoint) Idle() int { return e.idle.count() }

// Expire closes HTTP/1 connections that have been idle too long. HTTP/2 connections do that themselves. It also spreads a busy
// endpoint's streams over several connections, so call it a few times a second. Without requests, the next call
// can wait until the time that it returns.
func (e *Endpoint) Expire(now mono.Time) (next mono.Time) {
	next = e.idle.expire(now)
	if isBusy := e.fitLinks(now); isBusy {
		return now
	}
	return next
}

// Close closes idle connections now, and the others when their exchanges end.
func (e *Endpoint) Close() {
	e.idle.closed.Store(true)
	e.idle.expire(mono.Now())
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	e.retireLocked(func(int, link) bool { return true })
}
