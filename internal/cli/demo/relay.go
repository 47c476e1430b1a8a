package demo

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
)

// relay carries the traffic between gateways, so that a script can break their network without privileges.
// Gossip uses UDP, where the source port identifies the sender. The control store uses TCP, where it doesn't. So TCP can only be
// blocked for all gateways at once.
type relay struct {
	ports    []*port
	isolated atomic.Pointer[port]

	mu      sync.Mutex
	tcpOpen context.Context // TCP connections end with it
	endTCP  context.CancelFunc
}

// port is the address that a gateway advertises.
type port struct {
	address, behind netip.AddrPort // the gateway binds to behind
	tcp             net.Listener
	udp             *net.UDPConn
}

// openPort takes a port for both TCP and UDP. It stays below the ports that the kernel hands out, so that a closed one remains free.
func openPort() (p *port, err error) {
	for range 100 {
		p = &port{address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(10000+rand.IntN(22000)))}
		if p.tcp, err = net.Listen("tcp", p.address.String()); err != nil {
			continue
		}
		if p.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(p.address)); err == nil {
			return p, nil
		}
		_ = p.tcp.Close()
	}
	return nil, fmt.Errorf("finding a free port: %w", err)
}

func (p *port) close() {
	_ = p.tcp.Close()
	_ = p.udp.Close()
}

// newRelay relays for n gateways until ctx ends.
func newRelay(ctx context.Context, tasks *sync.WaitGroup, n int) (*relay, error) {
	r := new(relay)
	r.repair(ctx)
	for range n {
		reserved, err := openPort()
		if err != nil {
			return nil, err
		}
		defer reserved.close()
		p, err := openPort()
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, p.close)
		p.behind = reserved.address
		r.ports = append(r.ports, p)
	}
	for _, p := range r.ports {
		tasks.Go(func() { r.forwardUDP(p) })
		tasks.Go(func() {
			for conn, err := p.tcp.Accept(); err == nil; conn, err = p.tcp.Accept() {
				tasks.Go(func() { r.forwardTCP(tasks, conn, p) })
			}
		})
	}
	return r, nil
}

// blockTCP closes all TCP connections and refuses new ones.
func (r *relay) blockTCP() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endTCP()
}

// isolate drops everything to and from gateway i. It also blocks TCP between the others.
func (r *relay) isolate(i int) {
	r.blockTCP()
	r.isolated.Store(r.ports[i])
}

// repair lets all traffic through until ctx ends.
func (r *relay) repair(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tcpOpen, r.endTCP = context.WithCancel(ctx)
	r.isolated.Store(nil)
}

func (r *relay) forwardUDP(to *port) {
	packet := make([]byte, 64<<10)
	for {
		n, source, err := to.udp.ReadFromUDPAddrPort(packet)
		if err != nil {
			return
		}
		isolated := r.isolated.Load()
		for _, from := range r.ports {
			if from.behind == source && from != isolated && to != isolated {
				_, _ = from.udp.WriteToUDPAddrPort(packet[:n], to.behind) // sent from the sender's port, so replies are relayed too
			}
		}
	}
}

func (r *relay) forwardTCP(tasks *sync.WaitGroup, in net.Conn, to *port) {
	defer in.Close()
	r.mu.Lock()
	ctx, hangUp := context.WithCancel(r.tcpOpen)
	r.mu.Unlock()
	defer hangUp()
	out, err := new(net.Dialer).DialContext(ctx, "tcp", to.behind.String())
	if err != nil {
		return
	}
	defer out.Close()
	for _, pair := range [][2]net.Conn{{in, out}, {out, in}} {
		tasks.Go(func() {
			_, _ = io.Copy(pair[0], pair[1])
			hangUp()
		})
	}
	<-ctx.Done()
}
