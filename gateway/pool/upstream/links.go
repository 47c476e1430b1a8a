package upstream

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/lane"
	"weir/internal/base/mono"
	"weir/internal/net/h2"
)

// This file keeps an endpoint's HTTP/2 connections. A quiet endpoint has one, and gets another only when all are full. A busy one
// gets up to one for each lane, because a connection has one lock and one reader. Those spare links are dialed in the background,
// so no request fails with them.

// link is an HTTP/2 connection.
type link struct {
	*h2.Client
	identity string
	inDoubt  *atomic.Bool // flag of all links that were open together, set when one of them breaks
}

// isCurrent reports whether l should get new streams. Whatever has broken another link, such as a load balancer's failover, has
// probably broken l too, and only a failed request would show that.
func (l link) isCurrent(d *Dial) bool { return l.identity == d.identity && !l.inDoubt.Load() }

// doubtFlag returns the inDoubt flag for a new link.
func (e *Endpoint) doubtFlag() *atomic.Bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.inDoubt == nil || e.inDoubt.Load() {
		e.inDoubt = new(atomic.Bool)
	}
	return e.inDoubt
}

// linkDial is a link being dialed on behalf of all requests that need one.
type linkDial struct {
	identity string
	isSpare  bool
	done     chan struct{}
	err      error // valid after done
}

const (
	linkQuiet    = 15 * time.Second // silence before a ping
	linkDead     = 5 * time.Second  // wait for the ping's reply, or for a stalled write
	linkHead     = 30 * time.Second // wait for the rest of a head, which blocks all other streams
	linkSettings = 10 * time.Minute // longest wait for the settings, which no dial timeout exceeds
	linkStreams  = 1000             // concurrent streams, even if the endpoint allows more
	linkFrames   = 2000             // burst of control frames from the endpoint
	http1For     = time.Minute      // wait before expecting HTTP/2 again from an endpoint that chose HTTP/1
	sparePause   = time.Minute      // wait before the next spare link, after the endpoint has turned one down
	fewStreams   = 10               // A link that ends with fewer streams counts as turned down.
)

var (
	errNoStreams = errors.New("the endpoint does not allow any HTTP/2 streams")
	errNoHTTP2   = errors.Join(ErrHandshake, errors.New("the endpoint does not speak HTTP/2"))
)

// newStream returns the stream that was reserved on l.
func newStream(d *Dial, l link, dialed bool) *Conn {
	c := streamConns.Get().(*Conn)
	c.Dialed = dialed
	c.stream.begin(l.Client, d.tls != nil)
	return c
}

// getStream returns a stream, or nil if the endpoint speaks HTTP/1. Only one link is dialed at a time. If the dial fails, every
// request waiting for it fails too. If its request only gives up, a more patient one dials again.
func (e *Endpoint) getStream(request connector, now mono.Time, d *Dial) (*Conn, error) {
	if e.speaksHTTP1(d, now) {
		return nil, nil
	}
	if l, ok := e.pickLink(); ok && l.isCurrent(d) && l.Reserve() {
		return newStream(d, l, false), nil
	}
	c, dial, isMine := e.reserveStream(now, d, false)
	if dial == nil {
		return c, nil
	}
	ctx, stop := d.startClock(request)
	defer stop()
	for !isMine {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: %w", e.o.Address, context.Cause(ctx))
		case <-dial.done:
		}
		mayOutlast := request != nil && errors.Is(dial.err, os.ErrDeadlineExceeded)
		if dial.err != nil && dial.identity == d.identity && !mayOutlast {
			return nil, dial.err
		}
		if c, dial, isMine = e.reserveStream(now, d, true); dial == nil {
			return c, nil
		}
	}
	return e.finishDial(ctx, d, dial)
}

func (e *Endpoint) speaksHTTP1(d *Dial, now mono.Time) bool {
	return d.protocol == "auto" && int64(now) < e.http1Until.Load()
}

// pickLink returns the link that a request tries first, unless there is none.
func (e *Endpoint) pickLink() (l link, ok bool) {
	links := *e.links.Load()
	switch {
	case len(links) == 0:
		return link{}, false
	case e.linkLanes.Load() > 1:
		return links[lane.Pick(len(links))], true
	}
	return links[0], true
}

func (e *Endpoint) beginDialLocked(d *Dial) *linkDial {
	e.dialing = &linkDial{identity: d.identity, done: make(chan struct{})}
	return e.dialing
}

// finishDial carries out a dial, and wakes the requests that wait for it. Its results are those of dialLink.
func (e *Endpoint) finishDial(ctx context.Context, d *Dial, dial *linkDial) (*Conn, error) {
	c, err := e.dialLink(ctx, d)

	e.mu.Lock()
	defer e.mu.Unlock()
	now := mono.Now()
	e.dialing = nil
	defer close(dial.done)
	switch {
	case c != nil:
		e.addSpareLocked(now)
	case dial.isSpare: // Requests that wait for it dial again.
		// The endpoint may limit its connections, and health probes and other gateways need some too.
		e.retireLocked(func(index int, _ link) bool { return index > 0 })
		e.spareAfter = now.Add(sparePause)
	case err != nil:
		dial.err = err
	default:
		e.http1Until.Store(int64(now.Add(http1For)))
	}
	return c, err
}

// reserveStream returns a stream of an open link, or else the dial of a new one. If isMine is set, the caller must carry out that
// dial. Both are nil if the endpoint speaks HTTP/1.
func (e *Endpoint) reserveStream(now mono.Time, d *Dial, waited bool) (c *Conn, dial *linkDial, isMine bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.speaksHTTP1(d, now) {
		return nil, nil, false
	}
	e.pruneLocked(d, now)
	for _, l := range *e.links.Load() {
		if l.Reserve() {
			e.addSpareLocked(now) // It replaces a link that has had GOAWAY.
			return newStream(d, l, waited), nil, false
		}
	}
	if e.dialing != nil {
		return nil, e.dialing, false
	}
	return nil, e.beginDialLocked(d), true
}

// dialLink returns the first stream of a new link, or nil if the endpoint chose HTTP/1 and may do so.
func (e *Endpoint) dialLink(ctx context.Context, d *Dial) (*Conn, error) {
	nc, http2, err := d.connect(ctx, e.o.Name, e.o.Address, nil)
	if err != nil {
		return nil, err
	}
	if http2 || d.tls == nil {
		return e.addLink(ctx, d, nc)
	}
	nc.Close()
	if d.protocol == "auto" {
		return nil, nil
	}
	return nil, errNoHTTP2
}

// startLink starts HTTP/2 on nc, and reserves its first stream. It waits for the endpoint's settings, because an earlier request
// might exceed them.
func (e *Endpoint) startLink(ctx context.Context, d *Dial, nc net.Conn) (link, error) {
	l := link{identity: d.identity, inDoubt: e.doubtFlag()}
	l.Client = h2.NewClient(nc, &h2.ClientOptions{
		Streams: linkStreams, Limits: Limits, ControlFrames: linkFrames,
		HeadTimeout: linkHead, IdleTimeout: d.idleTimeout, Quiet: linkQuiet, Dead: linkDead,
		Broken: l.inDoubt,
	})
	go func() {
		if why, by := l.Serve(); why != h2.NoFlood && e.o.Floods != nil { // A probe reports its own failure.
			if suppressed, ok := e.o.Floods.Allow(mono.Now()); ok {
				e.o.Log.Warn("closed an HTTP/2 connection because the endpoint sent a flood of frames", "pool", e.o.Pool, "endpoint", e.o.Address, "frame", by.String(), "suppressed", suppressed)
			}
		}
	}()
	keep := context.AfterFunc(ctx, func() { nc.Close() })
	err := l.Ready(time.Now().Add(linkSettings))
	if !keep() {
		err = context.Cause(ctx)
	}
	if err != nil {
		return link{}, fmt.Errorf("waiting for HTTP/2 settings: %w", err)
	}
	if !l.Reserve() {
		l.Retire()
		return link{}, errNoStreams
	}
	return l, nil
}

// addLink starts a link for all requests, and returns its first stream. If e is closed, the link serves only that stream.
func (e *Endpoint) addLink(ctx context.Context, d *Dial, nc net.Conn) (*Conn, error) {
	l, err := e.startLink(ctx, d, nc)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.http1Until.Store(0)
	if e.closed {
		l.Retire()
	} else {
		e.links.Store(new(append(slices.Clone(*e.links.Load()), l)))
	}
	return newStream(d, l, true), nil
}

// retireLocked drops the links that pass a test. Each closes after its last stream.
func (e *Endpoint) retireLocked(test func(index int, l link) bool) {
	links := *e.links.Load()
	var retired []link
	for i, l := range links {
		if test(i, l) {
			l.Retire()
			opened, _ := l.Streams()
			e.uncounted += opened
			retired = append(retired, l)
		}
	}
	if len(retired) > 0 {
		isRetired := func(l link) bool { return slices.Contains(retired, l) }
		e.links.Store(new(slices.DeleteFunc(slices.Clone(links), isRetired)))
	}
}

// pruneLocked drops the links that can't take streams any more.
func (e *Endpoint) pruneLocked(d *Dial, now mono.Time) {
	e.retireLocked(func(_ int, l link) bool {
		if l.Usable() {
			return !l.isCurrent(d)
		}
		if opened, _ := l.Streams(); opened < fewStreams && e.linkLanes.Load() > 1 {
			e.spareAfter = now.Add(sparePause)
		}
		return true
	})
}

// fitLinks fits the number of links to the load. An endpoint gets no more links than it has had streams at once, so
// connections.max holds. Once it is quiet again, the further links get no streams, and close after their idle timeout.
func (e *Endpoint) fitLinks(now mono.Time) (isBusy bool) {
	d := e.o.Dial.Load()
	e.mu.Lock()
	defer e.mu.Unlock()
	opened, running := 0, 0
	for _, l := range *e.links.Load() {
		all, open := l.Streams()
		opened += all
		running += open
	}
	lanes := min(e.linkGauge.Lanes(e.uncounted+opened, now), d.maxConns)
	e.uncounted = -opened
	e.linkLanes.Store(int32(min(lanes, max(int(e.linkLanes.Load()), running))))
	if running <= d.maxConns { // A reload may have lowered it.
		e.retireLocked(func(index int, _ link) bool { return index >= d.maxConns })
	}
	e.addSpareLocked(now)
	return lanes > 1
}

// addSpareLocked starts dialing another link in the background if the endpoint has fewer links than lanes.
func (e *Endpoint) addSpareLocked(now mono.Time) {
	lanes := int(e.linkLanes.Load())
	if lanes <= 1 || e.dialing != nil {
		return
	}
	d := e.o.Dial.Load()
	e.pruneLocked(d, now)
	if links := len(*e.links.Load()); links == 0 || links >= lanes || now < e.spareAfter {
		return
	}
	dial := e.beginDialLocked(d)
	dial.isSpare = true
	go func() { // It needs no owner: it ends with the dial timeout, and addLink retires the link of a closed endpoint.
		ctx, stop := d.startClock(nil)
		defer stop()
		if c, _ := e.finishDial(ctx, d, dial); c != nil { // finishDial has noted the error.
			c.Release(false)
		}
	}()
}
