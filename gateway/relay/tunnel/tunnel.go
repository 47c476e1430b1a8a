package tunnel

import (
	"cmp"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/pace"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
	"weir/internal/net/websocket"
	"weir/internal/telemetry"
)

// Options describe a tunnel whose 101 has been sent.
type Options struct {
	Place
	Client, Endpoint         *conn.Conn
	FromClient, FromEndpoint []byte // already read; either side may have spoken first
	Upload, Download         *pace.Body
	Stats                    *telemetry.Lasting
	WebSocket                bool
	Began                    mono.Time
	Idle, Lifetime           time.Duration // 0 is unlimited
	Permit                   *Permit       // may be nil
	Limits                   *Limits       // nil unless a WebSocket's messages count

	// KillClient ends a blocked write to the client, which Close alone does not on TLS or HTTP/2.
	KillClient func()
	// OnBytes, if set, gets the byte totals as bytes pass. Calls never overlap.
	OnBytes func(in, out int64)
}

// Result says what passed through a tunnel and how it ended. In is from the client.
type Result struct {
	BytesIn, BytesOut       int64
	MessagesIn, MessagesOut int64
	CloseCode               int // 0 unless it was a WebSocket
	Ended                   Ending
}

const (
	closeWait  = 2 * time.Second        // from our Close frame to the client's reply
	closeLast  = 500 * time.Millisecond // from that reply, which the endpoint gets, to the endpoint's
	closeStall = time.Second            // for writing a Close frame
	writeStall = 5 * time.Minute        // for any other write, if there is no idle timeout
	waitBytes  = 1 << 10                // buffer to wait in, where a read needs one
)

type tunnel struct {
	Options
	registry  *Registry
	in, out   direction
	reporting sync.Mutex  // held during OnBytes
	cut       atomic.Bool // both connections are closed, or about to be

	mu      sync.Mutex
	timer   *time.Timer
	leaveAt mono.Time // the end of its lifetime, or its farewell
	because Ending    // of leaveAt
	ended   Ending
	cutAt   mono.Time // the deadline of the closing handshake; 0 until that starts
	over    bool

	refusal    string        // reason in the Close frame, if a limit ends the tunnel
	stop       chan struct{} // closed when the tunnel begins to end; nil without Limits
	hasStopped bool
}

// Run relays bytes until both sides are done, one fails, or the gateway ends the tunnel. The caller must still close both connections.
func (r *Registry) Run(o Options) Result {
	t := &tunnel{Options: o, registry: r, leaveAt: mono.Never}
	t.FromClient, t.FromEndpoint = nil, nil // don't hold them for the tunnel's life
	t.in.init(t, o.Client, o.Endpoint, o.Upload, &o.Stats.In, o.FromClient)
	t.out.init(t, o.Endpoint, o.Client, o.Download, &o.Stats.Out, o.FromEndpoint)
	t.in.frames.Masked = true
	if o.Limits != nil {
		t.stop = make(chan struct{})
		t.in.limited = limited{limit: o.Limits.In, ahead: t.in.frames}
		t.out.limited = limited{limit: o.Limits.Out}
	}
	if t.Lifetime > 0 {
		t.leaveAt, t.because = t.Began.Add(t.Lifetime), Lifetime
	}
	t.Stats.Begin()
	t.mu.Lock()
	t.timer = time.AfterFunc(time.Hour, t.tick)
	t.armLocked()
	t.mu.Unlock()
	r.add(tunnels, t, t.Place)
	if o.Permit != nil {
		o.Permit.attach(t)
	}

	var in sync.WaitGroup
	in.Go(t.in.run)
	t.out.run()
	in.Wait()

	r.remove(tunnels, t)
	t.mu.Lock() // waits for a running tick
	t.over = true
	t.timer.Stop()
	t.mu.Unlock()
	t.Stats.End()
	return Result{t.in.bytes.Load(), t.out.bytes.Load(), t.in.messages.Load(), t.out.messages.Load(), t.closeCode(), t.ended}
}

// report passes on the totals so far.
func (t *tunnel) report() {
	t.reporting.Lock()
	defer t.reporting.Unlock()
	if t.OnBytes != nil {
		t.OnBytes(t.in.bytes.Load(), t.out.bytes.Load())
	}
}

func (t *tunnel) closeCode() int {
	if !t.WebSocket || t.in.frames.Broken() || t.out.frames.Broken() {
		return 0
	}
	if t.out.sentClose {
		code, _ := t.closeStatus()
		return code
	}
	for _, d := range [...]*direction{&t.in, &t.out} {
		if code, closed := d.frames.Closed(); closed {
			return code
		}
	}
	return websocket.Abnormal
}

// closeStatus returns the content of the gateway's Close frames.
func (t *tunnel) closeStatus() (code int, reason string) {
	switch t.ended {
	case Limited:
		return websocket.PolicyViolation, t.refusal
	case NoMemory:
		return websocket.TryAgainLater, endings[t.ended].reason
	case Malformed:
		return websocket.ProtocolError, endings[t.ended].reason
	}
	return websocket.GoingAway, endings[t.ended].reason
}

func (t *tunnel) leaveBy(at mono.Time, why Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.over && at < t.leaveAt {
		t.leaveAt, t.because = at, why
		t.armLocked()
	}
}

// dueLocked returns the tunnel's next deadline, and its cause.
func (t *tunnel) dueLocked() (mono.Time, Ending) {
	if t.cutAt != 0 {
		return t.cutAt, t.ended
	}
	if at := mono.Time(max(t.in.last.Load(), t.out.last.Load())).Add(t.Idle); t.Idle > 0 && at < t.leaveAt {
		return at, Idle
	}
	return t.leaveAt, t.because
}

func (t *tunnel) armLocked() {
	if at, _ := t.dueLocked(); at != mono.Never && !t.cut.Load() {
		t.timer.Reset(at.Sub(mono.Now()))
	} else {
		t.timer.Stop()
	}
}

// tick ends the tunnel if its deadline has come. A WebSocket's client gets a Close frame, and its reply ends the endpoint's side.
// Any other tunnel is cut.
func (t *tunnel) tick() {
	defer t.registry.shield(t.closeBoth)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return
	}
	now := mono.Now()
	switch at, why := t.dueLocked(); {
	case now < at:
	case t.cutAt != 0:
		t.cutLocked()
	case !t.WebSocket || t.out.broken():
		t.ended = why
		t.cutLocked()
	default:
		t.ended, t.cutAt = why, now.Add(closeWait)
		t.out.sendClose()
		t.endPausesLocked()
	}
	t.armLocked()
}

// hurry shortens the closing handshake once the client has replied.
func (t *tunnel) hurry() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cutAt = min(t.cutAt, mono.Now().Add(closeLast))
	t.armLocked()
}

func (t *tunnel) cutNow() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cutLocked()
}

// cutLocked ends both directions. If the gateway ends a WebSocket, it tells the endpoint why, unless the client has done so.
func (t *tunnel) cutLocked() {
	if t.cut.Swap(true) {
		return
	}
	t.endPausesLocked()
	if t.WebSocket && t.ended != NotEnded {
		t.in.sendClose()
	}
	t.Client.Abort() // otherwise a stream's read could pass for an early timeout, and be retried
	t.Endpoint.Abort()
	if t.out.mu.TryLock() {
		t.out.mu.Unlock()
	} else {
		t.KillClient()
	}
	t.closeBoth()
}

func (t *tunnel) closeBoth() {
	t.Client.Close()   //nolint:errcheck // nothing to do about it
	t.Endpoint.Close() //nolint:errcheck // nothing to do about it
}

// direction is one half of a tunnel. One goroutine relays it, and any may insert a Close frame.
type direction struct {
	t        *tunnel
	src, dst *conn.Conn
	idler    *conn.IdleReader // nil unless src is a cleartext socket
	pace     *pace.Body
	stats    *telemetry.Flow
	messages atomic.Int64
	bytes    atomic.Int64
	last     atomic.Int64 // mono.Time of the last bytes
	closing  atomic.Bool  // a Close frame is due

	early []byte // read before the tunnel began
	buf   []byte // pooled; held from a read to its write
	wait  []byte // to wait in, if there is no idler
	full  bool   // the last read filled its buffer, so the next gets a large one

	limited // see limit.go

	mu        sync.Mutex // held while writing to dst
	frames    websocket.Frames
	sentClose bool
}

func (d *direction) init(t *tunnel, src, dst *conn.Conn, by *pace.Body, stats *telemetry.Flow, early []byte) {
	d.t, d.src, d.dst, d.pace, d.stats, d.early = t, src, dst, by, stats, early
	d.idler = src.NewIdleReader(d.room, d.free)
	d.last.Store(int64(mono.Now()))
	src.ReadBy(0)
}

// run relays until src ends, and passes that on as a half-close. If it can't, or anything fails, it cuts the tunnel.
func (d *direction) run() {
	t := d.t
	defer t.registry.shield(t.cutNow)
	err := d.forward(d.early)
	for d.early = nil; err == nil; {
		var p []byte
		if p, err = d.read(); len(p) > 0 {
			d.last.Store(int64(mono.Now()))
			err = d.forward(p)
			t.report()
		}
		d.free()
		if _, closed := d.frames.Closed(); closed && err == nil && d == &t.in && t.out.closing.Load() {
			t.hurry() // the client has replied to our Close frame, and the endpoint has that reply
			err = io.EOF
		}
		if err == nil && d == &t.in && d.hasDroppedClose() {
			t.closeInstead()
			err = io.EOF
		}
	}
	if !errors.Is(err, io.EOF) || !d.halfClose() {
		t.cutNow()
	}
}

// halfClose half-closes dst, and reports whether the other direction should keep running. If dst is already closed, its
// remaining bytes must still be relayed.
func (d *direction) halfClose() bool {
	half, ok := d.dst.Conn.(interface{ CloseWrite() error })
	return ok && !errors.Is(half.CloseWrite(), os.ErrDeadlineExceeded)
}

// read returns either bytes or an error.
func (d *direction) read() ([]byte, error) {
	if d.idler != nil {
		n, err := d.idler.Read()
		d.full = n > 0 && n == len(d.buf)
		return d.buf[:n], err
	}
	if d.wait == nil {
		d.wait = make([]byte, waitBytes)
	}
	b := d.wait
	if d.full {
		b = d.room()
	}
	n, err := d.src.Read(b)
	d.full = !d.full && n == len(b)
	return b[:n], err
}

func (d *direction) room() []byte {
	if d.buf == nil {
		n := http1.SmallBuffer
		if d.full {
			n = http1.LargeBuffer
		}
		d.buf = http1.AcquireBuffer(n)
	}
	return d.buf
}

func (d *direction) free() {
	http1.ReleaseBuffer(d.buf)
	d.buf = nil
}

// write writes p as fast as shaping allows.
func (d *direction) write(p []byte) (err error) {
	for len(p) > 0 && err == nil {
		n := d.pace.Next(len(p), nil, d.t.cut.Load)
		if n == 0 {
			return conn.ErrAborted
		}
		d.mu.Lock()
		err = d.writeLocked(p[:n])
		d.mu.Unlock()
		p = p[n:]
		if d.closing.Load() {
			d.sendClose()
		}
	}
	return err
}

// writeLocked writes p. If a Close frame is due, it stops at the end of the current frame. After our Close frame it drops everything.
func (d *direction) writeLocked(p []byte) error {
	if d.sentClose {
		return nil
	}
	n := len(p)
	if d.t.WebSocket {
		if !d.closing.Load() {
			d.frames.Feed(p)
		} else if n = d.frames.FeedFrame(p); !d.frames.Between() {
			d.frames.Feed(p[n:])
			n = len(p)
		}
		total := d.frames.Messages()
		d.stats.Messages.Add(uint64(total - d.messages.Swap(total)))
	}
	now := mono.Now()
	d.dst.WriteBy(d.t.writeDue(now))
	if _, err := d.dst.Write(p[:n]); err != nil {
		return err
	}
	d.last.Store(int64(now))
	d.bytes.Add(int64(n))
	d.stats.Bytes.Add(uint64(n))
	if n < len(p) {
		d.sendCloseLocked()
	}
	return nil
}

// writeDue returns the deadline of a write that begins now. With Limits, only the idle timeout ends one, because a side whose
// messages are paused may stop reading.
func (t *tunnel) writeDue(now mono.Time) mono.Time {
	if t.Limits != nil {
		return 0
	}
	return now.Add(cmp.Or(max(t.Idle, 0), writeStall))
}

// broken reports whether the bytes are known not to be WebSocket frames. It does not wait for a running write.
func (d *direction) broken() bool {
	if !d.mu.TryLock() {
		return false
	}
	defer d.mu.Unlock()
	return d.frames.Broken()
}

// sendClose sends a Close frame. During a write, or inside a frame, it leaves that to the relaying goroutine.
func (d *direction) sendClose() {
	d.closing.Store(true)
	if d.mu.TryLock() {
		d.sendCloseLocked()
		d.mu.Unlock()
	}
}

func (d *direction) sendCloseLocked() {
	if d.sentClose || !d.frames.Between() {
		return
	}
	d.sentClose = true
	var mask *[4]byte
	if d.frames.Masked {
		r := rand.Uint32()
		mask = &[4]byte{byte(r), byte(r >> 8), byte(r >> 16), byte(r >> 24)}
	}
	d.dst.WriteBy(mono.Now().Add(closeStall))
	code, reason := d.t.closeStatus()
	d.dst.Write(websocket.AppendClose(nil, code, reason, mask)) //nolint:errcheck // nothing to do about it
}
