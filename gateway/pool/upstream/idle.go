package upstream

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/socket"
)

// idleConns holds the idle HTTP/1 connections of an endpoint. It has one list on any number of cores, so that a few clients keep
// to a few connections. Servers such as Puma hold a thread on each connection that they have just served.
type idleConns struct {
	dial   *atomic.Pointer[Dial]
	closed atomic.Bool

	mu     sync.Mutex
	conns  []*Conn   // longest idle first
	looked mono.Time // time of the last lookAhead
}

func (p *idleConns) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

func (p *idleConns) put(c *Conn) {
	p.mu.Lock()
	keep := !p.closed.Load() && p.dial.Load().idle > 0
	if keep {
		p.conns = append(p.conns, c)
	}
	p.mu.Unlock()
	if !keep {
		c.Close()
	}
}

// pop returns the most recently used connection, or nil.
func (p *idleConns) pop() (c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.conns) - 1; last >= 0 {
		c, p.conns[last] = p.conns[last], nil
		p.conns = p.conns[:last]
	}
	return c
}

// lookAhead follows a look at one idle connection. If such looks come in a burst, it looks at the next connections all at once.
func (p *idleConns) lookAhead(now mono.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	isBurst := now.Sub(p.looked) < peekAfter
	p.looked = now
	next := p.conns[max(0, len(p.conns)-socket.MaxAtOnce):]
	if !isBurst || len(next) < 2 {
		return
	}
	var fds [socket.MaxAtOnce]uintptr
	for i, c := range next {
		fds[i] = c.peeker.FD() // Nothing closes a connection while it is in the list.
	}
	empty := socket.FindEmpty(fds[:len(next)])
	for i, c := range next {
		if empty&(1<<i) != 0 {
			c.emptyAt = now
		}
	}
}

// surplusLasts is how long connections beyond connections.idle stay open. Under a load that comes in waves, closing them at
// once would mean dialing them again a few milliseconds later.
const surplusLasts = time.Second

// expire closes the connections that have been idle for too long. After closed is set, it closes all connections.
// It returns when the next one is due.
func (p *idleConns) expire(now mono.Time) (next mono.Time) {
	next = mono.Never
	d := p.dial.Load()
	p.mu.Lock()
	surplus := len(p.conns) - d.idle
	var old []*Conn
	p.conns = slices.DeleteFunc(p.conns, func(c *Conn) bool {
		isSurplus := len(old) < surplus && now.Sub(c.since) > surplusLasts
		closes := p.closed.Load() || isSurplus || c.hasExpired(now, d)
		if closes {
			old = append(old, c)
		} else {
			next = min(next, c.expiresAt(d))
		}
		return closes
	})
	if len(p.conns) > d.idle {
		next = now
	}
	p.mu.Unlock()
	for _, c := range old {
		c.Close()
	}
	return next
}
