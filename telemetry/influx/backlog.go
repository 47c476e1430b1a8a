package influx

import (
	"sync"
	"time"

	"weir/telemetry"
)

// batch is the body of one write.
type batch struct {
	gzipped []byte
	lines   int
	taken   time.Time
}

// backlog holds the batches that the server has not taken, oldest first. It is safe for concurrent use.
type backlog struct {
	mu       sync.Mutex
	batches  []*batch
	bytes    int64
	stats    telemetry.SinkStats
	full     bool // it has dropped a batch since the last successful write
	rejected bool // the last write
}

// add appends b, and drops the oldest other batches beyond limit bytes. It reports the first drop of an outage.
func (q *backlog) add(b *batch, limit int64) (filled bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.batches = append(q.batches, b)
	q.bytes += int64(len(b.gzipped))
	q.stats.Pending += int64(b.lines)
	was := q.full
	for q.bytes > limit && len(q.batches) > 1 {
		q.stats.Dropped += uint64(q.batches[0].lines)
		q.shiftLocked()
		q.full = true
	}
	return q.full && !was
}

func (q *backlog) shiftLocked() {
	q.bytes -= int64(len(q.batches[0].gzipped))
	q.stats.Pending -= int64(q.batches[0].lines)
	q.batches[0], q.batches = nil, q.batches[1:]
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

// settle records what became of a write. It reports whether writes have begun or ceased to fail, or to be dropped.
func (q *backlog) settle(b *batch, o outcome) (changed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	changed = (o.err == nil) != (q.stats.Error == "") || o.rejected != q.rejected
	q.rejected = o.rejected
	if o.err == nil {
		q.stats.Error, q.stats.LastSuccess, q.full = "", time.Now(), false
	} else {
		q.stats.Error = o.err.Error()
	}
	switch {
	case q.batches[0] != b: // add has dropped it meanwhile
	case o.rejected:
		q.stats.Dropped += uint64(b.lines)
		q.shiftLocked()
	case o.err == nil:
		q.shiftLocked()
	}
	return changed
}

func (q *backlog) read() telemetry.SinkStats {
	q.mu.Lock()
	defer q.mu.Unlock()
	stats := q.stats
	if len(q.batches) > 0 {
		stats.Lag = time.Since(q.batches[0].taken)
	}
	return stats
}
