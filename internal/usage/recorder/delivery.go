package recorder

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry"
	"weir/internal/telemetry/sink"
	"weir/internal/usage/journal"
)

const (
	deliverEvery = 5 * time.Second // one transaction takes the records of this long
	firstRetry   = time.Second
	lastRetry    = 15 * time.Second
	sendTimeout  = time.Minute
)

// A sender gives its sink one batch that begins with entries. It returns the last entry taken, or none if the sink must wait for more.
type sender func(ctx context.Context, from *journal.Reader, entries []journal.Entry) (last *journal.Entry, err error)

// delivery keeps one sink up to date.
type delivery struct {
	name   string
	reader *journal.Reader
	due    *atomic.Uint64 // the newest record of this process that the sink can take
	send   sender
	status *sink.Status
	urgent chan struct{}
	cancel context.CancelFunc
	logged uint64 // dropped records

	mu       sync.Mutex
	next     *round
	upToDate time.Time // when a minute last ended with no earlier record due
}

// round is one attempt to deliver all that waits.
type round struct {
	done chan struct{}
	err  error
}

// deliver adds a sink.
func (r *Recorder) deliver(name string, due *atomic.Uint64, send sender) *delivery {
	ctx, cancel := context.WithCancel(r.life)
	d := &delivery{
		name:   name,
		reader: r.journal.Reader(name),
		due:    due,
		send:   send,
		status: sink.NewStatus(name, r.log, "a sink is failing; usage records are queued in the journal"),
		urgent: make(chan struct{}, 1),
		cancel: cancel,
		next:   &round{done: make(chan struct{})},
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running.Err() == nil {
		r.deliveries = append(r.deliveries, d)
		r.tasks.Go(func() { r.keepDelivering(ctx, d) })
	}
	return d
}

func (r *Recorder) remove(d *delivery) {
	d.cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running.Err() == nil { // a stopping gateway keeps the sink's records
		d.reader.Remove()
	}
	r.deliveries = slices.DeleteFunc(r.deliveries, func(o *delivery) bool { return o == d })
}

func (r *Recorder) keepDelivering(ctx context.Context, d *delivery) {
	backoff.SleepOrWake(ctx, deliverEvery, r.journal.Loaded()) // a frozen disk does not hold up new records
	sink.Loop{
		Round:   func(ctx context.Context) sink.Result { return r.runRound(ctx, d) },
		Urgent:  d.urgent,
		Backoff: backoff.Backoff{Min: firstRetry, Max: lastRetry},
	}.Run(ctx)
}

// runRound catches up, and tells the result to the status and to the callers of sync.
func (r *Recorder) runRound(ctx context.Context, d *delivery) sink.Result {
	d.mu.Lock()
	this := d.next
	d.next = &round{done: make(chan struct{})}
	d.mu.Unlock()
	defer close(this.done)

	if d == r.books {
		r.rewind()
	}
	taken, err := r.catchUp(ctx, d)
	this.err = err
	switch {
	case ctx.Err() != nil:
	case err != nil:
		d.status.Failed(err)
	default:
		d.status.Clear()
	}
	d.logLosses(r.log)
	return sink.Result{Taken: taken, Err: err, Again: deliverEvery}
}

// catchUp delivers the records that exist now.
func (r *Recorder) catchUp(ctx context.Context, d *delivery) (taken bool, _ error) {
	for newest := r.last.Load(); ctx.Err() == nil && d.backlog().Pending > 0; {
		entries, err := d.reader.Read()
		if len(entries) == 0 || entries[0].Series == r.journal.Series() && entries[0].Number > newest {
			return taken, err
		}
		sending, cancel := context.WithTimeout(ctx, sendTimeout)
		last, err := d.send(sending, d.reader, entries)
		cancel()
		if err != nil || last == nil {
			return taken, err
		}
		d.reader.Ack(*last)
		d.status.Taken()
		taken = true
	}
	return taken, ctx.Err()
}

func (d *delivery) logLosses(log *slog.Logger) {
	if n := d.reader.Backlog().Dropped; n > d.logged {
		log.Error("usage records were lost: the journal is full or damaged", "sink", d.name, "records", n-d.logged)
		d.logged = n
	}
}

// sync asks for a round and waits for it. Concurrent calls share one.
func (d *delivery) sync(ctx context.Context) error {
	d.mu.Lock()
	next := d.next
	d.mu.Unlock()
	sink.Signal(d.urgent)
	select {
	case <-next.done:
		return next.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (d *delivery) backlog() journal.Backlog { return d.reader.BacklogTo(d.due.Load()) }

func (d *delivery) stats() telemetry.SinkStats {
	b := d.backlog()
	d.mu.Lock()
	defer d.mu.Unlock()
	if b.Oldest.Before(d.upToDate) {
		b.Oldest = d.upToDate
	}
	s := d.status.Stats(b.Pending, b.Oldest)
	s.Dropped = b.Dropped
	return s
}

// Sinks returns the state of each sink.
func (r *Recorder) Sinks() (all []telemetry.SinkStats) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range r.deliveries {
		all = append(all, d.stats())
	}
	return all
}
