package app

import (
	"context"
	"time"

	"weir/telemetry"
)

// influxGrace is the time for the last metrics at shutdown.
const influxGrace = 500 * time.Millisecond

func (a *app) connectInflux(hub *telemetry.Hub) {
	a.influx.Log = a.log
	a.influx.Samples = func(yield func(telemetry.Sample) bool) {
		a.starting.Wait() // some metrics cannot be read before
		hub.Samples(yield)
	}
	a.sinks = append(a.sinks, a.influx.Stats)
}

// closeInflux writes the last metrics while the rest of the gateway stops. It takes up to two seconds if end leaves them.
func (a *app) closeInflux(end time.Time) {
	a.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), max(min(time.Until(end), 2*time.Second), influxGrace))
		defer cancel()
		a.influx.Close(ctx)
	})
}
