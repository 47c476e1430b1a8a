package h2

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// Options configure a server's connections. All fields but Acquire, Release and Gone are required.
type Options struct {
	// Handle serves a stream in its own goroutine. The stream ends when it returns, with a reset if the response is incomplete.
	Handle func(*Stream)
	// Gone is called at most once, if the client abandons a stream while Handle runs. The connection's lock is held, so it must not block
	// or call the stream or the connection.
	Gone func(*Stream)
	// Acquire returns a zero Stream, or one that Release received after Handle returned. If both are nil, the package pools streams
	// itself.
	Acquire func() *Stream
	Release func(*Stream)
	// Limits returns the current limits of heads and trailers, measured as HTTP/1 text. A head beyond them reaches Handle with a
	// fault, and a much longer one ends the connection. A higher Bytes applies only to new connections.
	Limits func() http1.Limits

	Streams       int           // concurrent streams, counting reset ones whose handlers still run; more are refused
	HeadTimeout   time.Duration // for the rest of a partly received head, and for the preface
	IdleTimeout   time.Duration // without a stream
	Stall         time.Duration // the shortest wait for a stalled write
	Resets        int           // burst of abandoned requests; see floodgate
	ControlFrames int           // burst of control frames
}

// Conn is the server's end of one connection.
type Conn struct {
	base
	o        *Options
	work     chan *Stream
	handlers sync.WaitGroup

	// Under the lock.
	settling int  // handlers whose exchanges are whole
	idle     int  // goroutines that wait for work
	quiet    bool // nothing is kept for the next request
	farewell
}

// Preface is the first thing a client sends.
const Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// New returns a connection over nc. already holds the bytes that the caller has read from it.
func New(nc net.Conn, already []byte, o *Options) *Conn {
	c := &Conn{o: o, quiet: true, work: make(chan *Stream)}
	c.most, c.stall, c.queue, c.mostWindow = o.Limits().Bytes, o.Stall, mostQueued, connWindow
	c.begin(nc, already, c)
	c.gate = newFloodgate(o.Resets, o.ControlFrames, c.began)
	return c
}

// Serve serves the connection until it ends, closes it, and waits for the handlers. If a flood ended it, Serve returns the limit and
// the frame type that exceeded it.
func (c *Conn) Serve() (Flood, FrameType) {
	headList := c.most + entryOverhead*c.o.Limits().Fields // generous, so that the client gets a 431 as it would on HTTP/1
	c.greet("", setting{settingStreams, uint32(c.o.Streams)}, setting{settingWindow, streamWindow}, setting{settingHeadSize, uint32(headList)}, setting{settingConnect, 1})
	err := c.preface()
	for err == nil {
		err = c.frame()
	}
	c.close(err)
	c.handlers.Wait()
	return c.gate.over, c.gate.by
}

func (c *Conn) preface() error {
	b, err := c.peek(len(Preface))
	if err != nil {
		return err
	}
	if string(b[:len(Preface)]) != Preface {
		return connError(ProtocolError)
	}
	c.in.r += len(Preface)
	return nil
}

// Until a connection has had no stream for quietAfter it keeps what the next one needs.
const quietAfter = 2 * time.Second

func (c *Conn) arm() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.calmLocked(); err != nil {
		return err
	}
	if c.doneLocked() {
		return errDone
	}
	now := mono.Now()
	due, why := c.dueLocked(now)
	if now >= due {
		return why
	}
	if tick := now.Add(min(quietAfter, c.o.IdleTimeout)); !c.quiet && tick < due {
		due = tick
	}
	c.readByLocked(due)
	return nil
}

// dueLocked is when reading ends, and what for.
func (c *Conn) dueLocked(now mono.Time) (due mono.Time, why error) {
	if due = c.headDueLocked(now, c.o.HeadTimeout); !c.greeted {
		due = c.began.Add(c.o.HeadTimeout)
	}
	if due != mono.Never {
		why = errLate
	}
	if c.running == 0 {
		if end := c.idleSince.Add(c.o.IdleTimeout); end < due {
			return end, errIdle
		}
		return due, why
	}
	return min(due, now.Add(c.o.IdleTimeout)), why // to look again: nobody moves the deadline when the last stream ends
}

func (c *Conn) rang() {
	c.mu.Lock()
	c.readBy = 0
	leave := 0
	if !c.quiet && c.running == 0 {
		c.quiet = true
		leave, c.idle = c.idle, 0
	}
	c.mu.Unlock()
	for range leave {
		c.work <- nil
	}
}

// close ends everything: streams, what is to be written, the socket.
func (c *Conn) close(err error) {
	c.mu.Lock()
	c.endFarewellLocked()
	last := c.lastLocked()
	c.mu.Unlock()
	tell := err == errIdle || err == errLate
	c.end(err, tell, last)
	c.mu.Lock()
	leave := c.idle
	c.idle = 0
	c.mu.Unlock()
	for range leave {
		c.work <- nil
	}
	if _, fault := errors.AsType[connError](err); tell || fault || err == errDone {
		c.linger()
	}
	c.nc.Close()
}

// How a connection ends that the client has not ended itself: what it was told must reach it, and would not if its unread bytes reset it.
const (
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 256 << 10
)

func (c *Conn) linger() {
	w, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || w.CloseWrite() != nil {
		return
	}
	c.nc.SetReadDeadline(time.Now().Add(lingerTime)) //nolint:errcheck // the read reports it
	io.CopyN(io.Discard, c.nc, lingerBytes)          //nolint:errcheck // it is only to be over
}

func (c *Conn) wholeLocked(*stream) { c.settling++ }

func (c *Conn) closedLocked(s *stream, gone bool) {
	s.dropLocked()
	if gone && !s.served.gone.Swap(true) && c.o.Gone != nil {
		c.o.Gone(s.served)
	}
}

func (c *Conn) resetLocked(*stream, Code) error { return errReset }
func (c *Conn) blamedLocked(Code) error         { return errReset }
func (c *Conn) overLocked(error) error          { return errConnOver }
func (c *Conn) goAwayLocked(uint32, Code) error { return nil }
