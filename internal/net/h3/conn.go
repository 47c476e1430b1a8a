package h3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/quicvarint"
)

// Conn is a connection whose handshake is complete. Its methods are safe for concurrent use.
type Conn struct {
	Remote, Local netip.AddrPort // as at the handshake; unmapped and without a zone

	ClientCert *x509.Certificate // The handler sets it before Serve, if it has verified the client's certificate.

	// HeaderGrace returns the extra time for a request head that begins now. Options.Handle may set it.
	HeaderGrace func() time.Duration

	quic        *quic.Conn
	listener    *Listener
	idleTimeout time.Duration
	tasks       sync.WaitGroup
	opened      [streamDecoder + 1]atomic.Bool // the client's unidirectional streams, by type
	draining    context.Context                // ends with Drain, or with the connection
	drain       context.CancelFunc

	mu       sync.Mutex
	running  int           // handlers
	lastDone time.Time     // when one last returned; zero if none has
	next     quic.StreamID // follows the last request that was accepted
	refusing bool          // the last GOAWAY is decided
}

func newConn(l *Listener, qc *quic.Conn, idleTimeout time.Duration) *Conn {
	c := &Conn{
		Remote:      addrPort(qc.RemoteAddr()),
		Local:       addrPort(qc.LocalAddr()),
		quic:        qc,
		listener:    l,
		idleTimeout: idleTimeout,
	}
	c.draining, c.drain = context.WithCancel(qc.Context())
	return c
}

func addrPort(a net.Addr) netip.AddrPort {
	udp, ok := a.(*net.UDPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := udp.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap().WithZone(""), ap.Port())
}

// TLS returns the result of the handshake.
func (c *Conn) TLS() tls.ConnectionState { return c.quic.ConnectionState().TLS }

// Drain tells the client to send no more requests, and closes the connection once those in flight are answered. It doesn't wait.
func (c *Conn) Drain() { c.drain() }

// Close ends the connection at once.
func (c *Conn) Close() error { return c.quic.CloseWithError(codeNoError, "") }

func (c *Conn) closeWith(code quic.ApplicationErrorCode) {
	_ = c.quic.CloseWithError(code, "") // it never fails
}

// Serve calls handle for each request, in a goroutine of its own. It returns when the connection has ended and all handlers have
// returned. A stream whose handler leaves the response incomplete is reset.
func (c *Conn) Serve(handle func(*Stream)) {
	defer c.tasks.Wait()
	c.tasks.Go(c.acceptUnidirectional)
	c.tasks.Go(c.manage)
	for {
		qs, err := c.quic.AcceptStream(context.Background())
		if err != nil {
			return
		}
		if !c.begin(qs.StreamID()) {
			qs.CancelRead(codeRejected)
			qs.CancelWrite(codeRejected)
			qs.ReleaseStreamCredit()
			continue
		}
		c.listener.requests.Add(1)
		c.tasks.Go(func() {
			defer c.end()
			defer qs.ReleaseStreamCredit() // only now, so that cancelling requests gets nobody past the limit on streams
			s := newStream(c, qs)
			defer s.finish()
			handle(s)
		})
	}
}

// begin counts a request, unless it comes after the last GOAWAY.
func (c *Conn) begin(id quic.StreamID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusing {
		return false
	}
	c.running++
	c.next = id + 4
	return true
}

func (c *Conn) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
	c.lastDone = time.Now()
}

// idleFor returns how long no request has been running, or since if there never was one.
func (c *Conn) idleFor(since time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.running > 0:
		return 0
	case c.lastDone.IsZero():
		return time.Since(since)
	}
	return time.Since(c.lastDone)
}

const (
	maxRequestID = 1<<62 - 4
	goAwayWait   = 300 * time.Millisecond // beyond a round trip, for requests that were sent before the first GOAWAY arrived
	readWait     = 3 * time.Second        // for the client to read its last response: closing discards what it hasn't read
	resendWait   = 30 * time.Second       // at most, for packets that are still being sent after the last response
	quietTime    = 100 * time.Millisecond // beyond two probe timeouts; a connection that sends nothing for so long has nothing to resend
)

// manage owns the control stream, and ends the connection when it has been idle or is drained (RFC 9114, section 5.2).
func (c *Conn) manage() {
	defer c.closeWith(codeNoError)
	control, err := c.quic.OpenUniStream()
	if err != nil {
		return
	}
	send := func(b []byte) {
		_ = control.SetWriteDeadline(time.Now().Add(readWait)) // it never fails
		_, _ = control.Write(b)                                // a client that doesn't listen is closed all the same
	}
	goAway := func(id quic.StreamID) { send(appendFrame(nil, frameGoAway, quicvarint.Append(nil, uint64(id)))) }
	send(appendFrame([]byte{streamControl}, frameSettings, nil))

	began := time.Now()
	for left := c.idleTimeout; left > 0 && sleep(c.draining, left); {
		left = c.idleTimeout - c.idleFor(began)
	}

	goAway(maxRequestID)
	if sleep(c.quic.Context(), goAwayWait+c.quic.ConnectionStats().SmoothedRTT) {
		goAway(c.refuse())
		c.awaitDelivery()
	}
}

// refuse rejects all later requests, and returns the ID of the first.
func (c *Conn) refuse() quic.StreamID {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusing = true
	return c.next
}

// awaitDelivery waits until the client has closed the connection, or must have its responses. quic-go doesn't tell when a stream
// is acknowledged, but it resends until then.
func (c *Conn) awaitDelivery() {
	for {
		before := c.quic.ConnectionStats()
		if !sleep(c.quic.Context(), quietTime+2*(before.SmoothedRTT+4*before.MeanDeviation)) {
			return
		}
		quiet := c.quic.ConnectionStats().PacketsSent == before.PacketsSent
		if idle := c.idleFor(time.Time{}); quiet && idle >= readWait || idle >= resendWait {
			return
		}
	}
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
