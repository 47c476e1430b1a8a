// Package demand works out how many permits a pool's traffic needs, by Little's law: the rate at which requests want a
// permit, times how long they usually hold one.
//
// A server that is overloaded or hung responds late, which must not count as demand. But responses also get slower when clients
// ask for slower paths. So a slow spell becomes the baseline only if the servers keep up with the requests, if some requests
// still take the baseline time, or after ten minutes.
package demand

import (
	"cmp"
	"math"
	"time"
)

const (
	// Every is the time between two samples.
	Every = time.Second

	recentSamples = 10 // number of samples whose mean is the demand

	batchSize = 100              // number of responses that complete a batch
	batchTime = 10 * time.Second // age that completes a smaller batch

	memory       = 10 * time.Minute // span of the responses behind the usual time, at the busiest rate
	firstMemory  = 15 * time.Second // that span during firstBodies
	firstBodies  = 2 * time.Minute  // time after the first response in which the first long bodies end
	busiestFor   = 24 * time.Hour   // time in which the busiest rate fades
	spellLasts   = 10 * time.Minute // time after which any slow spell is the new baseline
	healthyLasts = 10 * time.Second // time after which a slow spell of healthy servers is
	maxFailed    = 0.25             // share of failures above which a batch says nothing about the usual time
)

// Sample is what has happened in a pool since the last sample.
type Sample struct {
	Took     time.Duration
	Arrivals float64 // requests that have wanted a permit

	Responses float64       // attempts that have ended
	Failures  float64       // failed ones among them
	Waited    time.Duration // total wait for the responses' heads
	Streamed  time.Duration // total time for which their bodies then held permits
	Quickest  time.Duration // shortest wait for a head, or 0
}

func (s *Sample) add(more Sample) {
	s.Took += more.Took
	s.Arrivals += more.Arrivals
	s.Responses += more.Responses
	s.Failures += more.Failures
	s.Waited += more.Waited
	s.Streamed += more.Streamed
	if more.Quickest > 0 {
		s.Quickest = min(cmp.Or(s.Quickest, more.Quickest), more.Quickest)
	}
}

// Meter follows one pool. The zero value is ready. It is not safe for concurrent use.
type Meter struct {
	recent [recentSamples]Sample
	next   int    // index in recent
	batch  Sample // responses that have not been judged

	head, body float64       // usual seconds for each response
	weight     float64       // number of responses behind those
	busiest    float64       // responses per second
	age        time.Duration // time covered by the judged batches

	slowFor    time.Duration // length of the present spell of slow heads
	healthyFor time.Duration // its latest part in which the servers seemed healthy
	longFor    time.Duration // length of the present spell of long bodies
}

// Add takes the next sample, and returns the demand during it.
func (m *Meter) Add(s Sample) (permits float64) {
	m.recent[m.next] = s
	m.next = (m.next + 1) % recentSamples
	m.batch.add(s)
	switch b := m.batch; {
	case b.Responses == 0:
	case b.Responses >= batchSize || b.Took >= batchTime || m.weight == 0:
		m.judge(b)
		m.batch = Sample{}
	}
	return m.permitsFor(s)
}

// Permits returns the demand of the last ten seconds. It is 0 until the pool has responded.
func (m *Meter) Permits() float64 {
	var sum Sample
	for _, s := range m.recent {
		sum.add(s)
	}
	return m.permitsFor(sum)
}

func (m *Meter) permitsFor(s Sample) float64 {
	if s.Took <= 0 {
		return 0
	}
	return max(0, s.Arrivals) / s.Took.Seconds() * (m.head + m.body)
}

// judge updates the usual time with a batch, unless that shows a server in trouble.
func (m *Meter) judge(b Sample) {
	if b.Failures > maxFailed*b.Responses {
		return
	}
	head, rate := b.Waited.Seconds()/b.Responses, b.Responses/b.Took.Seconds()
	m.busiest = max(rate, m.busiest*math.Exp(-b.Took.Seconds()/busiestFor.Seconds()))
	chance := 1.25 + 3/math.Sqrt(b.Responses) // The mean of few responses varies more.
	m.age += b.Took
	switch {
	case m.weight > 0 && head > chance*m.head:
		if !m.acceptsSlow(b) {
			return
		}
		m.weight = 0
	case head < m.head/chance && rate >= m.busiest/4: // The pool may have been in trouble. This is more than a night's health checks.
		m.weight = 0
	}
	m.slowFor = 0
	m.healthyFor = 0
	body, span := m.judgeBodies(b, chance), memory
	if m.age < firstBodies {
		span = firstMemory
	}
	m.weight = min(m.weight, m.busiest*span.Seconds()) + b.Responses
	m.head += (head - m.head) * b.Responses / m.weight
	m.body += (body - m.body) * b.Responses / m.weight
}

// acceptsSlow takes a batch of a slow spell, and reports whether the spell is the new baseline.
func (m *Meter) acceptsSlow(b Sample) bool {
	keepsUp := math.Abs(b.Arrivals-b.Responses) <= 0.1*b.Responses+math.Sqrt(b.Responses)
	hasQuickOnes := b.Quickest > 0 && b.Quickest.Seconds() <= 1.25*m.head+0.001
	m.slowFor += b.Took
	m.healthyFor += b.Took
	if b.Failures > 0.01*b.Responses || !(keepsUp || hasQuickOnes) {
		m.healthyFor = 0
	}
	// The first batch of an overload may have begun before it.
	return m.slowFor >= spellLasts || (m.healthyFor >= healthyLasts && m.slowFor > b.Took)
}

// judgeBodies returns the seconds for each body that a batch counts with. One large download makes a batch long. A run of long
// batches shows a server that queues behind its heads.
func (m *Meter) judgeBodies(b Sample, chance float64) float64 {
	body, isSpell := b.Streamed.Seconds()/b.Responses, m.longFor > 0 && m.longFor < spellLasts
	if m.age < firstBodies || body <= chance*(m.head+m.body) {
		m.longFor = 0
		return body
	}
	m.longFor += b.Took
	if isSpell {
		return m.body
	}
	return body
}
