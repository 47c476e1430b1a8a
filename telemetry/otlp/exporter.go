package otlp

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"weir/telemetry"
)

const (
	sendEvery    = time.Second
	batchBytes   = 512 << 10 // a batch of this size goes at once; gRPC servers accept 4 MiB by default
	queueBytes   = 16 << 20
	maxAge       = 5 * time.Minute // an older batch is not retried
	firstBackoff = time.Second
	maxBackoff   = 16 * time.Second
	warnEvery    = time.Minute
)

// Exporter queues spans and sends them to a collector. It is safe for concurrent use.
type Exporter struct {
	log           *slog.Logger
	full, changed chan struct{} // wake the sender: a batch is full; the collector has changed
	closing       chan struct{}
	sender        sync.WaitGroup
	warned        time.Time // belongs to the sender

	mu        sync.Mutex
	collector *Collector         // nil: off
	abort     context.CancelFunc // nil until the sender runs
	closed    bool
	queue     []*batch // oldest first
	bytes     int
	overflow  bool   // since the last flush, the queue was full although the collector works
	spare     []byte // the memory of the last batch that was sent
	stats     telemetry.SinkStats
}

type batch struct {
	spans  []byte
	count  int
	since  time.Time
	sealed bool // it takes no more spans
}

// NewExporter returns an exporter that does nothing until Use gives it a collector.
func NewExporter(log *slog.Logger) *Exporter {
	return &Exporter{log: log, full: make(chan struct{}, 1), changed: make(chan struct{}, 1), closing: make(chan struct{}),
		stats: telemetry.SinkStats{Name: "otlp"}}
}

// Use sends all spans to c, including those that wait. With nil they are dropped.
func (e *Exporter) Use(c *Collector) {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.collector
	e.collector = c
	if old != nil && (c == nil || c.o.URL != old.o.URL) {
		wake(e.changed)
	}
	if c != nil && e.abort == nil && !e.closed {
		var ctx context.Context
		ctx, e.abort = context.WithCancel(context.Background())
		e.sender.Go(func() { e.run(ctx) })
	}
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Export queues a copy of the spans. If the queue is full, it drops them all and counts them. It never waits for the collector.
func (e *Exporter) Export(s *Spans) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.bytes+len(s.buf) > queueBytes {
		e.stats.Dropped += uint64(s.count)
		e.overflow = e.stats.Error == ""
		return
	}
	if len(e.queue) == 0 || e.queue[len(e.queue)-1].sealed {
		e.queue, e.spare = append(e.queue, &batch{spans: e.spare, since: time.Now()}), nil
	}
	b := e.queue[len(e.queue)-1]
	b.spans, b.count = append(b.spans, s.buf...), b.count+s.count
	e.bytes += len(s.buf)
	e.stats.Pending += int64(s.count)
	if b.sealed = len(b.spans) >= batchBytes; b.sealed {
		wake(e.full)
	}
}

// Stats counts in spans. It returns nothing while there is no collector.
func (e *Exporter) Stats() []telemetry.SinkStats {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.collector == nil {
		return nil
	}
	stats := e.stats
	if len(e.queue) > 0 {
		stats.Lag = time.Since(e.queue[0].since)
	}
	return []telemetry.SinkStats{stats}
}

// Close sends the spans that wait. It gives up when ctx ends or the collector is unavailable. A second call does nothing.
func (e *Exporter) Close(ctx context.Context) {
	e.mu.Lock()
	abort, again := e.abort, e.closed
	e.closed = true
	e.mu.Unlock()
	if abort == nil || again {
		return
	}
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	close(e.closing)
	e.sender.Wait()
	if stats := e.Stats(); stats != nil && stats[0].Pending > 0 {
		e.log.Warn("some spans were not exported before stopping", "spans", stats[0].Pending, "error", stats[0].Error)
	}
}

func (e *Exporter) run(ctx context.Context) {
	wait, backoff, full := sendEvery, firstBackoff, e.full
	for last := false; !last; {
		select {
		case <-time.After(wait):
		case <-full:
		case <-e.changed:
		case <-e.closing:
			last = true
		}
		if o := e.flush(ctx); o.retry {
			wait = max(backoff/2+rand.N(backoff/2), min(o.after, maxAge))
			backoff, full = min(2*backoff, maxBackoff), nil
		} else {
			wait, backoff, full = sendEvery, firstBackoff, e.full
		}
	}
}

// flush sends the batches that wait now, and stops at a failure that calls for a retry.
func (e *Exporter) flush(ctx context.Context) (o outcome) {
	e.mu.Lock()
	waiting, overflow := len(e.queue), e.overflow
	e.overflow = false
	e.mu.Unlock()
	for ; waiting > 0 && !o.retry; waiting-- {
		e.mu.Lock()
		b, c := e.queue[0], e.collector
		b.sealed = true
		e.mu.Unlock()
		if c == nil {
			o = outcome{rejected: b.count}
		} else if o = c.send(ctx, b.spans); o.retry {
			c.transport.CloseIdleConnections() // an HTTP/2 connection to a vanished peer would be used again
		}
		e.record(b, o)
		if o.err != nil {
			e.warn("cannot export spans: check the collector and telemetry.tracing", "error", o.err, "retrying", o.retry)
		}
	}
	if overflow {
		e.warn("dropping spans because the collector cannot keep up: lower telemetry.tracing.sample")
	}
	return o
}

func (e *Exporter) warn(message string, args ...any) {
	if time.Since(e.warned) >= warnEvery {
		e.warned = time.Now()
		e.log.Warn(message, args...)
	}
}

// record counts the outcome for the oldest batch, and removes that unless it will be retried.
func (e *Exporter) record(b *batch, o outcome) {
	e.mu.Lock()
	defer e.mu.Unlock()
	lost := min(o.rejected, b.count)
	e.stats.Error = ""
	if o.err != nil {
		e.stats.Error, lost = o.err.Error(), cmp.Or(lost, b.count)
	}
	if o.retry && time.Since(b.since) < maxAge {
		return
	}
	if lost < b.count {
		e.stats.LastSuccess = time.Now()
	}
	e.stats.Dropped += uint64(lost)
	e.stats.Pending -= int64(b.count)
	e.queue, e.bytes = slices.Delete(e.queue, 0, 1), e.bytes-len(b.spans)
	e.spare = b.spans[:0]
}
