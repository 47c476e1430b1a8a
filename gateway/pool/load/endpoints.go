package load

import (
	"errors"
	"fmt"
	"sync/atomic"

	"weir/internal/base/mono"
	"weir/shaping"
)

// ErrNoReports is the reading of a pool whose endpoints have not responded lately. That is normal for an idle pool.
var ErrNoReports = errors.New("no endpoint has reported its load recently")

// endpointSignal is a pool's state of the signal that its endpoints report.
type endpointSignal struct {
	source  atomic.Pointer[func(mono.Time) shaping.Reading] // nil: the signal is off for this pool
	reading atomic.Pointer[shaping.Reading]                 // of the last tick; nil while the signal is off
	sheds   atomic.Bool
}

// ReadEndpointsFrom sets the function that gives the mean utilization of the pool's endpoints at each tick. nil turns that
// signal off for the pool. Call it before [Monitor.Install].
func (p *Pool) ReadEndpointsFrom(source func(mono.Time) shaping.Reading) {
	if source == nil {
		p.endpoints.source.Store(nil)
		return
	}
	p.endpoints.source.Store(&source)
}

// installLocked gives the pool its settings. A pool without a source leaves the endpoints signal out.
func (p *Pool) installLocked(signals shaping.LoadConfig, shed shaping.ShedConfig) error {
	if p.endpoints.source.Load() == nil {
		signals.Endpoints = 0
		p.endpoints.reading.Store(nil)
		p.endpoints.sheds.Store(false)
	}
	return p.gauge.install(signals, shed)
}

// Endpoints returns the mean utilization that the pool's endpoints had reported at the last tick, from 0 to 1. Its error is
// ErrNoReports if the pool is idle or the signal is off. Any other error says why the responses give no utilization.
func (p *Pool) Endpoints() shaping.Reading {
	if r := p.endpoints.reading.Load(); r != nil {
		return *r
	}
	return shaping.Unread(ErrNoReports)
}

// ShedsForEndpoints reports whether the pool sheds because of the load that its endpoints report. Its queue may be empty then.
func (p *Pool) ShedsForEndpoints() bool { return p.endpoints.sheds.Load() }

// readEndpointsLocked gives the pool's meter the utilization of its endpoints.
func (p *Pool) readEndpointsLocked(now mono.Time) {
	source := p.endpoints.source.Load()
	if source == nil || p.gauge.meter == nil {
		return
	}
	r := (*source)(now)
	p.endpoints.reading.Store(&r)
	p.gauge.meter.SetEndpoints(r)
}

// noteShedCause records whether the endpoints' signal is what sheds, after a tick that has found load l.
func (p *Pool) noteShedCause(l *shaping.Load, threshold float64) {
	s := p.gauge.shedder.Load()
	sheds := s != nil && s.Share() > 0
	p.endpoints.sheds.Store(sheds && l.EndpointsLead(threshold, p.ShedsForEndpoints()))
}

// addEndpointProblems lists the pools whose responses give no utilization, and makes the first the error of the signal.
func (v *View) addEndpointProblems(pools []*Pool) {
	for _, p := range pools {
		err := p.Endpoints().Err
		if err == nil || errors.Is(err, ErrNoReports) {
			continue
		}
		if v.Unreported == nil {
			v.Unreported = map[string]string{}
			signal := v.Signals[shaping.Endpoints.String()]
			signal.Error = fmt.Sprintf("pool %s: %v", p.name, err)
			v.Signals[shaping.Endpoints.String()] = signal
		}
		v.Unreported[p.name] = err.Error()
	}
}
