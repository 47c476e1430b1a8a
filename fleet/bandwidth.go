package fleet

import (
	"context"
	"time"

	"weir/cluster"
	"weir/internal/bandwidth"
	"weir/internal/mono"
)

// A bandwidth frame must fit into a cluster frame, or this doesn't compile.
const _ = uint(cluster.MaxFrame - bandwidth.MaxFrame)

// startBandwidth runs shareBandwidth among the goroutines of the started carrier, so that Leave stops it and waits for it.
func (f *Fleet) startBandwidth(life context.Context) {
	ctx, cancel := context.WithCancel(life)
	c := f.carrier
	c.mu.Lock()
	defer c.mu.Unlock()
	stopPermits := c.stop
	c.stop = func() {
		cancel()
		stopPermits()
	}
	c.running.Go(func() { f.shareBandwidth(ctx) })
}

// shareBandwidth updates the rates of the shared shaping rules and broadcasts their usage, until ctx ends.
func (f *Fleet) shareBandwidth(ctx context.Context) {
	ticker := time.NewTicker(bandwidth.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for _, frame := range f.gw.Bandwidth().Step(f.conf.Name, mono.Now()) {
			f.node.Broadcast(cluster.KindBandwidth, frame)
		}
	}
}
