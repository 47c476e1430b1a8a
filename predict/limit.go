package predict

import (
	"cmp"

	"weir/limiter"
)

const (
	limitMargin    = 1.1 // the ordinary controller settles just below what demand needs
	pressureMargin = 0.1 // above the hour's usual pressure suspends the forecast
)

// Limit controls an adaptive limit. It is not safe for concurrent use.
type Limit struct {
	Memory *Memory
	Key    string

	own   limiter.Adaptation // runs as if there were no forecast
	usual need
	guard guard
	view  View
}

// Factors returns what multiplies the configured rate and burst. A forecast leaves the burst alone: a burst is spent before any
// pressure can show.
func (l *Limit) Factors() (rate, burst float64) {
	own := cmp.Or(l.own.Factor, 1)
	if l.view.State == active && own >= 1 {
		return max(own, l.view.Factor), own
	}
	return own, own
}

// View returns the forecast as of the last step.
func (l *Limit) View() View { return l.view }

// Step takes one interval.
func (l *Limit) Step(o limiter.Observation) {
	// The ordinary controller sees what its own factor would have admitted. So it is ready to take over, and a forecast
	// cannot confirm itself.
	rate, own := l.Factors()
	switch {
	case rate == own:
	case o.Admitted < o.Asked:
		o.Admitted *= own / rate
	default:
		o.Admitted = min(o.Admitted, own*float64(l.usual.Rate/l.usual.Level)*o.Every.Seconds())
	}
	l.own, l.view = l.own.Next(o), View{}
	now, on := l.Memory.now()
	if !on {
		return
	}
	var n need
	pressed := o.Pressure > limiter.CalmPressure
	if !pressed && own > 1 && o.Admitted > 0 && o.Admitted < o.Asked && o.Every > 0 {
		n = need{float32(own), float32(o.Admitted / o.Every.Seconds()), float32(max(0, o.Pressure))}
	}
	l.usual, l.view.Basis = l.Memory.note(l.Key, now, n, func(n need) float32 { return n.Level })
	l.view.Factor = round2(min(max(1, limitMargin*float64(l.usual.Level)), limiter.MaxFactor))
	pressed = pressed || l.usual.Level > 0 && o.Pressure > float64(l.usual.Pressure)+pressureMargin
	l.view.State = l.guard.step(now, pressed, l.view.Basis)
}
