package bandwidth

import (
	"cmp"
	"container/list"
	"math"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
)

const (
	maxFlows    = 1 << 16 // a rule tells this many keys apart; further keys share overflowKey
	overflowKey = 0
	maxPeers    = 1024

	silence     = time.Second  // a gateway that sends no report for this long no longer counts
	maxLateness = 3 * Interval // a longer step means that this process was paused
	repeats     = 3            // a gateway that has become idle says so this many times

	correctionTime = 0.5  // in seconds; the correction evens out the total's error over this time
	minCorrection  = -0.3 // the lowest correction, as a share of the total
	maxCorrection  = 0.15 // the highest correction, as a share of the total; it must stay below the cap
	maxError       = 0.2  // a larger error counts as this much, because Newton's method removes it
	capFactor      = 1.25 // one gateway never sends faster than this multiple of the total
	maxGrowth      = 2    // the level grows at most by this factor in one step, unless equal shares allow more
	overshoot      = 0.5  // in seconds of the total; the cap lets one gateway send this much before the level has followed
)

// Limits are the settings of one direction of a shaping rule. Rates are in bytes per second.
type Limits struct {
	Rate  int64 // the rate of each flow; at least 1
	Burst int64 // the burst of each flow, in bytes; at least 1
	Total int64 // the rate of all flows together; 0 is unlimited
}

// Rule is one direction of a shaping rule that the gateways share. It is safe for concurrent use.
type Rule struct {
	id uint64

	mu      sync.Mutex
	limits  Limits
	retired bool
	flows   map[uint64]*Flow
	awake   []*Flow   // the flows that a step visits
	asleep  list.List // the other flows, the longest idle first
	peers   []*peer
	stepped mono.Time
	resumed mono.Time // when this process last came back from a pause
	capped  mono.Time // when the admitted bytes have passed at the rate of the cap
	level   float64   // the rate that one flow may have in the fleet
	own     summary   // what this gateway measured in the last step
	toSend  int       // the number of steps that will still send a summary
	rate    float64   // the fleet's usage, smoothed for Status

	// These are amounts that the fleet has sent beyond its total, in seconds of the total.
	forgiven float64 // head starts, which are not paid back
	debt     float64 // the rest
}

// peer is another gateway that has reported on a rule.
type peer struct {
	summary
	name     string
	sequence uint32
	heard    mono.Time
}

func (p *peer) silent(now mono.Time) bool { return now.Sub(p.heard) > silence }

// Hold returns the flow of a key, which must be the same on all gateways. The caller must Release it.
func (r *Rule) Hold(key uint64, now mono.Time) *Flow {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.flowLocked(key, maxFlows, now)
	if f == nil {
		f = r.flowLocked(overflowKey, maxFlows+1, now)
	}
	f.advance(now)
	f.held++
	return f
}

// flowLocked finds or creates a flow, and wakes it. It returns nil if the table already has room flows.
func (r *Rule) flowLocked(key uint64, room int, now mono.Time) *Flow {
	f := r.flows[key]
	switch {
	case f == nil && len(r.flows) < room:
		f = &Flow{rule: r, key: key, active: now, at: now, reportedAt: now, limit: math.MaxFloat64}
		r.flows[key] = f
	case f != nil && f.asleep != nil:
		r.asleep.Remove(f.asleep)
		f.asleep = nil
		f.reportedAt = r.stepped
		f.forgetRemotes(now)
	default:
		return f
	}
	r.awake = append(r.awake, f)
	f.balance = r.burst()
	f.setRate(now)
	if !r.usedUp() { // otherwise a flood of new keys would exceed the total
		f.served = f.booked + f.depth
	}
	return f
}

// Admit books n bytes that their flow has let through, and returns how long they must wait for this gateway's cap. The cap contains
// a sudden flood until the level has followed. It is above the total, because it shares by connection and not by flow.
func (r *Rule) Admit(n int, now mono.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.limits.Total == 0 {
		return 0
	}
	r.capped = max(r.capped, now).Add(seconds(float64(n) / (capFactor * float64(r.limits.Total))))
	return r.capWait(now)
}

func (r *Rule) capWait(now mono.Time) time.Duration { return max(0, r.capped.Sub(now)-seconds(slack)) }

// highest returns the level of a fleet that is below its total.
func (r *Rule) highest() float64 {
	return float64(min(r.limits.Rate, cmp.Or(r.limits.Total, r.limits.Rate)))
}

// usedUp reports whether the total is what limits the flows.
func (r *Rule) usedUp() bool { return r.level < r.highest() || r.debt > 0 }

// burst returns how many bytes a flow may send at once. It shrinks with the level, or many short flows would exceed the total.
func (r *Rule) burst() float64 {
	if r.usedUp() {
		return min(float64(r.limits.Burst), r.level*slack)
	}
	return float64(r.limits.Burst)
}

func (r *Rule) setLimits(l Limits) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l != r.limits {
		r.limits = l
		r.level = r.highest()
	}
}

// retire lets the rule's flows pass without waiting.
func (r *Rule) retire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired = true
}

// hear takes in a section of another gateway's frame.
func (r *Rule) hear(name string, sequence uint32, s *section, now mono.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.peers, func(p *peer) bool { return p.name == name })
	if i < 0 {
		if len(r.peers) == maxPeers {
			return
		}
		i = len(r.peers)
		r.peers = append(r.peers, &peer{name: name, sequence: sequence})
	}
	p := r.peers[i]
	if int32(sequence-p.sequence) < 0 && !p.silent(now) {
		return // a later frame has overtaken this one; after a silence, the gateway may have restarted
	}
	p.summary = s.summary
	p.sequence = sequence
	p.heard = now
	for _, u := range s.flows {
		// A part of the table is kept free for this gateway's own flows.
		if f := r.flowLocked(u.key, maxFlows*3/4, now); f != nil {
			f.hear(p, u, now)
		}
	}
}

// step measures the flows and gives them new rates. It returns a report of at most room flows, or false if the rule is idle here.
func (r *Rule) step(room int, now mono.Time) (s section, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	dt := now.Sub(r.stepped).Seconds()
	if dt < Interval.Seconds()/2 {
		return section{}, false // the last step was late, and rates over so short a time are noise
	}
	r.stepped = now
	paused := dt > maxLateness.Seconds()
	if paused {
		r.resumed = now
	}
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool { return now.Sub(p.heard) > keepIdle })
	r.measureLocked(dt, now)
	r.setLevelLocked(dt)

	var due []*Flow
	for _, f := range r.awake {
		f.setRate(now)
		if paused {
			f.reportedAt = now // a pause must not look like a flow that is rarely reported
		}
		if f.due() {
			due = append(due, f)
		} else {
			f.reportedAt = now
		}
	}
	r.tidyLocked(now)
	if r.own.used > 0 || len(due) > 0 {
		r.toSend = 1 + repeats
	}
	if r.toSend == 0 {
		return section{}, false
	}
	r.toSend--

	// The flows that don't fit keep their unreported bytes, and so come first in a later step.
	if len(due) > room {
		slices.SortFunc(due, func(a, b *Flow) int {
			return cmp.Or(cmp.Compare(b.unreported(), a.unreported()), cmp.Compare(a.key, b.key))
		})
	}
	s = section{rule: r.id, summary: r.own}
	for _, f := range due[:min(len(due), room)] {
		s.flows = append(s.flows, f.report(now))
	}
	return s, true
}

// measureLocked sums up the last dt seconds in r.own, and settles the flows' balances.
func (r *Rule) measureLocked(dt float64, now mono.Time) {
	r.own = summary{limits: r.limits, level: r.level, correction: r.own.correction}
	for _, f := range r.awake {
		used := f.measure(now)
		if used > 0 {
			share := used / dt / r.level
			r.own.used += used / dt
			r.own.active += max(f.part, min(share, maxGain))
			if f.waited {
				r.own.weight += share
			}
		}
		f.settle(used, dt, now)
	}
}

// tidyLocked takes idle flows out of the steps. It forgets them after keepIdle, or at once if the table is crowded.
func (r *Rule) tidyLocked(now mono.Time) {
	r.awake = slices.DeleteFunc(r.awake, func(f *Flow) bool {
		owesNothing := f.held == 0 && f.balance >= r.burst()
		if owesNothing && f.idle(now) {
			f.asleep = r.asleep.PushBack(f)
			return true
		}
		if owesNothing && len(r.flows)-r.asleep.Len() > maxFlows/2 { // forgetting all sleeping flows would not be enough
			delete(r.flows, f.key)
			return true
		}
		return false
	})
	for r.asleep.Len() > 0 {
		f := r.asleep.Front().Value.(*Flow)
		if len(r.flows) <= maxFlows/2 && now.Sub(f.active) <= keepIdle {
			return
		}
		r.asleep.Remove(f.asleep)
		delete(r.flows, f.key)
	}
}

// setLevelLocked takes one step of Newton's method towards the level at which the fleet uses its total.
func (r *Rule) setLevelLocked(dt float64) {
	var used, flows, weight, weighted, levels, corrections, gateways float64
	add := func(s *summary) {
		if s.used == 0 {
			return
		}
		used += s.used
		flows += s.active
		weight += s.weight
		weighted += s.weight * s.level
		levels += s.level
		corrections += s.correction
		gateways++
	}
	add(&r.own)
	for _, p := range r.peers {
		if !p.silent(r.stepped) {
			add(&p.summary)
		}
	}
	r.rate += (used - r.rate) * min(1, 2*dt)

	total := float64(r.limits.Total)
	r.settleLocked(used, dt)
	highest := r.highest()
	if r.debt > 0 {
		highest = r.level // a pause must not earn another head start
	}
	if total == 0 || gateways == 0 {
		r.level = highest
		r.own.correction = 0
		return
	}
	level := levels / gateways
	if weight > 0 {
		level = weighted / weight
	}
	correction := corrections/gateways + min(max(1-used/total, -maxError), maxError)*min(dt/correctionTime, 1)
	correction = min(max(correction, minCorrection), maxCorrection)
	if r.debt > 0 {
		correction = minCorrection
	}
	target := total * (1 + correction)
	level = min(level+(target-used)/max(weight, 1), level*maxGrowth)
	level = max(level, target/max(flows, 1), 1) // equal shares never exceed the total
	farBelowTotal := level >= r.highest() && used < total*(1-maxError)
	if weight == 0 || farBelowTotal {
		correction = min(correction, 0) // bandwidth that no flow wants is not saved up
	}
	r.level = min(level, highest)
	r.own.correction = correction
}

// settleLocked updates the total's debt after dt seconds, in which the fleet sent used bytes per second.
func (r *Rule) settleLocked(used, dt float64) {
	if r.limits.Total == 0 {
		r.debt = 0
		return
	}
	excess := (used/float64(r.limits.Total) - 1 - tolerance) * dt
	if excess <= 0 {
		repaid := min(r.debt, -excess)
		r.debt -= repaid
		r.forgiven = max(0, r.forgiven+excess+repaid)
		return
	}
	headStarts := overshoot * float64(1+len(r.peers))
	free := min(excess, max(0, headStarts-r.forgiven))
	r.forgiven += free
	r.debt = min(r.debt+excess-free, max(r.debt, headStarts))
}

// Status describes a rule in the fleet.
type Status struct {
	Rate      int64    // bytes per second at all gateways together, over about the last half second
	Level     int64    // bytes per second that one flow may have now
	Gateways  int      // the number of gateways at which bytes flow
	Unshared  []string // gateways at which the rule is missing, is local, or has another dimension
	Different []string // gateways at which the rule has other rates
}

// Status returns the state of the rule at the last step. Other gateways' settings are known only while bytes flow.
func (r *Rule) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := Status{Rate: int64(r.rate), Level: int64(r.level)}
	if r.own.used > 0 {
		s.Gateways++
	}
	for _, p := range r.peers {
		if p.silent(r.stepped) {
			continue
		}
		if p.used > 0 {
			s.Gateways++
		}
		if p.limits == (Limits{}) {
			s.Unshared = append(s.Unshared, p.name)
		} else if p.limits != r.limits {
			s.Different = append(s.Different, p.name)
		}
	}
	slices.Sort(s.Unshared)
	slices.Sort(s.Different)
	return s
}
