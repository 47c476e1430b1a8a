package overload

import "math"

// This file moves a limit: up until the server's queue is too long, and then down to see that queue go.

const (
	// Steps up, as shares of the active requests. Each round doubles the step.
	firstStep   = 0.01 // after a cut has found the server's size
	roomStep    = 0.05 // at least, while there is no queue
	queueStep   = 0.1  // at most, while there is one
	searchStep  = 0.25 // while the size is not known
	leastStep   = 0.15 // in permits
	longestStep = 0.6

	// Cuts, as the share of the active requests that is left.
	dip        = 0.9 // of the server's size
	shallowCut = 0.75
	deepCut    = 0.5

	// The limit after a cut, over the active requests during it.
	leastRebound = 1.25
	mostRebound  = 2.0
	belowPeak    = 0.95 // at most this share of the limit that was too high
	mostUndone   = 4    // the limit after useless cuts, over the one before the last
	headroom     = 1.1  // over what the best throughput needs

	// A cut to a share k takes the latency to k in a full server, and the throughput to k in one with room. These are powers of k.
	someEffect = 0.4
	fullEffect = 0.7

	// The lengths of a noisy round, in response times.
	raiseRound = 3.0
	cutRound   = 4.0
	longRound  = 6.0

	steeredStretch = 1.6  // stretch at which another algorithm is overruled
	muchFaster     = 0.7  // ratio of two latencies below which the server has become faster
	rebaseWeight   = 0.4  // weight of a precise round in the usual latency
	fairNoise      = 0.15 // noise that halves a round's weight
	othersQueue    = 1.25 // stretch that a cut without effect leaves unexplained
)

// phase says what the current round is for.
type phase uint8

const (
	raising  phase = iota // It looks for a long queue.
	cutting               // It shows whether a cut has helped.
	learning              // It gives the groups a reference, because no alarm came before the limit.
	doubting              // It measures a crowd that has been there from the start, for a cut to compare with.
)

// cycle is the state of those moves.
type cycle struct {
	phase       phase
	step        float64
	before      level   // what the present cut must improve on
	cut         float64 // depth of that cut
	peak        float64 // limit before the cuts began
	adopted     float64 // size that another controller had found, or 0
	usualLosses float64 // lost requests for each response that a cut has not prevented
	proven      bool    // A cut has emptied the queue.
	steered     bool    // Another algorithm moves the limit.
}

// measure adds a response to the round, and acts on the round's result.
func (c *Controller) measure(grp *group, r *Request) {
	e := &c.episode
	e.losses = max(0, e.losses-0.5)
	c.round.heard++
	if c.round.began == 0 {
		c.round.await(r, min(c.limit-c.idle, e.guess), c.usual)
		return
	}
	// A long poll is an outlier. If all responses are that slow, the round must show it.
	latency := min(float64(r.Latency), outlier*max(grp.usual.mean, grp.round.mean()))
	c.ratios[int(c.round.answers.count)%len(c.ratios)] = float64(r.Latency) / grp.usual.quartile
	c.round.answers.add(latency, grp.usual.mean, r.InFlight)
	if r.sent() < c.round.holds {
		c.round.stale++
	}
	c.round.quartiles += grp.usual.quartile
	grp.round.add(latency, grp.usual.mean, r.InFlight)
	if r.InFlight >= c.permits() {
		c.round.full++
	}
	if !c.round.isDue(c.now) {
		return
	}
	l := c.round.level(c.ratios, e.usualLosses, c.now)
	switch {
	case e.phase == raising:
		c.judgeRaise(l)
	case e.phase == cutting:
		c.judgeCut(l)
	case l.length < raiseRound || !l.isLong(longRound): // A reference needs a long round.
	case e.phase == doubting:
		c.lower(c.rebase(l, 1))
	case l.reached:
		c.raise(l)
	default:
		c.setLimit(c.limit)
	}
}

// judgeRaise acts on a round under a rising limit, or lets the round go on.
func (c *Controller) judgeRaise(l level) {
	e := &c.episode
	queued := l.isQueued() && (!e.steered || l.stretch > steeredStretch)
	certain := l.exceeds(queueSign) && (l.noise < fairNoise || l.isLong(cutRound))
	likely := l.exceeds(1) && l.isLong(longRound)
	// The usual latency is too high, and would hide a queue.
	faster := l.isBelow(muchFaster) && l.mean < muchFaster
	switch {
	case !l.reached && c.state == Limiting:
		c.setLimit(c.limit)
	case l.isFailing() || (queued && (certain || likely)):
		c.lower(l)
	case queued || (!l.isBelow(fullStretch) && !l.isLong(raiseRound)): // The result is still open.
	case !l.reached:
		c.lift("demand_fits")
	case faster && (l.length < cutRound || c.round.answers.count < enough): // The long requests may not have ended yet.
	case faster:
		c.rebase(l, 1)
		e.step = searchStep
		c.raise(l)
	default:
		c.raise(l)
	}
}

func (c *Controller) raise(l level) {
	e := &c.episode
	e.hadRoom = true
	e.phase = raising
	e.peak = 0
	hasRoom := l.stretch < queueSign && l.mean < meanSign
	switch {
	case e.steered && !hasRoom:
		c.setLimit(c.limit)
		return
	case hasRoom && l.active < shallowCut*e.guess:
		e.step = max(e.step, searchStep)
	case !e.proven && c.limit < leastRebound*e.adopted: // Doubling steps would leap past a size that is known.
		e.step = min(e.step, queueStep)
	case hasRoom:
		e.step = max(e.step, roomStep)
	case l.exceeds(1) && l.stretch > queueSign:
		e.step = min(e.step, queueStep)
	}
	// Idle requests may take their share of further permits, or none of them.
	span := max(math.Sqrt(l.active*l.crowd), 2)
	c.setLimit(min(c.limit+max(e.step*span, leastStep), float64(c.max)))
	e.step = min(2*e.step, longestStep*max(1, l.crowd/span))
}

// lower cuts the limit to a little below the size that l suggests. The next round must show that this has helped.
func (c *Controller) lower(l level) {
	e := &c.episode
	if shallowCut*c.limit < float64(c.min) { // The minimum leaves no room for a cut that proves anything.
		c.confirm("at_minimum")
		c.setLimit(c.limit + max(0.5, roomStep*c.limit))
		return
	}
	span := max(l.active, l.crowd-c.idle) // In a long queue, requests that time out only look idle.
	if l.stretch < longStretch && !l.isLosing() {
		span = l.active
	}
	e.phase = cutting
	e.before = l
	e.peak = max(e.peak, l.crowd)
	e.cut = min(max(dip*math.Exp(l.noise)/max(min(l.stretch, l.mean), 1+l.losses), deepCut), shallowCut)
	c.setLimit(l.crowd - max(1, (1-e.cut)*span))
}

// undoCut follows a cut that has only cost throughput. The latency is the server's own, so it becomes the usual one.
func (c *Controller) undoCut(before, l level) {
	e := &c.episode
	e.usualLosses += l.losses
	e.step = roomStep
	if max(l.stretch, l.mean) > fullStretch { // The server has become slower, and needs more requests for the same throughput.
		e.step = longestStep
	}
	if e.helped {
		c.size = before.active
	}
	l.stretch = math.Sqrt(l.stretch * before.stretch)
	l.mean = min(l.mean, before.mean)
	// Gateways that share a server must not take each other's queue for its usual latency.
	mayBeOthersQueue := e.proven && l.stretch > queueSign && l.mean < longStretch
	if mayBeOthersQueue {
		l.stretch = max(1, l.stretch/othersQueue)
		l.mean = max(1, l.mean/othersQueue)
	}
	c.rebase(l, 1)
	c.setLimit(min(e.peak, mostUndone*before.crowd))
}

// rebound follows a cut that has emptied the queue. It sets the limit that gives the best throughput at this latency.
func (c *Controller) rebound(before, l level) {
	e := &c.episode
	e.proven = true
	l.stretch = min(l.stretch, math.Exp(l.noise))
	if l.mean < fullStretch || l.length < cutRound { // The rest comes from requests that were sent before the cut.
		l.mean = min(l.mean, math.Exp(certainty*l.noise))
	}
	c.rebase(l, rebaseWeight*l.weight())
	gain := min(max(headroom*before.rate/l.rate, leastRebound), mostRebound)
	c.idle = l.crowd - l.active
	c.size = max(1, min(gain*l.active+0.5, belowPeak*(e.peak-c.idle)))
	e.guess = c.size
	e.usualLosses += min(0, l.losses)
	e.step = firstStep
	c.setLimit(c.idle + c.size)
}

func (l level) weight() float64 { return 1 / (1 + (l.noise/fairNoise)*(l.noise/fairNoise)) }

// rebase moves the usual latencies that share of the way towards a round without a queue. It returns l by the new ones.
func (c *Controller) rebase(l level, weight float64) level {
	quartile := math.Pow(l.stretch, weight)
	for _, grp := range c.groups {
		if !grp.role.isLimited() || grp.usual.count == 0 {
			continue
		}
		own := grp.round.count / (grp.round.count + some)
		relative := 1 - own + own*grp.round.stretch()/c.round.answers.stretch()
		share := max(weight, grp.round.count/(grp.round.count+2*grp.usual.count)) // A reference may rest on a few responses.
		grp.usual.scale(math.Pow(l.mean*relative, share), math.Pow(l.stretch, share), l.crowd)
		grp.usual.count += grp.round.count
	}
	mean := math.Pow(l.mean, weight)
	c.usual *= mean
	l.stretch /= quartile
	l.mean /= mean
	return l
}

// Steerable returns the limit if another algorithm may move it now, or else 0.
func (c *Controller) Steerable() int {
	e := &c.episode
	if c.state == Starting || (c.state == Limiting && e.hadRoom && e.phase == raising) {
		return c.permits()
	}
	return 0
}

// Steer moves a steerable limit by so many permits. The controller then steps in only if the server has room or a long queue.
func (c *Controller) Steer(by int) {
	c.episode.steered = true
	c.limit = min(max(c.limit, float64(c.min)), float64(c.max)) + float64(by)
}
