package app

import (
	"context"
	"time"

	"weir/config"
	"weir/telemetry"
	"weir/telemetry/influx"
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

func influxOptions(conf *config.Config) influx.Options {
	c := conf.Telemetry.Influx
	o := influx.Options{URL: c.URL, Token: string(c.Token), Username: c.Username, Password: string(c.Password), CA: c.CA,
		Interval: c.Interval, Buffer: int64(c.Buffer), Metrics: c.Metrics, Exclude: c.Exclude}
	if len(o.Metrics) == 0 {
		o.Metrics = []string{"weir_*"}
	}
	for _, tag := range c.Tags {
		o.Tags = append(o.Tags, telemetry.Label(tag))
	}
	o.Tags = append(o.Tags, telemetry.Label{Name: "gateway", Value: conf.Node.Name}, telemetry.Label{Name: "zone", Value: conf.Node.Zone})
	return o
}

// closeInflux writes the last metrics while the rest of the gateway stops. It takes up to two seconds if end leaves them.
func (a *app) closeInflux(end time.Time) {
	a.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), max(min(time.Until(end), 2*time.Second), influxGrace))
		defer cancel()
		a.influx.Close(ctx)
	})
}
