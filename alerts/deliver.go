package alerts

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	maxBackoff  = 30 * time.Second
	rotateAfter = 4 // failures in a row; from then on messages take turns, so that a bad one cannot block the rest
)

// ErrRejected marks a failure that another attempt would repeat.
var ErrRejected = errors.New("the message was rejected")

// Receiver is a destination of messages.
type Receiver struct {
	Name    string
	Kinds   []string                             // empty means all
	Send    func(context.Context, []Alert) error // must be safe for concurrent use
	Batch   int                                  // alerts in one Send, at most
	Pause   time.Duration                        // between two calls of Send
	Refresh time.Duration                        // how often firing alerts are sent again; 0 means never
}

// Delivery is the state of a receiver.
type Delivery struct {
	Name        string    `json:"name"`
	Pending     int       `json:"pending"`
	Oldest      time.Time `json:"oldest,omitzero"` // of the pending messages
	Dropped     uint64    `json:"dropped"`
	LastSuccess time.Time `json:"last_success,omitzero"`
	Error       string    `json:"error,omitempty"`
}

// outlet is a receiver with the state that outlives a reload.
type outlet struct {
	Receiver
	busy                            bool
	failures                        int
	dropped                         uint64
	err                             error
	notBefore, refreshed, succeeded time.Time
}

// Use applies a configuration. A receiver with a new name is told about the alerts that are firing.
func (n *Notifier) Use(receivers []Receiver, resolveAfter time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was := n.outlets
	n.outlets, n.resolveAfter = nil, resolveAfter
	for _, r := range receivers {
		o := new(outlet)
		if i := slices.IndexFunc(was, func(o *outlet) bool { return o.Name == r.Name }); i >= 0 {
			o = was[i]
		}
		o.Receiver, o.notBefore = r, time.Time{}
		n.outlets = append(n.outlets, o)
	}
}

func (n *Notifier) startDeliveries() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, o := range n.outlets {
		if !o.busy {
			o.busy = true
			n.tasks.Go(func() {
				for r, batch := n.next(o); len(batch) > 0; r, batch = n.next(o) {
					if err := r.Send(n.ctx, batch); n.record(o, batch, err) {
						n.options.Log.Warn("an alert was not delivered", "receiver", r.Name, "error", err)
					}
				}
			})
		}
	}
}

// next returns what to send now. If there is nothing, it releases o.
func (n *Notifier) next(o *outlet) (_ Receiver, batch []Alert) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sendingLocked() && !n.closing && !time.Now().Before(o.notBefore) && slices.Contains(n.outlets, o) {
		refresh := o.Refresh > 0 && (o.failures > 0 || time.Since(o.refreshed) >= o.Refresh)
		if batch = n.ledger.due(o.Name, refresh); refresh {
			o.refreshed = time.Now()
		}
	}
	if o.busy = len(batch) > 0; len(batch) > o.Batch {
		batch = batch[max(0, o.failures-rotateAfter)%len(batch):]
	}
	return o.Receiver, batch[:min(len(batch), o.Batch)]
}

// record notes the outcome of a Send, and reports whether it is a new failure.
func (n *Notifier) record(o *outlet, batch []Alert, err error) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	switch o.err = err; {
	case err == nil:
		o.succeeded = now.UTC()
	case errors.Is(err, ErrRejected):
		o.dropped += uint64(len(batch))
	default:
		o.notBefore = now.Add(min(tick/2<<min(o.failures, 8), maxBackoff))
		o.failures++
		return o.failures == 1
	}
	o.failures, o.notBefore = 0, now.Add(o.Pause)
	n.ledger.settle(o.Name, batch)
	select {
	case n.settled <- struct{}{}:
	default:
	}
	return err != nil
}

func (n *Notifier) deliveriesLocked() []Delivery {
	all := []Delivery{}
	for _, o := range n.outlets {
		d := Delivery{Name: o.Name, Dropped: o.dropped, LastSuccess: o.succeeded}
		if o.err != nil {
			d.Error = o.err.Error()
		}
		for _, e := range n.ledger.Entries {
			pending, since := e.pending(o.Name), e.Ended
			if e.Told[o.Name] == owed {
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
	Receiver string `json:"receiver"`
	Error    string `json:"error,omitempty"`
}

// TestKind is the kind of a test message.
const TestKind = "test"

// Test sends one message from this gateway to the named receiver, or to all if name is empty. It ignores kinds and silences.
func (n *Notifier) Test(ctx context.Context, name string) []TestResult {
	var receivers []Receiver
	n.mu.Lock()
	for _, o := range n.outlets {
		if name == "" || name == o.Name {
			receivers = append(receivers, o.Receiver)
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
			}
		})
	}
	sending.Wait()
	return results
}
