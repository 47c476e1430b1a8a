// Package adminsocket serves the admin API and the probes at the configured addresses, which a reload can move.
package adminsocket

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"weir/internal/admin/api"
	"weir/internal/admin/server"
	"weir/internal/app/component"
	"weir/internal/app/systemd"
	"weir/internal/config"
	"weir/internal/config/bundle"
	"weir/internal/files/filewatch"
	"weir/internal/files/pemfile"
	"weir/internal/net/socket"
)

const (
	closeTimeout = time.Second            // for responses in progress
	closeGrace   = 100 * time.Millisecond // for them, even if shutdown_timeout is used up
)

// Socket is the component.
type Socket struct {
	component.Base
	process      component.Process
	metrics      http.Handler
	localAddress string
	server       *server.Server
	connections  connections // at all addresses
	calls        turns

	address string // as it is configured
	cert    atomic.Pointer[filewatch.Value[tls.Certificate]]
	current atomic.Pointer[listener]
	local   atomic.Pointer[listener]

	probeAddress string
	probes       atomic.Pointer[listener]
}

// New returns the component. localAddress is a second address without TLS, or empty. Call SetRoutes before Prepare.
func New(p component.Process, metrics http.Handler, localAddress string) *Socket {
	return &Socket{
		process:      p,
		metrics:      queueScrapes(metrics),
		localAddress: localAddress,
		connections:  connections{log: p.Log},
		calls:        make(turns, maxCalls),
	}
}

// SetRoutes says what to serve.
func (s *Socket) SetRoutes(routes []api.Route) { s.server = server.New(routes, server.Options{}) }

// SetReport makes all addresses serve bundle.ReportPath. Call it after SetRoutes.
func (s *Socket) SetReport(report func() bundle.Report) { s.server.SetReport(report) }

// Address returns the address that the API is served at.
func (s *Socket) Address() string { return s.current.Load().bound.Addr().String() }

// Prepare implements component.Component.
func (s *Socket) Prepare(conf *config.Config) (component.Change, error) {
	return component.PrepareAll(conf, s.prepareAPI, s.prepareProbes)
}

// prepareAPI loads the certificate, and opens the address if it has changed.
func (s *Socket) prepareAPI(conf *config.Config) (change component.Change, err error) {
	var cert *filewatch.Value[tls.Certificate]
	if conf.Admin.Cert != "" {
		if cert, err = pemfile.FollowKeyPair("admin certificate", conf.Admin.Cert, conf.Admin.Key, s.process.Log); err != nil {
			return change, fmt.Errorf("admin: %w", err)
		}
	}
	reconfigure := func() {
		s.server.Reconfigure(server.Options{
			Tokens:  conf.Admin.Tokens,
			Log:     s.process.Log,
			Metrics: s.metrics,
			Version: s.process.Version,
		})
		s.cert.Store(cert)
		s.connections.setLimit(conf.Admin.Connections)
	}
	if conf.Admin.Address == s.address {
		if (cert == nil) != (s.cert.Load() == nil) {
			return change, errors.New("admin: turning TLS on or off requires a restart or a different address")
		}
		return component.Change{Commit: reconfigure}, nil
	}
	bound, err := s.bind(conf.Admin.Address, s.current.Load())
	if err != nil {
		return change, fmt.Errorf("%s: admin: %w", conf.Where("admin.address"), err)
	}
	ln := s.connections.watch(bound)
	if cert != nil {
		ln = tls.NewListener(ln, &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: s.certificate})
	}
	change.Undo = func() { _ = ln.Close() }
	change.Commit = func() {
		reconfigure()
		s.address = conf.Admin.Address
		s.retire(s.current.Swap(s.serve(bound, ln, s.server.HTTPServer())))
	}
	return change, nil
}

// retire closes an address in the background: a reload that came by API is still to be answered there. old may be nil.
func (s *Socket) retire(old *listener) {
	s.process.Tasks.Go(func() { old.close(closeTimeout) })
}

// bind opens an address, which may overlap that of the listener it replaces. old may be nil.
func (s *Socket) bind(address string, old *listener) (net.Listener, error) {
	var replaced []net.Listener
	if old != nil {
		replaced = append(replaced, old.bound)
	}
	return s.process.Sockets.Listen(address, systemd.Opener{Address: socket.ListenPlain, File: net.FileListener}, replaced...)
}

// certificate returns the admin address's certificate, which follows its files.
func (s *Socket) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert := s.cert.Load()
	if cert == nil { // at an address that a reload is closing
		return nil, net.ErrClosed
	}
	return cert.Get(), nil
}

// Start opens the second address.
func (s *Socket) Start(ctx context.Context) error {
	if s.localAddress == "" || ctx.Err() != nil {
		return nil //nolint:nilerr // a gateway that is stopping opens nothing
	}
	ln, err := s.bind(s.localAddress, nil)
	if err != nil {
		return fmt.Errorf("--local-admin: %w", err)
	}
	s.local.Store(s.serve(ln, s.connections.watch(ln), s.server.HTTPServer()))
	return nil
}

// Shutdown closes the addresses, and later any that a last reload has opened.
func (s *Socket) Shutdown() []component.Step {
	closeAll := func(d component.Deadline) error {
		s.current.Load().close(d.Brief().Left(closeGrace, closeTimeout))
		s.local.Load().close(closeGrace)
		s.probes.Load().close(closeGrace)
		return nil
	}
	return []component.Step{
		{In: component.CloseAdmin, Do: closeAll},
		{In: component.Release, Do: closeAll},
	}
}

// listener is the admin API at one address.
type listener struct {
	bound  net.Listener // as bind has returned it
	server *http.Server
	done   chan struct{}
}

// serve accepts from ln, which wraps bound.
func (s *Socket) serve(bound, ln net.Listener, server *http.Server) *listener {
	l := &listener{bound: bound, server: server, done: make(chan struct{})}
	admit(l.server, s.calls)
	go func() {
		defer close(l.done)
		if !s.process.AwaitStart() {
			_ = ln.Close()
			return
		}
		if err := l.server.Serve(ln); err != nil && !errors.Is(err, http.ErrServerClosed) {
			s.process.Log.Error("admin server stopped", "error", err)
		}
	}()
	return l
}

// close ends the server, after waiting up to timeout for responses in progress. l may be nil.
func (l *listener) close(timeout time.Duration) {
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if l.server.Shutdown(ctx) != nil {
		_ = l.server.Close()
	}
	<-l.done
}
