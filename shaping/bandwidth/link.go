package bandwidth

import (
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/htb"
)

const (
	correctionTime = 0.5  // in seconds; the correction evens out the total's error over this time
	minCorrection  = -0.3 // the lowest correction, as a share of the total
	maxCorrection  = 0.15 // the highest correction, as a share of the total; it must stay below the cap
	maxError       = 0.2  // a larger error counts as this much, because Newton's method removes it
	capFactor      = 1.25 // one gateway never sends faster than this multiple of the total
	maxGrowth      = 2    // the level grows at most by this factor in one step, unless equal shares allow more
	overshoot      = 0.5  // in seconds of the total; the cap lets one gateway send this much before the level has followed

	mostlyKept = 0.95 // A smaller shortfall of the guarantees may be an error of measurement.
)

// link is the total that a rule shares with its overrides.
type link struct {
	mu      sync.Mutex
	rules   []*Rule // the rule, and then its overrides
	stepped mono.Time
	resumed mono.Time // when this process last came back from a pause
	capped  mono.Time // when the admitted bytes have passed at the rate of the cap

	cappedGuaranteed mono.Time // the same time for the flows with a guarantee alone

	rate float64 // the fleet's usage, smoothed for Status

	correction float64   // share of the total by which the levels aim higher
	kept       float64   // share of the guarantees that fits
	keptUntil  mono.Time // last step in which most of them did

	// These are amounts that the fleet has sent beyond its total, in seconds of the total.
	forgiven float64 // head starts, which are not paid back
	debt     float64 // the rest
}

func (l *link) total() float64 { return float64(l.rules[0].limits.Total) }

// configure gives the link its rules and their limits. The flows of an override that is gone no longer wait.
func (l *link) configure(rules []*Rule, limits map[uint64]Limits) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.rules {
		r.retired = !slices.Contains(rules, r)
	}
	for _, r := range rules {
		if r.limits != limits[r.id] {
			r.limits = limits[r.id]
			r.level = r.highest()
		}
	}
	if len(rules) > 0 { // Running bodies still ask a retired rule for its total.
		l.rules = rules
	}
}

// Admit books n bytes that their flow has let through, and returns how long they must wait for this gateway's cap. The cap contains
// a sudden flood until the level has followed. It is above the total, because it shares by connection and not by flow.
// Flows with a guarantee wait only for each other, because many slow flows can become due at once and fill the cap.
func (r *Rule) Admit(n int, now mono.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.total() == 0 {
		return 0
	}
	sendTime := seconds(float64(n) / (capFactor * r.total()))
	r.capped = max(r.capped, now).Add(sendTime)
	if r.limits.Guarantee > 0 {
		r.cappedGuaranteed = max(r.cappedGuaranteed, now).Add(sendTime)
	}
	return r.capWait(now)
}

func (r *Rule) capWait(now mono.Time) time.Duration {
	free := r.capped
	if r.limits.Guarantee > 0 {
		free = r.cappedGuaranteed
	}
	return max(0, free.Sub(now)-seconds(slack))
}

// step measures the flows and gives them new rates. It returns a report of at most room flows for each rule that is in use here.
func (l *link) step(room int, now mono.Time) (sections []section) {
	l.mu.Lock()
	defer l.mu.Unlock()
	dt := now.Sub(l.stepped).Seconds()
	if dt < Interval.Seconds()/2 {
		return nil // the last step was late, and rates over so short a time are noise
	}
	l.stepped = now
	paused := dt > maxLateness.Seconds()
	if paused {
		l.resumed = now
	}
	for _, r := range l.rules {
		r.measureLocked(dt, now)
	}

	// The rule's report covers its overrides, so that the total holds at gateways that don't know them.
	main := l.rules[0]
	for _, override := range l.rules[1:] {
		main.own.used += override.own.used
		main.own.active += override.own.used / main.level
	}
	l.setLevelsLocked(dt)
	main.own.correction = l.correction

	for _, r := range l.rules {
		if s, ok := r.reportLocked(room, paused, now); ok {
			sections = append(sections, s)
		}
	}
	return sections
}

// fleetSum is the reports of all gateways at which a rule is in use.
type fleetSum struct {
	used, active, weight float64 // sums of the summaries' fields
	level, correction    float64 // averages; the level is that of the flows that waited, if any did
}

func (r *Rule) sumLocked() (sum fleetSum) {
	var weighted, gateways float64
	add := func(s *summary, correction float64) {
		if s.used == 0 {
			return
		}
		sum.used += s.used
		sum.active += s.active
		sum.weight += s.weight
		sum.level += s.level
		sum.correction += correction
		weighted += s.weight * s.level
		gateways++
	}
	add(&r.own, r.correction)
	for _, p := range r.peers {
		if !p.silent(r.stepped) {
			add(&p.summary, p.correction)
		}
	}
	if gateways == 0 {
		return fleetSum{level: r.level}
	}
	sum.correction /= gateways
	sum.level /= gateways
	if sum.weight > 0 {
		sum.level = weighted / sum.weight
	}
	return sum
}

// setLevelsLocked takes one step of Newton's method towards the levels at which the fleet uses its total.
func (l *link) setLevelsLocked(dt float64) {
	sums := make([]fleetSum, len(l.rules))
	for i, r := range l.rules {
		sums[i] = r.sumLocked()
	}
	used, total := sums[0].used, l.total()
	for _, override := range sums[1:] {
		sums[0].used = max(0, sums[0].used-override.used)
	}
	l.rate += (used - l.rate) * min(1, 2*dt)
	l.settleLocked(used, dt)
	waiting, active := l.classesLocked(sums)
	l.kept = htb.Divide(total, waiting)
	if total == 0 || l.kept >= mostlyKept {
		l.kept = 1
		l.keptUntil = l.stepped
	}
	if total == 0 || used == 0 {
		for _, r := range l.rules {
			r.level = r.highestNow()
		}
		l.correction = 0
		return
	}

	correction := sums[0].correction + min(max(1-used/total, -maxError), maxError)*min(dt/correctionTime, 1)
	correction = min(max(correction, minCorrection), maxCorrection)
	if l.debt > 0 {
		correction = minCorrection
	}
	target := total * (1 + correction)
	isWanted := false
	for i, r := range l.rules {
		level := min(rateOf(i, target, waiting, sums[i].level), sums[i].level*maxGrowth)
		level = max(level, rateOf(i, target, active, 0), 1) // These shares never exceed the total.
		farBelowTotal := level >= r.highest() && used < total*(1-maxError)
		isWanted = isWanted || (sums[i].weight > 0 && !farBelowTotal)
		r.level = min(level, r.highestNow())
	}
	if !isWanted {
		correction = min(correction, 0) // bandwidth that no flow wants is not saved up
	}
	l.correction = correction
}

// classesLocked describes the fleet's flows as they have behaved, and as if all of them wanted more.
func (l *link) classesLocked(sums []fleetSum) (waiting, active []htb.Class) {
	for i, r := range l.rules {
		c := htb.Class{Guarantee: float64(r.limits.Guarantee), Weight: float64(max(r.limits.Weight, 1)), Ceiling: r.highest()}
		c.Flows = sums[i].active
		active = append(active, c)
		c.Flows = sums[i].weight
		c.Taken = max(0, sums[i].used-sums[i].weight*sums[i].level)
		waiting = append(waiting, c)
	}
	return waiting, active
}

// rateOf returns the rate of a flow of class i. It supposes that at least one of them wants more than its present level.
func rateOf(i int, total float64, classes []htb.Class, level float64) float64 {
	classes = slices.Clone(classes)
	if c := &classes[i]; c.Flows < 1 {
		c.Taken = max(0, c.Taken-(1-c.Flows)*level)
		c.Flows = 1
	}
	htb.Divide(total, classes)
	return classes[i].Rate
}

// settleLocked updates the total's debt after dt seconds, in which the fleet sent used bytes per second.
func (l *link) settleLocked(used, dt float64) {
	if l.total() == 0 {
		l.debt = 0
		return
	}
	excess := (used/l.total() - 1 - tolerance) * dt
	if excess <= 0 {
		repaid := min(l.debt, -excess)
		l.debt -= repaid
		l.forgiven = max(0, l.forgiven+excess+repaid)
		return
	}
	headStarts := overshoot * float64(1+len(l.rules[0].peers))
	free := min(excess, max(0, headStarts-l.forgiven))
	l.forgiven += free
	l.debt = min(l.debt+excess-free, max(l.debt, headStarts))
}
