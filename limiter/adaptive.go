package limiter

import (
	"math"
	"time"
)

// Observation is one interval's input to the controller of an adaptive limit.
type Observation struct {
	Every    time.Duration // length of the interval
	Pressure float64       // load on the protected resource, 0 to 1
	Asked    float64       // units asked for in the interval
	Admitted float64       // units admitted in the interval
}

// Adaptation is the state of an adaptive limit's controller. Factor multiplies the configured limit. The zero value is the initial
// state.
type Adaptation struct {
	Factor float64 // MinFactor to MaxFactor; 0 stands for 1
	Level  float64 // demand, smoothed, in units a second
	Trend  float64 // its growth, in units a second per second
}

// The bounds of an adaptive limit, as multiples of the configured one.
const (
	MinFactor = 0.25
	MaxFactor = 2
)

// CalmPressure is the pressure up to which an adaptive limit grows with demand.
const CalmPressure = 0.5

// The constants of Next. doc.go says why it is stable with them.
const (
	evenPressure  = 0.7             // here the configured limit is right; beyond it shrinks
	adaptTime     = 4 * time.Second // time constant of the limit
	maxAdaptation = 0.1             // share of the way to its aim that the limit goes in one interval at most; more: faster, unstable from 0.14
	nearOne       = 0.01            // a factor this close to an aim of 1 is 1
	levelShare    = 0.5             // of Holt's linear smoothing: how much the last interval counts
	trendShare    = 0.3             // as above, for the trend
)

// Next returns the state after one interval, and ignores invalid observations. At low pressure the target factor is what the
// forecast demand needs, from 1 to MaxFactor. It falls to 1 at evenPressure, and to MinFactor at pressure 1. The factor's logarithm
// approaches the target with the time constant adaptTime. At low pressure a factor below 1 recovers as fast as it can fall.
func (a Adaptation) Next(o Observation) Adaptation {
	if a.Factor == 0 {
		a.Factor = 1
	}
	seconds := o.Every.Seconds()
	asked, admitted := max(0, o.Asked)/seconds, o.Admitted/seconds
	level := max(0, levelShare*asked+(1-levelShare)*(a.Level+a.Trend*seconds))
	trend := trendShare*(level-a.Level)/seconds + (1-trendShare)*a.Trend
	forecast := max(0, level+trend*seconds)
	if o.Every <= 0 || math.IsNaN(o.Pressure+admitted) || math.IsInf(admitted, 0) || math.IsNaN(forecast) || math.IsInf(level+math.Abs(trend), 0) {
		return a
	}
	a.Level, a.Trend = level, trend

	wanted := 1.0 // what demand would need, at most MaxFactor
	if asked > admitted {
		wanted = MaxFactor
		if admitted > 0 {
			wanted = min(max(1, a.Factor*forecast/admitted), MaxFactor)
		}
	}
	aim := 0.0 // ln of the factor
	switch p := min(max(o.Pressure, 0), 1); {
	case p <= CalmPressure:
		aim = math.Log(wanted)
	case p <= evenPressure:
		aim = math.Log(wanted) * (evenPressure - p) / (evenPressure - CalmPressure)
	default:
		aim = math.Log(MinFactor) * (p - evenPressure) / (1 - evenPressure)
	}
	share := min(1-math.Exp(-float64(o.Every)/float64(adaptTime)), maxAdaptation)
	x := math.Log(a.Factor)
	next := x + share*(aim-x)
	if x < 0 && o.Pressure <= CalmPressure {
		next = max(next, min(0, x-share*math.Log(MinFactor)))
	}
	if aim == 0 && math.Abs(next) < nearOne {
		next = 0
	}
	a.Factor = min(max(math.Exp(next), MinFactor), MaxFactor)
	return a
}

// Scaled returns r times f, to 1/1024 of a unit and with a burst of at least 1.
func (r Rate) Scaled(f float64) Rate {
	if f == 1 {
		return r
	}
	const fine = 1024
	s := Rate{N: times(r.N, f), Per: r.Per, Burst: times(r.Burst, f)}
	if n := math.Round(float64(r.N) * f * fine); n >= 1 && n < math.MaxInt64/2 && r.Per <= math.MaxInt64/fine {
		s.N, s.Per = int64(n), r.Per*fine
	}
	return s
}

// times is n·f rounded, within 1 and MaxInt64.
func times(n int64, f float64) int64 {
	if x := math.Floor(float64(n) * f); x < math.MaxInt64 {
		return max(1, int64(x))
	}
	return math.MaxInt64
}
