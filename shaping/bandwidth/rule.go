package bandwidth

import (
	"cmp"
	"container/list"
	"math"
	"slices"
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

)

// Limits are the settings of one direction of a shaping rule. Rates are in bytes per second.
type Limits struct {
	Rate  int64 // the rate of each flow; at least 1
	Burst int64 // the burst of each flow, in bytes; at least 1
	Total int64 // the rate of all flows together; 0 is unlimited

	Guarantee int64  // the rate that each flow gets first
	Weight    int64  // each flow's part of the rest; 0 is 1
	Parent    uint64 // for an override, the ID of the rule whose total it shares
}

// reported returns the limits that a frame has.
func (l Limits) reported() Limits { return Limits{Rate: l.Rate, Burst: l.Burst, Total: l.Total} }

// Rule is one direction of a shaping rule that the gateways share, or of one of its overrides. It is safe for concurrent use.
type Rule struct {
	*link // Its mutex guards the other fields.
	id    uint64

	limits  Limits
	retired bool
	flows   map[uint64]*Flow
	awake   []*Flow   // the flows that a step visits
	asleep  list.List // the other flows, the longest idle first
	peers   []*peer
	level   float64 // the rate that one flow may have in the fleet
	own     summary // what this gateway measured in the last step
	busy    int     // the number of flows that were used here in the last step
	toSend  int     // the number of steps that will still send a summary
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

// highest returns the level of a fleet that is below its total.
func (r *Rule) highest() float64 {
	return float64(min(r.limits.Rate, cmp.Or(r.limits.Total, r.limits.Rate)))
}

// highestNow doesn't let the level rise during a debt, because a pause must not earn another head start.
func (r *Rule) highestNow() float64 {
	if r.debt > 0 {
		return r.level
	}
	return r.highest()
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

// reportLocked gives the flows new rates. It returns a report of at most room flows, or false if the rule is idle here.
func (r *Rule) reportLocked(room int, paused bool, now mono.Time) (s section, ok bool) {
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
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool { return now.Sub(p.heard) > keepIdle })
	r.own = summary{limits: r.limits.reported(), level: r.level}
	r.busy = 0
	for _, f := range r.awake {
		used := f.measure(now)
		if used > 0 {
			share := used / dt / r.level
			r.busy++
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

// Status describes a rule in the fleet.
type Status struct {
	Rate      int64    // bytes per second at all gateways together, over about the last half second
	Level     int64    // bytes per second that one flow may have now
	Gateways  int      // the number of gateways at which bytes flow
	Unshared  []string // gateways at which the rule is missing, is local, or has another dimension
	Different []string // gateways at which the rule has other rates or overrides
	Busy      int      // flows that are being used at this gateway

	Kept     float64       // share of the guarantees that fits in the total
	ShortFor time.Duration // how long that has been too little
}

// Status returns the state of the rule at the last step. Other gateways' settings are known only while bytes flow.
func (r *Rule) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := Status{Rate: int64(r.rate), Level: int64(r.level), Busy: r.busy, Kept: r.kept, ShortFor: r.stepped.Sub(r.keptUntil)}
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
		} else if p.limits != r.limits.reported() {
			s.Different = append(s.Different, p.name)
		}
	}
	for _, override := range r.rules[1:] {
		for _, p := range override.peers {
			isNamed := slices.Contains(s.Different, p.name) || slices.Contains(s.Unshared, p.name)
			if p.limits == (Limits{}) && !p.silent(r.stepped) && !isNamed {
				s.Different = append(s.Different, p.name)
			}
		}
	}
	slices.Sort(s.Unshared)
	slices.Sort(s.Different)
	return s
}
