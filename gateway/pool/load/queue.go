package load

import (
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// This file answers questions about a pool's queue, which is the fleet's if the permits are shared.

// ServesCritical reports whether critical requests hold some of the permits of a pool that is full.
func (p *Pool) ServesCritical() bool {
	if s := p.fleet(); s != nil && !s.NoCritical {
		return true
	}
	return p.gate.CriticalPermits() > 0
}

// DrainTime returns how long the queue needs until it has a permit for a request of band b, or 0 if that is not known.
func (p *Pool) DrainTime(b shaping.Band, now mono.Time) time.Duration {
	var fleet shaping.FleetQueue
	if s := p.fleet(); s != nil {
		fleet = shaping.FleetQueue{Limit: s.Limit, Depth: s.Depth, Hold: s.Hold}
		if s.Hold == 0 && s.Waiting > 0 { // An older coordinator sends only the pace.
			fleet.Hold = s.Pace * time.Duration(s.Limit)
		}
	}
	return p.gate.DrainTime(b, fleet, now)
}

// ExpectedWait returns how long a request with that forecast will probably wait, or 0 if that is not known.
func (p *Pool) ExpectedWait(f shaping.Forecast) time.Duration {
	if f.AtOnce {
		return 0
	}
	if f.Wait >= 0 && f.Position > 0 { // The rate of an empty queue may be from an earlier incident.
		return f.Wait
	}
	var limit int
	if s := p.fleet(); s != nil {
		limit = s.Limit
	} else {
		limit = p.gate.Stats().Limit
	}

	// On average, the next permit is free after half the time between two responses.
	gap := p.gate.ResponseTime() / time.Duration(max(1, limit))
	return time.Duration(f.Position)*gap + gap/2
}
