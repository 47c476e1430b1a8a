package balancer

import (
	"cmp"
	"math"
	"slices"

	"weir/internal/base/mono"
)

// zoneShare is how much of our zone must be healthy for it to be preferred.
const zoneShare = 0.7

// An endpoint's rank in a view is its tier. Each priority has two: our zone, and the others.
const (
	maxPriorities = 8 // further ones share the last tiers
	unusable      = 2 * maxPriorities
)

// view is what leases are picked from: immutable, replaced whole when membership or health changes.
type view struct {
	balance         Balance
	limit           int64   // leases in flight per endpoint; 0 none
	slow            int64   // slow start, ns
	bound           float64 // see Config.Overload; a multiple of the share
	passive         PassiveConfig
	active          ActiveConfig
	next            mono.Time   // when an ejection or a rest ends and the view is due for renewal
	all             []*Endpoint // members, in the order of the configuration
	rank            []uint8     // of all
	tiers           []tier      // in the order of their ranks; none is empty
	lookup          *lookup     // of ring and maglev, over all; nil for others
	resting         []*Endpoint // well, but in no tier
	healthy         int
	noticesRestarts bool // whether probes or reconnects half-open the breaker of a server that is back
	lenient         bool // see Config.LenientBreakers
	panics          bool
	down            bool // probes find no endpoint healthy

	failingProbes []*Endpoint // if down: all that are not draining
}

// tier is a set of endpoints that are picked from as one.
type tier struct {
	ends    []*Endpoint
	sums    []int64 // weights, running totals
	highest int64   // weight
	rank    uint8
}

func newTier(rank uint8, ends []*Endpoint) tier {
	t := tier{ends: ends, rank: rank, sums: make([]int64, len(ends))}
	sum := int64(0)
	for i, e := range ends {
		w := e.weight.Load()
		sum += w
		t.sums[i] = sum
		t.highest = max(t.highest, w)
	}
	return t
}

func (t *tier) hasEqualWeights() bool { return t.sums[len(t.sums)-1] == t.highest*int64(len(t.ends)) }

// rebuildLocked makes and stores the view that follows from the members' conditions at now.
func (p *Pool) rebuildLocked(now mono.Time) *view {
	v := &view{balance: p.cfg.Balance, limit: int64(p.cfg.MaxConnections), slow: int64(p.cfg.SlowStart),
		passive: p.cfg.Passive, active: p.cfg.Active, next: mono.Never, all: p.members, lookup: p.lookup,
		bound: 1 + cmp.Or(p.cfg.Overload, defaultOverload), rank: make([]uint8, len(p.members))}
	v.noticesRestarts = p.cfg.Active.Enabled || p.cfg.ReconnectHalfOpens
	v.lenient = p.cfg.LenientBreakers
	for _, e := range p.members {
		if e.ejected {
			if now >= e.ejectEnd {
				p.returnLocked(e, now)
			} else {
				v.next = min(v.next, e.ejectEnd)
			}
		}
	}
	isAbsent := p.absenceLocked()
	in := 0      // endpoints that are not absent
	well := 0    // those of them that pass their probes
	healthy := 0 // those of them that are not ejected either
	for _, e := range p.members {
		if !isAbsent(e) {
			in++
			if !e.unhealthy {
				well++
				if !e.ejected {
					healthy++
				}
			}
		}
	}
	v.healthy, v.down = healthy, in > 0 && well == 0
	if v.down {
		v.failingProbes = slices.DeleteFunc(slices.Clone(p.members), func(e *Endpoint) bool { return e.draining })
	}
	// A standby that has taken over must not cause a panic, which would send its requests back to the failed endpoints.
	serving, failedOver := p.servingPriorityLocked(isAbsent)
	v.panics = well > 0 && float64(healthy) < p.cfg.Panic*float64(in-failedOver)
	usable := func(e *Endpoint) bool {
		switch {
		case isAbsent(e), e.priority() < serving:
			return false
		case v.panics:
			return true
		}
		return !e.unhealthy && !e.resting && (!e.ejected || healthy == 0)
	}
	v.next = min(v.next, p.restsLocked(v, now))
	v.fillTiers(p.cfg.Zone, usable)
	if old := p.view.Load(); v.panics && (old == nil || !old.panics) {
		p.noteLocked(PanicBegan, nil, "")
	} else if !v.panics && old != nil && old.panics {
		p.noteLocked(PanicEnded, nil, "")
	}
	p.rebuilt = true
	if old := p.view.Swap(v); v.down && old != nil && !old.down {
		for _, e := range p.members {
			e.hurry()
		}
	}
	return v
}

// absenceLocked returns a test for the endpoints that are out without having failed. Those are the draining ones, and the
// new ones before their first probe, as long as another endpoint can serve.
func (p *Pool) absenceLocked() func(*Endpoint) bool {
	hasProven := slices.ContainsFunc(p.members, func(e *Endpoint) bool {
		return !e.unprobed && !e.draining && !e.unhealthy && !e.ejected
	})
	return func(e *Endpoint) bool { return e.draining || (e.unprobed && hasProven) }
}

// servingPriorityLocked returns the lowest priority that has a healthy endpoint, and how many endpoints of lower ones are
// out without being drained. If no endpoint is healthy, all priorities serve.
func (p *Pool) servingPriorityLocked(isAbsent func(*Endpoint) bool) (serving, failedOver int) {
	serving = math.MaxInt
	for _, e := range p.members {
		if !isAbsent(e) && !e.unhealthy && !e.ejected {
			serving = min(serving, e.priority())
		}
	}
	if serving == math.MaxInt {
		return math.MinInt, 0
	}
	for _, e := range p.members {
		if !isAbsent(e) && e.priority() < serving {
			failedOver++
		}
	}
	return serving, failedOver
}

// fillTiers ranks the members by priority, then by zone. Our zone is preferred if enough of it is usable, not counting
// what is draining, and there is no panic.
func (v *view) fillTiers(zone string, usable func(*Endpoint) bool) {
	ours, oursUsable := 0, 0
	var priorities []int
	for _, e := range v.all {
		if usable(e) {
			priorities = append(priorities, e.priority())
		}
		if zone != "" && !e.draining && e.Zone() == zone {
			ours++
			if usable(e) {
				oursUsable++
			}
		}
	}
	slices.Sort(priorities)
	priorities = slices.Compact(priorities)
	prefer := !v.panics && oursUsable > 0 && float64(oursUsable) >= zoneShare*float64(ours)
	var ends [unusable][]*Endpoint
	for i, e := range v.all {
		isOut := !usable(e)
		e.outOfRotation.Store(isOut)
		if isOut {
			v.rank[i] = unusable
			continue
		}
		place, _ := slices.BinarySearch(priorities, e.priority())
		rank := 2 * min(place, maxPriorities-1)
		if prefer && e.Zone() != zone {
			rank++
		}
		v.rank[i] = uint8(rank)
		ends[rank] = append(ends[rank], e)
	}
	for rank := range ends {
		if len(ends[rank]) > 0 {
			v.tiers = append(v.tiers, newTier(uint8(rank), ends[rank]))
		}
	}
}

// lookup is a consistent-hashing structure over all members of a pool, well or not. Health is a filter on top, so when an
// endpoint falls ill only its keys move, and when it is back they are where they were. It is made anew only when
// membership or weights change.
type lookup struct {
	points []uint64 // ring: sorted places
	table  []uint32 // ring: the member at each point; maglev: the member of each slot
}

func (t *tier) weight(i int) int64 {
	if i == 0 {
		return t.sums[0]
	}
	return t.sums[i] - t.sums[i-1]
}

// isLast reports whether no endpoint but e can be relied on.
func (v *view) isLast(e *Endpoint, now mono.Time) bool {
	for r := range v.tiers {
		for _, o := range v.tiers[r].ends {
			if o != e && o.breaker.State() == BreakerStateClosed && now >= mono.Time(o.suspect.Load()) {
				return false
			}
		}
	}
	return true
}

// viewAt returns the view that is in force at now.
func (p *Pool) viewAt(now mono.Time) *view {
	if v := p.view.Load(); now < v.next {
		return v
	}
	return p.refresh(now)
}

// refresh renews the view because an ejection or a rest has ended. Concurrent callers use the old view.
func (p *Pool) refresh(now mono.Time) *view {
	if !p.mu.TryLock() {
		return p.view.Load()
	}
	v := p.view.Load()
	if now >= v.next {
		v = p.rebuildLocked(now)
	}
	p.unlock()
	return v
}

// rollLocked returns who rests, how many are well and neither rest nor are ejected, and how many may rest.
func (p *Pool) rollLocked() (resting []*Endpoint, awake, room int) {
	in, ejected := 0, 0
	for _, e := range p.members {
		if e.draining {
			continue
		}
		in++
		switch {
		case e.ejected:
			ejected++
		case e.resting:
			resting = append(resting, e)
		case !e.unhealthy:
			awake++
		}
	}
	return resting, awake, max(0, p.cfg.Passive.mostOut(in)-ejected)
}

// restsLocked ends the rests that are over or have no room any more, of these the ones that would have ended first. It lists
// the others in v and returns when the next ends.
func (p *Pool) restsLocked(v *view, now mono.Time) mono.Time {
	resting, awake, room := p.rollLocked()
	if v.panics || awake == 0 {
		room = 0
	}
	slices.SortFunc(resting, func(x, y *Endpoint) int { return cmp.Compare(x.restEnd, y.restEnd) })
	for len(resting) > 0 && (now >= resting[0].restEnd || len(resting) > room) {
		resting[0].resting, resting[0].since = false, now
		resting = resting[1:]
	}
	if len(resting) == 0 {
		return mono.Never
	}
	for _, e := range resting {
		if !e.unhealthy {
			v.resting = append(v.resting, e)
		}
	}
	return resting[0].restEnd
}
