package permits

import (
	"slices"

	"weir/internal/base/mono"
	"weir/shaping/overload"
)

// This file connects a ledger to the controller of its adaptive limit.

// status returns the controller's status, or the zero value if the limit is fixed.
func (led *ledger) status() overload.Status {
	if led.estimator == nil {
		return overload.Status{}
	}
	return led.queue.Gate.Overload()
}

// statusChanged reports whether the last summary had another status.
func (led *ledger) statusChanged() bool {
	s, told := led.status(), &led.lastStatus
	return s.State != told.State || s.Usual != told.Usual || s.Crowded != told.Crowded || !slices.Equal(s.Exempt, told.Exempt)
}

// controls reports whether the controller may act although no report arrives: requests get no answers, or a limit is no longer needed.
func (led *ledger) controls() bool {
	switch led.status().State {
	case "", overload.Open, overload.Starting:
		return led.estimator != nil && led.running > 0
	default:
		return true
	}
}

// control gives the controller the permits in use and the new samples, and lets it act.
func (led *ledger) control(tick bool, now mono.Time) {
	if led.estimator == nil {
		led.samples = nil
		led.draining = false
		return
	}
	// Requests that are called ahead of a free permit are not at the server.
	starting := min(led.calls, max(0, led.queue.Limit()-led.running))
	led.queue.SetUsage(led.running+starting, led.critical(), now)
	led.estimate(now)
	if tick {
		led.queue.Tick(led.short && led.held >= led.queue.Limit(), now)
	}
	led.noteLimit(now, now)
	switch limit := led.queue.Limit(); {
	case led.running <= limit:
		led.draining = false
	case led.running-limit > limit/4: // a smaller excess is not worth an interruption of the calls
		led.draining = true
	}
}

// spare returns how many requests of exempt routes the fleet may run without a permit.
func (led *ledger) spare(hardLimit int) int {
	if most := led.settings.tuning().Max; most > 0 {
		hardLimit = min(hardLimit, most)
	}
	return max(0, hardLimit-max(led.queue.Limit(), led.running))
}
