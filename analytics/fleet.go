package analytics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"weir/usage"
)

const (
	askPatience  = 10 * time.Second
	copyPatience = 2 * time.Minute
	awaited      = time.Hour // that a gateway may be unreachable before the series go on without it
)

// Peers is the other gateways.
type Peers interface {
	Handle(topic string, h func(context.Context, []byte) ([]byte, error))
	Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error)
	// Poll asks all gateways that have not left, and returns their replies by name. A reply is nil if it failed.
	Poll(ctx context.Context, topic string, body []byte) map[string][]byte
}

// topic keeps gateways with different intervals or clocks apart.
func (e *Engine) topic(name string) string {
	return fmt.Sprintf("%s.%d.%s", e.name(), int(e.o.Interval.Minutes()), name)
}

func (e *Engine) serve() {
	handle := func(name string, answer func([]byte) ([]byte, error)) {
		e.o.Peers.Handle(e.topic(name), func(_ context.Context, body []byte) ([]byte, error) {
			if !e.Enabled() {
				return nil, errors.New("analytics is off")
			}
			return answer(body)
		})
	}
	handle("version", func([]byte) ([]byte, error) { return json.Marshal(e.version()) })
	handle("state", func([]byte) ([]byte, error) { return e.encode(true) })
	handle("share", func(body []byte) ([]byte, error) {
		var start time.Time
		if err := start.UnmarshalText(body); err != nil {
			return nil, err
		}
		return json.Marshal(e.share(start))
	})
}

func (e *Engine) poll(ctx context.Context, name, body string) map[string][]byte {
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	return e.o.Peers.Poll(ctx, e.topic(name), []byte(body))
}

// gather sums all gateways' shares. The interval is complete unless a gateway that was counting before has lost a part of it.
func (e *Engine) gather(ctx context.Context, start time.Time) *Interval {
	in := &Interval{Start: start, End: start.Add(e.o.Interval)}
	shares := map[string]share{e.o.Node: e.share(start)}
	replies := e.poll(ctx, "share", start.Format(time.RFC3339))
	for name, body := range replies {
		if s := new(share); json.Unmarshal(body, s) == nil {
			shares[name] = *s
		}
	}
	sum := usage.Tally{}
	for _, s := range shares {
		sum.Add(s.Rows)
		in.Complete = in.Complete || s.Whole
	}
	in.Rows = sum.Rows()

	e.mu.Lock()
	defer e.mu.Unlock()
	for name, last := range e.state.Heard {
		s, answered := shares[name]
		_, member := replies[name]
		if !s.Whole && start.Sub(last) < awaited {
			in.Complete = false
		}
		if in.unreached = in.unreached || member && !answered; !member && !answered {
			delete(e.state.Heard, name)
		}
	}
	for name := range shares {
		e.state.Heard[name] = in.End
	}
	return in
}

// reconcile takes over the best state in the fleet, unless this gateway has it already.
func (e *Engine) reconcile(ctx context.Context) {
	best, from := e.version(), ""
	for name, body := range e.poll(ctx, "version", "") {
		if v := new(version); json.Unmarshal(body, v) == nil && v.better(best) {
			best, from = *v, name
		}
	}
	if from == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	data, err := e.o.Peers.Ask(ctx, from, e.topic("state"), nil)
	if err == nil {
		err = e.decode(data)
	}
	if err != nil {
		e.o.Log.Warn("cannot copy the analytics of another gateway; trying again after the next interval", "gateway", from, "error", err)
	}
}
