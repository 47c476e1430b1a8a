package h3

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quic-go/quic-go"

	ossocket "weir/internal/net/socket"
)

// initialPacketSize fits a path of 1,280 bytes, with the headers of IPv6 and UDP. Path MTU discovery raises the size after
// the handshake.
const initialPacketSize = 1280 - 40 - 8

// Protocol is HTTP/3's name in ALPN and Alt-Svc.
const Protocol = "h3"

// Gate decides who may connect. It is safe for concurrent use.
type Gate interface {
	HasRoom(client netip.Addr) bool                  // whether Admit would agree; it counts nothing
	Admit(client netip.Addr) (leave func(), ok bool) // counts a connection until leave is called
	CountFailedHandshake()
	QUICConfig(*tls.ClientHelloInfo) (*tls.Config, error)
}

// Options configure a Listener's new connections.
type Options struct {
	Gate             Gate
	Handle           func(*Conn) // calls Serve; the connection is closed when it returns
	Streams          int         // requests at once on a connection
	HandshakeTimeout time.Duration
	IdleTimeout      time.Duration // without a request
}

// Stats counts what a Listener has served.
type Stats struct {
	Open     int
	Requests uint64
	Retries  uint64 // clients that were asked to prove their address
}

const (
	// maxUnproven is how many handshakes may be in progress with addresses that could be forged. Further clients get a Retry packet,
	// which costs them a round trip and the listener no memory.
	maxUnproven = 64

	lateHandshake = time.Second      // for handshakes in progress at Stop
	keepAlive     = 10 * time.Second // keeps clients and NATs from dropping a connection whose request waits
	minSilence    = 30 * time.Second // a client that acknowledges nothing is gone after this, or after IdleTimeout if that is longer
)

// Listener is a UDP socket that serves HTTP/3. Its methods are safe for concurrent use.
type Listener struct {
	socket   *net.UDPConn
	opts     atomic.Pointer[Options]
	requests atomic.Uint64
	retries  atomic.Uint64
	unproven atomic.Int64
	life     context.Context // ends when the socket is to be closed
	endLife  context.CancelFunc
	closed   chan struct{} // closed after the socket

	mu         sync.Mutex
	conns      map[*Conn]struct{}
	handshakes int
	serving    bool
	stoppedAt  time.Time // zero while new connections are accepted
}

// Listen opens a UDP address. Nothing is read before Serve. The address may overlap those of the replaced listeners.
func Listen(address string, replaced ...syscall.Conn) (*Listener, error) {
	socket, err := ossocket.ListenUDP(address, replaced...)
	if err != nil {
		return nil, err
	}
	l := &Listener{socket: socket, closed: make(chan struct{}), conns: map[*Conn]struct{}{}}
	l.life, l.endLife = context.WithCancel(context.Background())
	return l, nil
}

// Addr returns the socket's address.
func (l *Listener) Addr() net.Addr { return l.socket.LocalAddr() }

// SyscallConn implements syscall.Conn.
func (l *Listener) SyscallConn() (syscall.RawConn, error) { return l.socket.SyscallConn() }

// Configure applies o to new connections. Call it before Serve.
func (l *Listener) Configure(o Options) { l.opts.Store(&o) }

// Stats returns the counters.
func (l *Listener) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Stats{Open: len(l.conns), Requests: l.requests.Load(), Retries: l.retries.Load()}
}

// Serve accepts connections until the socket is closed, and then waits for their handlers. Later calls return nil at once.
func (l *Listener) Serve(log *slog.Logger) error {
	l.mu.Lock()
	first := !l.serving && l.life.Err() == nil
	l.serving = true
	l.mu.Unlock()
	if !first {
		return nil
	}
	var handlers sync.WaitGroup
	defer handlers.Wait()
	defer l.closeSocket()
	defer l.endLife()

	transport := &quic.Transport{Conn: l.socket, VerifySourceAddress: l.wantsProof, ConnContext: l.beginHandshake}
	defer transport.Close() //nolint:errcheck // it is going away
	certificates := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return l.opts.Load().Gate.QUICConfig(hello)
	}}
	var ln *quic.Listener
	var err error
	logSmallBuffers(log, func() { ln, err = transport.Listen(certificates, &quic.Config{GetConfigForClient: l.quicConfig}) })
	if err != nil {
		return err
	}
	defer ln.Close() //nolint:errcheck // it refuses the handshakes that are left, and never fails
	for {
		qc, err := ln.Accept(l.life)
		if errors.Is(err, context.Canceled) {
			return nil
		} else if err != nil {
			return err
		}
		handlers.Go(func() { l.serve(qc) })
	}
}

func (l *Listener) quicConfig(*quic.ClientInfo) (*quic.Config, error) {
	o := l.opts.Load()
	// The connection has credit for all its streams, so that stalled uploads hold up no other request. quic-go returns credit only
	// once a quarter of it has been read, so full streams must leave that much.
	credit := uint64(o.Streams+1) * maxStreamWindow * 4 / 3
	return &quic.Config{
		Allow0RTT:                      false, // early data can be replayed
		InitialPacketSize:              initialPacketSize,
		HandshakeIdleTimeout:           o.HandshakeTimeout,
		MaxIdleTimeout:                 max(o.IdleTimeout, minSilence),
		KeepAlivePeriod:                keepAlive,
		MaxIncomingStreams:             int64(o.Streams),
		MaxIncomingUniStreams:          8, // HTTP/3 needs three
		RequireStreamCreditRelease:     true,
		InitialStreamReceiveWindow:     streamWindow,
		MaxStreamReceiveWindow:         maxStreamWindow,
		InitialConnectionReceiveWindow: credit,
		MaxConnectionReceiveWindow:     credit,
	}, nil
}

// Stop refuses new connections and drains the open ones. The socket closes after the last. Stop doesn't wait.
func (l *Listener) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stoppedAt.IsZero() {
		return
	}
	l.stoppedAt = time.Now()
	for c := range l.conns {
		c.Drain()
	}
	l.closeIfDoneLocked()
	time.AfterFunc(lateHandshake, func() { l.update(func() {}) })
}

// Resume undoes Stop. If it is too late for that, it returns false, and the address is free.
func (l *Listener) Resume() bool {
	l.mu.Lock()
	open := l.life.Err() == nil
	if open {
		l.stoppedAt = time.Time{}
	}
	l.mu.Unlock()
	if !open {
		<-l.closed
	}
	return open
}

// Closed returns a channel that is closed once the socket is.
func (l *Listener) Closed() <-chan struct{} { return l.closed }

// Close closes the socket, whatever connections are left.
func (l *Listener) Close() {
	l.update(l.closeLocked)
	<-l.closed
}

// update runs change under the lock, and closes a stopped listener that has no work left.
func (l *Listener) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	l.closeIfDoneLocked()
}

func (l *Listener) closeIfDoneLocked() {
	awaitsHandshake := l.handshakes > 0 && time.Since(l.stoppedAt) < lateHandshake
	if !l.stoppedAt.IsZero() && len(l.conns) == 0 && !awaitsHandshake {
		l.closeLocked()
	}
}

func (l *Listener) closeLocked() {
	if l.life.Err() == nil && !l.serving {
		l.closeSocket()
	}
	l.endLife()
}

func (l *Listener) closeSocket() {
	_ = l.socket.Close() // it is going away
	close(l.closed)
}
