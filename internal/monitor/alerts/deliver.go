package alerts

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry/sink"
)

const (
	maxBackoff  = 30 * time.Second
	rotateAfter = 4 // failures in a row; from then on messages take turns, so that a bad one cannot block the rest
)

// ErrRejected marks a failure that another attempt would repeat.
var ErrRejected = errors.New("the receiver rejected the message")

// Receiver is a destination of messages.
type Receiver struct {
	Name    string
	Kinds   []string                             // empty means all
	Send    func(context.Context, []Alert) error // must be safe for concurrent use
	Batch   int                                  // alerts in one Send, at most
	Pause   time.Duration                        // between two calls of Send
	Refresh time.Duration                        // how often firing alerts are sent again; 0 means never

	// Silence is for a receiver that repeats alerts by itself. It gets all silences of the fleet when they change, and
	// every Refresh. Its copies must end within SilenceLease of the last call. Optional.
	Silence func(context.Context, []Silence) error
}

// Delivery is the state of a receiver.
type Delivery struct {
	Name        string    `json:"name" doc:"The receiver's name."`
	Pending     int       `json:"pending" doc:"The number of notifications waiting to be sent."`
	Oldest      time.Time `json:"oldest,omitzero" doc:"When the oldest pending notification became due. Omitted if none are pending."`
	Dropped     uint64    `json:"dropped" doc:"The number of notifications that were dropped without being delivered."`
	LastSuccess time.Time `json:"last_success,omitzero" doc:"When the last successful delivery happened. Omitted if there hasn't been one."`
	Error       string    `json:"error,omitempty" doc:"The current delivery error, if any."`
}

// worker sends one receiver's messages. It outlives a reload. The notifier's mutex guards it.
type worker struct {
	Receiver
	status    *sink.Status
	ready     chan struct{} // the ledger may have messages
	changed   chan struct{} // the receiver has new settings
	stop      func()        // ends the loop after the message in flight; nil until it runs
	failures  int           // in a row
	refreshed time.Time
	mirror    mirror
}

// Use applies a configuration. A receiver with a new name is told about the alerts that are firing.
func (n *Notifier) Use(receivers []Receiver, resolveAfter time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	gone := map[string]*worker{}
	for _, w := range n.workers {
		gone[w.Name] = w
	}
	n.workers = nil
	n.resolveAfter = resolveAfter
	n.reconfigured.Store(!n.started.IsZero()) // Before Start, the conditions can't be read yet.
	for _, r := range receivers {
		w := gone[r.Name]
		delete(gone, r.Name)
		if w == nil {
			w = &worker{
				status:  sink.NewStatus("alerts:"+r.Name, n.options.Log.With("receiver", r.Name), "an alert was not delivered"),
				ready:   make(chan struct{}, 1),
				changed: make(chan struct{}, 1),
			}
		} else if w.failures > 0 {
			sink.Signal(w.changed)
		}
		w.Receiver = r
		n.workers = append(n.workers, w)
	}
	for _, w := range gone {
		if w.stop != nil {
			w.stop()
		}
	}
}

// startDeliveries lets the workers send what the ledger holds, which the other gateways have by now.
func (n *Notifier) startDeliveries() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.unshared = false
	for _, w := range n.workers {
		if w.stop != nil {
			sink.Signal(w.ready)
			continue
		}
		ctx, stop := context.WithCancel(n.running)
		w.stop = stop
		loop := sink.Loop{
			Round:   func(ctx context.Context) sink.Result { return n.sendDue(ctx, w) },
			Ready:   w.ready,
			Urgent:  w.changed,
			Backoff: backoff.Backoff{Min: tick, Max: maxBackoff},
		}
		n.tasks.Go(func() { loop.Run(ctx) })
	}
}

// sendDue sends messages until none is due, one must be repeated, or ctx ends.
func (n *Notifier) sendDue(ctx context.Context, w *worker) (result sink.Result) {
	for {
		n.mirrorSilences(w)
		r, batch := n.next(w)
		if len(batch) == 0 {
			return result
		}
		err := r.Send(n.ctx, batch)
		if err == nil {
			w.status.Taken()
			result.Taken = true
		} else {
			w.status.Failed(err)
		}
		result.RetryAfter = sink.RetryAfter(err)
		if !n.settle(w, batch, err) {
			result.Err = err
			return result
		}
		if result.RetryAfter > 0 || !backoff.Sleep(ctx, r.Pause) {
			return result
		}
	}
}

// next returns what to send now.
func (n *Notifier) next(w *worker) (Receiver, []Alert) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maySend := n.sendingLocked() && !n.closing && !n.unshared
	if !maySend || !slices.Contains(n.workers, w) {
		return w.Receiver, nil
	}
	refresh := w.Refresh > 0 && (w.failures > 0 || time.Since(w.refreshed) >= w.Refresh)
	if refresh {
		w.refreshed = time.Now()
	}
	batch := n.ledger.due(w.Name, refresh)
	if len(batch) > w.Batch {
		batch = batch[max(0, w.failures-rotateAfter)%len(batch):]
	}
	return w.Receiver, batch[:min(len(batch), w.Batch)]
}

// settle notes the outcome of a Send. It reports false if the messages must be sent again.
func (n *Notifier) settle(w *worker, batch []Alert, err error) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if errors.Is(err, ErrRejected) {
		w.status.Dropped(len(batch))
	} else if err != nil {
		w.failures++
		return false
	}
	w.failures = 0
	n.ledger.settle(w.Name, batch)
	sink.Signal(n.settled)
	return true
}

func (n *Notifier) deliveriesLocked() []Delivery {
	all := []Delivery{}
	for _, w := range n.workers {
		stats := w.status.Stats(0, time.Time{})
		d := Delivery{Name: w.Name, Dropped: stats.Dropped, LastSuccess: stats.LastSuccess.UTC(), Error: stats.Error}
		if d.Error == "" && w.mirror.err != nil {
			d.Error = w.mirror.err.Error()
		}
		for _, e := range n.ledger.Entries {
			pending := e.pending(w.Name)
			since := e.Ended
			if e.Told[w.Name] == owed {
				since = e.Began
			}
			if pending > 0 && (d.Pending == 0 || since.Before(d.Oldest)) {
				d.Oldest = since
			}
			d.Pending += pending
		}
		all = append(all, d)
	}
	return all
}

// TestResult is the outcome of a test message.
type TestResult struct {
	Receiver string `json:"receiver" doc:"The receiver's name."`
	Error    string `json:"error,omitempty" doc:"Why the test notification failed. Omitted on success."`
}

// TestKind is the kind of a test message.
const TestKind = "test"

// Test sends one message from this gateway to the named receiver, or to all if name is empty. It ignores kinds and silences.
// A success ends the receiver's failure, which would otherwise last until the next alert.
func (n *Notifier) Test(ctx context.Context, name string) []TestResult {
	var receivers []Receiver
	var statuses []*sink.Status
	n.mu.Lock()
	for _, w := range n.workers {
		if name == "" || name == w.Name {
			receivers = append(receivers, w.Receiver)
			statuses = append(statuses, w.status)
		}
	}
	n.mu.Unlock()
	a := Alert{ID: newID(), State: Firing, Began: time.Now().UTC(), Gateways: []string{n.options.Name}}
	a.Condition = Condition{Kind: TestKind, Labels: Labels{"test": a.ID}, Severity: Warning, Summary: "this is a test message from weir; nothing is wrong"}
	results := make([]TestResult, len(receivers))
	var sending sync.WaitGroup
	for i, r := range receivers {
		results[i].Receiver = r.Name
		sending.Go(func() {
			if err := r.Send(ctx, []Alert{a}); err != nil {
				results[i].Error = err.Error()
			} else {
				statuses[i].Clear()
			}
		})
	}
	sending.Wait()
	return results
}
