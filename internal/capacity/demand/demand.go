// Package demand works out how many permits a pool's traffic needs, by Little's law: the rate at which requests want a
// permit, times how long one holds it.
//
// While the servers keep up, that time is the plain mean. In a backlog it includes waiting, which more servers may not end: they
// may share a database. A slower time therefore only doubles the demand, until it proves to be work: added permits have raised the
// throughput, or the servers have kept up at a steady time. If doubling adds no permits, a full pool tries some more.
package demand

import (
	"math"
	"time"
)

const (
	// Every is the time between two samples.
	Every = time.Second

	recentSamples = 10 // number of samples whose mean is the demand

	batchTime = 10 * time.Second // span of the responses that are judged together
	maxFailed = 0.25             // share of failures above which a batch says nothing about the time

	memory      = 2 * time.Minute // span of the responses behind the usual time
	leastMemory = 1000            // the least number of those responses

	slowBatches  = 2 // in a row, which replace the usual time
	quickBatches = 4 // more than slow ones, because occasional slow requests leave quick batches between them

	maxSlowdown = 2               // factor by which a backlog may raise the usual time
	trialAfter  = 2 * time.Minute // length of a backlog after which a full pool asks for more permits in any case
	steadyFor   = 2 * time.Minute // time without a backlog in which a slower time must not rise
	trialGrowth = 1.4             // factor by which it asks for more; with the manual's headroom, that nearly doubles the servers
	same        = 1.1             // ratio within which two times or two numbers of permits count as equal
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

// Meter follows one pool. The zero value is ready. It is not safe for concurrent use.
type Meter struct {
	recent [recentSamples]Sample
	next   int    // index in recent
	batch  Sample // responses that have not been judged

	usual  float64 // mean seconds for each response without a backlog
	weight float64 // number of responses behind that; 0 while it is a guess
	rate   float64 // responses per second in the last such batch

	slowRun, quickRun int // number of such batches in a row that were slower or quicker than usual

	backlog backlog
}

// backlog is a time in which the servers don't keep up. It is zero if there is none.
type backlog struct {
	batches int
	lasted  time.Duration
	latest  Sample  // the last batch
	permits float64 // those in use at its start
	before  Sample  // the last batch with about those permits

	calmFor  time.Duration // time for which the servers have kept up again, at a steady but slower time
	calmTime float64       // that time, in seconds
}

// Add takes the next sample, and returns the demand during it.
func (m *Meter) Add(s Sample) (permits float64) {
	m.recent[m.next] = s
	m.next = (m.next + 1) % recentSamples
	m.batch.add(s)
	switch b := m.batch; {
	case b.Responses == 0:
	case m.isCheapFlood(s):
		m.replaceUsual(s)
		m.rate = s.throughput()
		m.batch = Sample{}
	case b.Took >= batchTime:
		m.judge(b)
		m.batch = Sample{}
	case m.usual == 0 && !b.hasFailed():
		m.replaceUsual(b)
	}
	return m.permitsFor(s)
}

// Permits returns the demand of the last ten seconds. It is at least 1 while requests find no working server.
func (m *Meter) Permits() float64 {
	var sum Sample
	for _, s := range m.recent {
		sum.add(s)
	}
	if allFail := sum.Failures > 0 && sum.Failures >= sum.Responses; allFail || sum.Unsent > 0 {
		return max(1, m.permitsFor(sum))
	}
	return m.permitsFor(sum)
}

func (m *Meter) last() *Sample { return &m.recent[(m.next+recentSamples-1)%recentSamples] }

func (m *Meter) permitsFor(s Sample) float64 {
	if s.Took <= 0 {
		return 0
	}
	rate, b := s.arrivalRate(), &m.backlog
	if b.lasted == 0 {
		return rate * m.usual
	}
	most := rate * m.usual * maxSlowdown
	// Twice the usual demand may be less than the pool has already. Then only a trial can show whether more permits help.
	if m.isUsualTooShort(b.latest) || (b.lasted >= trialAfter && b.latest.IsFull) {
		most = max(most, trialGrowth*b.permits)
	}
	return min(rate*max(m.usual, b.latest.meanTime()), most) // In a hang, only quick requests may get a response.
}

// isUsualTooShort reports whether a batch wouldn't fill one permit at the usual time. That may be the time of health checks.
func (m *Meter) isUsualTooShort(b Sample) bool { return b.arrivalRate()*m.usual < 1 }

// isCheapFlood reports whether a sample has far more requests than before, and quicker ones. At the usual time, they would count
// as work that doesn't exist.
func (m *Meter) isCheapFlood(s Sample) bool {
	isMore := m.rate > 0 && s.throughput() > 2*s.chance()*m.rate
	return isMore && s.meanTime() < m.usual/s.chance() && !s.hasFailed()
}

// replaceUsual makes a sample's time the usual one, until the next batch without a backlog.
func (m *Meter) replaceUsual(s Sample) {
	m.usual = s.meanTime()
	m.weight = 0
}

func (m *Meter) judge(b Sample) {
	switch {
	case b.hasFailed():
	case b.hasBacklog():
		m.judgeBacklog(b)
	case b.drainsBacklog():
		m.backlog = backlog{}
	case m.backlog.batches > 1 && b.meanTime() > b.chance()*m.usual:
		m.judgeSlowerCalm(b)
	default:
		m.backlog = backlog{}
		m.learn(b)
	}
}

// learn adds a batch without a backlog to the usual time. A run of slow or of quick batches replaces that time.
func (m *Meter) learn(b Sample) {
	m.slowRun++
	if b.meanTime() <= b.chance()*m.usual {
		m.slowRun = 0
	}
	m.quickRun++
	if b.meanTime() >= m.usual/b.chance() {
		m.quickRun = 0
	}
	if m.slowRun >= slowBatches || m.quickRun >= quickBatches || (m.slowRun > 0 && m.isUsualTooShort(b)) {
		m.weight = 0
	}
	m.rate = b.throughput()
	m.weight = min(m.weight, max(leastMemory, m.rate*memory.Seconds())) + b.Responses
	m.usual += (b.meanTime() - m.usual) * b.Responses / m.weight
}

// judgeBacklog takes a batch's time as the usual one if it proves to be work, and not waiting: more permits have raised the
// throughput, and not the time.
func (m *Meter) judgeBacklog(b Sample) {
	was := &m.backlog
	was.batches++
	was.lasted += b.Took
	was.latest = b
	was.calmFor = 0
	isEarly := was.batches <= 2 // The first batch may have begun before the backlog.
	if isFullNow := m.last().IsFull; was.permits == 0 && (isFullNow || was.batches == 2) {
		was.permits = b.InFlight
	}
	if isEarly || b.InFlight < same*was.permits {
		was.before = b
	}
	permitsHaveHelped := b.throughput() > b.chance()*was.before.throughput() && b.hasTime(was.before.meanTime())
	isFirstTime := m.rate == 0 && m.isUsualTooShort(b) // The guess was made before the first long responses ended.
	if permitsHaveHelped || isFirstTime {
		m.replaceUsual(b)
	}
}

// judgeSlowerCalm ends a backlog once the servers have kept up at a steady time. A time that still rises shows requests that
// pile up in new servers.
func (m *Meter) judgeSlowerCalm(b Sample) {
	was := &m.backlog
	was.latest = b
	if was.calmFor == 0 || b.meanTime() > b.noise()*was.calmTime {
		was.calmFor = 0
		was.calmTime = b.meanTime()
	}
	if was.calmFor += b.Took; was.calmFor >= steadyFor {
		m.backlog = backlog{}
		m.replaceUsual(b)
	}
}
