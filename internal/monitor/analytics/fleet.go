package analytics

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/internal/cluster/rpc"
	"weir/internal/usage"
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

func (e *Engine) versionMethod() rpc.Method[rpc.None, version] {
	return rpc.Method[rpc.None, version]{Topic: e.topic("version"), Request: rpc.Empty(), Response: rpc.JSON[version]()}
}

func (e *Engine) stateMethod() rpc.Method[rpc.None, []byte] {
	return rpc.Method[rpc.None, []byte]{Topic: e.topic("state"), Request: rpc.Empty(), Response: rpc.Bytes()}
}

// shareMethod takes the start of an interval, in RFC 3339 without quotes.
func (e *Engine) shareMethod() rpc.Method[time.Time, share] {
	start := rpc.Codec[time.Time]{
		Encode: func(t time.Time) ([]byte, error) { return []byte(t.Format(time.RFC3339)), nil },
		Decode: func(body []byte) (time.Time, error) { return time.Parse(time.RFC3339, string(body)) },
	}
	return rpc.Method[time.Time, share]{Topic: e.topic("share"), Request: start, Response: rpc.JSON[share]()}
}

func (e *Engine) serve() {
	serveIfEnabled(e, e.versionMethod(), func(rpc.None) (version, error) { return e.version(), nil })
	serveIfEnabled(e, e.stateMethod(), func(rpc.None) ([]byte, error) { return e.encode(true) })
	serveIfEnabled(e, e.shareMethod(), func(start time.Time) (share, error) { return e.share(start), nil })
}

func serveIfEnabled[Q, A any](e *Engine, m rpc.Method[Q, A], handle func(Q) (A, error)) {
	rpc.Serve(e.o.Peers, m, func(_ context.Context, request Q) (response A, err error) {
		if !e.Enabled() {
			return response, errors.New("analytics is off")
		}
		return handle(request)
	})
}

// poller makes Peers an rpc.Broadcaster with a timeout.
type poller struct{ peers Peers }

func (p poller) AskAll(ctx context.Context, topic string, body []byte) (replies []rpc.RawReply) {
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	for name, reply := range p.peers.Poll(ctx, topic, body) {
		r := rpc.RawReply{Node: name, Body: reply}
		if reply == nil {
			r.Err = errors.New("no response")
		}
		replies = append(replies, r)
	}
	return replies
}

// gather sums all gateways' shares. The interval is complete unless a gateway that was counting before has lost a part of it.
func (e *Engine) gather(ctx context.Context, start time.Time) *Interval {
	in := &Interval{Start: start, End: start.Add(e.o.Interval)}
	shares := map[string]share{e.o.Node: e.share(start)}
	members := map[string]bool{}
	for _, r := range rpc.CallAll(ctx, poller{e.o.Peers}, e.shareMethod(), start) {
		members[r.Node] = true
		if r.Err == nil {
			shares[r.Node] = r.Value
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
		member := members[name]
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
	for _, r := range rpc.CallAll(ctx, poller{e.o.Peers}, e.versionMethod(), rpc.None{}) {
		if r.Err == nil && r.Value.better(best) {
			best, from = r.Value, r.Node
		}
	}
	if from == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	data, err := rpc.Call(ctx, e.o.Peers, e.stateMethod(), from, rpc.None{})
	if err == nil {
		err = e.decode(data)
	}
	if err != nil {
		e.o.Log.Info("cannot copy analytics state from another gateway; retrying after the next interval", "gateway", from, "error", err)
	}
}
