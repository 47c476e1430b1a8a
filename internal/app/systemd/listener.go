package systemd

import (
	"errors"
	"net"
	"os"
	"sync"
)

// Listener accepts from a socket that systemd holds. While it is paused, the kernel queues new connections.
// It is safe for concurrent use.
type Listener struct {
	Inherited bool // The socket was open before this process started, so clients may be waiting.

	address net.Addr
	open    func() (net.Listener, error) // returns a listener on a copy of the socket
	release func()
	stored  *os.File // the socket, unless a socket unit owns it

	mu      sync.Mutex
	changed *sync.Cond   // signals the end of a pause
	current net.Listener // nil from Pause to the next Accept after Resume
	paused  bool
	closed  bool
}

func newListener(open func() (net.Listener, error), release func()) (*Listener, error) {
	ln, err := open()
	if err != nil {
		return nil, err
	}
	l := &Listener{address: ln.Addr(), open: open, release: sync.OnceFunc(release), current: ln}
	l.changed = sync.NewCond(&l.mu)
	return l, nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.address }

// Accept implements net.Listener. It blocks during a pause.
func (l *Listener) Accept() (net.Conn, error) {
	var closed net.Listener
	for {
		ln, err := l.await()
		if err != nil {
			return nil, err
		}
		if ln == closed { // It has failed by itself, not because of a pause.
			return nil, net.ErrClosed
		}
		c, err := ln.Accept()
		if !errors.Is(err, net.ErrClosed) {
			return c, err
		}
		closed = ln
	}
}

// await returns the listener to accept from, once there is no pause.
func (l *Listener) await() (net.Listener, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.paused && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	if l.current == nil {
		ln, err := l.open()
		if err != nil {
			return nil, err
		}
		l.current = ln
	}
	return l.current, nil
}

// Pause stops accepting until Resume.
func (l *Listener) Pause() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.paused = true
	l.closeCopyLocked()
}

// Resume ends a pause. Accept returns the queued connections first.
func (l *Listener) Resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.paused = false
	l.changed.Broadcast()
}

// Close implements net.Listener. [Sockets.Started] and [Sockets.Stopping] decide whether a stored socket closes too.
func (l *Listener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.closeCopyLocked()
	l.changed.Broadcast()
	l.mu.Unlock()
	l.release()
	return nil
}

// closeCopyLocked interrupts Accept.
func (l *Listener) closeCopyLocked() {
	if l.current != nil {
		_ = l.current.Close()
		l.current = nil
	}
}
