package shaping

import (
	"time"

	"weir/internal/base/mono"
)

const (
	interval  = 100 * time.Millisecond // CoDel's, of RFC 8289
	leastPace = 8                      // grants to know a rate by, or twice the limit if that is more
	margin    = 2                      // a request is too late if it were at this many times the rate
	scan      = 128                    // flows looked at to tell
)

// serviceRate is how fast seats were given to those who waited: over the last spell that ended, with somebody waiting all the time, of at least
// 100 ms and two grants a seat. So a spell sees every seat about twice, however they come free together.
type serviceRate struct {
	since  mono.Time // the spell's begin
	grants int
	per    time.Duration // a grant, in the spell before; 0: not known
	limit  int           // at its end
}

// begin forgets all there was: nobody waited until now.
func (p *serviceRate) begin(now mono.Time) { *p = serviceRate{since: now} }

func (p *serviceRate) grant(limit int, now mono.Time) {
	p.grants++
	spell := now.Sub(p.since)
	if spell < interval || p.grants < max(leastPace, 2*limit) {
		return
	}
	*p = serviceRate{since: now, per: max(1, spell/time.Duration(p.grants)), limit: limit}
}

// expect returns how long n grants take at limit seats, or false if that is not known.
func (p *serviceRate) expect(n, limit int) (time.Duration, bool) {
	if p.per == 0 {
		return 0, false
	}
	d := float64(p.per) * float64(n) * float64(p.limit) / float64(max(limit, p.limit))
	return time.Duration(min(d, float64(mono.Never/2))), true
}

// standingDelay is the least time that anybody who was given a seat had waited, over the last 100 to 200 ms.
type standingDelay struct {
	since     mono.Time // cur's begin
	cur, last time.Duration
}

const nobody = time.Duration(mono.Never)

func (s *standingDelay) init() { s.cur, s.last = nobody, nobody }

func (s *standingDelay) roll(now mono.Time) {
	switch d := now.Sub(s.since); {
	case d < interval:
	case d < 2*interval:
		s.since, s.cur, s.last = s.since.Add(interval), nobody, s.cur
	default:
		s.since, s.cur, s.last = now, nobody, nobody
	}
}

func (s *standingDelay) note(wait time.Duration, now mono.Time) {
	s.roll(now)
	s.cur = min(s.cur, wait)
}

// least returns false if nobody was given a seat.
func (s *standingDelay) least(now mono.Time) (time.Duration, bool) {
	s.roll(now)
	d := min(s.cur, s.last)
	return d, d != nobody
}
