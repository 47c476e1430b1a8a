package client

import (
	"sync"
	"sync/atomic"

	"weir/gateway/request"
	"weir/internal/base/budget"
	"weir/internal/net/conn"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/internal/net/socket"
	"weir/tls"
)

// channel is an HTTP/1 connection, an HTTP/2 stream or an HTTP/3 stream. One goroutine serves it, one exchange at a time.
// The atomics are for sweeps and drains.
type channel struct {
	conn.Conn
	nc       *tls.Conn
	stream   framer // nil for HTTP/1
	rd       http1.Reader
	peer     request.PeerText
	listener *Listener
	config   *Listeners // where listener was last looked up
	number   uint64     // of the current request; keeps counting when a stream's channel is reused
	part     *tablePart // its place in the server's table
	index    int        // position in part.channels, or -1 after its removal; guarded by part.mu

	state    atomic.Uint64             // number<<phaseBits | phase
	swept    uint64                    // state at the last sweep; owned by the sweep
	rests    atomic.Uint64             // the idle state that the sweep has last found to last
	parked   *connection               // the channel itself, while it has no goroutine; guarded by part.mu
	upstream atomic.Pointer[conn.Conn] // what phaseWaiting waits for
	ending   sync.Mutex                // held while another goroutine ends that wait
	closing  atomic.Bool               // no request may follow the current one
	last     atomic.Bool               // the next response asks the client to reconnect
	polling  atomic.Bool               // the goroutine is inside Poll, so it can't read, and Close would wait for it
	fd       uintptr                   // the socket, while polling
	killed   atomic.Bool
	cutOff   atomic.Bool // a shutdown has ended the channel
	answered atomic.Bool // the last response is sent, and the connection only waits for the client to close it
	unframed atomic.Bool // the response ends with the connection, so a plain close would make it look complete

	resumable atomic.Uint64 // the number of the last request whose response was marked resumable
}

// framer is an HTTP/2 or HTTP/3 stream, which frames a response by itself.
type framer interface {
	send(head *http1.Head, data []byte, trailers *http1.Head, end bool) error
	Progress() (sent int64, starved bool)
	Count(hold budget.Hold, prepaid bool)
	IsGone() bool
	Reset()
}

// What a channel is doing.
const (
	phaseIdle       = iota // waiting for a request
	phaseReading           // reading a head, or dropping an unwanted body; a drain shortens this
	phaseActive            // serving a request
	phaseWaiting           // waiting for an endpoint
	phaseEnded             // another goroutine has ended that wait
	phaseTunnel            // the connection was upgraded
	phaseOutlasting        // waiting for an endpoint, though the client waits no more
	phaseMetering          // waiting for a response that has its cost, whether or not the client stays

	phaseBits = 3
	phaseMask = 1<<phaseBits - 1
)

func (c *channel) enter(phase uint64) { c.state.Store(c.number<<phaseBits | phase) }

// endWait aborts the wait for an endpoint, if state is such a wait and c is still in it.
func (c *channel) endWait(state uint64) {
	c.ending.Lock()
	defer c.ending.Unlock()
	if state&phaseMask == phaseWaiting && c.state.CompareAndSwap(state, state&^phaseMask|phaseEnded) {
		c.upstream.Load().Abort()
	}
}

// cut ends c for a shutdown. It aborts any wait for an endpoint, also one that outlasts the client.
func (c *channel) cut() {
	c.cutOff.Store(true)
	c.kill(c.unframed.Load())
	c.endWait(c.state.Load())
	c.ending.Lock()
	defer c.ending.Unlock()
	if phase := c.state.Load() & phaseMask; phase == phaseOutlasting || phase == phaseMetering {
		c.upstream.Load().Abort()
	}
}

// gone reports whether the client has closed its side.
func (c *channel) gone() bool {
	switch {
	case c.stream != nil:
		return c.stream.IsGone()
	case c.killed.Load():
		return true
	case c.nc.Socket() == nil:
		return false
	}
	return socket.HungUp(c.nc.Socket()) // A peek would find an unread body or TLS's close_notify, and not the end of the stream.
}

// kill ends the channel at once. It bypasses TLS, whose goodbye would look like a clean end. With reset, unsent bytes are dropped
// and the client sees an error. It never waits for a request, so any goroutine may call it, even under a lock.
func (c *channel) kill(reset bool) {
	switch {
	case c.stream != nil:
		c.stream.Reset()
		return
	case c.nc.Socket() == nil:
		c.nc.Close()
		return
	case reset:
		c.nc.Socket().SetLinger(0) //nolint:errcheck // a plain close is the next best thing
	}
	c.killed.Store(true) // first: the channel's goroutine checks this after it sets polling
	if c.polling.Load() {
		c.Raw().Control(func(fd uintptr) { socket.Disconnect(fd, reset) }) //nolint:errcheck // it is closed already
	} else {
		c.nc.Socket().Close()
	}
}

// stream presents the DATA frames of an HTTP/2 stream as a net.Conn.
type stream struct {
	h2.Stream
	conn.Alarms
}

// Read reads from the request body.
func (s *stream) Read(p []byte) (int, error) {
	if err := s.BeginRead(); err != nil {
		return 0, err
	}
	n, err := s.Stream.Read(p)
	return n, s.EndRead(err)
}

// Write sends bytes of a tunnel.
func (s *stream) Write(p []byte) (int, error) {
	if err := s.send(nil, p, nil, false); err != nil {
		return 0, err
	}
	return len(p), nil
}

// send sends those parts of a response that are given. With end, the last of them ends the stream.
func (s *stream) send(head *http1.Head, data []byte, trailers *http1.Head, end bool) error {
	err := s.BeginWrite()
	if err != nil {
		return err
	}
	end = end && trailers == nil
	if head != nil {
		err = s.WriteHead(head, end && len(data) == 0)
	}
	if err == nil && (head == nil || len(data) > 0) {
		err = s.WriteData(data, end)
	}
	if err == nil && trailers != nil {
		err = s.WriteTrailers(trailers)
	}
	s.Flush()
	return s.EndWrite(err)
}

// Close ends a tunnel's pending read. The stream itself ends when its handler returns.
func (s *stream) Close() error {
	s.Stop()
	s.CloseRead()
	return nil
}
