package conn

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"weir/internal/base/mono"
)

// Alarms gives an HTTP/2 stream the deadlines of a socket. A type that embeds it and adds Read, Write and Close is a net.Conn.
// Put every call that may block between BeginRead and EndRead, or BeginWrite and EndWrite. It then obeys the Conn's deadlines
// and Abort, whether or not it goes through the Conn.
type Alarms struct {
	c                *Conn
	reading, writing alarm
}

// Init makes c the connection of stream, which embeds a. cutRead and cutWrite must end a blocked call.
func (a *Alarms) Init(c *Conn, stream net.Conn, cutRead, cutWrite func()) {
	a.c, c.Conn, c.Final = c, stream, true
	a.reading.check = func() error { return c.readError(os.ErrDeadlineExceeded) }
	a.reading.cut, a.writing.cut = cutRead, cutWrite
}

// Renew prepares a and its Conn for another stream.
func (a *Alarms) Renew() {
	a.reading.renew()
	a.writing.renew()
	c := a.c
	c.ReadBy(0)
	c.WriteBy(0)
	c.readArmed.Store(0)
	c.aborted.Store(false)
	c.woken.Store(false)
	c.writeArmed, c.Reads = 0, 0
}

// RenewRead allows reads again after one was cut. It suits only a stream that cutRead has left intact.
func (a *Alarms) RenewRead() {
	a.reading.renew()
	a.c.readArmed.Store(0)
}

// Stop guarantees that nothing is cut until Renew.
func (a *Alarms) Stop() {
	a.reading.stop()
	a.writing.stop()
}

// BeginRead starts a read. If it returns an error, skip the read and EndRead.
func (a *Alarms) BeginRead() error {
	for {
		if err := a.c.ArmRead(); err != nil {
			return err
		}
		err := a.reading.begin()
		if err == nil {
			return nil
		}
		if err = a.c.readError(err); err != nil {
			return err
		}
	}
}

// EndRead returns the read's error, or the reason if the read was cut.
func (a *Alarms) EndRead(err error) error { return a.reading.end(err) }

// BeginWrite starts a write. If it returns an error, skip the write and EndWrite.
func (a *Alarms) BeginWrite() error {
	a.c.armWrite()
	return a.writing.begin()
}

// EndWrite returns the write's error, or the reason if the write was cut.
func (a *Alarms) EndWrite(err error) error { return a.writing.end(err) }

// SetDeadline implements net.Conn.
func (a *Alarms) SetDeadline(t time.Time) error {
	a.reading.set(t)
	return a.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (a *Alarms) SetReadDeadline(t time.Time) error {
	a.reading.set(t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (a *Alarms) SetWriteDeadline(t time.Time) error {
	a.writing.set(t)
	return nil
}

// LocalAddr returns an empty address: a stream has none of its own.
func (a *Alarms) LocalAddr() net.Addr { return &net.TCPAddr{} }

// RemoteAddr returns an empty address.
func (a *Alarms) RemoteAddr() net.Addr { return &net.TCPAddr{} }

// alarm is the deadline of one direction. It cuts a call that is running at the deadline, and later calls fail at once.
// A direction that was cut cannot continue. The timer runs only during a call.
type alarm struct {
	check func() error // optional: returns the error for a call at its deadline, or nil if the deadline has moved
	cut   func()       // ends the running call; called with mu held, and never after stop

	mu         sync.Mutex
	at         time.Time // zero is never
	timer      *time.Timer
	busy       bool  // a call is running
	why        error // why it was cut
	stopped    bool
	generation int // keeps a late timer from cutting the next stream
}

func (a *alarm) set(t time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at = t
	if a.busy {
		a.armLocked()
	}
}

func (a *alarm) armLocked() {
	switch {
	case a.at.IsZero():
	case a.timer == nil:
		a.timer = time.AfterFunc(time.Until(a.at), a.ring)
	default:
		a.timer.Reset(time.Until(a.at))
	}
}

func (a *alarm) ring() {
	a.mu.Lock()
	if a.at.IsZero() || !a.busy || a.why != nil {
		a.mu.Unlock()
		return
	}
	if time.Now().Before(a.at) {
		a.armLocked()
		a.mu.Unlock()
		return
	}
	generation := a.generation
	a.mu.Unlock()
	why := errCutLate
	if a.check != nil {
		why = a.check()
	}
	switch why {
	case nil:
		return
	case os.ErrDeadlineExceeded:
		why = errCutLate
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.stopped && a.generation == generation {
		a.why = why
		a.cut()
	}
}

func (a *alarm) begin() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.why != nil:
		return a.why
	case !a.at.IsZero() && !time.Now().Before(a.at):
		return os.ErrDeadlineExceeded
	}
	a.busy = true
	a.armLocked()
	return nil
}

func (a *alarm) end(err error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy = false
	if a.timer != nil {
		a.timer.Stop()
	}
	if err != nil && err != io.EOF && a.why != nil {
		return a.why
	}
	return err
}

func (a *alarm) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at, a.stopped = time.Time{}, true
	if a.timer != nil {
		a.timer.Stop()
	}
}

func (a *alarm) renew() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at, a.busy, a.why, a.stopped = time.Time{}, false, nil, false
	a.generation++
}

// FloodLog limits log lines about HTTP/2 floods to one every ten seconds. The zero value is ready.
type FloodLog struct {
	mu         sync.Mutex
	next       mono.Time
	suppressed int
}

// Allow reports whether a line may be written now, and how many were suppressed since the last one.
func (l *FloodLog) Allow(now mono.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now < l.next {
		l.suppressed++
		return 0, false
	}
	suppressed, l.suppressed = l.suppressed, 0
	l.next = now.Add(10 * time.Second)
	return suppressed, true
}
