package client

import (
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
)

const (
	slowReader  = 200 * time.Millisecond // a client that holds up its response for this long is a slow reader
	lookAtWrite = time.Second            // between two looks at a write that stays blocked
)

// flush is send for a streamed response. A timer looks at a write that blocks. It reports a slow reader, and cuts one whose
// allowance is spent.
//
// A write deadline can't do that. TLS can't resume after one, and the kernel wakes a writer only when a third of the send buffer
// is free, which takes a steady slow reader minutes.
func (x *Exchange) flush(trailers *http1.Head) error { return x.flushWith(nil, trailers) }

// flushWith is flush with a piece that follows, which only HTTP/1 takes.
func (x *Exchange) flushWith(piece []byte, trailers *http1.Head) error {
	w := &x.watch
	n := int64(max(1, len(x.out)+len(piece)))
	if sent := x.ch.WriteNow(x.out, piece); sent > 0 {
		var unsent []byte
		unsent, piece = conn.Skip(x.out, piece, sent)
		x.out = x.out[:copy(x.out, unsent)]
	}
	x.blocked = len(x.out)+len(piece) > 0 || x.HTTP2

	if !x.blocked {
		x.creditReader(n)
		return nil
	}

	w.mu.Lock()
	x.excuseReaderLocked()
	w.writing, w.looked = true, false
	if w.timer == nil {
		w.timer = time.AfterFunc(slowReader, x.lookAtReader)
	} else {
		w.timer.Reset(slowReader)
	}
	w.mu.Unlock()

	x.ch.WriteBy(0)
	err := x.sendWith(piece, trailers)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.writing = false
	if err == nil && w.cut == nil {
		credited := min(w.early, n-1) // a write that ends also ends the silence
		w.early -= credited
		x.chargeReaderLocked(n - credited)
	}
	if w.cut != nil {
		x.keepAlive = false
		return w.cut
	}
	return err
}

// creditReader notes that the client has taken n bytes at once.
func (x *Exchange) creditReader(n int64) {
	x.watch.mu.Lock()
	defer x.watch.mu.Unlock()
	x.excuseReaderLocked()
	x.watch.spend(0, n)
}

// excuseReaderLocked accounts for the time since the last write, in which the client held nothing up.
func (x *Exchange) excuseReaderLocked() {
	w, now := &x.watch, mono.Now()
	if w.charged == 0 {
		w.allowance = x.downloadAllowance()
	}
	w.lag = max(0, w.lag-now.Sub(w.charged))
	w.charged = now
}

// lookAtReader runs on the timer, and credits the client with what it took since the last look.
func (x *Exchange) lookAtReader() {
	w := &x.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.writing || w.cut != nil {
		return
	}
	var acked, framed, moved int64
	starved := false // of window: what the socket carries then belongs to other streams
	if x.Conn.Socket() != nil {
		acked = conn.BytesAcked(x.Conn.Socket())
	}
	if x.HTTP2 {
		framed, starved = x.ch.stream.Progress()
	}
	if w.looked {
		if moved = framed - w.framed; !starved {
			moved = max(moved, acked-w.acked)
		}
	}
	w.looked = true
	w.acked, w.framed = acked, framed
	w.early += moved
	if left := x.chargeReaderLocked(moved); left > 0 {
		w.timer.Reset(min(left, lookAtWrite))
	}
}

// chargeReaderLocked accounts for the wait until now, in which the client took n bytes, and returns how long it has left.
func (x *Exchange) chargeReaderLocked(n int64) time.Duration {
	w, now := &x.watch, mono.Now()
	waited := now.Sub(w.charged)
	w.charged = now
	w.spend(waited, n)
	w.lag += waited
	if w.lag >= slowReader && x.OnSlowReader != nil {
		x.OnSlowReader(now) // under the lock on purpose: it keeps the owner inside flush
	}
	left, why := w.left()
	if left <= 0 {
		w.cut = why
		x.ch.kill(true)
	}
	return left
}
