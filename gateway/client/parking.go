package client

import (
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/socket"
	"weir/tls"
)

// An idle cleartext connection of the native engine gives up its goroutine in four steps:
//
//  1. Two sweeps find it in the same idle state. The second stores that state in channel.rests, and has Poll try again.
//  2. serveReadable finds nothing to read and the same state. It sets resting, and ends Poll. rested keeps it from doing so twice.
//  3. run calls park, which sets channel.parked, and the goroutine ends. If park declines, Poll goes on.
//  4. Bytes, a drain or a near idle timeout lead to resumeLocked, and run starts anew.

// parkMargin is how long before its idle timeout a connection has a goroutine again, which then waits for the exact time.
const parkMargin = time.Second

// parking holds the idle connections that have given up their goroutine, whose stack is most of their memory. One goroutine
// waits for them all, for as long as there are any. The mutex of its tablePart guards it.
type parking struct {
	set  socket.Set // nil while it is empty
	byFD map[uintptr]*channel
}

// park reports whether c is parked. Its goroutine must then leave it alone.
func (c *connection) park() bool {
	c.part.mu.Lock()
	defer c.part.mu.Unlock()
	if c.closing.Load() || c.killed.Load() || c.ReadDue() < mono.Now().Add(2*parkMargin) || !c.nc.Detachable() {
		return false
	}
	p := &c.part.parking
	if p.set == nil {
		p.set = socket.NewSet()
		if p.set == nil {
			return false
		}
		p.byFD = map[uintptr]*channel{}
		go c.part.watchParked(p.set) // it ends with the last of them, at the latest in Drain
	}
	if p.set.Add(c.fd) != nil {
		p.closeIfEmpty()
		return false
	}
	c.nc.Detach()
	c.parked = c
	p.byFD[c.fd] = &c.channel
	return true
}

func (p *parking) closeIfEmpty() {
	if len(p.byFD) == 0 {
		p.set.Close()
		*p = parking{}
	}
}

// watchParked resumes the connections that have something to read.
func (p *tablePart) watchParked(set socket.Set) {
	for ready := set.Wait(nil); len(ready) > 0; ready = set.Wait(ready[:0]) {
		p.mu.Lock()
		for _, fd := range ready {
			if c := p.parking.byFD[fd]; c != nil {
				c.resumeLocked()
			}
		}
		p.mu.Unlock()
	}
}

// resumeLocked gives a parked connection a goroutine again.
func (c *channel) resumeLocked() {
	parked, p := c.parked, &c.part.parking
	c.parked = nil
	p.set.Remove(c.fd)
	delete(p.byFD, c.fd)
	p.closeIfEmpty()
	c.nc.Resume(func(*tls.Conn) { parked.run() })
}
