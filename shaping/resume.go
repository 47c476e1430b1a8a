package shaping

import (
	"math"
	"time"

	"weir/internal/mono"
)

// Expectation is what an upstream usually handles. The zero value expects nothing.
type Expectation struct {
	Seats   int
	Latency time.Duration
}

// Served sums up the responses that a gate's estimator was offered.
type Served struct {
	Answers  int
	Full     int           // of them, when no seat was free
	Latency  time.Duration // their sum
	Strained bool          // a request was dropped, or latency contradicted the expectation
}

// Served returns the sums since its last call.
func (g *Gate) Served(now mono.Time) (s Served) {
	g.withTuner(func(t *tuner) { s, t.resume.served = t.resume.served, Served{} }, now)
	return s
}

// Expect lets an adaptive limit go to e.Seats without a search, within the estimator's bounds. A sign of overload cancels that at
// once. Further calls then do nothing until Served has reported it.
// Expect reports whether the gate's algorithm takes expectations.
func (g *Gate) Expect(e Expectation, now mono.Time) (ok bool) {
	g.withTuner(func(t *tuner) {
		var raised raiser
		if raised, ok = t.estimator.(raiser); ok && !t.resume.served.Strained {
			t.resume.raiser, t.resume.Expectation = raised, e
		}
	}, now)
	return ok
}

// raiser is an Estimator that can skip part of its search. vegas is none, because it doubles faster than a loan grows.
type raiser interface {
	Estimator
	within(seats float64) float64
	// raise moves the limit up to seats, which the upstream has just handled. They are above the limit and within the bounds.
	raise(seats int)
	// halt says that the upstream queues what exceeds knee. ahead is what raise has added lately.
	halt(knee float64, ahead int)
}

func (a *aimd) raise(seats int) { a.limit, a.won = seats, 0 }

// halt waits out the head start twice over, because aimd would use it to fill the upstream's queue sooner.
func (a *aimd) halt(knee float64, ahead int) {
	unaided := max(a.limit-ahead, a.min)
	a.limit = min(a.limit, max(unaided, int(knee*resumeSlower)))
	a.won = -2 * (a.limit - unaided) * a.limit
}

// halt ends the search, which would double a limit that is already enough.
func (g *gradient) halt(knee float64, _ int) {
	g.knee = g.within(knee)
	g.fresh, g.searching, g.starting, g.descending = false, false, false, false
	g.begin(g.limit)
}

func (g *gradient) raise(seats int) {
	g.knee, g.limit, g.low = float64(seats), seats, false
	g.begin(0)
}

// resume lends seats above an estimator's limit, up to an Expectation.
//
// The upstream may have shrunk since the expectation was learned, so each round trip must confirm it. By Little's law, throughput
// times the usual latency is how many requests the upstream works on at once; its queue adds nothing to that. The estimator gets
// those seats, and the loan reaches to resumeLead times as many. The limit thus stays ahead of a ramp.
type resume struct {
	Expectation
	raiser raiser
	lent   int       // the limit including the loan
	ahead  float64   // see raiser.halt
	worked float64   // requests that the upstream worked on at once in the last round
	last   mono.Time // of the latest answer
	woke   mono.Time // when the latest pause ended
	round  round
	served Served
}

const (
	resumeLead   = 1.5
	resumeFade   = 0.25 // seats of head start that each round forgets
	resumeGap    = 12   // answers that fail to come make a pause
	resumeRound  = 16   // answers at least
	resumeSlower = 1.1  // times the usual latency, plus two standard errors of exponential latencies, ends the loan
)

// limit returns the limit in force, given the estimator's.
func (r *resume) limit(own int) int {
	if lent := min(r.lent, r.Seats); lent > own {
		return int(r.raiser.within(float64(lent)))
	}
	return own
}

// observe takes an observation made under limit, and returns the new limit.
func (r *resume) observe(e Estimator, o Observation, limit int) int {
	switch o.Sample {
	case Drop:
		r.cancel()
	case Success:
		r.served.Answers++
		r.served.Latency += o.RTT
		if o.InFlight >= limit {
			r.served.Full++
		}
	}
	if r.Seats == 0 || r.Seats <= e.Limit() && r.ahead == 0 {
		r.lent, r.ahead, r.round.start = 0, 0, 0
		return e.Observe(o)
	}
	if own := e.Limit(); o.InFlight <= own || limit <= own { // lent seats would falsify the estimator's experiments
		e.Observe(o)
	}
	if o.Sample == Success {
		r.confirm(o, limit)
	}
	return r.limit(e.Limit())
}

func (r *resume) cancel() { r.Seats, r.served.Strained = 0, true }

// paused reports whether o sat through a pause of the upstream. Its latency then says nothing about capacity.
func (r *resume) paused(o Observation) bool {
	if gap := o.Now.Sub(r.last); gap > max(r.Latency/4, shortTime, resumeGap*r.Latency/time.Duration(max(1, o.InFlight))) && gap < o.RTT {
		r.woke, r.lent = o.Now, 0
	}
	r.last = o.Now
	return r.woke != 0 && o.Now.Sub(r.woke) < o.RTT
}

// confirm adds o to the round, and renews or cancels the loan when the round ends.
func (r *resume) confirm(o Observation, limit int) {
	if r.paused(o) || r.round.start == 0 {
		r.round = round{start: o.Now}
		return
	}
	r.round.answers++
	r.round.rtt += float64(o.RTT)
	if o.InFlight >= limit {
		r.round.full++
	}
	n, usual, elapsed := float64(r.round.answers), float64(r.Latency), o.Now.Sub(r.round.start)
	if n < resumeRound || elapsed < max(r.Latency, shortTime) {
		return
	}
	latency, binds := r.round.rtt/n, float64(r.round.full) >= fullShare*n
	r.round = round{start: o.Now}
	working := n * min(usual, latency) / float64(elapsed)
	r.lent = int(resumeLead * working)
	handled := min(int(working), r.Seats)
	queues := latency > usual*(resumeSlower+2/math.Sqrt(n))
	if binds && !queues && r.limit(0) <= limit { // the loan is used up, so the estimator searches on from here
		handled = limit
	}
	own := r.raiser.Limit()
	if handled = int(r.raiser.within(float64(handled))); handled > own {
		r.raiser.raise(handled)
	}
	r.ahead = max(0, r.ahead+float64(r.raiser.Limit()-own)-resumeFade)
	if queues {
		r.cancel()
		if r.ahead > 0 {
			r.raiser.halt(max(working, r.worked), int(r.ahead))
		}
	}
	r.worked = working
}
