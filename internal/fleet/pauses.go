package fleet

import (
	"context"
	"time"

	"weir/gateway/pool"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
)

var (
	announcePauses = rpc.JSONMethod[pool.PauseNotices, rpc.None]("pauses/announce")
	listPauses     = rpc.JSONMethod[rpc.None, pool.PauseNotices]("pauses/list")
)

const (
	pauseCallTimeout = time.Second
	announceEvery    = time.Second // for the gateways that have missed a pause, or have joined since
)

// pauseCarrier passes the pauses of pools between the gateways.
type pauseCarrier struct {
	fleet *Fleet
	pools *pool.Registry
}

// serve answers the other gateways.
func (c pauseCarrier) serve() {
	rpc.Serve(c.fleet, announcePauses, func(_ context.Context, notices pool.PauseNotices) (rpc.None, error) {
		c.pools.ReceivePauses(notices, mono.Now())
		return rpc.None{}, nil
	})
	rpc.Serve(c.fleet, listPauses, func(context.Context, rpc.None) (pool.PauseNotices, error) {
		_, all := c.pools.Pauses(mono.Now())
		return all, nil
	})
}

// fetch takes over the running pauses of the other gateways, so that a starting gateway sends nothing during one.
func (c pauseCarrier) fetch(ctx context.Context) {
	if !c.pools.MayPause() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pauseCallTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, c.fleet, listPauses, rpc.None{}) {
		c.pools.ReceivePauses(reply.Value, mono.Now())
	}
}

// run announces this gateway's pauses while they last, until ctx ends.
func (c pauseCarrier) run(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.pools.PauseBegun():
		case <-again:
		}
		own, _ := c.pools.Pauses(mono.Now())
		if len(own) == 0 {
			continue
		}
		again = time.After(announceEvery)

		// An unreachable gateway must not delay the next announcement.
		c.fleet.sharing.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, pauseCallTimeout)
			defer cancel()
			rpc.CallAll(ctx, c.fleet, announcePauses, own)
		})
	}
}
