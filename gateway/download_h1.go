package gateway

import (
	"sync"
	"time"

	"weir/internal/mono"
)

const (
	slowReader  = 200 * time.Millisecond // by which a client may hold up its response before it loses its seat
	lookAtWrite = time.Second            // between two looks at a write that stays blocked
)

// readerWatch watches a client read a streamed response. A timer looks at each write that blocks: it frees the seat of a slow reader,
// and cuts a reader whose allowance is spent.
//
// A write deadline can't do that. TLS can't resume after one, and the kernel wakes a writer only when a third of the send buffer
// is free, which takes a steady slow reader minutes.
type readerWatch struct {
	mu    sync.Mutex // while writing is set, the holder owns the exchange's seat, lease and slot
	timer *time.Timer
	readerState
}

// readerState is the part of a readerWatch that belongs to one response.
type readerState struct {
	allowance
	writing bool
	charged mono.Time     // up to here time is accounted for; 0 before the first write
	lag     time.Duration // waits for the client, less waits for the endpoint
	looked  bool          // acked and framed were read during this write
	acked   int64         // by the client's TCP stack
	framed  int64         // by the HTTP/2 stream
	early   int64         // bytes that were credited before the write that they made room for
	cut     error
}

// writeShort writes a response that goes out in one piece.
func (x *h1) writeShort(b []byte, now mono.Time) error {
	c := x.conn
	a := x.bodyLimits().forDownload(c.final)
	wait, why := a.left()
	c.writeBy(now.Add(wait + finalSlack))
	_, err := c.Write(b)
	return timeoutAs(why, err)
}

// writeWatched writes a piece of a streamed response.
func (x *h1) writeWatched(b []byte) error {
	w, now := &x.reader, mono.Now()
	w.mu.Lock()
	if w.charged == 0 {
		w.allowance = x.bodyLimits().forDownload(x.conn.final)
	}
	w.lag = max(0, w.lag-now.Sub(w.charged))
	w.writing, w.looked, w.charged = true, false, now
	if w.timer == nil {
		w.timer = time.AfterFunc(slowReader, x.lookAtReader)
	} else {
		w.timer.Reset(slowReader)
	}
	w.mu.Unlock()

	x.conn.writeBy(0)
	n, err := x.conn.Write(b)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.writing = false
	if err == nil && w.cut == nil {
		credited := min(w.early, int64(n-1)) // a write that ends also ends the silence
		w.early -= credited
		x.chargeReaderLocked(int64(n) - credited)
	}
	if w.cut != nil {
		return w.cut
	}
	return err
}

// lookAtReader runs on the timer, and credits the client with what it took since the last look.
func (x *h1) lookAtReader() {
	w := &x.reader
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.writing || w.cut != nil {
		return
	}
	var acked, framed, moved int64
	starved := false // of window: what the socket carries then belongs to other streams
	if raw := x.conn.nc.Raw; raw != nil {
		acked = bytesAcked(raw)
	}
	if s := x.conn.stream; s != nil {
		framed, starved = s.own.Progress()
	}
	if w.looked {
		if moved = framed - w.framed; !starved {
			moved = max(moved, acked-w.acked)
		}
	}
	w.looked, w.acked, w.framed = true, acked, framed
	w.early += moved
	if left := x.chargeReaderLocked(moved); left > 0 {
		w.timer.Reset(min(left, lookAtWrite))
	}
}

// chargeReaderLocked accounts for the wait until now, in which the client took n bytes, and returns how long it has left.
func (x *h1) chargeReaderLocked(n int64) time.Duration {
	w, now := &x.reader, mono.Now()
	waited := now.Sub(w.charged)
	w.charged = now
	w.spend(waited, n)
	// A response that only waits for its client is no work for the endpoint. Like a tunnel it holds a connection and no seat.
	if w.lag += waited; w.lag >= slowReader && x.u != nil && x.slot == nil && x.takeSlot(&x.conf.pool.readers) {
		x.lease.Tunnel()
		x.leaveSeat(now)
	}
	left, why := w.left()
	if left <= 0 {
		w.cut = why
		x.conn.reset()
	}
	return left
}

// forget makes w ready for another response.
func (w *readerWatch) forget() {
	if w.charged != 0 {
		w.mu.Lock()
		w.readerState = readerState{}
		w.mu.Unlock()
	}
}
