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
	"path"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/telemetry"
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
	CA                        string // a PEM file; "" for the system's roots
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

// Prepare returns a function that puts o in force. Readings that wait then go to the new server.
func (e *Exporter) Prepare(o Options) (apply func(), err error) {
	t, err := newTarget(o)
	if err != nil {
		return nil, err
	}
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		same := e.target != nil && reflect.DeepEqual(e.target.Options, o) && o.CA == "" // the file may have new roots
		if e.closed || same && e.backlog.Load().read().Error == "" {
			return
		}
		e.stopLocked()
		if o.URL == "" {
			e.backlog.Store(nil)
			return
		}
		e.backlog.CompareAndSwap(nil, &backlog{stats: telemetry.SinkStats{Name: "influx"}})
		ctx, cancel := context.WithCancel(context.Background())
		e.target, e.cancel = t, cancel
		ready := make(chan struct{}, 1)
		e.tasks.Go(func() { e.keepReading(ctx, t, ready) })
		e.tasks.Go(func() { e.keepWriting(ctx, t, ready) })
	}, nil
}

func (e *Exporter) stopLocked() {
	if e.target != nil {
		e.cancel()
		e.tasks.Wait()
		e.target.transport.CloseIdleConnections()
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
	defer t.transport.CloseIdleConnections()
	e.read(t)
	if o := e.flush(ctx, t); o.err != nil {
		e.Log.Warn("some metrics were not written to InfluxDB", "lines", e.backlog.Load().read().Pending, "error", o.err)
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
		select {
		case ready <- struct{}{}:
		default:
		}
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
		if e.backlog.Load().add(&batch{bytes.Clone(packed.Bytes()), bytes.Count(text, []byte("\n")), now}, t.Buffer) {
			e.Log.Warn("telemetry.influx.buffer is full, dropping the oldest metrics")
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
	for pause := firstPause; ctx.Err() == nil; {
		var retry <-chan time.Time
		wake := ready
		if o := e.flush(ctx, t); o.err != nil {
			wake, retry, pause = nil, time.After(max(pause, o.wait)), min(2*pause, maxPause)
		} else {
			pause = firstPause
		}
		select {
		case <-wake:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// flush writes the backlog, and stops at a write that must be repeated.
func (e *Exporter) flush(ctx context.Context, t *target) outcome {
	q := e.backlog.Load()
	for b := q.oldest(); b != nil; b = q.oldest() {
		o := t.write(ctx, b.gzipped)
		if o.err != nil && ctx.Err() != nil {
			return o
		}
		if changed := q.settle(b, o); changed && o.err != nil {
			e.Log.Warn("cannot write metrics to InfluxDB", "error", o.err, "retrying", !o.rejected)
		} else if changed {
			e.Log.Info("writing metrics to InfluxDB again")
		}
		if o.err != nil && !o.rejected {
			return o
		}
	}
	return outcome{}
}
