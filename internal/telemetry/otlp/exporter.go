package otlp

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry"
	"weir/internal/telemetry/sink"
)

const (
	sendEvery    = time.Second
	batchBytes   = 512 << 10 // a batch of this size goes at once; gRPC servers accept 4 MiB by default
	queueBytes   = 16 << 20
	maxAge       = 5 * time.Minute // an older batch is not retried
	firstBackoff = time.Second
	maxBackoff   = 16 * time.Second
)

// Exporter queues spans and sends them to a collector. It is safe for concurrent use.
type Exporter struct {
	log     *slog.Logger
	status  *sink.Status
	full    chan struct{} // a batch is full
	changed chan struct{} // the collector has changed
	sender  sync.WaitGroup

	mu        sync.Mutex
	collector *Collector         // nil: off
	stop      context.CancelFunc // ends the loop after its round; nil until it runs
	abort     context.CancelFunc // ends the call in flight
	closed    bool
	queue     []*batch // oldest first
	bytes     int
	spans     int64
	overflow  bool   // since the last flush, the queue was full although the collector works
	spare     []byte // the memory of the last batch that was sent
}

type batch struct {
	spans  []byte
	count  int
	since  time.Time
	sealed bool // it takes no more spans
}

// NewExporter returns an exporter that does nothing until Use gives it a collector.
func NewExporter(log *slog.Logger) *Exporter {
	return &Exporter{
		log:     log,
		status:  sink.NewStatus("otlp", log, "cannot export spans: check the collector and telemetry.tracing"),
		full:    make(chan struct{}, 1),
		changed: make(chan struct{}, 1),
	}
}

// Use sends all spans to c, including those that wait. With nil they are dropped.
func (e *Exporter) Use(c *Collector) {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.collector
	e.collector = c
	if old != nil && (c == nil || c.o.URL != old.o.URL) {
		sink.Signal(e.changed)
	}
	if c != nil && e.stop == nil && !e.closed {
		var running, sending context.Context
		running, e.stop = context.WithCancel(context.Background())
		sending, e.abort = context.WithCancel(context.Background())
		e.sender.Go(func() { e.run(running, sending) })
	}
}

// Export queues a copy of the spans. If the queue is full, it drops them all and counts them. It never waits for the collector.
func (e *Exporter) Export(s *Spans) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.bytes+len(s.buf) > queueBytes {
		e.status.Dropped(s.count)
		e.overflow = e.status.Err() == nil
		return
	}
	if len(e.queue) == 0 || e.queue[len(e.queue)-1].sealed {
		e.queue = append(e.queue, &batch{spans: e.spare, since: time.Now()})
		e.spare = nil
	}
	b := e.queue[len(e.queue)-1]
	b.spans = append(b.spans, s.buf...)
	b.count += s.count
	e.bytes += len(s.buf)
	e.spans += int64(s.count)
	if len(b.spans) >= batchBytes {
		b.sealed = true
		sink.Signal(e.full)
	}
}

// Stats counts in spans. It returns nothing while there is no collector.
func (e *Exporter) Stats() []telemetry.SinkStats {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.collector == nil {
		return nil
	}
	var oldest time.Time
	if len(e.queue) > 0 {
		oldest = e.queue[0].since
	}
	return []telemetry.SinkStats{e.status.Stats(e.spans, oldest)}
}

// Close sends the spans that wait. It gives up when ctx ends or the collector is unavailable. A second call does nothing.
func (e *Exporter) Close(ctx context.Context) {
	e.mu.Lock()
	stop, abort := e.stop, e.abort
	again := e.closed
	e.closed = true
	e.mu.Unlock()
	if abort == nil || again {
		return
	}
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	stop()
	e.sender.Wait()
	if stats := e.Stats(); stats != nil && stats[0].Pending > 0 {
		e.log.Warn("some spans were not exported before shutdown", "spans", stats[0].Pending, "error", stats[0].Error)
	}
}

// run sends until running ends, and then once more. Calls end with sending.
func (e *Exporter) run(running, sending context.Context) {
	backoff.SleepOrWake(running, sendEvery, e.full)
	sink.Loop{
		Round:   func(context.Context) sink.Result { return e.flush(sending) },
		Ready:   e.full,
		Urgent:  e.changed,
		Backoff: backoff.Backoff{Min: firstBackoff, Max: maxBackoff},
	}.Run(running)
	e.flush(sending)
}

// flush sends the batches that wait now, and stops at a failure that calls for a retry.
func (e *Exporter) flush(ctx context.Context) sink.Result {
	e.mu.Lock()
	waiting := len(e.queue)
	overflow := e.overflow
	e.overflow = false
	e.mu.Unlock()
	if overflow {
		e.status.Warn("dropping spans because the collector cannot keep up: lower telemetry.tracing.sample")
	}
	result := sink.Result{Again: sendEvery}
	for range waiting {
		e.mu.Lock()
		b := e.queue[0]
		b.sealed = true
		c := e.collector
		e.mu.Unlock()
		if c == nil {
			e.remove(b, b.count)
			e.status.Clear()
			continue
		}
		o := c.send(ctx, b.spans)
		if e.record(b, o) {
			result.Taken = true
		}
		if o.retry {
			c.poster.Close() // an HTTP/2 connection to a vanished peer would be used again
			result.Err = o.err
			result.RetryAfter = min(o.after, maxAge)
			break
		}
	}
	return result
}

// record counts the outcome for the oldest batch, and removes that unless it will be retried.
// It reports whether the collector took a span.
func (e *Exporter) record(b *batch, o outcome) (taken bool) {
	lost := 0
	if o.err != nil {
		lost = cmp.Or(min(o.rejected, b.count), b.count)
	}
	if lost < b.count {
		e.status.Taken()
	}
	if o.err != nil {
		e.status.Failed(o.err)
	}
	if !o.retry || time.Since(b.since) >= maxAge {
		e.remove(b, lost)
	}
	return lost < b.count
}

// remove takes the oldest batch out of the queue, and counts lost of its spans as dropped.
func (e *Exporter) remove(b *batch, lost int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.status.Dropped(lost)
	e.queue = slices.Delete(e.queue, 0, 1)
	e.spans -= int64(b.count)
	e.bytes -= len(b.spans)
	e.spare = b.spans[:0]
}
