package events

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry"
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
	"weir/internal/usage/journal"
)

const (
	firstPause = 250 * time.Millisecond // after a failure; it doubles
	maxPause   = 10 * time.Second
	warnAt     = 0.25 // of the journal's capacity
	saveRetry  = 30 * time.Second
	maxAdopted = 100_000
)

// worker moves events from the journal to one sink. It outlives a change of the sink's settings.
type worker struct {
	name     string
	target   atomic.Pointer[Target]
	newest   atomic.Pointer[item] // the last event published for this sink
	failing  atomic.Pointer[[]failingEvent]
	discards chan discardRequest
	status   *sink.Status
	aside    *asideStore
	arrived  chan struct{} // an event for this sink was published
	urgent   chan struct{} // there are new settings, or events to send again or discard
	stop     func()        // ends the goroutine, and waits for it

	// Only the worker's goroutine uses the rest.
	dispatcher
	active   *Target
	previous bool // only the previous process had the sink, so this one's events are not for it
	sender   sink.EventSender
	saveAt   time.Time // after a failure of the disk: when to set events aside again
	// adopted has the ids of usage events from earlier processes, whose last minute may be published again.
	adopted map[string]bool
	ahead   map[string]bool // ids of witnesses that were taken before the window reached them
}

// newWorker returns a worker that keeps its place in the journal, and waits for start.
func newWorker(t Target, j *journal.Journal, aside *asideStore, log *slog.Logger) *worker {
	w := &worker{
		name:     t.Name,
		status:   sink.NewStatus(t.Name, log, "events are delayed"),
		aside:    aside,
		discards: make(chan discardRequest, 1),
		arrived:  make(chan struct{}, 1),
		urgent:   aside.urgent,
		adopted:  map[string]bool{},
		ahead:    map[string]bool{},
	}
	w.target.Store(&t)
	w.failing.Store(new([]failingEvent))
	w.dispatcher = dispatcher{
		window:       newWindow(j, t.Name),
		send:         w.deliver,
		isRefusedKey: w.aside.hasKey,
		blamed:       map[string]blame{},
	}
	return w
}

func (w *worker) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		w.applyTarget()
		defer func() { w.sender.Close() }()
		select {
		case <-w.journal.Loaded():
		case <-ctx.Done():
			return
		}
		w.aside.load(ctx)
		sink.Loop{
			Round:   w.catchUp,
			Ready:   w.reader.Ready(),
			Urgent:  w.urgent,
			Backoff: backoff.Backoff{Min: firstPause, Max: maxPause},
		}.Run(ctx)
	})
}

// use changes the settings after the requests in flight, so none is repeated.
func (w *worker) use(t Target) {
	w.target.Store(&t)
	sink.Signal(w.urgent)
}

func (w *worker) applyTarget() {
	t := w.target.Load()
	if t == w.active {
		return
	}
	if w.sender != nil {
		w.sender.Close()
	}
	w.active = t
	w.sender = t.Sender
	w.batch = max(t.Batch, 1)
	for _, it := range w.items {
		it.done = !t.Types.Match(it.Type)
	}
	w.sweep()
}

// published tells the worker about a new entry of the journal.
func (w *worker) published(e event.Event, number uint64) {
	w.newest.Store(&item{Event: e, series: w.journal.Series(), number: number})
	sink.Signal(w.arrived)
}

// catchUp sends until nothing more is due, or the receiver is down.
func (w *worker) catchUp(ctx context.Context) (result sink.Result) {
	defer w.publishFailing()
	for ctx.Err() == nil {
		w.applyTarget()
		w.applyDiscard()
		w.publishFailing()
		if all := warnings(w.journal.Stats()); all != nil {
			w.status.Warn("events are at risk of being lost", "warnings", all)
		}
		resent, pause := w.resend(ctx)
		if pause > 0 {
			result.RetryAfter = pause
			result.Again = pause
			return result
		}
		readErr := w.fill(w.batch + 1)
		if len(w.items) == 0 && readErr != nil {
			w.status.Failed(readErr)
			result.Err = readErr
			return result
		}
		var batch []*item
		if len(w.items) > 0 {
			batch = w.nextBatch()
		} else {
			w.down = false
			w.status.Clear()
		}
		if len(batch) > 0 {
			if stop := w.runStep(ctx, batch, &result); stop {
				return result
			}
		} else if !resent {
			break
		}
	}
	result.Again = w.nextRetry()
	return result
}

// runStep sends a batch and records what came of it. It reports whether the round must end.
func (w *worker) runStep(ctx context.Context, batch []*item, result *sink.Result) (stop bool) {
	w.run(ctx, batch, w.readAhead)
	if ctx.Err() != nil {
		return true
	}
	w.setAside(ctx, w.provenItems())
	result.Taken = result.Taken || w.took
	result.RetryAfter = sink.RetryAfter(w.failure.Err)
	result.Again = result.RetryAfter
	if w.down || w.stalled() {
		w.status.Failed(withListHint(w.failure))
	}
	if w.down {
		result.Err = w.failure.Err
		if w.failure.Kind == sink.Refused && len(w.items) <= maxWitnesses {
			result.Wake = w.arrived // a new event may be the witness that is missing
		}
	}
	return w.down || result.RetryAfter > 0
}

// withListHint says where refused events are listed, because a few bad ones with no other behind them look like an outage.
func withListHint(failure sink.Outcome) error {
	if failure.Kind != sink.Refused {
		return failure.Err
	}
	return fmt.Errorf("%w; run weir events set-aside to list the refused events", failure.Err)
}

// fill reads the journal until the window has that many events to send, or is full.
func (w *worker) fill(events int) error {
	w.prune()
	select {
	case <-w.arrived:
	default:
	}
	defer w.sweep()
	blocked := slices.ContainsFunc(w.items, (*item).suspect) // the events in the window may all wait for one
	for blocked || len(w.items) < events {
		if more, err := w.read(w.wanted); !more {
			return err
		}
	}
	return nil
}

func (w *worker) wanted(it *item, err error) bool {
	if err != nil {
		w.status.Dropped(1)
		w.status.Warn("dropping a damaged entry from the event journal", "error", err)
		return false
	}
	if w.previous && it.series == w.journal.Series() {
		return false
	}
	if w.ahead[it.ID] {
		delete(w.ahead, it.ID)
		return false
	}
	if !w.active.Types.Match(it.Type) || w.adopted[it.ID] || w.aside.has(it.ID) {
		return false
	}
	if len(w.adopted) > maxAdopted {
		clear(w.adopted)
	}
	if it.Type == event.UsageMinute && it.series != w.journal.Series() {
		w.adopted[it.ID] = true
	}
	return true
}

// readAhead fills the window. If a run of bad events may be longer than that, it returns the newest event.
func (w *worker) readAhead() *item {
	for more := true; more; {
		more, _ = w.read(w.wanted) // fill reports an error once nothing else is left to send
	}
	newest := w.newest.Load()
	if newest == nil || !w.full() || w.ahead[newest.ID] || newest.number <= w.position[newest.series] {
		return nil
	}
	return &item{Event: newest.Event, series: newest.series, number: newest.number}
}

// deliver is the dispatcher's send.
func (w *worker) deliver(ctx context.Context, items []*item) []sink.Outcome {
	batch := make([]event.Event, len(items))
	for i, it := range items {
		batch[i] = it.Event
	}
	outcomes := w.sender.Deliver(ctx, batch)
	for i, it := range items {
		if outcomes[i].Kind != sink.Taken {
			continue
		}
		it.done = true
		w.status.Taken()
		if it.number > w.position[it.series] {
			w.ahead[it.ID] = true
		}
	}
	return outcomes
}

// setAside moves events from the journal to the store. If they cannot be saved, they stay where they are.
func (w *worker) setAside(ctx context.Context, items []*item) {
	if len(items) == 0 || time.Now().Before(w.saveAt) {
		return
	}
	refused := make([]SetAside, len(items))
	for i, it := range items {
		refused[i] = SetAside{Event: it.Event, Reason: it.last.Err.Error(), Since: time.Now().UTC()}
	}
	added, err := w.aside.add(ctx, refused)
	if errors.Is(err, errAsideFull) {
		w.status.Warn("the storage for set-aside events is full, so refused events remain in the journal")
	} else if err != nil {
		w.saveAt = time.Now().Add(saveRetry)
		w.status.Warn("refused events cannot be set aside, so they remain in the journal", "error", err)
		return
	}
	if added > 0 {
		w.status.Warn("setting aside events that the receiver refused",
			"type", items[0].Type, "id", items[0].ID, "error", items[0].last.Err)
	}
	w.tally.setAside += added
	for i, it := range items {
		it.done = i < added
		it.noRoom = !it.done
	}
	w.sweep()
}

// resend gives a batch of set-aside events the attempt that an operator asked for. It reports whether there were any.
// Their failures say nothing about the receiver's health.
func (w *worker) resend(ctx context.Context) (sent bool, pause time.Duration) {
	batch := w.aside.queued(w.batch)
	if len(batch) == 0 {
		return false, 0
	}
	settled := map[string]sink.Outcome{}
	for len(batch) > 0 && pause == 0 && ctx.Err() == nil {
		var skipped []event.Event
		var outage sink.Outcome
		for i, outcome := range w.sender.Deliver(ctx, batch) {
			switch {
			case outcome.Kind == sink.Taken:
				w.status.Taken()
			case outcome.Kind == sink.Skipped, ctx.Err() != nil:
				skipped = append(skipped, batch[i])
				continue
			case outcome.Kind != sink.Refused:
				outage = outcome
			}
			settled[batch[i].ID] = outcome
			pause = max(pause, sink.RetryAfter(outcome.Err))
		}
		batch = skipped
		if outage.Err != nil && pause == 0 { // the others would only wait for the same failure
			for _, e := range skipped {
				settled[e.ID] = outage
			}
			break
		}
	}
	w.aside.settle(ctx, settled)
	return true, pause
}

func (w *worker) stats() telemetry.SinkStats {
	pending, oldest, dropped := w.backlog()
	stats := w.status.Stats(pending, oldest)
	stats.Dropped += dropped
	stats.Error = cmp.Or(w.overflow(), stats.Error)
	stats.SetAside = int64(w.aside.count())
	return stats
}

func warnings(st journal.Stats) (all []string) {
	if st.Full >= warnAt {
		all = append(all, fmt.Sprintf("the event journal is %.0f%% full and will drop its oldest events when it fills up: "+
			"fix the lagging sink, or raise events.journal", 100*st.Full))
	}
	if st.Err != nil {
		all = append(all, fmt.Sprintf("the event journal cannot be written, so pending events will be lost on restart: %v", st.Err))
	}
	return all
}
