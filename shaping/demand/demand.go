// Package demand works out how many permits a pool's traffic needs, by Little's law: the rate at which requests want a
// permit, times how long one holds it.
//
// While the servers keep up, that time is the plain mean. In a backlog it includes waiting, which more servers may not end: they
// may share a database. A slower time therefore only doubles the demand, until it proves to be work: added permits have raised the
// throughput, or the servers have kept up at a steady time. If doubling adds no permits, a full pool tries some more.
package demand

import (
	"time"
)

const (
	// Every is the time between two samples.
	Every = time.Second

	recentSamples = 10 // number of samples whose mean is the demand

	batchTime = 10 * time.Second // span of the responses that are judged together

	memory      = 2 * time.Minute // span of the responses behind the usual time
	leastMemory = 1000            // the least number of those responses

	slowBatches  = 2 // in a row, which replace the usual time
	quickBatches = 4 // more than slow ones, because occasional slow requests leave quick batches between them

)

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
