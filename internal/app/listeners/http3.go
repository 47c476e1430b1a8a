package listeners

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"syscall"

	"weir/internal/config"
	"weir/internal/net/h3"
	"weir/internal/telemetry"
)

// udpSockets holds the HTTP/3 listeners by their configured address. One that a reload has turned off stays until it has drained,
// because it still has the address.
type udpSockets struct {
	mu  sync.Mutex
	all map[string]*udpSocket
}

type udpSocket struct {
	*h3.Listener
	inUse bool // the active configuration has it
}

// bind opens the UDP side of each listener that has http3, on the address of its TCP socket. Call use or stopUnused afterwards,
// also after an error.
func (u *udpSockets) bind(conf *config.Config, tcp sockets) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	var leaving []syscall.Conn
	for address, s := range u.all {
		if !hasAddress(conf, address) {
			leaving = append(leaving, s.Listener)
		}
	}
	for i, l := range conf.Listeners {
		if s := u.all[l.Address]; !l.HTTP3 || s != nil && s.Resume() {
			continue
		}
		ln, err := h3.Listen(tcp[l.Address].ln.Addr().String(), leaving...)
		if err != nil {
			return fmt.Errorf("%s: listener %s: %w", conf.Where(fmt.Sprintf("listeners[%d].http3", i)), l.Name, err)
		}
		u.all[l.Address] = &udpSocket{Listener: ln}
	}
	return nil
}

// stopUnused drains the sockets that the active configuration lacks, and forgets those that have closed.
func (u *udpSockets) stopUnused() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for address, s := range u.all {
		if !s.inUse {
			s.Stop()
		}
		select {
		case <-s.Closed():
			delete(u.all, address)
		default:
		}
	}
}

// useHTTP3 serves the UDP sockets of conf, and drains the others.
func (ls *Listeners) useHTTP3(conf *config.Config, tcp sockets) {
	u := &ls.udp
	defer u.stopUnused()
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range u.all {
		s.inUse = false
	}
	for _, l := range conf.Listeners {
		s, twin := u.all[l.Address], tcp[l.Address]
		if !l.HTTP3 || s == nil { // a shutdown has closed it since bind
			continue
		}
		s.inUse = true
		handle := func(c *h3.Conn) {
			c.ClientCert = twin.mux.VerifyClient(c.TLS())
			c.HeaderGrace = twin.mux.HeaderGrace
			ls.gateway.ServeHTTP3(c, *twin.name.Load())
		}
		s.Configure(h3.Options{
			Gate:             twin.mux,
			Handle:           handle,
			Streams:          l.Limits.Streams,
			HandshakeTimeout: l.Limits.HeaderTimeout,
			IdleTimeout:      l.Limits.IdleTimeout,
		})
		ls.process.Tasks.Go(func() { ls.serveHTTP3(s.Listener) })
	}
}

// serveHTTP3 returns at once if ln is served already.
func (ls *Listeners) serveHTTP3(ln *h3.Listener) {
	if !ls.process.AwaitStart() {
		return // the drain closes the socket
	}
	if err := ln.Serve(ls.process.Log); err != nil {
		ls.process.Log.Error("HTTP/3 listener stopped", "address", ln.Addr().String(), "error", err)
	}
}

// stats returns the counters of an address, or nil if it has no HTTP/3.
func (u *udpSockets) stats(address string) *telemetry.HTTP3Stats {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.all[address]
	if s == nil {
		return nil
	}
	stats := s.Stats()
	return &telemetry.HTTP3Stats{Open: stats.Open, Requests: stats.Requests, Retries: stats.Retries}
}

// stop drains all sockets. The function that it returns waits for them until ctx ends, and closes them.
func (u *udpSockets) stop() (wait func(ctx context.Context)) {
	u.mu.Lock()
	all := maps.Clone(u.all)
	u.mu.Unlock()
	for _, s := range all {
		s.Stop()
	}
	return func(ctx context.Context) {
		for _, s := range all {
			select {
			case <-s.Closed():
			case <-ctx.Done():
				s.Close()
			}
		}
	}
}
