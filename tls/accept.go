package tls

import (
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"weir/internal/base/system"
)

// Serve accepts connections until [Mux.Close] and then returns nil. Any error is permanent. Each connection gets a goroutine for
// its PROXY header, handshake and handle, which must close it. A panic in handle is logged and closes only that connection. When
// descriptors or memory run out, Serve backs off from 5 ms to 1 s and logs once.
//
// With more than two cores, several goroutines accept at once. After an error, Close ends the others.
func (m *Mux) Serve(handle func(*Conn)) error {
	ended := make(chan error, len(m.workers))
	m.tasks.Add(int64(len(m.workers)))
	for range m.workers {
		go func() {
			defer m.endTask()
			ended <- m.accept(handle)
		}()
	}
	return <-ended
}

// accept is the loop of one acceptor.
func (m *Mux) accept(handle func(*Conn)) error {
	var pause time.Duration
	for {
		c, err := m.ln.Accept()
		if err == nil {
			pause = 0
			m.noteAccepted()
			m.admit(c, handle)
			continue
		}
		select {
		case <-m.closed:
			return nil
		default:
		}
		if !transient(err) {
			return fmt.Errorf("accepting connections on %s: %w", m.ln.Addr(), err)
		}
		m.noteAcceptError(err)
		pause = min(max(2*pause, 5*time.Millisecond), time.Second)
		select {
		case <-time.After(pause):
		case <-m.closed:
		}
	}
}

func (m *Mux) noteAccepted() {
	if m.failures.Load() == 0 {
		return
	}
	if failures := m.failures.Swap(0); failures > 0 {
		m.opts.Load().Log.Info("accepting connections again", "address", m.ln.Addr(), "failures", failures)
	}
}

func (m *Mux) noteAcceptError(err error) {
	o := m.opts.Load()
	if o.OnAccept != nil && system.IsOutOfFiles(err) {
		o.OnAccept(math.MaxInt)
	}
	if m.failures.Add(1) == 1 {
		o.Log.Error("accept failed, retrying", "address", m.ln.Addr(), "error", err)
	}
}

// transient reports whether accept may work again: lack of resources, or an error of the connection that was pending,
// which accept(2) reports as its own.
func transient(err error) bool {
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return true
	}
	return system.AcceptMayRecover(err)
}

// admit checks the bounds that can be checked before a byte is read, and starts the connection's goroutine.
func (m *Mux) admit(nc net.Conn, handle func(*Conn)) {
	o := m.opts.Load()
	c := newConn(nc)
	key := o.clientOf(c.Remote.Addr())
	o.reportDescriptor(c)
	// Near the limit, connections are admitted one at a time, so that acceptors don't compete for one freed place.
	if o.Connections > 0 && int(m.open.Load())+len(m.workers) >= o.Connections {
		m.lastPlaces.Lock()
		defer m.lastPlaces.Unlock()
	}
	m.makeRoom(o, key)
	m.awaitRoom(o)
	if !m.enter(o, key) {
		nc.Close()
		return
	}
	m.tasks.Add(1)
	c.mux = m
	c.opts = o
	c.client = key
	m.start(job{c, handle})
}
