package penalties

import (
	"context"
	"slices"
	"sync"

	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
	"weir/limiter/penalty"
)

// pushRecords is the most records in one push.
const pushRecords = 5000

var sharedScopes = []string{"cluster", "strict"}

var (
	pushMethod  = rpc.Method[penalty.Batch, rpc.None]{Topic: "penalties.push", Request: rpc.Gob[penalty.Batch](), Response: rpc.Empty()}
	fetchMethod = rpc.Method[rpc.None, penalty.Batch]{Topic: "penalties.fetch", Request: rpc.Empty(), Response: rpc.Gob[penalty.Batch]()}
)

// cluster is what peers needs of a *fleet.Fleet.
type cluster interface {
	rpc.Server
	rpc.Caller
	Running() []string
}

// peers keeps the shared penalties equal at all gateways of a cluster. A gateway fetches them when it starts, and pushes its own
// changes. It pushes all records to a gateway that it has just met, or after a push has failed.
type peers struct {
	cluster cluster
	self    string
	table   *penalty.Table
}

func newPeers(c cluster, self string, table *penalty.Table) *peers {
	rpc.Serve(c, pushMethod, func(_ context.Context, b penalty.Batch) (rpc.None, error) {
		table.Merge(b, now())
		return rpc.None{}, nil
	})
	rpc.Serve(c, fetchMethod, func(context.Context, rpc.None) (penalty.Batch, error) {
		records := table.Select(func(r *penalty.Record) bool { return slices.Contains(sharedScopes, r.Scope) })
		return penalty.Batch{Now: now(), Records: records}, nil
	})
	return &peers{cluster: c, self: self, table: table}
}

// fetch takes in the records of the gateways that answer.
func (p *peers) fetch(ctx context.Context) {
	var fetching sync.WaitGroup
	defer fetching.Wait()
	for _, name := range p.others() {
		// Each reply is merged as it arrives. A wait for the slowest one would look like a difference between the clocks.
		fetching.Go(func() {
			if b, err := rpc.Call(ctx, p.cluster, fetchMethod, name, rpc.None{}); err == nil {
				p.table.Merge(b, now())
			}
		})
	}
}

func (p *peers) others() []string {
	return slices.DeleteFunc(p.cluster.Running(), func(name string) bool { return name == p.self })
}

// run keeps a sender for each gateway that is up, until ctx ends.
func (p *peers) run(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	senders := map[string]context.CancelFunc{}

	// A change must also reach a gateway that has joined since the last tick.
	changes := p.table.Follow(sharedScopes...)
	defer changes.Close()
	tick := backoff.Tick(retryAfter)
	for {
		others := p.others()
		for name, stop := range senders {
			if !slices.Contains(others, name) {
				stop()
				delete(senders, name)
			}
		}
		for _, name := range others {
			if senders[name] == nil {
				own, stop := context.WithCancel(ctx)
				senders[name] = stop
				sending.Go(func() { p.send(own, name) })
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		case <-changes.Wake:
			changes.Next(pushRecords, now())
		}
	}
}

// send pushes to one gateway until ctx ends.
func (p *peers) send(ctx context.Context, name string) {
	for {
		p.pushUntilFailure(ctx, name)
		if !backoff.Sleep(ctx, retryAfter) {
			return
		}
	}
}

func (p *peers) pushUntilFailure(ctx context.Context, name string) {
	feed := p.table.Follow(sharedScopes...)
	defer feed.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-feed.Wake:
		}
		calling, cancel := context.WithTimeout(ctx, callTimeout)
		_, err := rpc.Call(calling, p.cluster, pushMethod, name, feed.Next(pushRecords, now()))
		cancel()
		if err != nil {
			return
		}
	}
}
