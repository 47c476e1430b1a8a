package influx

import (
	"log/slog"
	"sync"
	"time"

	"weir/internal/telemetry"
	"weir/internal/telemetry/sink"
)

// batch is the body of one write.
type batch struct {
	gzipped []byte
	lines   int
	taken   time.Time
}

// backlog holds the batches that the server has not taken, oldest first. It is safe for concurrent use.
type backlog struct {
	status *sink.Status

	mu      sync.Mutex
	batches []*batch
	bytes   int64
	lines   int64
}

func newBacklog(log *slog.Logger) *backlog {
	return &backlog{status: sink.NewStatus("influx", log, "cannot write metrics to InfluxDB")}
}

// add appends b, and drops the oldest other batches beyond limit bytes. It reports whether it dropped any.
func (q *backlog) add(b *batch, limit int64) (dropped bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.batches = append(q.batches, b)
	q.bytes += int64(len(b.gzipped))
	q.lines += int64(b.lines)
	for q.bytes > limit && len(q.batches) > 1 {
		q.status.Dropped(q.batches[0].lines)
		q.shiftLocked()
		dropped = true
	}
	return dropped
}

func (q *backlog) shiftLocked() {
	q.bytes -= int64(len(q.batches[0].gzipped))
	q.lines -= int64(q.batches[0].lines)
	q.batches[0] = nil
	q.batches = q.batches[1:]
}

// oldest returns the next batch to write, or nil.
func (q *backlog) oldest() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.batches) == 0 {
		return nil
	}
	return q.batches[0]
}

// settle records what became of a write.
func (q *backlog) settle(b *batch, o outcome) {
	if o.err == nil {
		q.status.Taken()
	} else {
		q.status.Failed(o.err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.batches[0] != b: // add has dropped it meanwhile
	case o.rejected:
		q.status.Dropped(b.lines)
		q.shiftLocked()
	case o.err == nil:
		q.shiftLocked()
	}
}

func (q *backlog) read() telemetry.SinkStats {
	q.mu.Lock()
	defer q.mu.Unlock()
	var oldest time.Time
	if len(q.batches) > 0 {
		oldest = q.batches[0].taken
	}
	return q.status.Stats(q.lines, oldest)
}
