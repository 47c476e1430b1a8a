// Package listeners owns the sockets that clients connect to, and their certificates.
package listeners

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/internal/app/component"
	"weir/internal/app/systemd"
	"weir/internal/base/lane"
	"weir/internal/base/printable"
	"weir/internal/base/system"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/iprange"
	ossocket "weir/internal/net/socket"
	"weir/internal/telemetry"
	"weir/tls"
)

// lateDrainGrace is the time for connections at an address that a reload opened during the shutdown.
const lateDrainGrace = 100 * time.Millisecond

// socket is an open address. Which listener of the configuration it serves may change while it is open.
type socket struct {
	ln   net.Listener
	mux  *tls.Mux
	name atomic.Pointer[string]
}

// sockets holds sockets by their configured address.
type sockets map[string]*socket

func (all sockets) close() {
	var closing sync.WaitGroup // A busy socket takes a moment.
	for _, s := range all {
		closing.Go(func() { _ = s.mux.Close() }) // it is going away
	}
	closing.Wait()
}

// leaving returns the listening sockets whose addresses conf lacks.
func (all sockets) leaving(conf *config.Config) (gone []net.Listener) {
	for address, s := range all {
		if !hasAddress(conf, address) {
			gone = append(gone, s.ln)
		}
	}
	return gone
}

func hasAddress(conf *config.Config, address string) bool {
	return slices.ContainsFunc(conf.Listeners, func(l config.Listener) bool { return l.Address == address })
}

// Listeners is the component that holds the sockets.
type Listeners struct {
	component.Base
	process      component.Process
	gateway      *gateway.Gateway
	certificates *Certificates
	open         atomic.Pointer[sockets] // a commit replaces the map, and never changes it
	configured   atomic.Pointer[[]config.Listener]
	udp          udpSockets
}

// New returns the component, which hands connections to gw.
func New(p component.Process, gw *gateway.Gateway, certificates *Certificates) *Listeners {
	ls := &Listeners{process: p, gateway: gw, certificates: certificates}
	ls.open.Store(&sockets{})
	ls.configured.Store(new([]config.Listener))
	ls.udp.all = map[string]*udpSocket{}
	return ls
}

// Address returns where a listener of the active configuration accepts connections.
func (ls *Listeners) Address(l config.Listener) string {
	if s := (*ls.open.Load())[l.Address]; s != nil {
		return s.ln.Addr().String()
	}
	return l.Address
}

// Prepare opens the new addresses.
func (ls *Listeners) Prepare(conf *config.Config) (component.Change, error) {
	added, err := ls.bind(conf)
	if err != nil {
		return component.Change{}, err
	}
	undo := func() {
		added.close()
		ls.udp.stopUnused()
	}
	tcp := maps.Clone(*ls.open.Load())
	maps.Copy(tcp, added)
	if err := ls.udp.bind(conf, tcp); err != nil {
		undo()
		return component.Change{}, err
	}
	return component.Change{Commit: func() { ls.use(conf, added) }, Undo: undo}, nil
}

// bind opens the addresses of conf that are not open yet, all or none. They may overlap those that conf drops.
func (ls *Listeners) bind(conf *config.Config) (sockets, error) {
	open := *ls.open.Load()
	leaving := open.leaving(conf)
	added := sockets{}
	for i, l := range conf.Listeners {
		if open[l.Address] != nil {
			continue
		}
		ln, err := ls.process.Sockets.Listen(l.Address, systemd.Opener{Address: ossocket.Listen, File: ossocket.ListenOn}, leaving...)
		if err != nil {
			added.close()
			return nil, fmt.Errorf("%s: listener %s: %w", conf.Where(fmt.Sprintf("listeners[%d].address", i)), l.Name, err)
		}
		added[l.Address] = &socket{ln: ln, mux: tls.NewMux(ln, tls.MuxOptions{})}
	}
	return added, nil
}

// use serves new addresses, reconfigures those that stay, and closes those that are gone.
func (ls *Listeners) use(conf *config.Config, added sockets) {
	defer ls.configured.Store(&conf.Listeners)
	unused := maps.Clone(*ls.open.Load())
	maps.Copy(unused, added)
	open := sockets{}
	names := map[string]bool{}
	for i := range conf.Listeners {
		l := &conf.Listeners[i]
		s := unused[l.Address]
		isNew := added[l.Address] != nil
		open[l.Address] = s
		names[l.Name] = true
		s.name.Store(&l.Name)
		s.mux.Reconfigure(ls.muxOptions(conf, l, isNew))
		if isNew {
			ls.process.Tasks.Go(func() { ls.serve(s) })
		}
	}
	ls.open.Store(&open)
	ls.useHTTP3(conf, open)
	maps.DeleteFunc(unused, func(address string, _ *socket) bool { return open[address] != nil })
	unused.close()
	for _, s := range unused {
		if name := *s.name.Load(); !names[name] {
			ls.gateway.DrainListener(name)
		}
	}
}

func (ls *Listeners) serve(s *socket) {
	if !ls.process.AwaitStart() {
		return // the drain closes the socket
	}
	if held, isHeld := s.ln.(*systemd.Listener); isHeld && held.Inherited {
		ls.process.AwaitReady() // clients have queued up there during the restart, and would get 503
	}
	err := s.mux.Serve(func(c *tls.Conn) { ls.gateway.ServeConn(c, *s.name.Load()) })
	if err != nil && !errors.Is(err, net.ErrClosed) {
		ls.process.Log.Error("listener stopped", "address", s.ln.Addr().String(), "error", err)
	}
}

func (ls *Listeners) muxOptions(conf *config.Config, l *config.Listener, isNew bool) tls.MuxOptions {
	connections := min(l.Limits.Connections, descriptorRoom()/len(conf.Listeners))
	if connections < l.Limits.Connections && isNew {
		ls.process.Log.Info("accepting fewer connections than configured because the open file limit is too low: raise it with ulimit -n",
			"listener", l.Name, "configured", l.Limits.Connections, "connections", connections)
	}
	behavior := resolved.ListenerOf(l)
	o := tls.MuxOptions{
		ProxyProtocol:    l.ProxyProtocol,
		Trusted:          trusted(conf),
		HandshakeTimeout: l.Limits.HeaderTimeout,
		Connections:      connections,
		PerIP:            l.Limits.ConnectionsPerIP,
		LenientPerIP:     behavior.LenientPerIP,
		HeaderGrace:      behavior.HeaderGrace,
		IPv6Prefix:       l.Limits.IPv6Prefix,
		Evict:            ls.gateway.EvictQueued,
		OnAccept:         ls.gateway.NoteAccept,
		Detachable:       true,
		Log:              ls.process.Log,
	}
	name := l.Name // Open connections must not keep the configuration in memory.
	o.OnFailure = func(client netip.Addr, reason, detail string) {
		ls.gateway.NoteFailedConn(name, client, reason, detail)
	}
	if l.TLS {
		o.TLS = ls.certificates.store.Load()
		o.Listener = l.Address
		o.HTTP2 = l.HTTP2
	}
	return o
}

// descriptorReserve is kept for what is not a client's connection: files, the admin address, probes, accepting.
const descriptorReserve = 96

// laneDescriptors is what each further lane needs: a turnstile, a set of parked connections and an acceptor.
const laneDescriptors = 3

// descriptorRoom returns how many client connections the open-file limit allows. A quarter is left for endpoints, as most
// clients are idle. Hitting the limit would lock out the admin API too.
func descriptorRoom() int {
	files, known := system.OpenFileLimit()
	if !known {
		return math.MaxInt
	}
	reserve := descriptorReserve + laneDescriptors*(lane.Count()-1)
	return max(8, (files-reserve)*3/4)
}

func trusted(conf *config.Config) func(netip.Addr) bool {
	proxies := iprange.NewSet(conf.Trusted())
	return proxies.Contains
}

// Observe implements component.Component.
func (ls *Listeners) Observe(s *telemetry.Sources) { s.Connections = ls.stats }

func (ls *Listeners) stats() (all []telemetry.ListenerStats) {
	for address, s := range *ls.open.Load() {
		m := s.mux.Stats()
		refused := map[string]uint64{
			"limit":          m.RefusedLimit,
			"per_ip":         m.RefusedPerIP,
			"handshake":      m.RefusedHandshake,
			"proxy_protocol": m.RefusedProxyProtocol,
		}
		all = append(all, telemetry.ListenerStats{
			Name:     *s.name.Load(),
			Open:     m.Open,
			Accepted: m.Accepted,
			Refused:  refused,
			HTTP3:    ls.udp.stats(address),
		})
	}
	return all
}

// Shutdown lets requests finish, and later closes any address that a last reload has opened.
func (ls *Listeners) Shutdown() []component.Step {
	drain := func(d component.Deadline) error {
		if d.ClientsWait { // Pause has given the requests their time.
			d.Time = time.Now().Add(d.Left(0, pausedDrain))
		}
		ctx, cancel := context.WithDeadline(context.Background(), d.Time)
		defer cancel()
		if cut := ls.drain(ctx); cut > 0 {
			return fmt.Errorf("closed %s when shutdown_timeout expired", printable.Count(cut, "connection"))
		}
		return nil
	}
	drainAgain := func(d component.Deadline) error {
		ctx, cancel := d.Brief().Context(lateDrainGrace, math.MaxInt64)
		defer cancel()
		ls.drain(ctx)
		return nil
	}
	return []component.Step{
		{In: component.Drain, Do: drain},
		{In: component.Release, Do: drainAgain},
	}
}

// drain stops accepting and waits for open connections until ctx ends. It returns how many it cut.
func (ls *Listeners) drain(ctx context.Context) (cut int) {
	open := *ls.open.Load()
	open.close()
	awaitUDP := ls.udp.stop()
	cut = ls.gateway.Drain(ctx)
	awaitUDP(ctx)
	for _, s := range open {
		_ = s.mux.Wait(ctx) // Drain has counted what is left
	}
	return cut
}
