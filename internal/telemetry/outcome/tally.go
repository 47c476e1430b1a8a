package outcome

import (
	"net/netip"
	"slices"
	"sort"

	"weir/internal/telemetry/latency"
	"weir/internal/telemetry/pathgroup"
)

// Bounds of one place in one step.
const (
	maxCauses  = 16 // Further ones lose their details.
	maxProxies = 16
	maxGroups  = 256 // Further ones count as pathgroup.Other.
)

// tally is the events of some places in some steps.
type tally struct {
	route string
	counts
	causes  map[Cause]*clients // by address
	groups  map[pathgroup.Group]*groupTally
	proxies map[netip.Addr]*proxyTally
	leavers leavers
}

// counts is the part of a tally that is cheap to merge.
type counts struct {
	admitted, refused      clients // by address, because a refused client may have no name
	worked, failed, gaveUp clients // by caller
	callers                clients // those three, and the ones that the application has refused

	giveUps giveUps
}

type groupTally struct {
	served, failed, refused clients
	answers                 latency.Counts // waits of the served requests
	answered                twoCallers     // callers that the application has served; merge leaves it out
}

// proxyTally is the requests that one address claims to forward.
type proxyTally struct {
	forwarded clients
	isLimited bool
}

// entry returns the value of a key, which it adds if necessary.
func entry[M ~map[K]*V, K comparable, V any](m *M, key K) *V {
	v := (*m)[key]
	if v == nil {
		if *m == nil {
			*m = M{}
		}
		v = new(V)
		(*m)[key] = v
	}
	return v
}

// add counts an event. A departure must be overdue.
func (t *tally) add(e *Event) {
	if e.Kind == Refusal {
		t.refused.add(e.Address, e.Weight)
	} else {
		t.admitted.add(e.Address, e.Weight)
	}
	switch {
	case e.Kind == Error:
		t.failed.add(e.Caller, e.Weight)
	case e.Kind == Departure:
		t.gaveUp.add(e.Caller, e.Weight)
	case e.ShowsWork && e.Kind != Refusal:
		t.worked.add(e.Caller, e.Weight)
	}
	if e.ShowsWork || e.Kind == Error || e.Kind == Departure {
		t.callers.add(e.Caller, e.Weight)
	}
	if cause := e.Cause; cause.Kind != 0 {
		if len(t.causes) >= maxCauses && t.causes[cause] == nil {
			cause.Detail = ""
		}
		id := e.Address
		if cause.Reason == "limited" { // A customer at its own limit may have many addresses.
			id = e.Caller
		}
		entry(&t.causes, cause).add(id, e.Weight)
	}
	if group := e.Group; group != nil {
		if len(t.groups) >= maxGroups && t.groups[*group] == nil {
			group = pathgroup.Other
		}
		entry(&t.groups, *group).add(e)
	}
	if e.Proxy.IsValid() && (len(t.proxies) < maxProxies || t.proxies[e.Proxy] != nil) {
		p := entry(&t.proxies, e.Proxy)
		p.forwarded.add(e.Claimed, e.Weight)
		p.isLimited = p.isLimited || e.Reason == "limited"
	}
}

func (g *groupTally) add(e *Event) {
	switch e.Kind {
	case Refusal:
		g.refused.add(e.Address, e.Weight)
	case Error, Departure:
		g.failed.add(e.Caller, e.Weight)
	default:
		g.served.add(e.Address, e.Weight)
		if e.Wait > 0 {
			latency.Add(&g.answers, e.Wait, e.Weight)
		}
		if e.ShowsWork {
			g.answered.add(e.Caller)
		}
	}
}

func (c *counts) merge(d *counts) {
	c.admitted.merge(d.admitted)
	c.refused.merge(d.refused)
	c.worked.merge(d.worked)
	c.failed.merge(d.failed)
	c.gaveUp.merge(d.gaveUp)
	c.callers.merge(d.callers)
	c.giveUps.merge(d.giveUps)
}

func (g *groupTally) merge(h *groupTally) {
	g.served.merge(h.served)
	g.failed.merge(h.failed)
	g.refused.merge(h.refused)
	g.answers = g.answers.Plus(h.answers, 1)
}

// record is one step of the places that are judged together.
type record struct {
	step int
	counts
	parts []*tally
}

func (r *record) add(t *tally) {
	r.merge(&t.counts)
	r.parts = append(r.parts, t)
}

// window is some records, the oldest first.
type window []*record

// appendLatest appends to a copy of s, and keeps the last n elements.
func appendLatest[S ~[]E, E any](s S, e E, n int) S {
	return append(slices.Clone(s[max(0, len(s)-n+1):]), e)
}

// since returns the records from a step on.
func (w window) since(step int) window {
	return w[sort.Search(len(w), func(i int) bool { return w[i].step >= step }):]
}

func (w window) counts() (sum counts) {
	for _, r := range w {
		sum.merge(&r.counts)
	}
	return sum
}

func (w window) tallies(yield func(*tally) bool) {
	for _, r := range w {
		for _, t := range r.parts {
			if !yield(t) {
				return
			}
		}
	}
}

func (w window) causes() (sum map[Cause]*clients) {
	for t := range w.tallies {
		for cause, c := range t.causes {
			entry(&sum, cause).merge(*c)
		}
	}
	return sum
}

func (w window) groups() (sum map[pathgroup.Group]*groupTally) {
	for t := range w.tallies {
		for group, g := range t.groups {
			entry(&sum, group).merge(g)
		}
	}
	return sum
}
