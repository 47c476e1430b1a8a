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
	// floorGap is how many steps, beyond the clients' own wait, may pass without a departure before a run of them ends.
	floorGap = 2
)

// giveUps counts the requests whose clients have waited for floorWait and left without a response.
type giveUps struct {
	abandoned, all int
	cause          Cause         // of the latest one
	longest        time.Duration // wait
}

func (d *giveUps) add(e *Event) {
	isRefusedByWeir := e.Kind == Refusal && e.Reason != AppRefusal
	if e.Group == nil || isRefusedByWeir {
		return
	}
	d.all += e.Weight
	if e.Reason == Unanswered && e.Wait >= floorWait {
		d.abandoned += e.Weight
		d.cause = e.Cause
		d.longest = max(d.longest, e.Wait)
	}
}

func (d *giveUps) merge(other giveUps) {
	d.all += other.all
	d.abandoned += other.abandoned
	d.longest = max(d.longest, other.longest)
	if other.abandoned > 0 {
		d.cause = other.cause
	}
}

// floorWatch follows the abandoned requests of a route.
type floorWatch struct {
	recent      []giveUps // of the last floorSteps
	first, last int       // steps in which the current run began, and had its latest departure
}

// givingUp is the evidence that nearly all clients give up.
type givingUp struct {
	giveUps
	first, last int // steps
}

// step takes the next record, and returns nil unless nearly all clients have given up for floorSteps.
func (w *floorWatch) step(r *record) *givingUp {
	w.recent = appendLatest(w.recent, r.giveUps, floorSteps)
	found := new(givingUp)
	for _, d := range w.recent {
		found.merge(d)
	}
	hasEnded := w.last == 0 || r.step-w.last > floorGap+int(found.longest/StepLength)
	switch {
	case r.giveUps.abandoned > 0 && hasEnded:
		w.first, w.last = r.step, r.step
	case r.giveUps.abandoned > 0:
		w.last = r.step
	case hasEnded:
		return nil
	}
	found.first, found.last = w.first, w.last
	hasLasted := w.last-w.first+1 >= floorSteps
	areNearlyAll := float64(found.abandoned) >= floorShare*float64(found.all)
	if !hasLasted || !areNearlyAll || found.abandoned < floorRequests {
		return nil
	}
	return found
}
