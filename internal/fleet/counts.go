package fleet

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/internal/base/system"
	"weir/internal/cluster"
	"weir/limiter/escrow"
)

const (
	countsTopic = "counts.1" // served for 0.9.0, which calls it if it can't open a stream
	callTimeout = 3 * time.Second
)

// joinCounts carries the calls of the shared counts until life ends. It returns once this gateway knows the counts, or ctx ends.
func (f *Fleet) joinCounts(ctx, life context.Context) {
	known := f.policies.Counts.Join(f.conf.Name, f.others(), f.policies.CountsNow())
	go f.carryCounts(life)
	select {
	case <-known:
	case <-ctx.Done():
		f.conf.Log.Warn("other gateways are slow to send their usage counters, which delays requests that use shared quotas")
	}
}

// others returns the names of the other gateways that are up.
func (f *Fleet) others() (names []string) {
	for _, m := range f.members() {
		if !m.Self && m.State <= cluster.Suspect {
			names = append(names, m.Name)
		}
	}
	return names
}

func answerCounts(g *policy.Registry) cluster.Handler {
	return func(_ context.Context, call []byte) ([]byte, error) { return g.Counts.Answer(call, g.CountsNow()) }
}

func (f *Fleet) carryCounts(ctx context.Context) {
	var calling sync.WaitGroup
	defer calling.Wait()
	lines := map[string]*countsLine{}
	defer func() {
		for _, l := range lines {
			close(l.calls)
		}
	}()
	node := f.policies.Counts
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.membersChanged:
			others := f.others()
			node.SetMembers(others)
			for name, l := range lines {
				if !slices.Contains(others, name) { // A further call gets a new line.
					close(l.calls)
					delete(lines, name)
				}
			}
		case <-node.Wake():
		case <-timer.C:
		}
		calls, wait := f.policies.StepCounts(mono.Now())
		for _, c := range calls {
			if lines[c.To] == nil {
				l := &countsLine{fleet: f, to: c.To, calls: make(chan escrow.Call, escrow.MaxCalls)}
				lines[c.To] = l
				calling.Go(func() { l.run(ctx) })
			}
			select {
			case lines[c.To].calls <- c:
			default: // The node has forgotten this gateway while calls to it hang.
				node.Failed(c.To, false, f.policies.CountsNow())
			}
		}
		timer.Reset(wait)
	}
}

// concludeCountsCall tells the node how a call has ended.
func (f *Fleet) concludeCountsCall(to string, reply []byte, err error) {
	g := f.policies
	if err != nil {
		g.Counts.Failed(to, system.IsRefused(err), g.CountsNow())
		return
	}
	g.Counts.Replied(to, reply, g.CountsNow()) //nolint:errcheck // it counts as a failed call, and Status shows the silence
}

// HandOver gives the other gateways the last counts and the keys that this one owns, and takes their counts for the disk. Call it
// once no request is in progress.
func (f *Fleet) HandOver(timeout time.Duration) error {
	if f == nil || f.joined.Load() == nil {
		return nil
	}
	deadline := time.After(timeout)
	for _, done := range []<-chan struct{}{f.policies.Counts.Leave(), f.policies.Owners.LeaveWithin(timeout, mono.Now())} {
		select {
		case <-done:
		case <-deadline:
			return errors.New("some gateways have not acknowledged this gateway's final usage counters")
		}
	}
	return nil
}
