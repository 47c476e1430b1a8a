package pool

import (
	"math"
	"sync/atomic"
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/shaping"
	"weir/shaping/demand"
	"weir/shaping/predict"
)

// longBody is the time from which a body's hold on its permit counts. Most responses thus touch no further counter.
const longBody = time.Millisecond

// demandState turns a pool's counters into its demand. Only Registry.Tick uses the fields that are not atomic.
type demandState struct {
	streamed atomic.Int64  // nanoseconds for which bodies have held permits since the last sample
	unsent   atomic.Uint64 // requests that found no memory to queue, or no endpoint
	polls    atomic.Uint64 // long polls, which hold no permit
	permits  atomic.Uint64 // the result, as float bits

	meter     demand.Meter
	peaks     predict.Peaks
	at        mono.Time                 // time of the last sample
	refused   uint64                    // result of Pool.countRefused at the last sample
	unsentSum uint64                    // unsent at the last sample
	offset    float64                   // requests minus attempts at the last sample
	endpoints map[uint64]endpointCounts // by the balancer's id
}

type endpointCounts struct {
	leases, failures uint64
	waits            balancer.Waits
	inFlight         int64
}

// noteBody takes the time for which a response's body has held a permit. It rarely writes.
func (d *demandState) noteBody(body time.Duration) {
	if body > longBody {
		d.streamed.Add(int64(body))
	}
}

// measureDemand takes a sample, if one is due.
func (p *Pool) measureDemand(history *predict.Memory, isAwake bool, now mono.Time) {
	d := &p.demand
	s := demand.Sample{Took: now.Sub(d.at)}
	if d.at != 0 && s.Took < demand.Every*9/10 { // The ticks are not exact.
		return
	}
	if !isAwake {
		d.addEmpty(history, p.Name, s)
		d.at = now
		return
	}
	gate := p.gate.Stats()
	refused, waiting := p.countRefused(&gate), gate.Waiting
	held := int64(gate.InFlight+waiting) + p.tunnels.Load() + p.readers.Load()
	unsentSum := d.unsent.Load()
	// Attempts plus this offset are the requests that have wanted a permit.
	offset := float64(waiting) + float64(refused+unsentSum) - float64(p.retries.Value()) - float64(d.polls.Load())
	s.Arrivals = offset - d.offset
	s.Unsent = float64(unsentSum - d.unsentSum)
	s.IsFull = waiting > 0 || refused > d.refused
	s.Held = time.Duration(d.streamed.Swap(0))
	counts := make(map[uint64]endpointCounts, len(d.endpoints))
	for _, e := range p.balancer.Stats().Endpoints {
		last, next := d.endpoints[e.ID], endpointCounts{e.Leases, e.Failures + e.Faults, e.Waits, e.InFlight}
		counts[e.ID] = next
		waits := next.waits - last.waits
		mean, _ := waits.Mean()
		s.Arrivals += float64(next.leases - last.leases)
		s.Responses += float64(waits.Count())
		s.Failures += float64(next.failures - last.failures)
		s.Held += mean * time.Duration(waits.Count())
		held += e.InFlight + e.Tunnels
		s.InFlight += float64(next.inFlight)
		s.Growth += float64(next.inFlight - last.inFlight)
	}
	if d.at != 0 {
		d.peaks.Note(history, p.Name, d.meter.Add(s))
		d.permits.Store(math.Float64bits(d.meter.Permits()))
	}
	d.at = now
	d.offset = offset
	d.refused = refused
	d.unsentSum = unsentSum
	d.endpoints = counts
	p.activity.noteSample(held == 0 && p.fleet == nil, now) // Other gateways' requests fill a pool with shared permits.
}

// addEmpty takes the sample of an idle pool.
func (d *demandState) addEmpty(history *predict.Memory, pool string, s demand.Sample) {
	d.peaks.Note(history, pool, d.meter.Add(s))
	if d.permits.Load() != 0 {
		d.permits.Store(math.Float64bits(d.meter.Permits()))
	}
}

// countRefused returns the requests that were shed or refused by the queue so far.
func (p *Pool) countRefused(gate *shaping.GateStats) uint64 {
	refused := p.load.ShedCount()
	for reason := range shaping.Refusal(shaping.Refusals) {
		refused += gate.Of(reason)
	}
	return refused
}

func (p *Pool) demandStats() telemetry.DemandStats {
	s := telemetry.DemandStats{Pool: p.Name, Permits: math.Round(100*math.Float64frombits(p.demand.permits.Load())) / 100}
	if peak, ok := p.history.NextPeak(p.Name); ok {
		s.Forecast = new(math.Round(100*peak) / 100)
	}
	return s
}

// DemandStats returns the metrics of the pools' demand.
func (s *Set) DemandStats() []telemetry.DemandStats { return each(s, (*Pool).demandStats) }
