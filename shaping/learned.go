package shaping

import (
	"time"

	"weir/internal/base/mono"
)

// Learned is what an estimator has found out about an upstream. With it, another one need not search again under load.
type Learned struct {
	Seats    float64       // the upstream's size; 0 if it has never been full
	Baseline time.Duration // the latency without a queue; 0 if it is not known
	Settled  bool          // the same as Needed; older gateways take it for the end of their first search
	Ceiling  int           // the size of an upstream that refuses requests when it is full; 0 if it doesn't
	Needed   bool          // the upstream is being limited
}

// law is an estimator that moves the limit by its own rules, once the controller has found that a limit is needed.
type law interface {
	Estimator
	adopt(limit int, usual time.Duration, now mono.Time)
}

func (a *aimd) adopt(limit int, _ time.Duration, _ mono.Time) {
	a.limit = int(a.within(float64(limit)))
}

func (v *vegas) adopt(limit int, usual time.Duration, now mono.Time) {
	v.exact = v.within(float64(limit))
	v.slow = true
	if usual > 0 {
		v.base = float64(usual)
		v.previous = v.base
		v.since = now
	}
}
