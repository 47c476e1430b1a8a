// Package demand works out how many permits a pool's traffic needs, by Little's law: the rate at which requests want a
// permit, times how long they usually hold one. A server that is overloaded or hung responds late, which must not count as
// demand, so the usual time leaves such spells out.
package demand

import (
	"math"
	"time"
)

const (
	// Every is the time between two samples.
	Every = time.Second

	recentSamples = 10 // Demand is the mean of so many.

	// A batch of responses is judged once it has so many, or is so old.
	batchSize = 100
	batchTime = 10 * time.Second

	memory     = 10 * time.Minute // The usual time rests on the responses of so long at the busiest rate.
	busiestFor = 24 * time.Hour   // time in which the busiest rate fades
	slowSpell  = 10 * time.Minute // A slower time becomes usual after this,
	outnumber  = 100              // or once its responses outnumber the usual ones so many times.
	maxFailed  = 0.25             // share of failures above which a batch says nothing about the usual time
)

// Sample is what has happened in a pool since the last sample.
type Sample struct {
	Took     time.Duration
	Arrivals float64 // requests that have wanted a permit

	Responses, Failures float64       // attempts that have ended, and those of them that failed
	Waited              time.Duration // by those for their heads, together
	Streamed            time.Duration // for which bodies have held permits after that, together
}

func (s *Sample) add(more Sample) {
	s.Took += more.Took
	s.Arrivals += more.Arrivals
	s.Responses += more.Responses
	s.Failures += more.Failures
	s.Waited += more.Waited
	s.Streamed += more.Streamed
}

// Meter follows one pool. The zero value is ready. It is not safe for concurrent use.
type Meter struct {
	recent [recentSamples]Sample
	next   int    // index in recent
	batch  Sample // responses that have not been judged
	slow   Sample // the present spell of slow batches

	head, body float64 // usual seconds for each response
	weight     float64 // number of responses behind those
	busiest    float64 // responses per second
}

// Add takes the next sample, and returns the demand during it.
func (m *Meter) Add(s Sample) (permits float64) {
	m.recent[m.next] = s
	m.next = (m.next + 1) % recentSamples
	m.batch.add(s)
	switch b := m.batch; {
	case b.Responses == 0:
		m.batch = Sample{Streamed: b.Streamed}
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
	switch {
	case m.weight > 0 && head > chance*m.head:
		if m.slow.add(b); m.slow.Took < slowSpell && m.slow.Responses < outnumber*m.weight {
			return
		}
		m.weight = 0
	case head < m.head/chance && rate >= m.busiest/4: // The pool was in trouble, and this is more than a night's health checks.
		m.weight = 0
	}
	m.slow = Sample{}
	m.weight = min(m.weight, m.busiest*memory.Seconds()) + b.Responses
	m.head += (head - m.head) * b.Responses / m.weight
	m.body += (b.Streamed.Seconds()/b.Responses - m.body) * b.Responses / m.weight
}
