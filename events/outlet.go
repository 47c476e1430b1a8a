package events

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"weir/internal/event"
	"weir/telemetry"
	"weir/usage/journal"
)

const (
	firstPause = 250 * time.Millisecond // after a failure; it doubles
	maxPause   = 10 * time.Second
	warnAt     = 0.25 // of the journal's capacity
	warnEvery  = time.Minute
	maxAdopted = 100_000
)

// Sink is a receiver of events. One goroutine uses it.
type Sink interface {
	// Send returns nil once each event is delivered or handed to drop, which is safe for concurrent use.
	// After an error it gets the same events again, perhaps followed by more. The batch is never empty.
	Send(ctx context.Context, batch []event.Event, drop func(event.Event, error)) error
	Close()
}

// Target is a sink that has not connected yet, with what it gets.
type Target struct {
	Name     string
	Sink     Sink
	Types    event.Filter
	Batch    int // the most events in one Send
	Settings any // all that the target was made from
}

// outlet moves events from the journal to one target.
type outlet struct {
	Target
	*place
	journal *journal.Journal
	log     *slog.Logger
	stop    func() // ends the goroutine, and waits for it
}

// place is the part of an outlet that outlives its settings.
type place struct {
	reader *journal.Reader
	// adopted has the ids of delivered usage events from earlier processes. After a crash, their last minute may be published again.
	adopted map[string]bool

	mu     sync.Mutex
	state  telemetry.SinkStats
	warned map[string]time.Time // by message
}

func (o *outlet) start(j *journal.Journal, log *slog.Logger) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	o.journal, o.log, o.warned = j, log.With("sink", o.Name), map[string]time.Time{}
	o.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() { o.run(ctx) })
}

func (o *outlet) run(ctx context.Context) {
	defer o.Sink.Close()
	var retry <-chan time.Time
	for ready, pause := o.journal.Loaded(), firstPause; ; {
		select {
		case <-ctx.Done():
			return
		case <-ready:
		case <-retry:
		}
		if err := o.catchUp(ctx); err == nil {
			ready, pause = o.reader.Ready(), firstPause
		} else if ctx.Err() == nil {
			if o.report(err) == "" { // the sink has made progress since it last failed
				pause = firstPause
			}
			o.warn("events are delayed", "error", err)
			ready, retry, pause = nil, time.After(pause/2+rand.N(pause/2)), min(2*pause, maxPause)
		}
	}
}

// catchUp sends until the journal has nothing more.
func (o *outlet) catchUp(ctx context.Context) error {
	for ctx.Err() == nil {
		if all := warnings(o.journal.Stats()); all != nil {
			o.warn("events are at risk", "warnings", all)
		}
		entries, err := o.reader.Read()
		if len(entries) == 0 {
			return err
		}
		for batch := range slices.Chunk(entries, o.Batch) {
			if err := o.send(ctx, batch); err != nil {
				return err
			}
			o.reader.Ack(batch[len(batch)-1])
		}
	}
	return ctx.Err()
}

func (o *outlet) send(ctx context.Context, entries []journal.Entry) error {
	var batch []event.Event
	for _, entry := range entries {
		if e, err := event.Parse(entry.Data); err != nil {
			o.drop(e, err)
		} else if o.Types.Match(e.Type) && !o.adopted[e.ID] {
			batch = append(batch, e)
		}
	}
	if len(batch) == 0 {
		return nil
	}
	if err := o.Sink.Send(ctx, batch, o.drop); err != nil {
		return err
	}
	if o.report(nil) != "" {
		o.warn("events are delivered again")
	}
	if o.adopted == nil || len(o.adopted) > maxAdopted {
		o.adopted = map[string]bool{}
	}
	for _, e := range batch {
		if e.Type == event.UsageMinute && entries[0].Series != o.journal.Series() {
			o.adopted[e.ID] = true
		}
	}
	return nil
}

// report records an attempt's outcome, and returns the error of the one before.
func (o *outlet) report(err error) (before string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if before = o.state.Error; err != nil {
		o.state.Error = err.Error()
	} else {
		o.state.Error, o.state.LastSuccess = "", time.Now()
	}
	return before
}

func (o *outlet) drop(e event.Event, err error) {
	o.mu.Lock()
	o.state.Dropped++
	o.mu.Unlock()
	o.warn("dropping events that the sink refuses", "type", e.Type, "id", e.ID, "error", err)
}

// warn logs each message at most once in warnEvery.
func (o *outlet) warn(message string, args ...any) {
	o.mu.Lock()
	due := time.Since(o.warned[message]) >= warnEvery
	if due {
		o.warned[message] = time.Now()
	}
	o.mu.Unlock()
	if due {
		o.log.Warn(message, args...)
	}
}

func (o *outlet) stats() telemetry.SinkStats {
	backlog := o.reader.Backlog()
	o.mu.Lock()
	defer o.mu.Unlock()
	st := o.state
	if st.Name, st.Pending, st.Dropped = o.Name, backlog.Pending, st.Dropped+backlog.Dropped; st.Pending > 0 {
		st.Lag = time.Since(backlog.Oldest)
	}
	return st
}

func warnings(st journal.Stats) (all []string) {
	if st.Full >= warnAt {
		all = append(all, fmt.Sprintf("the event journal is %.0f%% full, and drops its oldest events when it is full: fix the sink that lags, or raise events.journal", 100*st.Full))
	}
	if st.Err != nil {
		all = append(all, fmt.Sprintf("the event journal cannot be written, so a restart loses the events that wait: %v", st.Err))
	}
	return all
}
