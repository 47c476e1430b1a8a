package predict

import (
	"cmp"

	"weir/limiter"
)

const (
	limitMargin    = 1.1 // the ordinary controller settles just below what demand needs
	pressureMargin = 0.1 // above the hour's usual pressure suspends the forecast

	climbGain  = 1.2  // of one step towards the forecast
	climbWait  = 2    // intervals with refusals before each step, so that the last step's pressure can show
	blameSteps = 20   // intervals after a step in which pressure counts as its result
	brakeShare = 0.02 // of the healthy factor, taken away in each interval under pressure
	brakeSteps = 10   // intervals; pressure that outlasts them has another cause
)

// Limit controls an adaptive limit. It is not safe for concurrent use.
type Limit struct {
	Memory *Memory
	Key    string

	own   limiter.Adaptation // the ordinary controller
	climb climb
	usual need
	guard guard
	view  View
}

// climb is a limit's way up to its forecast.
type climb struct {
	factor  float64 // in force if above the ordinary controller's
	healthy float64 // the factor before the last step; 0 once that step has proved harmless
	age     int     // intervals since the last step
	waited  int     // of them, with refusals
	braked  int     // intervals in a row under pressure
}

// Factors returns what multiplies the configured rate and burst. A forecast leaves the burst alone: a burst is spent before any
// pressure can show.
func (l *Limit) Factors() (rate, burst float64) {
	own := cmp.Or(l.own.Factor, 1)
	return max(own, l.climb.factor), own
}

// View returns the forecast as of the last step.
func (l *Limit) View() View { return l.view }

// Step takes one interval.
func (l *Limit) Step(o limiter.Observation) {
	// The ordinary controller sees what its own factor would have admitted. So it is ready to take over, and a forecast
	// cannot confirm itself.
	rate, own := l.Factors()
	refused := o.Admitted < o.Asked
	switch {
	case rate == own:
	case refused:
		o.Admitted *= own / rate
	default:
		o.Admitted = min(o.Admitted, own*float64(l.usual.Rate/l.usual.Level)*o.Every.Seconds())
	}
	l.own, l.view = l.own.Next(o), View{}
	now, on := l.Memory.now()
	if !on {
		l.climb = climb{}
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
	switch {
	case l.view.State == learning || l.own.Factor < 1 || l.own.Factor == 1 && !refused:
		l.climb = climb{}
	case l.view.State == suspended:
		l.brake(pressed)
	default:
		l.climb.step(rate, l.view.Factor, refused && o.Pressure <= float64(l.usual.Pressure)+pressureMargin/2)
	}
}

// step moves from the factor in force towards the forecast, if more is wanted.
func (c *climb) step(from, forecast float64, wanted bool) {
	if c.age++; c.age > blameSteps {
		c.healthy = 0
	}
	if wanted && from < forecast {
		if c.waited++; c.waited >= climbWait {
			*c = climb{factor: from * climbGain, healthy: from}
		}
	}
	c.factor = min(c.factor, forecast)
}

// brake falls back to the last healthy factor. Under pressure it also pulls the ordinary controller below that, which drains the
// queue that the climb has caused.
func (l *Limit) brake(pressed bool) {
	c := &l.climb
	switch {
	case c.healthy == 0 || c.braked >= brakeSteps:
		*c = climb{}
	case pressed:
		c.factor, c.braked = 0, c.braked+1
		if c.braked > 1 { // a single interval may be a pause
			l.own.Factor = min(l.own.Factor, max(1, c.healthy*(1-brakeShare*float64(c.braked))))
		}
	default:
		c.braked, l.own.Factor = 0, max(l.own.Factor, c.healthy)
	}
}
