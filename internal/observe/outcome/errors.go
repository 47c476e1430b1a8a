package outcome

import (
	"math"
	"slices"

	"weir/internal/observe/pathgroup"
)

// This file finds the routes whose clients keep getting errors or no response.

const (
	// A route is judged by its last minute. At low traffic, the window reaches back for so many requests.
	windowRequests = 100
	// A route has recovered once so many more requests should have failed, and haven't.
	recoveryFailures = 10
)

// errorWatch follows the errors of a route, or of one pool of its split.
type errorWatch struct {
	window  window
	callers pastClients // those that the application has served
}

// failing is the evidence that clients keep failing.
type failing struct {
	window             window // from the first failing step on
	last               int    // latest failing step
	failures, requests int
	clients, all       float64
}

func (c *counts) failures() int { return c.failed.requests + c.gaveUp.requests }
func (c *counts) judged() int   { return c.failures() + c.worked.requests + c.turnedAway.requests }

func (c *counts) callers() clients {
	all := c.worked
	all.merge(c.failed)
	all.merge(c.gaveUp)
	all.merge(c.turnedAway)
	return all
}

// step takes the next record, and returns nil unless more than the tolerated share of the clients keep failing.
func (w *errorWatch) step(r *record, tolerated float64) *failing {
	w.callers.step(r.worked)
	failures, requests := w.slide(r)
	if failures < few {
		return nil
	}
	sum := w.window.counts()
	v := w.newVote(&sum)
	share := v.share(&sum, w.window)
	bad := slices.DeleteFunc(slices.Clone(w.window), func(r *record) bool { return v.share(&r.counts, window{r}) <= tolerated })
	// Some clients leave the slowest requests of a healthy route, so departures must be beyond chance.
	chance := 3 * math.Sqrt(tolerated/float64(requests)) * float64(sum.gaveUp.requests) / float64(failures)
	if share <= tolerated+chance || len(bad) == 0 {
		return nil
	}

	first, last := bad[0].step, bad[len(bad)-1].step
	after := w.window.since(last + 1)
	expected := min(share, float64(failures)/float64(requests)) * float64(new(after.counts()).judged())
	if expected >= recoveryFailures {
		w.window = after
		return nil
	}
	keepsFailing := len(bad) >= lastingSteps || (failures == requests && sum.failed.requests >= few)
	if !keepsFailing || !goesOn(bad, r.step) {
		return nil
	}
	f := &failing{window: w.window.since(first), last: last}
	sum = f.window.counts()
	f.failures, f.requests = sum.failures(), sum.judged()
	f.all = new(sum.callers()).count()
	sum.failed.merge(sum.gaveUp)
	f.clients = min(sum.failed.count(), f.all)
	return f
}

// goesOn reports whether the time since the last of some steps is no more than an ordinary gap between them.
func goesOn(steps window, now int) bool {
	first, last := steps[0].step, steps[len(steps)-1].step
	return now-last <= max(2, 2*(last-first)/max(1, len(steps)-1))
}

// slide adds a record, drops the old ones, and returns the totals of the rest.
func (w *errorWatch) slide(next *record) (failures, requests int) {
	if next.judged() > 0 {
		w.window = append(w.window, next)
	}
	for i, r := range slices.Backward(w.window) {
		age := next.step - r.step
		if age >= memorySteps || (age >= minute && requests >= windowRequests) {
			w.window = slices.Delete(w.window, 0, i+1)
			break
		}
		failures += r.failures()
		requests += r.judged()
	}
	return failures, requests
}

// vote says how much each client's failures count.
type vote struct {
	countsDepartures bool
	brokenGroups     []pathgroup.Group // A client that needs one of these fails, whatever else it gets.
	excused          *client           // the one that fails most, if there are many
}

func (w *errorWatch) newVote(sum *counts) (v vote) {
	// One client's short timeout is its own matter, unless a whole group has stopped answering.
	v.countsDepartures = sum.gaveUp.count() >= several
	for group, g := range w.window.groups() {
		if g.failed.requests < few || !w.window.mostlyFails(group) {
			continue
		}
		v.countsDepartures = true
		if g.failed.count() >= several {
			v.brokenGroups = append(v.brokenGroups, group)
		}
	}
	if failed, past := v.failed(sum), &w.callers.all; past.count() >= many && failed.requests > 0 {
		worst := slices.MaxFunc(failed.sample, func(a, b client) int { return int(a.requests) - int(b.requests) })
		if isMainClient := 2*int(past.requestsOf(worst.id)) > past.requests; !isMainClient { // The others may be health checks.
			v.excused = &worst
		}
	}
	return v
}

// mostlyFails reports whether most of a group's latest requests have failed.
func (w window) mostlyFails(group pathgroup.Group) bool {
	var failed, others int
	for i, r := range slices.Backward(w) {
		for _, t := range r.parts {
			if g := t.groups[group]; g != nil {
				failed += g.failed.requests
				others += g.served.requests
			}
		}
		if failed >= few && len(w)-i >= lastingSteps {
			break
		}
	}
	return failed > others
}

func (v *vote) failed(c *counts) clients {
	failed := c.failed
	if v.countsDepartures {
		failed.merge(c.gaveUp)
	}
	return failed
}

// share returns the mean of the clients' shares of failed requests. c is the sum of w.
func (v *vote) share(c *counts, w window) float64 {
	var stuck clients
	for t := range w.tallies {
		for _, group := range v.brokenGroups {
			if g := t.groups[group]; g != nil {
				stuck.merge(g.failed)
			}
		}
	}
	failed, all := v.failed(c), c.callers()
	votes := 0.0
	for _, one := range all.sample {
		switch {
		case v.excused != nil && one.id == v.excused.id:
		case stuck.requestsOf(one.id) > 0:
			votes++
		default:
			votes += float64(failed.requestsOf(one.id)) / float64(one.requests)
		}
	}
	return votes / float64(len(all.sample))
}
