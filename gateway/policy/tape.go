package policy

import (
	"cmp"
	"strconv"

	"weir/gateway/policy/busiest"
	"weir/gateway/policy/traffic"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/limiter"
)

// installTapes gives each policy its tape. A tape lasts as long as the policy's buckets, unless a dimension becomes secret.
func (g *Registry) installTapes(s *Set) {
	ids := make([]string, len(s.policies))
	for i, p := range s.policies {
		ids[i] = p.table[0].identity
		for _, d := range p.dims {
			if s.rules.Dimensions[d].Secret {
				ids[i] += " " + strconv.Itoa(d)
			}
		}
	}
	tapes := g.traffic.Install(ids, int64(s.conf.Budgets().Recording), mono.Now())
	for i, p := range s.policies {
		p.tape.Store(tapes[ids[i]])
	}
}

func (u *use) track() traffic.ID { return traffic.ID{Key: u.key.Lo, Variant: u.v.share} }

// lasts reports whether the end of a request matters to the policy.
func (p *policy) lasts() bool { return p.seats || p.settle != nil }

// tapeArrival records a request. A refused one spends nothing, so only the policy that refused it records it.
func (b *Bill) tapeArrival(r *request.Request, ds []limiter.Decision, refused int) {
	b.arrived = r.Start
	check := b.req == nil // it has no end
	for i := range b.uses {
		u, d := &b.uses[i], &ds[i]
		if u.v.tier != nil { // a simulation of the policy's own numbers says nothing about this caller
			continue
		}
		tape := u.p.tape.Load()
		if refused >= 0 && i != refused || check && u.n == 0 || tape == nil || !tape.Wants(u.track()) {
			continue
		}
		run := traffic.Run{First: r.Start, Last: r.Start, Count: 1, Units: float64(u.needs())}
		if d.Left != notAsked {
			run.Used = u.v.Burst - d.Left
		}
		if u.taped, u.asked = d.OK, u.needs(); !d.OK {
			run.Refused = 1
		} else if run.Used -= u.n; u.p.lasts() && !check {
			run.Open = 1
		}
		if !tape.Add(u.track(), &run) {
			r.Scratch = appendValues(r.Scratch[:0], cmp.Or(u.call, r), u.p.dims)
			tape.Begin(u.track(), r.Scratch[:min(len(r.Scratch), busiest.MaxNameBytes)], &run)
		}
	}
}

// tapeEnd records how long a request took, and how its cost changed.
func (b *Bill) tapeEnd(now mono.Time) {
	for i := range b.uses {
		if u := &b.uses[i]; u.taped && (b.closing == refunded || u.p.lasts()) {
			u.taped = false
			run := traffic.Run{First: b.arrived, Extra: float64(b.owed(u, true) - u.asked), Held: float64(max(0, now.Sub(b.arrived)-b.waited))}
			if u.p.lasts() {
				run.Open = -1
			}
			u.p.tape.Load().End(u.track(), &run)
		}
	}
}

// Recorded is a policy with its recent traffic.
type Recorded struct {
	Tape   *traffic.Tape
	Limits []Limit        // the first Own are those without an override of the policy itself
	Own    int            // more than 1 if the policy is a share of a parent with overrides
	Index  map[uint64]int // of Limits, by traffic.ID.Variant
	Shared bool           // all gateways count together
	Routes []string       // on which it or a descendant may apply; nil: all
}

// Recorded returns a policy's recording. It is false for a policy that is unknown or off.
func (s *Set) Recorded(name string) (Recorded, bool) {
	p := s.byName[name]
	if p == nil || p.off {
		return Recorded{}, false
	}
	r := Recorded{Tape: p.tape.Load(), Index: map[uint64]int{}, Shared: p.Scope != "local"}
	for i, v := range p.variants {
		r.Index[v.share], r.Limits = i, append(r.Limits, v.limit())
	}
	for _, v := range p.table[:p.columns] {
		r.Own = max(r.Own, r.Index[v.share]+1)
	}
	everywhere := false
	for _, child := range s.policies {
		for q := child; q != nil; q = q.parent {
			if q == p {
				r.Routes, everywhere = append(r.Routes, child.Routes...), everywhere || len(child.Routes) == 0
			}
		}
	}
	if everywhere {
		r.Routes = nil
	}
	return r, true
}

func (v *variant) limit() Limit {
	p := v.policy
	return Limit{
		Policy:     p.Name,
		Dimensions: p.Dimensions,
		Spec:       v.spec,
		Soft:       p.soft,
		RetriesFor: p.retriesFor,
		Distinct:   p.Distinct,
		Penalty:    p.Penalty,
		Fair:       p.fair,
	}
}
