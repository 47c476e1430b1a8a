package relay

import (
	"cmp"
	"net/http"
	"sync/atomic"
	"time"

	"weir/gateway/pool"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
)

// This file counts a relay's buffers in the gateway's budget. They count before they fill, so that a request is refused
// before an endpoint sees it, and not half-way. Streams are mostly idle, so theirs count only once they stall.

const (
	uploadBuffers   = h2.FirstWindow + http1.LargeBuffer
	downloadBuffers = 2 * http1.LargeBuffer // one for the endpoint, and one for the client

	// longDownload is the length from which a response will probably have to wait for its client.
	longDownload = 1 << 20
	// overdraftLasts is how long a slow client may keep a response for which there is no room.
	overdraftLasts = 2 * time.Second
)

// holdings is what a relay has counted.
type holdings struct {
	overhead    int          // budget.RequestOverhead until the response begins, or 0
	upload      atomic.Int64 // bytes for the request body, which the upload's goroutine changes too
	sent        bool         // whether the copy of a large body has stopped counting
	download    bool         // whether the response's buffers count
	overdrawnAt mono.Time    // since when they count without room in the budget, or 0
	huge        bool         // whether a huge buffer counts as well
	starved     bool         // whether a slow client was cut off for lack of memory
}

func (r *Relay) hold(n int, need budget.Need) bool { return r.Memory == nil || r.Memory(n, need) }

// MayBufferUpload reports whether the request body may come to hold more than budget.RequestOverhead covers.
// HTTP/2 enforces a declared length on receipt, and HTTP/3 doesn't.
func (r *Relay) MayBufferUpload() bool {
	length := r.Request.Head.Length
	return !r.Request.Bodiless && (length < 0 || length > http1.SmallBuffer || r.Request.IsHTTP3())
}

// HoldUpload counts the memory of a request that has a body. An important request may use the pool's last bytes.
func (r *Relay) HoldUpload(isImportant bool) verdict.Verdict {
	left := r.Client.Left()
	buffers := uploadBuffers
	switch {
	case !r.MayBufferUpload(), left < 0 && r.Client.HTTP2 && r.Request.IsGRPC():
		buffers = 0
	case 0 <= left && left <= SmallBody:
		buffers = int(left)
	case left > 0:
		buffers = int(min(left+http1.LargeBuffer, uploadBuffers))
	}
	need := budget.Normal
	if isImportant || buffers <= SmallBody {
		need = budget.Urgent
	}
	if !r.hold(budget.RequestOverhead+buffers, need) {
		return verdict.NoMemory
	}
	r.held.overhead = budget.RequestOverhead
	if buffers > 0 {
		r.held.upload.Store(int64(buffers))
		r.Client.CountBuffer(r.Memory, true)
	}
	return verdict.Verdict{}
}

// releaseUpload gives back the buffers of a request body that is no longer in memory.
func (r *Relay) releaseUpload() {
	if r.held.upload.Load() > 0 {
		r.hold(-int(r.held.upload.Swap(0)), budget.Forced)
	}
}

// dropKept frees the copy of a request body that was kept for another attempt.
func (r *Relay) dropKept() {
	if cap(r.kept) > SmallBody {
		r.body, r.kept = nil, nil
	}
	r.releaseUpload()
}

// HoldDownload counts the memory of the last attempt's response. If there is none, it discards a long download. Any other
// response goes on for as long as its client keeps up, so slow readers can't lock out the others.
func (r *Relay) HoldDownload() verdict.Verdict {
	if r.held.overhead > 0 {
		r.hold(-r.held.overhead, budget.Forced)
		r.held.overhead = 0
	}
	left := r.conn.Body.Left()
	isSmall := 0 <= left && left <= http1.LargeBuffer
	isCall := r.isCall && r.Visit.Result.Code == grpc.Awaited // That is a stream, and saves looking for its type.
	if isSmall || isCall || r.isStream() || r.holdDownloadBuffers(budget.Normal) {
		return verdict.Verdict{}
	}
	isLong := left >= longDownload || r.Download.Paced()
	if r.SentMethod() == http.MethodGet && (isLong || !r.hold(0, budget.Urgent)) {
		r.Discard()
		return verdict.NoMemory
	}
	r.overdraw(r.Visit.HeadAt)
	return verdict.Verdict{}
}

func (r *Relay) holdDownloadBuffers(need budget.Need) bool {
	if r.held.download {
		return true
	}
	r.hold(budget.RequestOverhead, budget.Forced|budget.InUse)
	r.held.download = r.hold(downloadBuffers, need)
	if !r.held.download {
		r.hold(-budget.RequestOverhead, budget.Forced|budget.InUse)
	}
	return r.held.download
}

// holdForSlowReader counts the buffers of a response that waits for its client. If there is no room for them, and the client
// stays slow, it cuts that client off.
func (r *Relay) holdForSlowReader(now mono.Time) {
	need := budget.Normal
	if r.isStream() {
		need = budget.Urgent
	}
	if !r.holdDownloadBuffers(need) {
		r.overdraw(now)
	}
	switch {
	case r.held.overdrawnAt == 0:
	case r.hold(0, need):
		r.held.overdrawnAt = 0
	case now.Sub(r.held.overdrawnAt) >= overdraftLasts:
		r.held.starved = true
		r.Client.Kill()
	}
}

func (r *Relay) overdraw(now mono.Time) {
	r.holdDownloadBuffers(budget.Forced)
	r.held.overdrawnAt = now
}

// mayUseHugeBuffer reports whether the budget can spare the buffer that makes a fast download cheaper.
func (r *Relay) mayUseHugeBuffer() bool {
	r.held.huge = r.held.huge || r.hold(http1.HugeBuffer-downloadBuffers, budget.Spare)
	return r.held.huge
}

// freeSentBody follows the sending of a large body in memory. Retries and fallbacks repeat only idempotent requests, but an
// HTTP/2 endpoint may still refuse any. If the body must stay, only its copy goes.
func (r *Relay) freeSentBody() {
	r.head.Buf = nil
	r.releaseUpload()
	if owner := cmp.Or(r.coder, r.reader); owner != nil && !r.held.sent {
		r.held.sent = true
		owner.Hold(-len(r.body))
	}
	if !r.conn.HTTP2() && !pool.Idempotent(r.SentMethod()) {
		r.OnSent()
	}
}

// mayPause reports whether the budget has room for the bytes that HTTP/2 and HTTP/3 accept for a stream that isn't read.
// With HTTP/1, those wait in the kernel. Any goroutine may call it.
func (r *Relay) mayPause() bool {
	return (!r.Client.HTTP2 && !r.conn.HTTP2()) || r.hold(0, budget.Normal)
}
