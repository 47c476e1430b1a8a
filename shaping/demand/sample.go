package demand

import (
	"math"
	"time"
)

const (
	maxFailed = 0.25 // share of failures above which a sample says nothing about the time
	same      = 1.1  // ratio within which two times or two numbers of permits count as equal
)

// Sample is what has happened in a pool since the last sample.
type Sample struct {
	Took     time.Duration
	Arrivals float64 // requests that have wanted a permit
	Unsent   float64 // those among them that found no endpoint
	InFlight float64 // requests that hold a permit at its end
	Growth   float64 // change of that number
	IsFull   bool    // whether requests wait for a permit or are refused; in a sum, whether that was always so

	Responses float64       // attempts that have ended
	Failures  float64       // failed ones among them
	Held      time.Duration // total time for which they held permits
}

func (s *Sample) add(more Sample) {
	s.IsFull = more.IsFull && (s.IsFull || s.Took == 0)
	s.Took += more.Took
	s.Arrivals += more.Arrivals
	s.Unsent += more.Unsent
	s.InFlight = more.InFlight
	s.Growth += more.Growth
	s.Responses += more.Responses
	s.Failures += more.Failures
	s.Held += more.Held
}

func (s *Sample) arrivalRate() float64 { return max(0, s.Arrivals) / s.Took.Seconds() }
func (s *Sample) throughput() float64  { return s.Responses / s.Took.Seconds() }
func (s *Sample) meanTime() float64    { return s.Held.Seconds() / s.Responses }

// slack is by how many the responses may differ from the arrivals by chance.
func (s *Sample) slack() float64 { return 0.1*s.Responses + math.Sqrt(s.Responses) }

// chance is the factor by which a mean or a rate may differ by chance. It is larger for few responses.
func (s *Sample) chance() float64 { return 1.25 + 3/math.Sqrt(s.Responses) }

// noise is the factor by which the mean of the same work may vary.
func (s *Sample) noise() float64 { return same + 2/math.Sqrt(s.Responses) }

func (s *Sample) hasTime(seconds float64) bool {
	return s.meanTime() <= s.noise()*seconds && seconds <= s.noise()*s.meanTime()
}

func (s *Sample) hasFailed() bool { return s.Failures > maxFailed*s.Responses }

func (s *Sample) hasBacklog() bool {
	return s.IsFull || max(s.Arrivals-s.Responses, s.Growth) > s.slack()
}

func (s *Sample) drainsBacklog() bool { return max(s.Responses-s.Arrivals, -s.Growth) > s.slack() }
