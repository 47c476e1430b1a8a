package app

import (
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"weir/admin"
	"weir/config"
	"weir/internal/filewatch"
	"weir/internal/pemfile"
)

// adminSocket is the admin API, which outlives changes of its address, and where it is served now.
type adminSocket struct {
	server   *admin.Server
	options  admin.Options
	tasks    *sync.WaitGroup
	starting *sync.WaitGroup // connections are accepted after it
	address  string
	cert     atomic.Pointer[filewatch.Value[cryptotls.Certificate]]
	now      atomic.Pointer[adminListener]
	local    *adminListener // of --local-admin, or nil
}

// adminListener is the admin API at one address.
type adminListener struct {
	ln   net.Listener
	http *http.Server
	done chan struct{}
}

// adminConnections bounds the connections to the admin address.
const adminConnections = 256

// adminChange is a prepared change of the admin address.
type adminChange struct {
	ln   net.Listener // nil: the address stays
	cert *filewatch.Value[cryptotls.Certificate]
}

func (s *adminSocket) prepare(conf *config.Config) (c adminChange, err error) {
	if conf.Admin.Cert != "" {
		pair, err := pemfile.FollowKeyPair("admin certificate", conf.Admin.Cert, conf.Admin.Key, s.options.Log)
		if err != nil {
			return c, fmt.Errorf("admin: %w", err)
		}
		c.cert = pair
	}
	if conf.Admin.Address == s.address && (c.cert == nil) == (s.cert.Load() == nil) {
		return c, nil
	}
	if conf.Admin.Address == s.address {
		return c, errors.New("admin: turning TLS on or off at the same address needs a restart, or another address")
	}
	ln, err := net.Listen("tcp", conf.Admin.Address)
	if err != nil {
		return c, fmt.Errorf("%s: admin: %w", conf.Where("admin.address"), err)
	}
	c.ln = netutil.LimitListener(ln, adminConnections)
	return c, nil
}

func (s *adminSocket) use(conf *config.Config, c adminChange) {
	s.options.Tokens = conf.Admin.Tokens
	s.server.Reconfigure(s.options)
	s.cert.Store(c.cert)
	if c.ln == nil {
		return
	}
	if old := s.now.Load(); old != nil {
		s.tasks.Go(func() { old.close(time.Second) }) // a reload that came by API is still to be answered there
	}
	s.address = conf.Admin.Address
	ln := c.ln
	if c.cert != nil {
		ln = cryptotls.NewListener(ln, &cryptotls.Config{MinVersion: cryptotls.VersionTLS12, GetCertificate: s.certificate})
	}
	s.now.Store(s.serve(ln))
}

// certificate returns the admin address's certificate, which follows its files.
func (s *adminSocket) certificate(*cryptotls.ClientHelloInfo) (*cryptotls.Certificate, error) {
	cert := s.cert.Load()
	if cert == nil { // at an address that a reload is closing
		return nil, net.ErrClosed
	}
	return cert.Get(), nil
}

// serveLocal serves the admin API at a second address, in clear text. Call it after use, which sets the tokens.
func (s *adminSocket) serveLocal(address string) error {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("--local-admin: %w", err)
	}
	s.local = s.serve(netutil.LimitListener(ln, adminConnections))
	return nil
}

func (s *adminSocket) serve(ln net.Listener) *adminListener {
	now := &adminListener{ln: ln, http: s.server.HTTPServer(), done: make(chan struct{})}
	go func() {
		defer close(now.done)
		s.starting.Wait()
		if err := now.http.Serve(ln); err != nil && !errors.Is(err, http.ErrServerClosed) {
			s.options.Log.Error("admin server ended", "error", err)
		}
	}()
	return now
}

// close ends the server; answers under way get so long to finish.
func (s *adminListener) close(grace time.Duration) {
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		s.http.Close() //nolint:errcheck // it is going away
	}
	<-s.done
}
