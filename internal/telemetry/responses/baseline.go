package responses

import (
	"math"
	"time"

	"weir/internal/telemetry/latency"
)

const (
	knownAnswers = 10
	fade         = 1 - 1/float64(30*minute) // share of the usual waits that is kept in each step with answers

	// An answer is late if it exceeds all three of these.
	lateMedians = 4
	lateTails   = 2                      // times the 90th percentile
	lateBy      = 200 * time.Millisecond // beyond the median

	lateShare   = 1.0 / 3 // of a step's answers, which begins a streak; half as much continues a slowdown
	streakSteps = 3       // steps with answers that make a slowdown
	streakLate  = 6       // late answers that make one
	promptLoss  = 0.25    // share of the usual prompt answers that a slowdown costs

	longestStreak   = 2 * minute  // until a streak that is no slowdown becomes usual
	longestSlowdown = 60 * minute // until a slowdown does
)

// baseline learns the usual waits, and finds slowdowns. It doesn't learn from a slowdown, or from the step in which one began.
type baseline struct {
	usual   latency.Counts
	pending latency.Counts // answers of the last step, which may be the start of a streak
	rate    float64        // answers per step in about the last minute before any streak
	steps   int            // steps that rate covers
	streak  streak
}

// streak is a run of steps with many late answers.
type streak struct {
	answers    latency.Counts
	steps      int // all since its start
	busySteps  int // those with answers
	idleSteps  int // those since the last answer
	isSlowdown bool
}

func (b *baseline) isKnown() bool { return b.usual.Total() >= knownAnswers }

// quantile returns a quantile of the usual waits, or 0 if there has been no answer.
func (b *baseline) quantile(q float64) time.Duration { return b.usual.Quantile(q) }

// late returns how many of the answers are late.
func (b *baseline) late(answers latency.Counts) float64 {
	median := b.quantile(0.5)
	bound := max(lateMedians*median, lateTails*b.quantile(0.9), median+lateBy)
	return answers.Total() - answers.UpTo(bound)
}

// add takes the answers of the next step.
func (b *baseline) add(answers latency.Counts) {
	share := lateShare
	if b.streak.isSlowdown {
		share /= 2
	}
	switch n := answers.Total(); {
	case n == 0 && b.streak.steps > 0:
		b.streak.steps++
		b.streak.idleSteps++
		if b.streak.idleSteps >= recentSteps {
			b.endStreak()
		}
	case n == 0:
		b.noteRate(0)
	case !b.isKnown():
		b.learn(answers)
		b.noteRate(n)
	case b.late(answers) >= share*n:
		b.extendStreak(answers)
	default:
		b.endStreak()
		b.learn(b.pending)
		b.pending = answers
		b.noteRate(n)
	}
}

func (b *baseline) learn(answers latency.Counts) {
	if len(answers) > 0 {
		b.usual = answers.Plus(b.usual, fade)
	}
}

func (b *baseline) noteRate(answers float64) {
	if len(b.usual) > 0 {
		b.steps = min(b.steps+1, minute)
		b.rate += (answers - b.rate) / float64(b.steps)
	}
}

func (b *baseline) extendStreak(answers latency.Counts) {
	s := &b.streak
	b.pending = nil
	s.answers = s.answers.Plus(answers, 1)
	s.steps++
	s.busySteps++
	s.idleSteps = 0

	// If prompt answers keep coming at their usual rate, the late ones are further requests of a slower kind.
	late := b.late(s.answers)
	prompt := s.answers.Total() - late
	expected := b.rate * float64(s.steps)
	displaced := (prompt == 0 && expected >= streakSteps) || expected-prompt > max(promptLoss*expected, 2*math.Sqrt(expected))
	if displaced && s.busySteps >= streakSteps && late >= streakLate {
		s.isSlowdown = true
	}

	switch {
	case s.steps >= longestSlowdown:
		*b = baseline{usual: s.answers}
	case s.steps >= longestStreak && !s.isSlowdown:
		b.endStreak()
	}
}

func (b *baseline) endStreak() {
	if !b.streak.isSlowdown {
		b.learn(b.streak.answers)
	}
	b.streak = streak{}
}

// slowSteps returns the length of the current slowdown, or 0.
func (b *baseline) slowSteps() int {
	if !b.streak.isSlowdown {
		return 0
	}
	return b.streak.steps
}
