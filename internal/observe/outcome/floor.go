package outcome

import "time"

// This file finds the routes whose clients nearly all give up. It uses nothing that the judge has learned, because a server
// that is overloaded from the start teaches it that late responses are usual.

const (
	floorSteps    = minute / 2
	floorShare    = 0.9 // of the requests that weir has not refused
	floorRequests = 20

	// floorWait is a second, less the time in which a client with that timeout connects and sends its request.
	floorWait = 950 * time.Millisecond
	// floorGap is how many steps may pass without a desertion before a run of them ends.
	floorGap = 2
)

// desertions counts the requests whose clients have waited for floorWait and left without a response.
type desertions struct {
	deserted, all int
	cause         Cause // of the latest one
}

func (d *desertions) add(e *Event) {
	isRefusedByWeir := e.Kind == Refusal && e.Reason != AppRefusal
	if e.Group == nil || isRefusedByWeir {
		return
	}
	d.all += e.Weight
	if e.Reason == Unanswered && e.Wait >= floorWait {
		d.deserted += e.Weight
		d.cause = e.Cause
	}
}

func (d *desertions) merge(other desertions) {
	d.all += other.all
	d.deserted += other.deserted
	if other.deserted > 0 {
		d.cause = other.cause
	}
}

// floorWatch follows the desertions of a route.
type floorWatch struct {
	recent      []desertions // of the last floorSteps
	first, last int          // steps in which the current run began, and had its latest desertion
}

// deserted is the evidence that nearly all clients give up.
type deserted struct {
	desertions
	first, last int // steps
}

// step takes the next record, and returns nil unless nearly all clients have given up for floorSteps.
func (w *floorWatch) step(r *record) *deserted {
	w.recent = appendLatest(w.recent, r.desertions, floorSteps)
	hasEnded := w.last == 0 || r.step-w.last > floorGap
	switch {
	case r.desertions.deserted > 0 && hasEnded:
		w.first, w.last = r.step, r.step
	case r.desertions.deserted > 0:
		w.last = r.step
	case hasEnded:
		return nil
	}
	found := &deserted{first: w.first, last: w.last}
	for _, d := range w.recent {
		found.merge(d)
	}
	hasLasted := w.last-w.first+1 >= floorSteps
	areNearlyAll := float64(found.deserted) >= floorShare*float64(found.all)
	if !hasLasted || !areNearlyAll || found.deserted < floorRequests {
		return nil
	}
	return found
}
