package outcome

import (
	"maps"
	"math"
	"slices"

	"weir/internal/telemetry/pathgroup"
)

// This file finds the routes whose clients keep getting errors or no response.

const (
	// A route is judged by its last minute. At low traffic, the window reaches back for so many requests.
	windowRequests = 100
	// A route has recovered once so many more requests should have failed, and haven't.
	recoveryFailures = 10
	// A single client may fail unreported if it had less than this share of the served requests.
	smallShare = 0.1
	minorShare = 1.0 / 3 // the same, if it is still served as much as before
	// A client is served as much as before if it has kept this part of its share.
	keptShare = 0.9

	// Departures count only if they exceed the tolerated share by so many standard deviations.
	chanceDeviations = 3
	// One client's departures count if they are more than this share of the route's requests.
	loneDepartureShare = 0.3
	// Failures that exceed half of the usual requests by this factor are a flood, and no regular client.
	floodFactor = 20
	// A run of steps goes on for at least leastGap steps after its last one, or for gapFactor times its mean gap.
	leastGap  = 2
	gapFactor = 2
)

// errorWatch follows the errors of a route, or of one pool of its split.
type errorWatch struct {
	window     window
	usual      pastClients // served callers of the last calm steps
	usualSteps int         // number of steps that usual has had
	usualRate  float64     // served requests in each calm step, over about a minute
	isExcused  bool        // whether the window's failures are all those of one small client
	sparse     clients     // those of the calm steps since, which are too few so far
}

// failing is the evidence that clients keep failing.
type failing struct {
	window window           // from the first failing step on
	last   int              // latest failing step
	path   *pathgroup.Group // the only group that fails, or nil if the route does
}

func (c *counts) failures() int { return c.failed.requests + c.gaveUp.requests }

// step takes the next record, and returns nil unless too many requests or clients keep failing. excused may be nil.
func (w *errorWatch) step(r *record, tolerated float64, excused *impatient) *failing {
	f := w.findFailing(r, tolerated, excused)
	// An outage must not make its clients look small, and neither must a night with nothing but health checks.
	isTroubled := !w.isExcused && float64(r.failures()) > tolerated*float64(r.callers.requests)
	if f != nil || isTroubled {
		return f
	}
	w.usualRate += (float64(r.worked.requests) - w.usualRate) / float64(min(w.usualSteps+1, minute))
	w.sparse.merge(r.worked)
	if r.worked.requests > few || w.sparse.count() >= several {
		w.usual.step(w.sparse)
		w.usualSteps++
		w.sparse = clients{}
	}
	return nil
}

func (w *errorWatch) findFailing(r *record, tolerated float64, excused *impatient) *failing {
	failures, requests := w.slide(r)
	w.isExcused = false
	if failures < few {
		return nil
	}
	sum := w.window.counts()
	if excused != nil && failures-int(sum.gaveUp.requestsOf(excused.id)) < few {
		w.isExcused = true
		return nil
	}
	v := w.newVote(&sum, r.step, excused)
	share := v.share(w.window)
	bad := slices.DeleteFunc(slices.Clone(w.window), func(r *record) bool { return v.share(window{r}) <= tolerated })
	// Some clients leave the slowest requests of a healthy route, so departures must be beyond chance.
	chance := chanceDeviations * math.Sqrt(tolerated/float64(requests)) * float64(sum.gaveUp.requests) / float64(failures)
	w.isExcused = len(bad) == 0
	if w.isExcused || share <= tolerated+chance {
		return nil
	}

	first, last := bad[0].step, bad[len(bad)-1].step
	after := w.window.since(last + 1)
	expected := min(share, float64(failures)/float64(requests)) * float64(after.counts().callers.requests)
	if expected >= recoveryFailures {
		w.window = after
		return nil
	}
	failsEverything := failures == requests && sum.failed.requests >= few
	keepsFailing := len(bad) >= lastingSteps || failsEverything
	if !keepsFailing || !goesOn(bad, r.step) {
		return nil
	}
	return &failing{window: w.window.since(first), last: last}
}

// findBrokenPath returns the group that always fails for the most clients, or nil. It ignores one client's own bad request.
func (w *errorWatch) findBrokenPath(now int, familiar map[string]bool) (worst *failing) {
	most := 0.0
	for group, g := range w.window.failingGroups() {
		hasWorked := familiar[group.Name] && g.failed.countIf(w.usual.has) > 0
		isKnown := group != *pathgroup.Other && (g.failed.count() > 1 || hasWorked)
		alwaysFails := g.served.requests == 0 && len(g.steps) >= lastingSteps && goesOn(g.steps, now)
		if isKnown && alwaysFails && g.failed.count() > most {
			most = g.failed.count()
			worst = &failing{window: g.steps, last: g.steps[len(g.steps)-1].step, path: &group}
		}
	}
	return worst
}

// goesOn reports whether the time since the last of some steps is no more than an ordinary gap between them.
func goesOn(steps window, now int) bool {
	first, last := steps[0].step, steps[len(steps)-1].step
	return now-last <= max(leastGap, gapFactor*(last-first)/max(1, len(steps)-1))
}

// slide adds a record, drops the old ones, and returns the totals of the rest.
func (w *errorWatch) slide(next *record) (failures, requests int) {
	if next.callers.requests > 0 {
		w.window = append(w.window, next)
	}
	for i, r := range slices.Backward(w.window) {
		age := next.step - r.step
		hasEnough := age >= minute && requests >= windowRequests
		if hasEnough || age >= memorySteps {
			w.window = slices.Delete(w.window, 0, i+1)
			break
		}
		failures += r.failures()
		requests += r.callers.requests
	}
	return failures, requests
}

// failingGroup is a group's latest requests, back to the step that shows its failures to last.
type failingGroup struct {
	groupTally
	steps window // those with failures
}

// failingGroups returns the groups most of whose latest requests have failed.
func (w window) failingGroups() (groups map[pathgroup.Group]*failingGroup) {
	if !slices.ContainsFunc(w, func(r *record) bool { return r.failures() > 0 }) {
		return nil
	}
	for _, r := range slices.Backward(w) {
		for group, step := range (window{r}).groups() {
			if g := entry(&groups, group); g.failed.requests < few || len(g.steps) < lastingSteps {
				g.merge(step)
				if step.failed.requests > 0 {
					g.steps = slices.Insert(g.steps, 0, r)
				}
			}
		}
	}
	maps.DeleteFunc(groups, func(_ pathgroup.Group, g *failingGroup) bool {
		return g.failed.requests < few || g.failed.requests <= g.served.requests
	})
	return groups
}

// vote says how much each client's failures count.
type vote struct {
	countsDepartures bool
	brokenGroups     []pathgroup.Group    // A client that needs one of these fails, whatever else it gets.
	isSmall          func(id uint32) bool // whether a client may fail unreported
}

func (w *errorWatch) newVote(sum *counts, now int, excused *impatient) (v vote) {
	// One client's short timeout is its own matter, unless many of the route's requests or most of a group's get no answer.
	v.countsDepartures = sum.gaveUp.count() > 1 || float64(sum.gaveUp.requests) > loneDepartureShare*float64(sum.callers.requests)
	for group, g := range w.window.failingGroups() {
		v.countsDepartures = true
		if g.failed.count() >= several {
			v.brokenGroups = append(v.brokenGroups, group)
		}
	}
	// If failures have replaced the served requests, a big client may have come back with a new address. A flood is far larger.
	latest := w.window.since(now - lastingSteps + 1).counts()
	half := int(w.usualRate * lastingSteps / 2)
	hasHalved := half >= few && latest.worked.requests < half
	failsAsMany := half <= latest.failures() && latest.failures() <= floodFactor*half
	isReplaced := hasHalved && failsAsMany
	v.isSmall = func(id uint32) bool {
		if excused.is(id) {
			return true
		}
		if w.usualSteps < lastingSteps {
			return sum.callers.shareOf(id) < smallShare
		}
		usual := w.usual.all.shareOf(id)
		isStillServed := usual < minorShare && sum.worked.shareOf(id) >= keptShare*usual
		return !isReplaced && (usual < smallShare || isStillServed)
	}
	return v
}

// share returns the share of the requests that have failed, or that of the clients if it is larger. Each client counts with
// the share of its own requests. While others are served, share leaves out the small client that adds the most.
func (v *vote) share(w window) float64 {
	var stuck clients
	for t := range w.tallies {
		for _, group := range v.brokenGroups {
			if g := t.groups[group]; g != nil {
				stuck.merge(g.failed)
			}
		}
	}
	c := w.counts()
	failed, all := c.failed, &c.callers
	if v.countsDepartures {
		failed.merge(c.gaveUp)
	}
	votes, sum := map[uint32]float64{}, 0.0
	for _, one := range all.sample {
		votes[one.id] = float64(failed.requestsOf(one.id)) / float64(one.requests)
		if stuck.requestsOf(one.id) > 0 {
			votes[one.id] = 1
		}
		sum += votes[one.id]
	}
	share := max(float64(failed.requests)/float64(all.requests), sum/float64(len(votes)))
	for _, one := range slices.Concat(failed.sample, failed.big) {
		if c.worked.requests > int(c.worked.requestsOf(one.id)) && v.isSmall(one.id) {
			ofRequests := float64(failed.requests-int(one.requests)) / float64(all.requests-int(all.requestsOf(one.id)))
			share = min(share, max(ofRequests, (sum-votes[one.id])/float64(len(votes)-1)))
		}
	}
	return share
}
