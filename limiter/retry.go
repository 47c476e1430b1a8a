package limiter

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

// This file tells a refused request of a hot key when to retry, and lets that retry pass. See Retries in the package comment.

const (
	margin       = 1.0 / 128 // units; covers the rounding of reported counts
	steadyGrowth = 3         // records in a row whose count grew: the peer spends steadily, so shares will last
)

// spare returns the units that are left for the fleet if idle peers leave their forecasts unused, and the demand of the other peers.
func (c *cell) spare(now mono.Time) (units, busy float64) {
	units = c.levelAt(now) - (c.used - c.self.on(now))
	if c.sumD > grain || c.sumS > grain {
		for i := range c.peers {
			switch q := &c.peers[i]; {
			case q.stale:
			case q.growth > 0:
				busy += q.d
			default:
				units += q.s * max(0, sec(now.Sub(max(q.t, c.full))))
			}
		}
	}
	return min(units, c.of.size), busy
}

// contended reports whether a peer spends steadily.
func (c *cell) contended() bool {
	for i := range c.peers {
		if c.peers[i].growth >= steadyGrowth {
			return true
		}
	}
	return false
}

// connected reports whether this node hears all others and may use its whole share.
func (c *cell) connected() bool {
	v := c.of.fleet.view()
	return v.fresh == v.n && v.keep == 1 && c.frozen == 0
}

// roundTrip is the time until the peers have answered a report.
func (c *cell) roundTrip() time.Duration { return 2*c.of.fleet.view().delay + minGap }

// shortfall returns how many of f units the fleet lacks for a retry, or +Inf if the request is no retry that may exceed the share.
func (c *cell) shortfall(f float64, now mono.Time) float64 {
	if c.retryFrom == 0 || now < c.retryFrom || !c.connected() {
		return math.Inf(1)
	}
	units, busy := c.spare(now)
	return f + busy*sec(lastWord) - units - margin // busy peers may have spent that much without a report
}

// retry is how long until f units pass if nobody else spends. lim is what used may reach now.
func (c *cell) retry(f, lim float64, now mono.Time) time.Duration {
	units, busy := c.spare(now)
	lacking := c.used + f - lim // of this node's share
	byShare := Never
	if c.slope > 0 && c.used+f <= c.top {
		byShare = roundUp(max(0, lacking) / c.slope)
	}
	wait, lag := c.refilled(f-units, now), time.Millisecond
	switch {
	case !c.connected() && c.of.kind == kindBucket && byShare != Never:
		wait = byShare
	case !c.connected():
		wait = c.refilled(max(f-units, min(lacking/max(c.stock, grain), c.of.size-units)), now)
		lag = c.of.fleet.interval
	case busy > 0: // until the share serves the request, or the peers have reported that they stopped
		lag = lastWord + 2*c.of.fleet.interval + c.roundTrip()
		if c.contended() {
			lag = min(lag, byShare-c.of.spec.MaxWait)
		}
		if c.of.kind == kindFixed && f <= float64(c.of.part) {
			lag = min(lag, c.win.end.Sub(now))
		}
	case c.retryFrom == 0:
		lag = c.roundTrip()
	default:
		lag = c.retryFrom.Sub(now)
	}
	if wait == Never {
		return Never
	}
	if c.of.smooth {
		wait = max(wait, c.next.Sub(now))
	}
	return max(wait-c.of.spec.MaxWait, lag, 1)
}

// refilled is how long until so many more units are left for the fleet.
func (c *cell) refilled(units float64, now mono.Time) time.Duration {
	switch {
	case units <= margin/2:
		return 0
	case c.of.kind == kindBucket:
		seconds := units * c.of.unit
		return roundUp(seconds + min(seconds/100, sec(c.of.fleet.interval))) // levels are still being reconciled
	case c.of.kind == kindFixed:
		return c.win.end.Sub(now)
	}
	w := &c.win
	units -= (w.refill + w.mine - w.again) * sec(w.end.Sub(now))
	number := w.number
	for last := number + int64(len(w.ring)); units > margin/2 && number < last; {
		number++
		p := w.part(number)
		units -= p.total + p.own - p.back
	}
	_, _, end := c.of.following(number - 1)
	return end.Sub(now)
}
