// Package conn provides connections whose deadlines are cheap to move and whose reads any goroutine can abort.
//
// A [Conn] wraps a socket, a TLS connection or an HTTP/2 stream. Setting a deadline is one atomic store. The underlying deadline
// is armed no later than that. If it fires early, it is armed again and the call continues. A busy connection therefore arms
// its socket about once per timeout, and never misses a deadline.
package conn

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/socket"
)

// Errors of reads that another goroutine ended, with Abort or with Wake.
var (
	ErrAborted = errors.New("aborted")
	ErrWoken   = errors.New("woken")
)

// Conn is a connection with cheap deadlines. One goroutine may read while another writes. Set Conn and Final before use.
type Conn struct {
	net.Conn
	Final bool // a write that timed out cannot be resumed, as on TLS and HTTP/2 streams
	Idle  bool // the reader is waiting between requests, so Wake applies; owned by the reader
	Reads int  // counts read calls; owned by the reader

	writer            *rawWriter   // nil unless this is a cleartext socket
	reader            *rawReader   // nil until ReadNow
	readDue, writeDue atomic.Int64 // mono.Time; 0 is none
	writeArmed        mono.Time    // the underlying write deadline; owned by the writer
	readArmed         atomic.Int64 // the underlying read deadline
	arming            sync.Mutex   // held while that changes
	aborted, woken    atomic.Bool
}

// UseRaw declares that c is the cleartext socket raw, which makes writes cheaper and allows an IdleReader. It does
// so only on Linux.
func (c *Conn) UseRaw(raw syscall.RawConn) {
	if !socket.Direct {
		return
	}
	c.writer = &rawWriter{raw: raw}
	c.writer.try = c.writer.attempt
}

// Raw returns the socket given to UseRaw, or nil.
func (c *Conn) Raw() syscall.RawConn {
	if c.writer == nil {
		return nil
	}
	return c.writer.raw
}

// ReadBy sets the read deadline; 0 is none. A waiting read notices a later deadline, but an earlier one needs HastenRead.
func (c *Conn) ReadBy(t mono.Time) { c.readDue.Store(int64(t)) }

// ReadDue returns the read deadline.
func (c *Conn) ReadDue() mono.Time { return mono.Time(c.readDue.Load()) }

// WriteBy sets the write deadline; 0 is none.
func (c *Conn) WriteBy(t mono.Time) { c.writeDue.Store(int64(t)) }

// HastenRead sets the read deadline, even for a read that is already waiting. Any goroutine may call it.
func (c *Conn) HastenRead(t mono.Time) {
	c.ReadBy(t)
	c.armBy(t)
}

// armBy makes the underlying read deadline t, unless it is earlier already.
func (c *Conn) armBy(t mono.Time) {
	c.arming.Lock()
	defer c.arming.Unlock()
	if armed := mono.Time(c.readArmed.Load()); armed == 0 || armed > t {
		c.armLocked(t)
	}
}

func (c *Conn) armLocked(t mono.Time) {
	c.readArmed.Store(int64(t))
	c.Conn.SetReadDeadline(wall(t)) //nolint:errcheck // the read reports it
}

func wall(t mono.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return t.Wall()
}

// Abort makes the pending read and all later ones fail with ErrAborted. Any goroutine may call it.
func (c *Conn) Abort() { c.interrupt(&c.aborted) }

// Aborted reports whether Abort is in effect.
func (c *Conn) Aborted() bool { return c.aborted.Load() }

// Resume undoes Abort.
func (c *Conn) Resume() { c.aborted.Store(false) }

// Wake makes reads fail with ErrWoken whenever Idle is set, now or later. Any goroutine may call it.
func (c *Conn) Wake() { c.interrupt(&c.woken) }

func (c *Conn) interrupt(why *atomic.Bool) {
	why.Store(true)
	c.Reread()
}

// Reread makes a waiting read try the socket again. Any goroutine may call it.
func (c *Conn) Reread() {
	c.arming.Lock()
	defer c.arming.Unlock()
	c.readArmed.Store(1)                    // long past: the next read arms again, or sees why it must not
	c.Conn.SetReadDeadline(time.Unix(1, 0)) //nolint:errcheck // a closed connection fails its next read anyway
}

// interrupted returns the error that Abort or Wake has left for the reader.
func (c *Conn) interrupted() error {
	switch {
	case c.aborted.Load():
		return ErrAborted
	case c.Idle && c.woken.Load():
		return ErrWoken
	}
	return nil
}

// ArmRead prepares a read, and returns an error if it must not start.
func (c *Conn) ArmRead() error {
	if due, armed := c.readDue.Load(), c.readArmed.Load(); due != 0 && (armed == 0 || armed > due) {
		c.armBy(mono.Time(due))
	}
	return c.interrupted()
}

// readError translates the error of an underlying read. It returns nil if the deadline fired early and the read should continue.
func (c *Conn) readError(err error) error {
	if !errors.Is(err, os.ErrDeadlineExceeded) || err == errCutLate {
		return err
	}
	c.arming.Lock()
	defer c.arming.Unlock()
	if why := c.interrupted(); why != nil {
		c.armLocked(0)
		return why
	}
	due := c.ReadDue()
	if due != 0 && mono.Now() >= due {
		c.armLocked(0)
		return err
	}
	c.armLocked(due)
	return nil
}

// errCutLate is the timeout of a call that an alarm has cut. Moving the deadline no longer helps.
var errCutLate = fmt.Errorf("ended: %w", os.ErrDeadlineExceeded)

// Read reads until the read deadline. It never returns both bytes and an error.
func (c *Conn) Read(p []byte) (int, error) {
	c.Reads++
	for {
		if err := c.ArmRead(); err != nil {
			return 0, err
		}
		n, err := c.Conn.Read(p)
		if n > 0 || err == nil {
			return n, nil
		}
		if err = c.readError(err); err != nil {
			return 0, err
		}
	}
}

// Poll calls try at once, and again whenever the socket becomes readable, until it returns true or the read deadline passes.
// It needs UseRaw. Close and other reads may block while try runs. If try moves the deadline, it must call ArmRead.
func (c *Conn) Poll(try func(fd uintptr) bool) error {
	for {
		if err := c.ArmRead(); err != nil {
			return err
		}
		err := c.writer.raw.Read(try)
		if err == nil {
			return nil
		}
		if err = c.readError(err); err != nil {
			return err
		}
	}
}

// FinalSlack is how long before its deadline a write may time out if Final is set.
const FinalSlack = time.Second

// ArmWrite applies the write deadline, for a write that doesn't go through c.
func (c *Conn) ArmWrite() { c.armWrite() }

// armWrite prepares a write and returns its deadline.
func (c *Conn) armWrite() mono.Time {
	due, armed := mono.Time(c.writeDue.Load()), c.writeArmed
	tooLate := due != 0 && (armed == 0 || armed > due)
	tooEarly := c.Final && armed != 0 && (due == 0 || due.Sub(armed) > FinalSlack)
	if tooLate || tooEarly {
		c.writeArmed = due
		c.Conn.SetWriteDeadline(wall(due)) //nolint:errcheck // the write reports it
	}
	return due
}

// Write writes all of p, until the write deadline.
func (c *Conn) Write(p []byte) (int, error) { return c.WritePair(p, nil) }

// WritePair writes a and then b, until the write deadline. With UseRaw that takes one system call.
func (c *Conn) WritePair(a, b []byte) (done int, err error) {
	for {
		due, n := c.armWrite(), 0
		if c.writer != nil {
			n, err = c.writer.writePair(a, b)
		} else {
			n, err = writeInTurn(c.Conn, a, b)
		}
		done += n
		a, b = Skip(a, b, n)
		if err == nil || c.Final || !errors.Is(err, os.ErrDeadlineExceeded) {
			return done, err
		}
		c.writeArmed = 0
		c.Conn.SetWriteDeadline(time.Time{}) //nolint:errcheck // the write reports it
		if due != 0 && mono.Now() >= due {   // otherwise it was armed for an earlier write
			return done, err
		}
	}
}
