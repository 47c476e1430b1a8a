package permits

import (
	"slices"
	"sort"
	"time"

	"weir/internal/base/mono"
)

const (
	historyStep   = 25 * time.Millisecond
	historySteps  = int32(30 * time.Second / historyStep)
	maxPastLimits = 32
)

// history is the recent course of a number of requests in flight. The zero value has always been 0.
type history struct {
	earlier int // value before the first change
	changes []change
}

// change is the value at the end of one historyStep.
type change struct {
	step    int32 // wraps around, so only differences count
	running int32
}

func stepOf(t mono.Time) int32 { return int32(t.Sub(0) / historyStep) }

func (h *history) add(running int, now mono.Time) {
	c := change{step: stepOf(now), running: int32(running)}
	if last := len(h.changes) - 1; last >= 0 && h.changes[last].step == c.step {
		h.changes[last] = c
		return
	}
	h.changes = append(h.changes, c)
	expired := slices.IndexFunc(h.changes, func(old change) bool { return uint32(c.step-old.step) < uint32(historySteps) })
	if expired > 0 {
		h.earlier = int(h.changes[expired-1].running)
		h.changes = h.changes[expired:]
	}
}

// at returns the value at the end of the step that contains t.
func (h *history) at(t mono.Time) int {
	step := stepOf(t)
	next := sort.Search(len(h.changes), func(i int) bool { return h.changes[i].step-step > 0 })
	if next == 0 {
		return h.earlier
	}
	return int(h.changes[next-1].running)
}

// setRunning changes the member's requests in flight.
func (h *holder) setRunning(running int, now mono.Time) {
	led := h.ledger
	led.running += running - h.running
	h.running = running
	if led.estimator != nil {
		h.history.add(h.running, now)
		led.history.add(led.running, now)
	}
}

// fleetCrowd estimates the fleet's requests in flight when h sent a request. own is the member's count then, or 0 if it is not known.
//
// The other members' count lies between what they had reported by that time and what they reported next. Within that range, each is
// taken to be as busy as h. So the first requests of a burst get a small crowd, although no report falls inside the burst.
func (led *ledger) fleetCrowd(h *holder, own int, sent mono.Time) int {
	before, after := sent.Add(-historyStep), sent.Add(tickEvery)
	if own == 0 {
		return max(1, (led.history.at(before)+led.history.at(after))/2)
	}
	others := func(t mono.Time) int { return max(0, led.history.at(t)-h.history.at(t)) }
	least, most := others(before), others(after)
	if least > most {
		least, most = most, least
	}
	return own + min(max(own*(len(led.holders)-1), least), most)
}

// pastLimit is a limit, and the time from which it applied.
type pastLimit struct {
	limit int
	since mono.Time
}

// noteLimit records a change of the limit. decided is its time for the controller, which goes by the times of its samples.
func (led *ledger) noteLimit(decided, now mono.Time) {
	next := pastLimit{limit: led.queue.Limit(), since: decided}
	if n := len(led.limits); n > 0 && led.limits[n-1].limit == next.limit {
		return
	}
	if !led.contended { // members use their idle permits until the order arrives
		next.since = now.Add(led.roundTrip)
	}
	if len(led.limits) == maxPastLimits {
		led.limits = slices.Delete(led.limits, 0, 1)
	}
	led.limits = append(led.limits, next)
}

// limitAt returns the limit at time t, or MaxLimit if it is not known.
func (led *ledger) limitAt(t mono.Time) int {
	for _, past := range slices.Backward(led.limits) {
		if past.since <= t {
			return past.limit
		}
	}
	return MaxLimit
}
