package upstream

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/lane"
	"weir/internal/base/mono"
	"weir/internal/net/socket"
)

// idleConns holds the idle HTTP/1 connections of an endpoint. It has one list, or one for each lane while the endpoint is busy.
type idleConns struct {
	dial   *atomic.Pointer[Dial]
	closed atomic.Bool
	spread atomic.Pointer[idleLists] // nil while the endpoint is quiet
	quiet  [1]idleList
	gauge  lane.Gauge // guarded by the locks of all lists
}

type idleLists []idleList

type idleList struct {
	mu       sync.Mutex
	conns    []*Conn   // longest idle first
	puts     int       // connections added since the last expire
	looked   mono.Time // time of the last lookAhead
	replaced bool      // whether its connections have moved to other lists
	_        lane.Pad
}

func (p *idleConns) lists() idleLists {
	if lists := p.spread.Load(); lists != nil {
		return *lists
	}
	return p.quiet[:]
}

// lockList locks and returns the list of a lane.
func (p *idleConns) lockList(index int) *idleList {
	for {
		lists := p.lists()
		l := &lists[min(index, len(lists)-1)]
		l.mu.Lock()
		if !l.replaced {
			return l
		}
		l.mu.Unlock()
	}
}

// lockAll locks and returns all lists.
func (p *idleConns) lockAll() idleLists {
	for {
		lists := p.lists()
		for i := range lists {
			lists[i].mu.Lock()
		}
		if !lists[0].replaced {
			return lists
		}
		lists.unlock()
	}
}

func (lists idleLists) unlock() {
	for i := range lists {
		lists[i].mu.Unlock()
	}
}

func (lists idleLists) countLocked() (conns int) {
	for i := range lists {
		conns += len(lists[i].conns)
	}
	return conns
}

func (p *idleConns) count() int {
	lists := p.lockAll()
	defer lists.unlock()
	return lists.countLocked()
}

func (p *idleConns) pickLane() int { return lane.Pick(len(p.lists())) }

func (p *idleConns) put(c *Conn) {
	l := p.lockList(c.lane)
	keep := !p.closed.Load() && p.dial.Load().idle > 0
	if keep {
		l.conns = append(l.conns, c)
		l.puts++
	}
	l.mu.Unlock()
	if !keep {
		c.Close()
	}
}

// pop returns the most recently used connection of a lane, or else one of another lane. It returns nil only if no lane has any.
// So an endpoint never has more connections than it has had requests at once, and connections.max holds.
func (p *idleConns) pop(index int) *Conn {
	lists := p.lists()
	for i := range lists {
		l := p.lockList((index + i) % len(lists))
		c := l.popLocked()
		l.mu.Unlock()
		if c != nil {
			return c
		}
	}

	// A connection may have returned to a list that the loop had passed.
	lists = p.lockAll()
	defer lists.unlock()
	for i := range lists {
		if c := lists[i].popLocked(); c != nil {
			return c
		}
	}
	return nil
}

func (l *idleList) popLocked() (c *Conn) {
	if last := len(l.conns) - 1; last >= 0 {
		c, l.conns[last] = l.conns[last], nil
		l.conns = l.conns[:last]
	}
	return c
}

// lookAhead follows a look at one idle connection. If such looks come in a burst, it looks at the lane's next connections all
// at once.
func (p *idleConns) lookAhead(index int, now mono.Time) {
	l := p.lockList(index)
	defer l.mu.Unlock()
	isBurst := now.Sub(l.looked) < peekAfter
	l.looked = now
	next := l.conns[max(0, len(l.conns)-socket.MaxAtOnce):]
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

// expire closes the connections that have been idle for too long, and fits the number of lists to the load. After closed is
// set, it closes all connections.
func (p *idleConns) expire(now mono.Time) {
	d := p.dial.Load()
	lists := p.lockAll()
	surplus := lists.countLocked() - d.idle
	var old []*Conn
	isOld := func(c *Conn) bool {
		isSurplus := len(old) < surplus && now.Sub(c.since) > surplusLasts
		closes := p.closed.Load() || isSurplus || c.hasExpired(now, d)
		if closes {
			old = append(old, c)
		}
		return closes
	}
	puts := 0
	for i := range lists {
		l := &lists[i]
		l.conns = slices.DeleteFunc(l.conns, isOld)
		puts += l.puts
		l.puts = 0
	}
	if lanes := p.gauge.Lanes(puts, now); lanes != len(lists) {
		p.redistributeLocked(lists, lanes)
	}
	lists.unlock()
	for _, c := range old {
		c.Close()
	}
}

// redistributeLocked moves all connections from the current lists to n others.
func (p *idleConns) redistributeLocked(lists idleLists, n int) {
	var all []*Conn
	for i := range lists {
		all = append(all, lists[i].conns...)
		lists[i].conns = nil
		lists[i].replaced = true
	}
	slices.SortFunc(all, func(a, b *Conn) int { return cmp.Compare(a.since, b.since) })
	if n == 1 {
		l := &p.quiet[0]
		l.mu.Lock()
		defer l.mu.Unlock()
		l.conns = all
		l.replaced = false
		p.spread.Store(nil)
		return
	}
	next := make(idleLists, n)
	for i, c := range all {
		next[i%n].conns = append(next[i%n].conns, c)
	}
	p.spread.Store(&next)
}
