package upstream

import (
	"cmp"
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"syscall"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/socket"
	"weir/internal/remote/outbound"
)

// Dial says how to connect to a pool's endpoints. It is immutable; a reload replaces it.
type Dial struct {
	timeout     time.Duration
	maxConns    int // connections.max
	idle        int
	idleTimeout time.Duration
	carefulIdle time.Duration     // idleTimeout for a request that cannot be sent twice
	tls         *cryptotls.Config // nil for cleartext
	protocol    string            // as configured
	http2       bool              // endpoints may speak HTTP/2
	identity    string            // connections made under another identity are not reused

	tcpKeepAlive time.Duration // as net.Dialer.KeepAlive
}

// NewDial compiles a pool's connection settings, and loads its TLS files.
func NewDial(c *config.Pool, log *slog.Logger) (*Dial, error) {
	var altNames []string
	if c.TLS.SubjectAltNames != nil {
		altNames = *c.TLS.SubjectAltNames
	}
	settings := c.TLS
	settings.SubjectAltNames = nil // The pointer's address would change the identity at every reload.
	d := &Dial{
		timeout: c.Connections.DialTimeout, idle: c.Connections.Idle, idleTimeout: c.Connections.IdleTimeout,
		protocol: c.Protocol, identity: identity.Of(settings, altNames, c.Protocol),
		http2: c.Protocol == "h2" || c.Protocol == "h2c" || c.Protocol == "auto" && c.TLS.Enabled,
	}
	d.maxConns = max(1, c.Connections.Max)
	d.carefulIdle = resolved.CarefulIdle(c)
	if c.TLS.Enabled {
		t, err := outbound.TLSConfig(outbound.TLSOptions{
			CA:         c.TLS.CA,
			Cert:       c.TLS.Cert,
			Key:        c.TLS.Key,
			ServerName: c.TLS.ServerName,
			AltNames:   c.TLS.SubjectAltNames,
			Insecure:   c.TLS.InsecureSkipVerify,
			Log:        log,
		})
		if err != nil {
			return nil, fmt.Errorf("tls: %w", err)
		}
		d.tls = t
		switch c.Protocol {
		case "h2":
			t.NextProtos = []string{"h2"}
		case "auto":
			t.NextProtos = []string{"h2", "http/1.1"}
		default:
			t.NextProtos = []string{"http/1.1"}
		}
	}
	return d, nil
}

// ErrHandshake is wrapped by errors of the TLS handshake.
var ErrHandshake = errors.New("tls handshake")

// connector is a request that may wait for its connection beyond the dial timeout.
type connector = interface {
	// KeepsConnecting is called from the dial timeout on, until it returns false. It runs on another goroutine while the request's
	// own is blocked.
	KeepsConnecting() bool
}

// connectPoll is the pause between two calls of KeepsConnecting.
const connectPoll = 50 * time.Millisecond

// startClock returns a context that ends with os.ErrDeadlineExceeded once the dial timeout has passed and the request, which may
// be nil, has given up. The caller must call stop.
func (d *Dial) startClock(request connector) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})
	timer := time.AfterFunc(d.timeout, func() {
		defer close(done)
		for request != nil && ctx.Err() == nil && request.KeepsConnecting() {
			backoff.Sleep(ctx, connectPoll)
		}
		cancel(os.ErrDeadlineExceeded)
	})
	return ctx, func() {
		cancel(nil)
		if !timer.Stop() {
			<-done
		}
	}
}

// connect opens a connection, and reports whether ALPN chose HTTP/2. A non-nil offer replaces the pool's ALPN protocols.
func (d *Dial) connect(ctx context.Context, name, address string, offer []string) (nc net.Conn, http2 bool, err error) {
	nc, err = d.dialEndpoint(ctx, address)
	if err != nil && ctx.Err() != nil {
		return nil, false, fmt.Errorf("dial %s: %w", address, context.Cause(ctx))
	}
	if err != nil || d.tls == nil {
		return nc, false, err
	}
	cfg := outbound.ForHost(d.tls, socket.Authority(name))
	if offer != nil {
		cfg.NextProtos = offer
	}
	secure := cryptotls.Client(nc, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close() //nolint:errcheck // the handshake's error matters
		return nil, false, fmt.Errorf("%w: %w", ErrHandshake, cmp.Or(context.Cause(ctx), err))
	}
	return secure, secure.ConnectionState().NegotiatedProtocol == "h2", nil
}

// Check opens a connection within the dial timeout, completes the handshakes that a request would need, and closes it.
func (d *Dial) Check(ctx context.Context, name, address string) error {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	nc, http2, err := d.connect(ctx, name, address, nil)
	if err != nil {
		return err
	}
	defer nc.Close()
	switch {
	case http2 || (d.http2 && d.tls == nil):
		stop := context.AfterFunc(ctx, func() { nc.Close() })
		defer stop()
		return exchangePrefaces(nc)
	case d.protocol == "h2":
		return errNoHTTP2
	}
	return nil
}

// exchangePrefaces starts HTTP/2, and waits for the header of the server's SETTINGS frame (RFC 9113, section 3.4).
func exchangePrefaces(nc net.Conn) error {
	const (
		preface       = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		typeOffset    = 3
	)
	if _, err := io.WriteString(nc, preface+emptySettings); err != nil {
		return err
	}
	var header [len(emptySettings)]byte
	if _, err := io.ReadFull(nc, header[:]); err != nil {
		return err
	}
	if header[typeOffset] != emptySettings[typeOffset] {
		return errNoHTTP2
	}
	return nil
}

// MayUseHTTP2 reports whether the pool's endpoints can be reached over HTTP/2.
func (d *Dial) MayUseHTTP2() bool { return d.http2 }

// Plain returns a copy of d for HTTP/1.1 without TLS.
func (d *Dial) Plain() *Dial {
	plain := *d
	plain.tls = nil
	plain.protocol = "http1"
	plain.http2 = false
	return &plain
}

// backlogRetry is the pause before another attempt to connect to a Unix socket whose backlog is full.
const backlogRetry = 5 * time.Millisecond

// dialEndpoint connects by TCP or to a Unix socket. TCP waits for room in the server's backlog, whereas a Unix socket
// fails at once, so that case is retried until ctx ends.
func (d *Dial) dialEndpoint(ctx context.Context, address string) (net.Conn, error) {
	path, ok := socket.UnixPath(address)
	if !ok {
		return d.dialTCP(ctx, address)
	}
	for {
		nc, err := new(net.Dialer).DialContext(ctx, "unix", path)
		if !errors.Is(err, syscall.EAGAIN) || !backoff.Sleep(ctx, backlogRetry) {
			return nc, err
		}
	}
}

// redialAfter is how long one TCP connect lasts. The kernel doubles its pause after each SYN, so a longer one would be slow to notice
// a host that is back.
const redialAfter = 2 * time.Second

func (d *Dial) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	for {
		began := time.Now()
		nc, err := (&net.Dialer{Timeout: redialAfter, KeepAlive: d.tcpKeepAlive}).DialContext(ctx, "tcp", address)
		if err == nil || ctx.Err() != nil || time.Since(began) < redialAfter {
			return nc, err
		}
	}
}
