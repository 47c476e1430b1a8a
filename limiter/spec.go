package limiter

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/base/printable"
)

// Algorithm is how a policy counts. doc.go defines each and derives its bound.
type Algorithm uint8

// The algorithms.
const (
	TokenBucket   Algorithm = iota // a burst at once, refilled steadily
	LeakyBucket                    // like TokenBucket, but with MaxWait it spaces requests evenly
	SlidingWindow                  // at most Rate.N in every interval of Rate.Per
	FixedWindow                    // at most Rate.N in each interval of Rate.Per, counted from 1970
	Concurrency                    // at most Rate.N at once; given back when done
	Adaptive                       // a token bucket whose rate a controller moves: see Adaptation
	Quota                          // at most Rate.N in each period of a calendar
)

var algorithmNames = [...]string{"token_bucket", "leaky_bucket", "sliding_window", "fixed_window", "concurrency", "adaptive", "quota"}

// String returns the name that the configuration uses.
func (a Algorithm) String() string { return algorithmNames[a] }

// AlgorithmOf returns the algorithm of that name.
func AlgorithmOf(name string) (a Algorithm, ok bool) {
	i := slices.Index(algorithmNames[:], name)
	return Algorithm(max(i, 0)), i >= 0
}

// MaxParts is the maximum number of sub-windows in a sliding window.
const MaxParts = 1000

// maxLimit is the most units of windows, quotas and seats: sums of two stay in 64 bits.
const maxLimit = 1 << 62

// maxWindowed is the most units of a sliding window: sub-windows are counted in 32 bits, and what is settled late may exceed the limit.
const maxWindowed = 1 << 31

// Spec describes a limit. The zero Algorithm is the token bucket.
type Spec struct {
	Algorithm Algorithm
	Rate      Rate          // windows use N and Per; Quota and Concurrency use only N
	Parts     int           // SlidingWindow: sub-windows, 1 to MaxParts
	Calendar  Calendar      // Quota
	MaxWait   time.Duration // TokenBucket, LeakyBucket, Adaptive: the longest wait; 0 rejects at once

	// AlwaysSoon gives Soon to every request that only estimates keep out, even if its units refill earlier. The caller can
	// then tell such a request from one that exceeds the limit.
	AlwaysSoon bool
}

// Validate returns an error if s is out of range.
func (s Spec) Validate() error {
	switch s.Algorithm {
	case TokenBucket, LeakyBucket, Adaptive:
		if s.MaxWait < 0 || s.MaxWait > maxWait {
			return fmt.Errorf("the maximum wait (%v) must be between 0 and %v",
				printable.ExactDuration(s.MaxWait), printable.ExactDuration(maxWait))
		}
		return s.Rate.Validate()
	case SlidingWindow:
		if s.Parts < 1 || s.Parts > MaxParts {
			return fmt.Errorf("the number of sub-windows (%d) must be between 1 and %d", s.Parts, MaxParts)
		}
		if s.Rate.Per < time.Duration(s.Parts) {
			return fmt.Errorf("a window of %v is too short for %d sub-windows", printable.ExactDuration(s.Rate.Per), s.Parts)
		}
		fallthrough
	case FixedWindow:
		if s.Rate.Per < 1 || s.Rate.Per > maxRefill/2 {
			return fmt.Errorf("the window (%v) must be positive and under 36 years", printable.ExactDuration(s.Rate.Per))
		}
	case Quota:
		if err := s.Calendar.validate(); err != nil {
			return err
		}
	case Concurrency:
	default:
		return fmt.Errorf("algorithm %d is unknown", s.Algorithm)
	}
	most := int64(maxLimit)
	if s.Algorithm == SlidingWindow {
		most = maxWindowed
	}
	if s.Rate.N < 1 || s.Rate.N > most {
		return fmt.Errorf("the limit (%d) must be between 1 and %d", s.Rate.N, most)
	}
	return nil
}

// maxWait keeps what is spent ahead of time in the range of the arithmetic.
const maxWait = time.Hour

// newMeter prepares s, which must be valid. epoch is the wall clock at mono.Time(0), in nanoseconds since 1970.
func newMeter(s Spec, epoch int64) meter {
	switch s.Algorithm {
	case SlidingWindow:
		return &sliding{limit: s.Rate.N, per: uint64(s.Rate.Per), parts: int64(s.Parts), epoch: epoch}
	case FixedWindow:
		return &windows{limit: s.Rate.N, periods: fixedPeriods{int64(s.Rate.Per), epoch}}
	case Quota:
		return &windows{limit: s.Rate.N, periods: &calendarPeriods{calendar: s.Calendar, epoch: epoch}}
	case Concurrency:
		return seats{limit: s.Rate.N}
	}
	g := newGCRA(s.Rate)
	g.wait, g.smooth = int64(s.MaxWait), s.Algorithm == LeakyBucket && s.MaxWait > 0
	return g
}

// units is the most that can be left.
func (s *Spec) units() int64 {
	switch s.Algorithm {
	case SlidingWindow, FixedWindow, Quota, Concurrency:
		return s.Rate.N
	}
	return s.Rate.Burst
}
