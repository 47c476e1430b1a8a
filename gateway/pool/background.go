package pool

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime/debug"
	"sync/atomic"

	"weir/balancer"
	"weir/gateway/pool/upstream"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/base/system"
	"weir/internal/net/http1"
	"weir/shaping"
)

// maxBackground bounds the mirrored requests under way, and likewise the revalidations. They must never slow clients down.
const maxBackground = 256

// Background is a request that no client waits for. It gets one attempt. It must share no memory with a client's request.
type Background struct {
	Head     *http1.Head // built as for upstream.Conn.Send
	Body     []byte
	Trailers *http1.Head // may be nil
	Receiver Receiver    // nil: the response is dropped
	Done     func()      // called once at the end, even after a panic or if the request is not sent; may be nil

	Overrides *Overrides // Overrides may extend the wait for the response head, and may be nil.

	hash uint64
	seat shaping.Seat
}

// Receiver is shown the response to a background request.
type Receiver interface {
	Head(h *http1.Head, at mono.Time)
	Piece(p []byte)
	End() // only if the response arrived whole
}

// Mirror sends b to any endpoint of p, without a seat. It reports false if too many are under way.
func (r *Registry) Mirror(p *Pool, b *Background) bool {
	b.hash = rand.Uint64()
	return r.start("mirror", &r.mirrors, p, b)
}

// Revalidate sends b to the endpoint of p that req would go to. It reports false if no seat is free, or too many are under way.
func (r *Registry) Revalidate(p *Pool, req *request.Request, b *Background) (started bool) {
	b.hash, _ = p.hash(req)
	if b.seat, started = p.gate.TryEnter(); !started {
		b.finish()
	}
	return started && r.start("revalidation", &r.revalidations, p, b)
}

func (b *Background) finish() {
	if b.Done != nil {
		b.Done()
	}
	b.seat.Leave(shaping.Ignore, 0, mono.Now())
}

func (r *Registry) start(kind string, underWay *atomic.Int64, p *Pool, b *Background) bool {
	if underWay.Add(1) > maxBackground {
		underWay.Add(-1)
		b.finish()
		return false
	}
	r.background.Go(func() {
		defer func() {
			if v := recover(); v != nil {
				r.hub.Panics().Inc()
				r.log.Error("panic in a background request", "in", kind, "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
			}
			underWay.Add(-1)
			b.finish()
		}()
		r.send(p, b)
	})
	return true
}

// send makes the attempt and reads the response to its end.
func (r *Registry) send(p *Pool, b *Background) {
	if p.Paused().Refuses() {
		return
	}
	begun := mono.Now()
	lease, miss := p.balancer.Lease(b.hash, &balancer.Set{}, begun)
	if miss != balancer.OK {
		return
	}
	p.activity.mark()
	defer func() { lease.Done(mono.Now()) }()
	c, err := b.connect(lease.Endpoint().Value.(*endpoint).conns, begun)
	if err != nil {
		outcome := balancer.Unreachable
		if system.IsOutOfFiles(err) {
			outcome = balancer.Ignore
		}
		lease.Report(outcome, 0, mono.Now())
		return
	}
	reuse := false
	defer func() {
		r.mu.Lock()
		delete(r.sending, c)
		r.mu.Unlock()
		c.Release(reuse)
	}()
	if !r.track(c) {
		return
	}

	due := begun.Add(cmp.Or(max(0, p.Conf.Timeout.ResponseHeader), LongStall))
	due = max(due, begun.Add(cmp.Or(max(0, b.Overrides.headTimeout(p)), LongStall)))
	c.ReadBy(due)
	c.WriteBy(due)
	var head *http1.Head
	err = c.Send(b.Head, b.Body, b.Trailers, true)
	for err == nil && (head == nil || head.Status < http.StatusOK && head.Status != http.StatusSwitchingProtocols) {
		head, err = c.ReadHead()
	}
	at := mono.Now()
	if err != nil || head.Status == http.StatusSwitchingProtocols {
		lease.Report(balancer.Fault, at.Sub(begun), at)
		return
	}
	p.obey(head.Status, head, begun, at)
	if head.Status >= http.StatusInternalServerError {
		lease.Report(balancer.Ignore, 0, at) // an error must not make the endpoint look fast or well
	} else {
		lease.Report(balancer.Success, at.Sub(begun), at)
	}

	if b.Receiver != nil {
		if r, ok := b.Receiver.(interface{ From(endpoint string) }); ok {
			r.From(lease.Endpoint().Name())
		}
		b.Receiver.Head(head, at)
		c.ReadBy(at.Add(LongStall))
	}
	for err == nil {
		var piece []byte
		if piece, err = c.Body.Next(); b.Receiver != nil {
			b.Receiver.Piece(piece)
		}
	}
	if err == io.EOF && b.Receiver != nil {
		b.Receiver.End()
	}
	reuse = err == io.EOF && head.Minor == 1
}

func (b *Background) connect(e *upstream.Endpoint, now mono.Time) (*upstream.Conn, error) {
	if upstream.SignsIn(b.Head) {
		return e.GetUnshared(nil)
	}
	return e.Get(now, false, true)
}

// track lists c, so that Close can abort it. It reports false if Close came first.
func (r *Registry) track(c *upstream.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sending != nil {
		r.sending[c] = struct{}{}
	}
	return r.sending != nil
}
