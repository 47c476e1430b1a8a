package overload

import "math"

// This file judges what a cut has done.

// effect compares the rounds before and after a cut.
type effect struct {
	before, after level
	cut           float64 // share of the active requests that the cut has left
}

// judgeCut acts on a round under a lowered limit, or lets the round go on.
func (c *Controller) judgeCut(l level) {
	e := &c.episode
	x := effect{before: e.before, after: l, cut: e.cut}
	if !x.isMeasured() {
		return
	}
	e.phase = raising
	if !l.reached { // The demand has fallen, so the cut shows nothing.
		c.setLimit(e.peak)
		return
	}
	c.hasFloor = c.hasFloor || x.hasFoundFloor()
	isUseless := c.isUseless(x)
	switch {
	case isUseless && !c.needsSecondCut(x):
		c.undoCut(x.before, l)
		return
	case isUseless || x.leavesQueue(): // A useless cut gets here for its second try.
		c.lower(l)
	case x.isFree() && c.doubtsUsualLatency(l):
		c.descend(l)
	default:
		c.rebound(x.before, l)
	}
	if x.hasHelped() {
		e.helped = true
		c.confirm("cut_helped")
	}
}

// isMeasured reports whether the round is long enough. An obvious fall needs no long round, which would cost throughput.
func (x effect) isMeasured() bool {
	isObvious := x.after.isBelow(x.cut*x.before.stretch) && x.after.noise < 2*fairNoise
	return isObvious || x.after.isLong(cutRound)
}

func (x effect) change() float64 { return x.after.stretch / x.before.stretch }
func (x effect) noise() float64  { return math.Hypot(x.after.noise, x.before.noise) }

// isFaster reports whether the latency has fallen by a good part of what a queue would give, and by more than chance.
func (x effect) isFaster() bool {
	possible := max(x.cut, 1/max(x.before.stretch, fullStretch))
	return x.change() < min(math.Pow(possible, someEffect), math.Exp(-x.noise()))
}

// isSlower reports whether the latency has risen. No cut does that, so the server has changed meanwhile.
func (x effect) isSlower() bool {
	return x.change() > meanSign*math.Exp(min(certainty*x.noise(), 0.3))
}

// costsThroughput reports whether the cut has left workers idle.
func (x effect) costsThroughput() bool {
	return x.after.rate < x.before.rate*math.Pow(x.cut, someEffect)
}

// savesRequests reports whether far fewer requests time out. They were missing from the latency before the cut.
func (x effect) savesRequests() bool { return x.after.losses <= x.before.losses/2-lossShare }

// hasHelped reports whether the server had a queue. Without one, a cut costs throughput and gains no speed.
func (x effect) hasHelped() bool { return x.isFaster() || !x.costsThroughput() }

// isFree reports whether the cut has taken requests only from the server's queue.
func (x effect) isFree() bool {
	return x.change() < math.Pow(x.cut, fullEffect) && !x.costsThroughput()
}

// hasFoundFloor reports whether the cut has gone below the server's size.
func (x effect) hasFoundFloor() bool { return !x.isSlower() && (x.costsThroughput() || !x.isFaster()) }

// isFar reports whether the latency is still several times the usual one.
func (x effect) isFar() bool { return min(x.after.stretch, x.after.mean) > longStretch }

// leavesQueue reports whether the server's queue is certainly still too long.
func (x effect) leavesQueue() bool {
	isQueued := x.after.isQueued() && x.after.exceeds(queueSign)
	return isQueued || x.isFar() || x.after.isFailing()
}

// isUseless reports whether the cut has done nothing but harm.
func (c *Controller) isUseless(x effect) bool {
	e := &c.episode
	// A full server that gets slower during a cut has probably lost workers, and needs the cut all the more.
	wasFull := e.helped || e.stalled || e.losses >= few
	hasShrunk := wasFull && x.isSlower()
	// Two permits leave too little to cut for the throughput to show it.
	harms := x.costsThroughput() || c.permits() <= 2
	gains := x.isFaster() || x.savesRequests()
	return harms && !gains && !hasShrunk
}

// needsSecondCut reports whether one useless cut is too little to disprove a latency that an earlier cut has shown.
// Other gateways may share the server, and cut a moment later.
func (c *Controller) needsSecondCut(x effect) bool {
	isFirst := x.before.crowd >= c.episode.peak
	mayBeShared := x.after.stretch > queueSign && !x.isFar() && x.after.active >= leastCrowd
	return c.episode.proven && isFirst && mayBeShared
}

// doubtsUsualLatency reports whether the usual latency may include a queue, as it does if it was learned in a flood.
func (c *Controller) doubtsUsualLatency(l level) bool {
	if c.permits() <= c.min {
		return false
	}
	neverSeenIdle := !c.calm.steady && !c.hasFloor
	isWorthACut := (c.size == 0 || l.noise < precise) && (l.crowd >= leastCrowd || l.stretch < 1)
	beatsUsual := l.isBelow(0.95) && l.mean < 1
	return (neverSeenIdle && isWorthACut) || beatsUsual
}

// descend goes on cutting for as long as that costs nothing.
func (c *Controller) descend(l level) {
	c.episode.peak = leastRebound * l.crowd
	if l.stretch < 1 {
		l = c.rebase(l, l.weight())
	}
	c.lower(l)
}
