package shaping

import (
	"math"
	"time"

	"weir/internal/mono"
)

// Learned is what an estimator has found out about an upstream. With it, another one need not search again under load.
type Learned struct {
	Seats    float64       // the estimate
	Baseline time.Duration // the latency without a queue; 0 if it is not known
	Settled  bool          // the first search is over
	Ceiling  int           // the size of an upstream that refuses requests when it is full; 0 if it doesn't
}

// learner is an estimator that can pass on what it has learned.
type learner interface {
	learned() Learned
	adopt(l Learned, now mono.Time)
}

func (a *aimd) learned() Learned { return Learned{Seats: float64(a.limit)} }

func (a *aimd) adopt(l Learned, _ mono.Time) { a.limit = int(a.within(l.Seats)) }

func (v *vegas) learned() Learned {
	l := Learned{Seats: v.exact, Settled: v.slow}
	if base := min(v.base, v.previous); !math.IsInf(base, 1) {
		l.Baseline = time.Duration(base)
	}
	return l
}

func (v *vegas) adopt(l Learned, now mono.Time) {
	v.exact = v.within(l.Seats)
	v.slow = l.Settled
	if l.Baseline > 0 {
		v.base = float64(l.Baseline)
		v.since = now
	}
}

func (g *gradient) learned() Learned {
	l := Learned{Seats: g.knee, Settled: !g.starting}
	if g.early == earlyAnswers {
		l.Baseline = time.Duration(min(g.baseline, g.anchor))
	}
	return l
}

// skipSearch stands in for the first pair of rounds, because the upstream has just failed to keep up with twice the limit.
func (g *gradient) skipSearch() {
	g.guided = true
	if g.begun > 0 {
		return
	}
	if g.descending {
		g.knee = g.within(g.knee * (1 - descent))
	}
	g.begun++
	g.low = false
	g.fresh = false
	g.searching = false
	g.begin(2 * g.limit)
}

func (g *gradient) adopt(l Learned, now mono.Time) {
	g.knee = g.within(l.Seats)
	g.limit = int(g.knee)
	g.paired = now
	if l.Baseline <= 0 {
		return
	}
	g.baseline = float64(l.Baseline)
	g.anchor = g.baseline
	g.least = g.baseline
	g.early = earlyAnswers
	if l.Settled {
		g.begun = startPairs
		g.guided = true
		g.starting = false
		g.descending = false
		g.fresh = false
		g.searching = false
		g.begin(g.limit)
	}
}
