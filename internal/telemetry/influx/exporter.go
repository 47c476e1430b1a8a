// Package influx pushes the gateway's metrics to a server that takes InfluxDB's line protocol.
//
// Readings wait in a bounded buffer with their timestamps, so a slow or dead server delays neither requests nor later readings.
// Counters are running totals: a repeated write counts nothing twice, and a dropped one costs only resolution.
package influx

import (
	"bytes"
	"compress/gzip"
	"context"
	"iter"
	"log/slog"
	"net/http"
	"path"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry"
	"weir/internal/telemetry/sink"
)

const (
	batchBytes = 256 << 10 // of text in one write
	firstPause = 250 * time.Millisecond
	maxPause   = 10 * time.Second
)

// Options say what is written where. Without a URL, nothing is.
type Options struct {
	URL                       string
	Token, Username, Password string
	CA                        string      // a PEM file; "" for the system's roots
	Cert, Key                 string      // PEM files of the client certificate; both or none
	ServerName                string      // verified instead of the URL's host
	Header                    http.Header // on every write
	Interval                  time.Duration
	Buffer                    int64             // compressed bytes that may wait
	Metrics, Exclude          []string          // patterns for path.Match
	Tags                      []telemetry.Label // on every line
}

// Exporter reads and writes metrics in the background. Set Samples and Log before use. It is safe for concurrent use.
type Exporter struct {
	Samples iter.Seq[telemetry.Sample]
	Log     *slog.Logger

	backlog atomic.Pointer[backlog] // nil while there is no URL

	mu     sync.Mutex
	target *target // nil while the tasks don't run
	cancel func()
	tasks  sync.WaitGroup
	closed bool
}

// Prepare returns a function that activates o. Readings that wait then go to the new server.
func (e *Exporter) Prepare(o Options) (apply func(), err error) {
	t, err := newTarget(o, e.Log)
	if err != nil {
		return nil, err
	}
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		same := e.target != nil && reflect.DeepEqual(e.target.Options, o)
		if e.closed || same && e.backlog.Load().status.Err() == nil {
			return
		}
		e.stopLocked()
		if o.URL == "" {
			e.backlog.Store(nil)
			return
		}
		e.backlog.CompareAndSwap(nil, newBacklog(e.Log))
		ctx, cancel := context.WithCancel(context.Background())
		e.target = t
		e.cancel = cancel
		ready := make(chan struct{}, 1)
		e.tasks.Go(func() { e.keepReading(ctx, t, ready) })
		e.tasks.Go(func() { e.keepWriting(ctx, t, ready) })
	}, nil
}

func (e *Exporter) stopLocked() {
	if e.target != nil {
		e.cancel()
		e.tasks.Wait()
		e.target.poster.Close()
		e.target = nil
	}
}

// Close takes a last reading, and writes what waits until a write fails or ctx ends.
func (e *Exporter) Close(ctx context.Context) {
	e.mu.Lock()
	t := e.target
	e.stopLocked()
	e.closed = true
	e.mu.Unlock()
	if t == nil {
		return
	}
	defer t.poster.Close()
	e.read(t)
	if result := e.flush(ctx, t); result.Err != nil {
		e.Log.Warn("some metrics were not written to InfluxDB", "lines", e.backlog.Load().read().Pending, "error", result.Err)
	}
}

// Stats counts lines. It returns nothing while there is no URL.
func (e *Exporter) Stats() []telemetry.SinkStats {
	if q := e.backlog.Load(); q != nil {
		return []telemetry.SinkStats{q.read()}
	}
	return nil
}

func (e *Exporter) keepReading(ctx context.Context, t *target, ready chan<- struct{}) {
	for tick := time.Tick(t.Interval); ; {
		e.read(t)
		sink.Signal(ready)
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// read adds the metrics' present values to the backlog.
func (e *Exporter) read(t *target) {
	var text []byte
	now := time.Now()
	zip := gzip.NewWriter(nil)
	finish := func() {
		var packed bytes.Buffer
		zip.Reset(&packed)
		_, _ = zip.Write(text) // a bytes.Buffer does not fail
		_ = zip.Close()
		b := &batch{gzipped: bytes.Clone(packed.Bytes()), lines: bytes.Count(text, []byte("\n")), taken: now}
		if q := e.backlog.Load(); q.add(b, t.Buffer) {
			q.status.Warn("telemetry.influx.buffer is full, dropping the oldest metrics")
		}
		text = text[:0]
	}
	for s := range e.Samples {
		if matches(t.Metrics, s.Name) && !matches(t.Exclude, s.Name) {
			text = appendLine(text, s, t.Tags, now)
		}
		if len(text) >= batchBytes {
			finish()
		}
	}
	if len(text) > 0 {
		finish()
	}
}

func matches(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, name)
		return ok
	})
}

func (e *Exporter) keepWriting(ctx context.Context, t *target, ready <-chan struct{}) {
	sink.Loop{
		Round:   func(ctx context.Context) sink.Result { return e.flush(ctx, t) },
		Ready:   ready,
		Backoff: backoff.Backoff{Min: firstPause, Max: maxPause},
	}.Run(ctx)
}

// flush writes the backlog, and stops at a write that must be repeated.
func (e *Exporter) flush(ctx context.Context, t *target) (result sink.Result) {
	q := e.backlog.Load()
	for b := q.oldest(); b != nil; b = q.oldest() {
		o := t.write(ctx, b.gzipped)
		if o.err != nil && ctx.Err() != nil {
			return sink.Result{Err: o.err}
		}
		q.settle(b, o)
		if o.err != nil && !o.rejected {
			return sink.Result{Taken: result.Taken, Err: o.err, RetryAfter: o.wait}
		}
		result.Taken = result.Taken || o.err == nil
	}
	return result
}
