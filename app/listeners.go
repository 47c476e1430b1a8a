package app

import (
	"cmp"
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"weir/config"
	"weir/gateway"
	"weir/telemetry"
	"weir/tls"
)

// socket is an open address. Which listener of the configuration it serves may change while it is open.
type socket struct {
	ln   net.Listener
	mux  *tls.Mux
	name atomic.Pointer[string]
}

// listeners owns the client-facing sockets and their certificates.
type listeners struct {
	gw       *gateway.Gateway
	log      *slog.Logger
	tasks    *sync.WaitGroup
	starting *sync.WaitGroup           // connections are accepted after it
	sockets  map[string]*socket        // by address; guarded by app.mu
	serving  atomic.Pointer[[]*socket] // the same sockets, for readers that must not wait for the lock
	store    atomic.Pointer[tls.Store]
}

// bind opens the addresses that conf has and that are not open yet. It undoes itself if one cannot be had.
func (ls *listeners) bind(conf *config.Config) (added map[string]*socket, err error) {
	added = map[string]*socket{}
	for i := range conf.Listeners {
		l := &conf.Listeners[i]
		if ls.sockets[l.Address] != nil {
			continue
		}
		ln, err := net.Listen("tcp", l.Address)
		if err != nil {
			closeAll(added)
			return nil, fmt.Errorf("%s: listener %s: %w", conf.Where(fmt.Sprintf("listeners[%d].address", i)), l.Name, err)
		}
		added[l.Address] = &socket{ln: ln, mux: tls.NewMux(ln, tls.MuxOptions{})}
	}
	return added, nil
}

func closeAll(sockets map[string]*socket) {
	for _, s := range sockets {
		s.mux.Close() //nolint:errcheck // it served nobody
	}
}

// use serves new addresses, changes those that stay, and closes those that are gone.
func (ls *listeners) use(conf *config.Config, added map[string]*socket) {
	wanted, names := map[string]bool{}, map[string]bool{}
	for i := range conf.Listeners {
		l := &conf.Listeners[i]
		wanted[l.Address], names[l.Name] = true, true
		s := ls.sockets[l.Address]
		if s == nil {
			s = added[l.Address]
			ls.sockets[l.Address] = s
		}
		s.name.Store(&l.Name)
		s.mux.Reconfigure(ls.muxOptions(conf, l, added[l.Address] != nil))
		if added[l.Address] != nil {
			ls.tasks.Go(func() {
				ls.starting.Wait()
				err := s.mux.Serve(func(c *tls.Conn) { ls.gw.ServeConn(c, *s.name.Load()) })
				if err != nil && !errors.Is(err, net.ErrClosed) {
					ls.log.Error("listener ended", "address", s.ln.Addr().String(), "error", err)
				}
			})
		}
	}
	for addr, s := range ls.sockets {
		if wanted[addr] {
			continue
		}
		delete(ls.sockets, addr)
		s.mux.Close() //nolint:errcheck // it is going away
		if name := *s.name.Load(); !names[name] {
			ls.gw.DrainListener(name)
		}
	}
	serving := slices.Collect(maps.Values(ls.sockets))
	ls.serving.Store(&serving)
}

func (ls *listeners) muxOptions(conf *config.Config, l *config.Listener, fresh bool) tls.MuxOptions {
	connections := min(l.Limits.Connections, descriptorRoom()/len(conf.Listeners))
	if connections < l.Limits.Connections && fresh {
		ls.log.Info("fewer connections than configured: the limit of open files is too low (ulimit -n)", "listener", l.Name, "configured", l.Limits.Connections, "connections", connections)
	}
	o := tls.MuxOptions{
		ProxyProtocol: l.ProxyProtocol, Trusted: trusted(conf), HandshakeTimeout: l.Limits.HeaderTimeout,
		Connections: connections, PerIP: l.Limits.ConnectionsPerIP, IPv6Prefix: l.Limits.IPv6Prefix, Log: ls.log,
	}
	if l.TLS {
		o.TLS, o.HTTP2 = ls.store.Load(), l.HTTP2
	}
	return o
}

// descriptorReserve is kept for what is not a client's connection: files, the admin address, probes, accepting.
const descriptorReserve = 96

// descriptorRoom returns how many client connections the open-file limit allows. A quarter is left for endpoints, as most clients are
// idle. Hitting the limit would lock out the admin API too.
func descriptorRoom() int {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return math.MaxInt
	}
	return max(8, int(min(r.Cur, math.MaxInt32)-descriptorReserve)*3/4)
}

func trusted(conf *config.Config) func(netip.Addr) bool {
	prefixes := conf.Trusted()
	return func(addr netip.Addr) bool {
		return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(addr) })
	}
}

func (ls *listeners) stats() []telemetry.ListenerStats {
	var all []telemetry.ListenerStats
	for _, s := range *ls.serving.Load() {
		m := s.mux.Stats()
		all = append(all, telemetry.ListenerStats{Name: *s.name.Load(), Open: m.Open, Accepted: m.Accepted, Refused: map[string]uint64{
			"limit": m.RefusedLimit, "per_ip": m.RefusedPerIP, "handshake": m.RefusedHandshake, "proxy_protocol": m.RefusedProxyProtocol}})
	}
	return all
}

func servesTLS(conf *config.Config) bool {
	return slices.ContainsFunc(conf.Listeners, func(l config.Listener) bool { return l.TLS })
}

func tlsOptions(conf *config.Config, log *slog.Logger) tls.Options {
	o := tls.Options{Log: log, ClientCA: conf.TLS.ClientAuth.CA}
	if conf.TLS.MinVersion == "1.3" {
		o.MinVersion = cryptotls.VersionTLS13
	}
	for _, c := range conf.TLS.Certificates {
		o.Certificates = append(o.Certificates, tls.Pair{Cert: c.Cert, Key: c.Key})
	}
	switch conf.TLS.ClientAuth.Mode {
	case "request":
		o.ClientAuth = tls.Request
	case "require":
		o.ClientAuth = tls.Require
	}
	if m := conf.TLS.ACME; m.Enabled {
		o.ACME = tls.ACMEOptions{Enabled: true, Email: m.Email, Domains: m.Domains, Directory: m.Directory, CAFile: cmp.Or(m.CA, m.CAFile)}
		o.ACME.Cert, o.ACME.Key = m.Cert, m.Key
		o.ACME.ServerName = m.ServerName
		if conf.Node.DataDir != "" {
			o.ACME.CacheDir = filepath.Join(conf.Node.DataDir, "acme")
		}
	}
	return o
}

// applyTLS loads certificates, all or nothing.
func (ls *listeners) applyTLS(life context.Context, conf *config.Config) error {
	if !servesTLS(conf) {
		return nil
	}
	o := tlsOptions(conf, ls.log)
	if s := ls.store.Load(); s != nil {
		return s.Reload(o)
	}
	s, err := tls.NewStore(o)
	if err != nil {
		return err
	}
	ls.store.Store(s)
	ls.tasks.Go(func() { s.Run(life) })
	return nil
}

func (ls *listeners) certificates() []telemetry.CertExpiry {
	s := ls.store.Load()
	if s == nil {
		return nil
	}
	var all []telemetry.CertExpiry
	for _, c := range s.Certificates() {
		name := c.File
		if name == "" && len(c.Names) > 0 {
			name = c.Names[0]
		}
		all = append(all, telemetry.CertExpiry{Name: name, NotAfter: c.NotAfter})
	}
	return all
}

func (ls *listeners) http01(path, host string) ([]byte, bool) {
	if s := ls.store.Load(); s != nil {
		return s.HTTP01(path, host)
	}
	return nil, false
}

// drain stops accepting and waits for open connections until ctx ends. It returns how many it cut.
func (ls *listeners) drain(ctx context.Context, sockets []*socket) (left int) {
	for _, s := range sockets {
		s.mux.Close() //nolint:errcheck // it is going away
	}
	left = ls.gw.Drain(ctx)
	for _, s := range sockets {
		s.mux.Wait(ctx) //nolint:errcheck // Drain has said what is left
	}
	return left
}
