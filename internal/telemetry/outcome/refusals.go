package outcome

import (
	"maps"
	"slices"

	"weir/internal/telemetry/pathgroup"
)

// This file finds the listeners and routes that refuse the clients they used to serve. Refusals alone say nothing,
// because scanners and floods get them all day.

const (
	censusSteps = 3           // steps that count as the present
	usualSteps  = 2 * minute  // steps whose median is usual
	longestLoss = 60 * minute // until a loss of clients becomes usual, or only a notice if none are left

	knownWeight = 5  // strangers that a known client outweighs in the choice of a cause
	idleSteps   = 5  // latest steps with refusals by which a listener without clients is judged
	checksEach  = 15 // most health checks from one address in the present

	lostShare    = 0.5  // of the usual clients or requests, which makes a loss
	refusalRise  = 0.25 // share by which the refused clients must exceed their usual number
	knownFactor  = 2    // times their usual refusals that known clients get in a loss
	checksFactor = 10   // refused clients for each served address, from which the served ones may be health checks

	// The usual values are these quantiles of the past. That of the refusals is low, because the last steps may be part of the loss.
	servedQuantile  = 0.5
	refusedQuantile = 0.25
)

// census is the numbers of clients at present.
type census struct {
	served, refused float64 // clients that get something, and those that get nothing
	requests        float64 // served requests
	knownRefusals   float64 // refused requests of the clients that are or have been served
}

// refusalWatch follows the clients of a listener or a route.
type refusalWatch struct {
	window   window   // the present
	past     []census // without the steps of a loss
	known    pastClients
	loss     loss
	refusals window // a listener's latest steps with any
}

// loss is a run of steps in which refusals have replaced most clients.
type loss struct {
	steps, refusingSteps, refusals int
	last                           int // latest step with refusals
}

// refusing is the evidence that clients are being refused.
type refusing struct {
	window window
	cause  Cause
	census
	usual       census
	first, last int  // steps
	isOnePath   bool // whether the rest of the route is served
}

// background is what a watch needs to know about the rest of the gateway.
type background struct {
	*Judge
	unrouted window  // present events without a route; a route's clients end up there if its match is wrong
	strays   clients // the refused clients of those
}

// step takes the next record, and returns nil unless most clients or requests have been refused for a while.
func (w *refusalWatch) step(r *record, b background) *refusing {
	w.window = appendLatest(w.window, r, censusSteps)
	sum := w.window.counts()
	isServed := func(c client) bool { return sum.admitted.requestsOf(c.id) > 0 }
	now := census{served: sum.admitted.count(), requests: float64(sum.admitted.requests)}
	now.refused = sum.refused.count() - sum.refused.countIf(isServed)
	isCrowd := now.refused >= many
	now.refused += b.strays.count()
	for _, c := range slices.Concat(sum.refused.sample, b.strays.sample) {
		if w.known.has(c) || isServed(c) {
			now.knownRefusals += float64(c.requests) * max(sum.refused.scale(), w.known.all.scale())
		}
	}
	found := w.findLoss(now, isCrowd, b)
	hasBecomeUsual := w.loss.steps >= longestLoss && now.served > 0
	if found == nil || hasBecomeUsual {
		w.learn(r, now)
		return nil
	}

	l := &w.loss
	l.steps++
	if c := append(window{r}, b.unrouted.since(r.step)...).causes()[found.cause]; c != nil {
		l.refusingSteps++
		l.refusals += c.requests
		l.last = r.step
	}
	if l.refusingSteps < lastingSteps-1 || l.refusals < few { // The census has taken a step to change.
		return nil
	}
	found.first, found.last = r.step-l.steps+1, l.last
	// A client that has used up a window gets nothing until the next one. A mistyped limit follows a change.
	if found.cause.Reason == "limited" && l.steps < minute && !b.followsChange(found.first) {
		return nil
	}
	return found
}

func (w *refusalWatch) learn(r *record, now census) {
	if w.loss.steps >= longestLoss {
		w.past = nil
	}
	w.loss = loss{}
	w.known.step(r.admitted)
	w.past = appendLatest(w.past, now, usualSteps)
}

// findLoss returns nil unless most of the usual clients or requests are no longer served, and refusals explain that.
func (w *refusalWatch) findLoss(now census, isCrowd bool, b background) *refusing {
	if now.refused+now.knownRefusals == 0 || len(w.past) < lastingSteps {
		return nil
	}
	usual := w.usual()
	halfClients := lostShare * usual.served
	halfRequests := lostShare * usual.requests
	lostClients := now.served < halfClients && now.refused-usual.refused >= max(halfClients, refusalRise*usual.refused)
	lostRequests := now.requests < halfRequests && now.knownRefusals-usual.knownRefusals >= max(halfRequests, few)
	if !lostClients && !lostRequests {
		return nil
	}

	f := &refusing{window: slices.Concat(b.unrouted, w.window), census: now, usual: usual}
	hit := w.blame(f)
	// A few clients may leave just as a scanner comes, so they must be the same. A crowd's members change all the time.
	// A balancer's checks may have been refused all along.
	areTheSame := hit.countIf(w.known.has) >= halfClients && now.knownRefusals > knownFactor*usual.knownRefusals
	areMany := isCrowd || (usual.served >= many && f.refused >= many)
	isReplaced := areMany && b.countVisitors(hit, f.window) >= lostShare*f.refused
	isExplained := lostRequests || areTheSame || isReplaced
	if !isExplained || f.refused < reasonRules[f.cause.Reason].forProblem {
		return nil
	}
	return f
}

// countVisitors counts refused clients, without those that have only asked for paths that were never served.
func (b background) countVisitors(hit *clients, w window) float64 {
	var visitors, scanners clients
	for group, g := range w.groups() {
		if b.waits.familiar[group.Name] {
			visitors.merge(g.refused)
		} else {
			scanners.merge(g.refused)
		}
	}
	return hit.countIf(func(c client) bool { return visitors.requestsOf(c.id) > 0 || scanners.requestsOf(c.id) == 0 })
}

func (w *refusalWatch) usual() census {
	var served, requests, refused, known []float64
	for _, c := range w.past {
		served, requests = append(served, c.served), append(requests, c.requests)
		refused, known = append(refused, c.refused), append(known, c.knownRefusals)
	}
	at := func(values []float64, quantile float64) float64 {
		return slices.Sorted(slices.Values(values))[int(quantile*float64(len(values)))]
	}
	return census{
		served:        at(served, servedQuantile),
		requests:      at(requests, servedQuantile),
		refused:       at(refused, refusedQuantile),
		knownRefusals: at(known, refusedQuantile),
	}
}

// blame sets the cause that hits the most clients, and returns those clients. Known ones count more. There must be one.
func (w *refusalWatch) blame(f *refusing) *clients {
	f.cause = commonest(f.window, true, func(c *clients) float64 { return c.count() + knownWeight*c.countIf(w.known.has) })
	hit := new(clients)
	for other, c := range f.window.causes() {
		if other.Kind == Refusal && other.Reason == f.cause.Reason {
			hit.merge(*c)
		}
	}
	f.refused = hit.count()
	return hit
}

// findIdle returns nil unless a listener keeps refusing, and has served nobody lately. It follows step.
func (w *refusalWatch) findIdle(r *record) *refusing {
	if r.refused.requests > 0 {
		w.refusals = appendLatest(w.refusals, r, idleSteps)
	}
	w.refusals = w.refusals.since(r.step - memorySteps)
	if len(w.refusals) <= lastingSteps || !goesOn(w.refusals, r.step) {
		return nil
	}
	f := &refusing{window: w.refusals, first: w.refusals[0].step, last: w.refusals[len(w.refusals)-1].step}
	hit := w.blame(f)
	servesNobody := w.known.all.requests < few && w.window.counts().admitted.requests == 0
	servesOnlyChecks := f.refused >= checksFactor*max(1, w.known.all.count()) && w.admitsOnlyChecks()
	isIdle := servesNobody || servesOnlyChecks
	refusesEnough := hit.requests >= few && f.refused >= reasonRules[f.cause.Reason].forNotice
	if !isIdle || !refusesEnough {
		return nil
	}
	return f
}

// admitsOnlyChecks reports whether the served requests look like health checks: a few addresses, one path and a low rate.
func (w *refusalWatch) admitsOnlyChecks() bool {
	addresses := w.known.all.count()
	if addresses >= many || float64(w.window.counts().admitted.requests) > checksEach*addresses {
		return false
	}
	groups := w.window.groups()
	maps.DeleteFunc(groups, func(_ pathgroup.Group, g *groupTally) bool { return g.served.requests == 0 })
	return len(groups) <= 1
}
