package fleet

import (
	"context"
	"time"

	"weir/internal/base/mono"
	"weir/internal/cluster"
	"weir/shaping/bandwidth"
)

// A bandwidth frame must fit into a cluster frame, or this doesn't compile.
const _ = uint(cluster.MaxFrame - bandwidth.MaxFrame)

// shareBandwidth updates the rates of the shared shaping rules and broadcasts their usage, until ctx ends.
func (f *Fleet) shareBandwidth(ctx context.Context) {
	ticker := time.NewTicker(bandwidth.Interval)
	defer ticker.Stop()
	for {
		if needed := f.gw.Bandwidth().Idle(); needed != nil {
			select {
			case <-ctx.Done():
				return
			case <-needed:
				ticker.Reset(bandwidth.Interval)
			}
		}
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
