package shaping

import (
	"fmt"
	"math"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/overload"
)

// Sample classifies a finished request for an Estimator.
type Sample uint8

const (
	Success Sample = iota // answered: its latency counts
	Ignore                // says nothing: it never reached the upstream
	Drop                  // a sign of overload: a timeout, a reset, or a 503 for which its endpoint is rested

	// Abandoned is a request whose client stopped waiting for the response. The gate judges those, and an Estimator gets Ignore.
	Abandoned
)

// Observation describes a request that has released its seat.
type Observation struct {
	RTT      time.Duration // from getting the seat to the response header
	InFlight int           // seats in use at release, including this one
	Sample   Sample
	Now      mono.Time
	Refused  bool   // whether the upstream refused, as when it is full; it caps an adaptive limit, but estimators ignore it
	Flow     uint64 // of the request, if the gate shares time and knows it; otherwise 0

	Held time.Duration // from getting the permit to its release, if that is longer than RTT

	Route uint32 // hash of the route or its path group, the same at all gateways; 0 if it is not known
	Crowd int    // permits in use when the request got its own, including that one; 0 if it is not known
}

func (o Observation) forEstimator() Observation {
	if o.Sample == Abandoned {
		o.Sample = Ignore
	}
	return o
}

func (o Observation) request() overload.Request {
	return overload.Request{
		Group:    o.Route,
		Answered: o.Sample == Success,
		Latency:  o.RTT,
		Held:     o.Held,
		Crowd:    o.Crowd,
		InFlight: o.InFlight,
		End:      o.Now,
	}
}

// Estimator finds how many concurrent requests an upstream can handle. It reads no clock. Not safe for concurrent use.
type Estimator interface {
	// Observe records o and returns the new limit.
	Observe(o Observation) (limit int)
	// Limit returns the current limit.
	Limit() int
}

// Reshaper is implemented by every Estimator that NewEstimator returns.
type Reshaper interface {
	// Reshape changes the limit's range and keeps what was learned. It validates like EstimatorConfig.Validate.
	Reshape(min, max int) error
}

// Algorithm selects an Estimator. The zero value is Gradient.
type Algorithm uint8

const (
	Gradient Algorithm = iota // keeps a short queue in an upstream that is full: the default
	Vegas                     // keeps a few requests queued in the upstream, by the smallest latency seen
	AIMD                      // grows until something is dropped; deaf to latency
	Fixed                     // always Initial
)

var algorithms = [...]string{Gradient: "gradient", Vegas: "vegas", AIMD: "aimd", Fixed: "fixed"}

func (a Algorithm) String() string {
	if int(a) < len(algorithms) {
		return algorithms[a]
	}
	return fmt.Sprintf("Algorithm(%d)", uint8(a))
}

// ParseAlgorithm is the inverse of String.
func ParseAlgorithm(s string) (Algorithm, error) {
	for a, name := range algorithms {
		if s == name {
			return Algorithm(a), nil
		}
	}
	return 0, fmt.Errorf("unknown concurrency algorithm %q: use gradient, vegas, aimd or fixed", s)
}

// EstimatorConfig configures an Estimator. Zero fields get their defaults.
type EstimatorConfig struct {
	Algorithm Algorithm
	Min       int // higher avoids starvation after a bad estimate, but overloads a small upstream
	Max       int // lower limits the harm of a bad estimate, but underuses a large upstream
	Initial   int // the default is clamped to Min and Max; a Gate then starts without a limit
}

// Defaults of EstimatorConfig.
const (
	DefaultMin     = 8
	DefaultMax     = 4096
	DefaultInitial = 20
)

// withDefaults fills in what is 0.
func (c EstimatorConfig) withDefaults() EstimatorConfig {
	if c.Min == 0 {
		c.Min = DefaultMin
		if c.Max > 0 {
			c.Min = min(DefaultMin, c.Max)
		}
	}
	if c.Max == 0 {
		c.Max = max(DefaultMax, c.Min)
	}
	if c.Initial == 0 {
		c.Initial = min(max(DefaultInitial, c.Min), c.Max)
	}
	return c
}

// Validate applies the defaults, then checks the algorithm and that 1 ≤ Min ≤ Initial ≤ Max < 2^31.
func (c EstimatorConfig) Validate() error {
	c = c.withDefaults()
	if int(c.Algorithm) >= len(algorithms) {
		return fmt.Errorf("unknown concurrency algorithm %d", c.Algorithm)
	}
	if _, err := newBounds(c.Min, c.Max); err != nil {
		return err
	}
	if c.Initial < c.Min || c.Initial > c.Max {
		return fmt.Errorf("initial concurrency limit %d must be between %d and %d", c.Initial, c.Min, c.Max)
	}
	return nil
}

// NewEstimator validates c and returns a new estimator.
func NewEstimator(c EstimatorConfig) (Estimator, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	given := start(c.Initial)
	c = c.withDefaults()
	b := bounds{c.Min, c.Max}
	switch c.Algorithm {
	case Vegas:
		return newVegas(b, c.Initial, given), nil
	case AIMD:
		return &aimd{bounds: b, start: given, limit: c.Initial}, nil
	case Fixed:
		return &fixed{b, c.Initial}, nil
	}
	return newGradient(b, c.Initial, given), nil
}

// adaptive is an estimator for which a gate runs the overload controller.
type adaptive interface {
	initial() int
	highest() int
}

// start is EstimatorConfig.Initial without its default.
type start int

func (s start) initial() int { return int(s) }

// maxSeats is the highest limit. It fits the 31 bits that a gate has for it.
const maxSeats = math.MaxInt32

// bounds of a limit.
type bounds struct{ min, max int }

func newBounds(min, max int) (bounds, error) {
	switch {
	case min < 1:
		return bounds{}, fmt.Errorf("minimum concurrency limit %d is below 1", min)
	case max < min:
		return bounds{}, fmt.Errorf("maximum concurrency limit %d is below the minimum, %d", max, min)
	case max > maxSeats:
		return bounds{}, fmt.Errorf("maximum concurrency limit %d is above %d", max, maxSeats)
	}
	return bounds{min, max}, nil
}

func (b bounds) highest() int { return b.max }

func (b bounds) within(x float64) float64 {
	return min(max(x, float64(b.min)), float64(b.max))
}

// fixed is the estimator that does not estimate.
type fixed struct {
	bounds
	wanted int
}

func (f *fixed) Observe(Observation) int { return f.Limit() }
func (f *fixed) Limit() int              { return int(f.within(float64(f.wanted))) }

func (f *fixed) Reshape(min, max int) error {
	b, err := newBounds(min, max)
	if err == nil {
		f.bounds = b
	}
	return err
}
