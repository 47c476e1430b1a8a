package servers

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// Proxy forwards TCP connections to a server, and breaks them on demand.
type Proxy struct {
	Addr  string
	links sync.Map // of *link
	hung  atomic.Bool
	lose  atomic.Pointer[string]
}

type link struct {
	client, server net.Conn
	silent, doomed atomic.Bool
}

// StartProxy returns a proxy for the server at target.
func StartProxy(t testing.TB, target string) *Proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := &Proxy{Addr: listener.Addr().String()}
	var tasks sync.WaitGroup
	tasks.Go(func() {
		defer p.Cut()
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			l := &link{client: client, server: server}
			p.links.Store(l, nil)
			tasks.Go(func() { p.forward(l, client, server) })
			tasks.Go(func() { p.forward(l, server, client) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		tasks.Wait()
	})
	return p
}

func (p *Proxy) forward(l *link, from, to net.Conn) {
	defer p.links.Delete(l)
	defer to.Close()
	for buf := make([]byte, 32<<10); ; {
		n, err := from.Read(buf)
		if err != nil || from == l.server && l.doomed.Load() {
			return
		}
		if text := p.lose.Load(); text != nil && from == l.client && bytes.Contains(buf[:n], []byte(*text)) {
			l.doomed.Store(p.lose.CompareAndSwap(text, nil))
		}
		if !l.silent.Load() && !p.hung.Load() {
			_, _ = to.Write(buf[:n])
		}
	}
}

// Cut closes the open connections.
func (p *Proxy) Cut() {
	for l := range p.links.Range {
		l.(*link).client.Close()
	}
}

// Silence drops all traffic of the open connections, like a firewall that has forgotten them. New connections work.
func (p *Proxy) Silence() {
	for l := range p.links.Range {
		l.(*link).silent.Store(true)
	}
}

// Hang drops all traffic from now on. The proxy still accepts connections.
func (p *Proxy) Hang() { p.hung.Store(true) }

// LoseReply delivers the next request that contains text, and closes the connection instead of delivering the reply.
func (p *Proxy) LoseReply(text string) { p.lose.Store(&text) }
