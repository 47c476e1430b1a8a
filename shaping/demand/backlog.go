package demand

import "time"

// This file tells waiting from work while the servers don't keep up.

const (
	maxSlowdown = 2               // factor by which a backlog may raise the usual time
	trialAfter  = 2 * time.Minute // length of a backlog after which a full pool asks for more permits in any case
	trialGrowth = 1.4             // factor by which it asks for more; with the manual's headroom, that nearly doubles the servers
	steadyFor   = 2 * time.Minute // time without a backlog in which a slower time must not rise
)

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
	was.calmFor += b.Took
	if was.calmFor >= steadyFor {
		m.backlog = backlog{}
		m.replaceUsual(b)
	}
}
