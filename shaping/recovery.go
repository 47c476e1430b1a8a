package shaping

import (
	"time"

	"weir/internal/base/mono"
)

const (
	calmAnswers = 8               // in a row without a Drop, at least, before trouble counts as over
	calmTime    = 2 * time.Second // without a Drop and with seats to spare, and the pressure has gone
	lightUse    = 4               // traffic is light if it falls to so many requests in flight
)

// comebackLatency is how many times its usual latency an upstream may take and still count as recovered.
const comebackLatency = 1.5

// recovery restores a limit that Drops have cut, once the trouble is over. Growing back would take many round trips, and in light
// traffic it would never happen. The zero value has seen no trouble.
//
// It judges runs of answers without a Drop. If they leave seats to spare for calmTime, the whole limit comes back. If they use all
// seats, the upstream must show that it has recovered: it answers about as fast as before, with as many requests in flight as it
// failed with. Nine tenths come back then, so a limit that was itself the cause shrinks each time.
type recovery struct {
	before   int       // the limit before the trouble; 0: there is none
	failedAt int       // the fewest requests in flight at a Drop
	pressed  mono.Time // the last Drop, or answer that found no seat free
	usual    float64   // ns: mean latency before the trouble
	samples  int       // in usual, up to usualAnswers

	answers, peak int // of the present run
	rtt           float64
}

// usualAnswers is the memory of recovery.usual.
const usualAnswers = 64

// begins reports whether a Drop under limit would begin new trouble.
func (c *recovery) begins(limit int) bool { return c.before <= limit }

// observe takes an observation made under limit, and returns the higher limit to go back to, or 0.
func (c *recovery) observe(o Observation, limit int) int {
	switch {
	case o.Sample == Ignore:
		return 0
	case o.Sample == Drop:
		if c.begins(limit) {
			c.before, c.failedAt = limit, o.InFlight
		}
		c.failedAt, c.pressed = min(c.failedAt, o.InFlight), o.Now
		c.answers, c.peak, c.rtt = 0, 0, 0
		return 0
	case c.before == 0:
		c.samples = min(c.samples+1, usualAnswers)
		c.usual += (float64(o.RTT) - c.usual) / float64(c.samples)
		return 0
	}
	if o.InFlight >= limit {
		c.pressed = o.Now
	}
	c.answers, c.peak, c.rtt = c.answers+1, max(c.peak, o.InFlight), c.rtt+float64(o.RTT)
	if c.answers < max(calmAnswers, c.peak) {
		return 0
	}
	recovered := c.peak >= c.failedAt && (c.samples == 0 || c.rtt/float64(c.answers) < comebackLatency*c.usual)
	back := 0
	switch {
	case limit >= c.before || o.Now.Sub(c.pressed) >= calmTime || recovered && c.peak < limit:
		back, c.before = c.before, 0
	case recovered:
		back, c.before = c.before-c.before/10, 0
	}
	c.answers, c.peak, c.rtt = 0, 0, 0
	if back <= limit {
		return 0
	}
	return back
}

// usage is how the answers of a round used the limit. The zero value has seen none.
type usage struct {
	peak  int  // requests in flight
	light bool // they fell to lightUse
}

func (u *usage) note(inFlight int) {
	u.peak = max(u.peak, inFlight)
	u.light = u.light || inFlight <= lightUse
}

// mayGrow reports whether the round says anything about a higher limit. Light traffic must have reached the present one.
func (u *usage) mayGrow(limit int) bool { return !u.light || u.peak >= limit }
