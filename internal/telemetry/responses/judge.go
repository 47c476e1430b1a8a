package responses

import (
	"slices"
	"time"
)

const (
	minute      = int(time.Minute / StepLength) // in steps
	recentSteps = minute / 2

	// leastOverdue is longer than a pause in typing, and shorter than a client's timeout of one second.
	leastOverdue = 950 * time.Millisecond

	// After so many steps and abandoned requests with hardly an answer, shorter waits are overdue too.
	silentShare            = 0.1 // of those requests and of the earlier answers; health checks may still pass
	silentSteps            = 3
	silentRequests         = 10
	silentOverdue          = 100 * time.Millisecond
	overdueWithoutBaseline = 600 * time.Millisecond
)

// judge follows one key. The zero value is ready for use.
type judge struct {
	now      int      // number of the current step
	window   []record // steps with requests, the oldest first
	baseline baseline
	silence  silence
}

type record struct {
	step int
	Sample
}

// silence is a run of steps in which clients left, and hardly any got an answer.
type silence struct {
	steps      int
	requests   uint64
	last       int     // number of its last step
	rateBefore float64 // answers per step
}

func (j *judge) noteSilence(s Sample) {
	if j.silence.steps == 0 || j.now-j.silence.last > recentSteps {
		j.silence = silence{rateBefore: j.baseline.rate}
	}
	left := s.Cancelled + s.Overdue
	switch {
	case s.Answers.Total() > silentShare*min(float64(left), j.silence.rateBefore):
		j.silence = silence{}
	case left > 0:
		j.silence.steps++
		j.silence.requests += left
		j.silence.last = j.now
	}
}

// step takes the requests of the next step.
func (j *judge) step(s Sample) Report {
	j.now++
	if !s.isEmpty() {
		j.window = append(j.window, record{j.now, s})
	}
	j.noteSilence(s)
	j.baseline.add(s.Answers)

	r := Report{Recent: j.last(recentSteps), Usual: j.baseline.quantile(0.5)}
	if steps := j.baseline.slowSteps(); steps > 0 {
		r.SlowFor = time.Duration(steps) * StepLength
		r.Slow = j.last(min(steps, recentSteps))
	}
	if 2*float64(r.Recent.Overdue) > r.Recent.timed() {
		r.Unanswered, r.Judged = r.Recent.Overdue, uint64(r.Recent.timed())
	}
	j.window = slices.DeleteFunc(j.window, func(old record) bool { return j.now-old.step >= recentSteps })
	return r
}

// last returns the requests of so many steps.
func (j *judge) last(steps int) (sum Sample) {
	for _, r := range j.window {
		if j.now-r.step < steps {
			sum = sum.Plus(r.Sample)
		}
	}
	return sum
}

// overdueAfter returns the wait after which a client that leaves was not just impatient.
func (j *judge) overdueAfter() time.Duration {
	switch {
	case j.silence.steps < silentSteps || j.silence.requests < silentRequests:
		return max(leastOverdue, 2*j.baseline.quantile(0.9))
	case j.baseline.isKnown():
		return max(silentOverdue, j.baseline.quantile(0.5)*5/4)
	}
	return overdueWithoutBaseline
}
