// Package recorder takes a meter's counts to where they belong: into the journal twice a second, and from there to each sink.
//
// Each sink has its own goroutine and cursor, so one that fails delays no other. Neither a flush nor Close waits
// without bound for a disk or a sink.
package recorder

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/printable"
	"weir/internal/telemetry"
	"weir/internal/telemetry/sink"
	"weir/internal/usage"
	"weir/internal/usage/journal"
)

const (
	flushEvery = 500 * time.Millisecond // divides a minute, and leaves the disk the other half of a second
	maxRows    = 4096                   // in a record
	warnAt     = 0.25                   // of the journal's capacity
	warnEvery  = time.Minute
	warnFor    = time.Hour // after an overflow
)

// Options configures a Recorder.
type Options struct {
	Gateway string
	Meter   *usage.Meter
	Journal journal.Options // its Log is also the recorder's

	// OpenBooks is called when the books are first needed, and again after it fails. If it is nil, no books are kept.
	OpenBooks func() (usage.Books, error)
	// HasBooks reports whether there are books to fold, so that an idle gateway creates none.
	HasBooks func() bool
}

// Recorder is safe for concurrent use.
type Recorder struct {
	options Options
	log     *slog.Logger
	journal *journal.Journal
	books   *delivery // nil: none are kept
	opening atomic.Pointer[opening]

	life, running context.Context // running ends when Close begins, and life when it returns
	end, stop     context.CancelFunc
	tasks         sync.WaitGroup

	flushing sync.Mutex
	rows     []usage.Row
	encoded  []byte
	minute   atomic.Int64  // that the meter is counting, in Unix seconds; 0 after Close
	last     atomic.Uint64 // the newest record's number
	ended    atomic.Uint64 // the same among the minutes that have ended

	mu         sync.Mutex
	deliveries []*delivery
	hooks      []func(usage.Record)
	resend     map[string]uint64 // see Resend
	overflow   uint64
	overflowAt time.Time
}

// New returns a recorder that touches no disk before Start. Close it in any case.
func New(o Options) *Recorder {
	r := &Recorder{options: o, log: o.Journal.Log, journal: journal.New(o.Journal)}
	r.life, r.end = context.WithCancel(context.Background())
	r.running, r.stop = context.WithCancel(r.life)
	r.minute.Store(time.Now().Truncate(time.Minute).Unix())
	if o.OpenBooks != nil {
		r.books = r.deliver(sink.UsageStore, &r.last, r.sendToBooks)
	}
	return r
}

// Start begins the periodic work. A sink that is added later may miss what earlier processes left in the journal.
func (r *Recorder) Start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running.Err() != nil {
		return
	}
	r.journal.Start()
	r.tasks.Go(r.run)
	if r.books != nil {
		r.tasks.Go(r.fold)
	}
}

// OnFlush has hook see each new record, one at a time. It must be quick, must not call r, and must not keep the record's Rows.
func (r *Recorder) OnFlush(hook func(usage.Record)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hooks = append(r.hooks, hook)
}

// run flushes in step with the wall clock, so that one flush falls on the end of each minute.
func (r *Recorder) run() {
	var warned time.Time
	for ok := true; ok; ok = backoff.Sleep(r.running, time.Until(time.Now().Truncate(flushEvery).Add(flushEvery))) {
		r.flush(false)
		if warnings, fresh := r.warnings(); fresh && time.Since(warned) >= warnEvery {
			warned = time.Now()
			for _, w := range warnings {
				r.log.Warn("usage is at risk of being lost", "warning", w)
			}
		}
	}
}

// Flush hands the counts so far to the journal and the hooks.
func (r *Recorder) Flush() { r.flush(false) }

// flush moves the meter's counts to the journal. They belong to the minute of the flush before.
func (r *Recorder) flush(final bool) {
	r.flushing.Lock()
	defer r.flushing.Unlock()
	minute, now := r.minute.Load(), time.Now()
	if minute == 0 {
		return
	}
	r.mu.Lock()
	hooks, wanted := r.hooks, len(r.deliveries) > 0
	r.mu.Unlock()
	r.rows = r.options.Meter.Flush(r.rows, now)
	for rows := range slices.Chunk(r.rows, maxRows) {
		record := usage.Record{Gateway: r.options.Gateway, Journal: r.journal.Series(), Minute: time.Unix(minute, 0).UTC(), Rows: rows}
		if wanted {
			r.encoded = encode(r.encoded[:0], record)
			record.Number = r.journal.Append(now, r.encoded)
			r.last.Store(record.Number)
		}
		for _, hook := range hooks {
			hook(record)
		}
	}
	if minute = now.Truncate(time.Minute).Unix(); final {
		minute = 0
	}
	if r.minute.Swap(minute) != minute {
		r.endMinute(now)
	}
}

// Stats returns the state of the meter and the journal.
func (r *Recorder) Stats() telemetry.UsageStats {
	j := r.journal.Stats()
	payers, overflow := r.options.Meter.Stats()
	return telemetry.UsageStats{Payers: payers, Overflow: overflow, JournalBytes: j.Bytes, JournalFull: j.Full, JournalFailing: j.Err != nil}
}

// warnings also reports whether any of them is about the last minute.
func (r *Recorder) warnings() (all []string, fresh bool) {
	journal := r.JournalWarnings()
	overflow, isRecent := r.overflowWarnings()
	return append(journal, overflow...), len(journal) > 0 || isRecent
}

// OverflowWarnings returns the warnings that JournalWarnings leaves out.
func (r *Recorder) OverflowWarnings() []string {
	all, _ := r.overflowWarnings()
	return all
}

func (r *Recorder) overflowWarnings() (all []string, isRecent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, n := r.options.Meter.Stats(); n > r.overflow {
		r.overflow, r.overflowAt = n, time.Now()
	}
	if time.Since(r.overflowAt) < warnFor {
		all = append(all, fmt.Sprintf("weir counted %s as %s because there are too many billing accounts: "+
			"check usage.by, or raise usage.payers", printable.Count(r.overflow, "request"), usage.Overflow))
	}
	return all, time.Since(r.overflowAt) < warnEvery
}

// Close flushes for the last time and returns within patience. The sinks get part of that time to take what is left.
// An error means that records are neither delivered nor on disk.
func (r *Recorder) Close(patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r.mu.Lock()
	r.stop()
	deliveries := slices.Clone(r.deliveries)
	r.mu.Unlock()
	r.flush(true)

	sending, cancelSending := context.WithTimeout(ctx, patience*2/3)
	defer cancelSending()
	var sinks sync.WaitGroup
	for _, d := range deliveries {
		if d.reader.Backlog().Pending > 0 {
			sinks.Go(func() {
				if err := d.sync(sending); err != nil {
					r.log.Warn("pending usage records remain in the journal until the next start", "sink", d.name, "records", d.reader.Backlog().Pending, "error", err)
				}
			})
		}
	}
	sinks.Wait()
	r.end()

	closed := make(chan struct{})
	go func() { // abandoned if the disk hangs
		defer close(closed)
		r.tasks.Wait()
		r.closeBooks()
	}()
	err := r.journal.Close(ctx)
	select {
	case <-closed:
	case <-ctx.Done():
	}
	return err
}

// JournalWarnings returns the warnings about a journal that may lose records.
func (r *Recorder) JournalWarnings() (all []string) {
	j := r.journal.Stats()
	if j.Err != nil {
		all = append(all, fmt.Sprintf("the usage journal cannot be written, so pending records will be lost on restart: "+
			"%v: check node.data_dir", j.Err))
	}
	if j.Full >= warnAt {
		all = append(all, fmt.Sprintf("the usage journal is %.0f%% full and will drop its oldest records when it fills up: "+
			"fix the lagging sink, or raise usage.journal", 100*j.Full))
	}
	return all
}
