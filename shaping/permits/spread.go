package permits

import (
	"cmp"

	"weir/internal/base/mono"
	"weir/shaping"
)

// While permits are plentiful, these parts of the spare ones are leased. The coordinator keeps the rest for bursts.
const (
	spareEvenly   = 0.5
	spareByDemand = 0.25
)

// shrink recalls the permits beyond the limit, first from the members that need them least.
func (led *ledger) shrink() {
	if led.held <= led.queue.Limit() {
		return
	}
	excess := -led.queue.Limit()
	for _, h := range led.holders {
		excess += h.keep
	}
	for excess > 0 {
		richest := led.richest()
		if richest == nil {
			return
		}
		n := min(richest.keep, max(1, excess/len(led.holders)))
		richest.recall(richest.keep - n)
		excess -= n
	}
}

// richest returns the reachable member with the most idle permits, or else with the most permits. It returns nil if none has any.
func (led *ledger) richest() (richest *holder) {
	for _, h := range led.holders {
		if h.keep == 0 || !h.session.reachable() {
			continue
		}
		if richest == nil || cmp.Or(cmp.Compare(h.idle(), richest.idle()), cmp.Compare(h.keep, richest.keep)) > 0 {
			richest = h
		}
	}
	return richest
}

// chooseMode makes the pool contended when a request finds no permit or the pool drains, and calm when no request has lacked
// a permit for a while.
func (led *ledger) chooseMode(now mono.Time) {
	if led.short {
		led.shortAt = now
	}
	relieved := now.Sub(led.shortAt) >= tickEvery+2*led.roundTrip && led.free() > 0
	contended := led.short || led.draining || (led.contended && !relieved)
	if led.mayCrowd(led.running) {
		led.placingUntil = now.Add(promptFor)
	}
	prompt, placing := now < led.promptUntil, now < led.placingUntil
	if contended || prompt || placing {
		led.unsettle(now)
	}
	if contended == led.contended && prompt == led.prompt && placing == led.placing {
		return
	}
	led.membersChanged = led.membersChanged || contended != led.contended
	led.contended = contended
	led.prompt = prompt
	led.placing = placing
	for _, h := range led.holders {
		h.tell(shaping.Now)
	}
}

// spread leases each member what it has needed lately, and a part of the spare permits.
func (led *ledger) spread(now mono.Time) {
	var members, demand float64
	limit := float64(led.queue.Limit())
	for _, h := range led.holders {
		if h.session.reachable() {
			members++
			demand += h.demand
		} else {
			limit -= float64(h.held)
		}
	}
	spare := max(0, limit-demand)
	fits := min(1, max(0, limit)/max(1, demand))
	if led.mayCrowd(int(members) - 1) { // a request on a spare permit would fill an endpoint without the others knowing
		spare = 0
	}
	for _, h := range led.holders {
		if !h.session.reachable() {
			continue
		}
		part := spareEvenly/members + spareByDemand*(h.demand+1)/(demand+members)
		target := max(int(h.demand*fits+spare*part), min(h.keep, h.running+len(h.calls)))
		target = min(target, h.settings.Limit)
		switch tolerance := h.keep / 8; {
		case target < h.keep-tolerance:
			h.recall(target)
		case target > h.keep+tolerance && led.free() > 0:
			h.give(min(target-h.keep, led.free()))
		default:
			continue
		}
		led.unsettle(now)
	}
}
