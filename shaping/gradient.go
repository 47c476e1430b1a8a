package shaping

import "weir/shaping/overload"

// gradient is the overload controller as an Estimator, which always has a limit. A gate runs a controller of its own, and takes
// only the settings from here.
type gradient struct {
	bounds
	start
	controller *overload.Controller
	ceiling    ceiling
}

func newGradient(b bounds, initial int, given start) *gradient {
	g := &gradient{bounds: b, start: given, controller: overload.NewLimiting(initial)}
	g.controller.SetBounds(b.min, b.max)
	return g
}

func (g *gradient) Limit() int { return g.ceiling.limit(g.controller.Limit(), g.min) }

func (g *gradient) Observe(o Observation) int {
	if o.Sample != Ignore {
		o.Refused = o.Sample == Drop // Without a gate, that is the only way to report a refusal.
		g.ceiling.observe(o)
		g.controller.Observe(o.request())
	}
	return g.Limit()
}

// Reshape is that of Reshaper.
func (g *gradient) Reshape(min, max int) error {
	b, err := newBounds(min, max)
	if err == nil {
		g.bounds = b
		g.controller.SetBounds(min, max)
	}
	return err
}
