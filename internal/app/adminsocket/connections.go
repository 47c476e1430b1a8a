package adminsocket

import (
	"container/list"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"weir/internal/base/system"
)

const (
	spareFiles = 8           // are kept open, and given up for connections when the process has no file left
	warnEvery  = time.Minute // about the limit
)

// connections holds the admin API's connections to a limit without ever refusing a new one, which may be a probe. It closes the
// longest idle one instead. There always is one, because an eighth of them can't be busy. It is safe for concurrent use.
type connections struct {
	log *slog.Logger

	mu       sync.Mutex
	limit    int
	busy     int
	idle     list.List // of *conn, the longest idle first
	spares   []*os.File
	sockets  int // that are open
	warnedAt time.Time
}

// conn is a connection that is idle unless a request has marked it busy.
type conn struct {
	net.Conn
	all *connections

	// Guarded by all.mu.
	idle   *list.Element // nil while it is busy
	closed bool
}

// setLimit applies to the connections that come from now on.
func (cs *connections) setLimit(configured int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.limit = configured
	if files, known := system.OpenFileLimit(); known {
		cs.limit = min(configured, files/3*2)
	}
}

// add counts a new connection, and makes room for it.
func (cs *connections) add(nc net.Conn) *conn {
	for cs.full() && cs.closeLongestIdle() {
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := &conn{Conn: nc, all: cs}
	c.idle = cs.idle.PushBack(c)
	return c
}

func (cs *connections) full() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.busy+cs.idle.Len() >= cs.limit
}

// closeLongestIdle reports whether there was an idle connection.
func (cs *connections) closeLongestIdle() bool {
	cs.mu.Lock()
	first := cs.idle.Front()
	if first == nil {
		cs.mu.Unlock()
		return false
	}
	c := first.Value.(*conn)
	c.forgetLocked()
	limit, warn := cs.limit, time.Since(cs.warnedAt) >= warnEvery
	if warn {
		cs.warnedAt = time.Now()
	}
	cs.mu.Unlock()
	_ = c.Conn.Close()
	if warn {
		cs.log.Warn("closing idle admin connections to make room for new ones: raise admin.connections or ulimit -n", "limit", limit)
	}
	return true
}

// freeFile closes a spare file or an idle connection, and reports whether there was one.
func (cs *connections) freeFile() bool {
	cs.mu.Lock()
	freed := cs.closeSpareLocked()
	cs.mu.Unlock()
	return freed || cs.closeLongestIdle()
}

func (cs *connections) closeSpareLocked() bool {
	last := len(cs.spares) - 1
	if last < 0 {
		return false
	}
	_ = cs.spares[last].Close()
	cs.spares = cs.spares[:last]
	return true
}

// fitSparesLocked keeps spareFiles open as far as it can, or none if no socket is left.
func (cs *connections) fitSparesLocked() {
	for cs.sockets == 0 && cs.closeSpareLocked() {
	}
	for cs.sockets > 0 && len(cs.spares) < spareFiles {
		f, err := os.Open(os.DevNull)
		if err != nil {
			return
		}
		cs.spares = append(cs.spares, f)
	}
}

func (cs *connections) countSocket(change int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.sockets += change
	cs.fitSparesLocked()
}

// begin keeps c from being closed for others. It reports false if too many connections are busy.
func (c *conn) begin() bool {
	cs := c.all
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.closed || cs.busy >= cs.limit-cs.limit/8 {
		return false
	}
	if c.idle != nil {
		cs.idle.Remove(c.idle)
		c.idle = nil
		cs.busy++
	}
	return true
}

// rest makes c the most recently used of the idle connections.
func (c *conn) rest() {
	cs := c.all
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch {
	case c.closed:
	case c.idle != nil:
		cs.idle.MoveToBack(c.idle)
	default:
		cs.busy--
		c.idle = cs.idle.PushBack(c)
	}
}

func (c *conn) forgetLocked() {
	switch {
	case c.closed:
	case c.idle != nil:
		c.all.idle.Remove(c.idle)
	default:
		c.all.busy--
	}
	c.closed = true
}

// Close gives up the connection's place.
func (c *conn) Close() error {
	err := c.Conn.Close()
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.forgetLocked()
	c.all.fitSparesLocked()
	return err
}

// NetConn returns the underlying connection, from which the server finds the peer's user.
func (c *conn) NetConn() net.Conn { return c.Conn }

// CloseWrite lets net/http deliver a refusal to a client that is still sending.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// countedListener adds its connections to all.
type countedListener struct {
	net.Listener
	all    *connections
	closed sync.Once
}

func (cs *connections) watch(ln net.Listener) net.Listener {
	cs.countSocket(1)
	return &countedListener{Listener: ln, all: cs}
}

// Accept frees a file if the process has none left.
func (l *countedListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err == nil {
			return l.all.add(nc), nil
		}
		if !system.IsOutOfFiles(err) || !l.all.freeFile() {
			return nil, err
		}
	}
}

// Close closes the socket, and with the last one the spare files.
func (l *countedListener) Close() error {
	l.closed.Do(func() { l.all.countSocket(-1) })
	return l.Listener.Close()
}
