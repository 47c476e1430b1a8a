package policy

import (
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/internal/match/expr"
)

// This file finds the policies that need a part of a request which is ambiguous or not yet read. It follows selection.find, but
// assumes that a policy applies unless the known parts rule that out.

// MayRead reports whether an enforced policy that may apply to r reads one of the sought parts. unknown has those, and all others
// whose values are not certain. q is nil unless the request is a check's.
func (rt *Route) MayRead(r *request.Request, sought, unknown *expr.Parts, q *CheckQuestion) bool {
	in := inquiry{r: r, sought: *sought, unknown: *unknown}
	in.run(rt.set, rt, q)
	return in.isEnforced
}

// MayReadToken is MayRead for the dimensions that come from r's token. The body need not have been read.
func (rt *Route) MayReadToken(r *request.Request) bool {
	var ofToken expr.Parts
	for i := range r.Rules.Dimensions {
		if r.Rules.FromToken(i) {
			ofToken.Dimensions |= 1 << i
		}
	}
	unknown := r.Rules.BodyParts()
	unknown.Add(ofToken)
	for _, doubt := range r.Rules.Doubts(r) {
		unknown.Add(doubt.Parts)
	}
	return rt.MayRead(r, &ofToken, &unknown, nil)
}

// inquiry is one search for the readers of some parts.
type inquiry struct {
	r          *request.Request
	sought     expr.Parts
	unknown    expr.Parts
	enough     request.Formats // The search ends once the enforced readers have these restrictions.
	collects   bool            // The search fills readers, and never ends early.
	withShadow bool            // The search includes the policies in shadow mode.
	trial      *trial          // The search treats these policies as enforced, and never ends early.

	isNamed     bool   // A check has named the policies.
	respelledBy string // While it is set, r has its path as this policy spells it.

	// These are the results.
	isEnforced    bool
	isShadowed    bool
	dimensions    uint64          // It has a bit for each dimension of the enforced readers that were found.
	formats       request.Formats // It has the restrictions of any enforced reader.
	shadowFormats request.Formats // It keeps only the restrictions that all other readers share.
	readers       []*policy
}

func (in *inquiry) isDone() bool {
	return in.isEnforced && !in.collects && in.trial == nil && in.formats&in.enough == in.enough
}

// run searches the policies of a route, or those that a check names. route is nil only for such a check.
func (in *inquiry) run(s *Set, route *Route, q *CheckQuestion) {
	in.isNamed = q != nil && len(q.Policies) > 0
	if !in.isNamed {
		in.search(&route.selection)
		return
	}
	named := selection{set: s}
	named.addNamed(in.r, q.Policies, q.Metadata["endpoint"] != "")
	in.search(&named)
}

// search tries the path as it was sent, and then the spellings in which policies name it.
func (in *inquiry) search(s *selection) {
	in.searchSpelling(s)
	if s.set.spellings == nil || in.isDone() {
		return
	}
	r := in.r
	dim := r.Rules.Index("path")
	sent, _ := r.Dimension(dim)
	_, spellings := s.set.spellings.Find(r.Route, sent)
	if len(spellings) == 0 {
		return
	}

	// An expression's value is remembered, so it must not be computed from another spelling.
	for _, d := range s.set.conf.Dimensions {
		if strings.HasPrefix(d.From, "expr:") {
			in.unknown.Dimensions |= 1 << r.Rules.Index(d.Name)
		}
	}
	path := r.Path()
	for _, spelling := range spellings {
		in.respelledBy = spelling.Policy
		r.SetPath(spelling.Path)
		r.SetDimension(dim, spelling.Path)
		in.searchSpelling(s)
	}
	r.SetPath(path)
	r.SetDimension(dim, sent)
}

func (in *inquiry) searchSpelling(s *selection) {
	visit := func(item int, holds bool) {
		if p := s.policies[item]; in.respelledBy == "" || p.Name == in.respelledBy {
			in.follow(s, p, holds)
		}
	}
	in.eachPossible(&s.everywhere, visit)
	in.eachPossible(&s.own, visit)
}

// eachPossible is index.each for a request with unknown parts. holds is true if the item's condition needs no further check.
func (in *inquiry) eachPossible(ix *index, visit func(item int, holds bool)) {
	in.visitAll(ix.always, true, visit)
	for i := range ix.by {
		b := &ix.by[i]
		isKnown := b.dim >= 0 && in.unknown.Dimensions&(1<<b.dim) == 0 && len(b.valueOf(in.r)) <= expr.MaxValue
		switch {
		case isKnown:
			if at, ok := b.values[b.valueOf(in.r)]; ok {
				in.eachPossibleOf(at, visit)
			}
		case len(b.all) > 0:
			in.visitAll(b.all, false, visit)
		case in.unknown.Dimensions&(1<<b.dim) != 0:
			for _, at := range b.values {
				in.visitBranch(at, visit)
				if in.isDone() {
					return
				}
			}
		}
	}
}

func (in *inquiry) eachPossibleOf(at branch, visit func(item int, holds bool)) {
	if !in.isDone() {
		visit(at.first.item, at.first.when == nil)
	}
	if at.rest != nil {
		in.eachPossible(at.rest, visit)
	}
}

// visitBranch visits all candidates of a branch that the request may or may not take.
func (in *inquiry) visitBranch(at branch, visit func(item int, holds bool)) {
	for c := range at.all {
		if !in.isDone() {
			visit(c.item, false)
		}
	}
}

func (in *inquiry) visitAll(list []candidate, isSure bool, visit func(item int, holds bool)) {
	for i := 0; i < len(list) && !in.isDone(); i++ {
		visit(list[i].item, isSure && list[i].when == nil)
	}
}

// follow notes what a policy and its ancestors read, unless the policy is sure not to apply.
func (in *inquiry) follow(s *selection, child *policy, holds bool) {
	if !in.concerns(child) {
		return
	}
	isDecided := holds
	if !isDecided {
		holds, isDecided = in.decide(child.when)
	}
	if isDecided && !holds || in.lacksDimension(child) {
		return
	}

	// Even a policy in shadow mode can decide whether an enforced ancestor is charged.
	inShadow := !in.isEnforcedAt(child)
	decidesCharge := !inShadow || in.chargesAncestor(s, child)
	if !isDecided {
		in.note(child, child.when.Parts(), decidesCharge)
	}
	if inShadow && decidesCharge {
		key := expr.PartsOf(child.dims)
		in.note(child, &key, true)
	}
	choosesShare := false
	for p := child; p != nil; p = p.parent {
		isCharged := !p.off && !in.lacksDimension(p)
		mayRefuse := isCharged && in.isEnforcedAt(p)
		if isCharged {
			in.note(p, &p.charging, mayRefuse)
			in.followModes(p, mayRefuse)
		}
		isEnforced := mayRefuse || choosesShare
		in.followOverrides(p, isEnforced)
		choosesShare = isEnforced && p.columns > 1
	}
}

// concerns reports whether a policy or one of its ancestors reads a sought part, and whether that can change the result.
func (in *inquiry) concerns(child *policy) bool {
	for p := child; p != nil; p = p.parent {
		if p.parts.Overlaps(&in.sought) {
			return child.enforces() || in.trial != nil || (in.withShadow && !in.isEnforced)
		}
	}
	return false
}

// followOverrides notes what p's overrides read, unless the known parts decide their conditions.
func (in *inquiry) followOverrides(p *policy, isEnforced bool) {
	if in.respelledBy != "" { // An ancestor's conditions see the path as it was sent, so none is ruled out.
		for _, when := range p.conditions {
			in.note(p, when.Parts(), isEnforced)
		}
		return
	}
	in.eachPossible(&p.overrides, func(row int, holds bool) {
		when := p.condition(row)
		if holds || !when.Parts().Overlaps(&in.sought) {
			return
		}
		if _, isDecided := in.decide(when); !isDecided {
			in.note(p, when.Parts(), isEnforced)
		}
	})
}

// decide is [expr.Program.Decide]. It saves the evaluation of a condition that reads nothing but unknown dimensions.
func (in *inquiry) decide(when *expr.Program) (holds, isDecided bool) {
	if when == nil {
		return true, true
	}
	if dims := when.Parts().Dimensions; dims != 0 && dims&^in.unknown.Dimensions == 0 && !when.ReadsRequest() {
		return false, false
	}
	return when.Decide(in.r, &in.unknown)
}

// lacksDimension reports whether the request is sure to skip p because it lacks a dimension.
func (in *inquiry) lacksDimension(p *policy) bool {
	for _, d := range p.needed() {
		if in.unknown.Dimensions&(1<<d) != 0 {
			continue
		}
		if p.lacks(in.r, d) {
			return true
		}
	}
	return false
}

// chargesAncestor reports whether the nearest enforced ancestor might be charged only because child applies.
func (in *inquiry) chargesAncestor(s *selection, child *policy) bool {
	p := child.parent
	for p != nil && (p.off || !in.isEnforcedAt(p)) {
		p = p.parent
	}
	if p == nil {
		return false
	}
	route := in.r.Route
	isSelected := s.set.isConfiguredFor(p, route)
	if !isSelected || in.isNamed && !slices.Contains(s.policies, p) {
		return true
	}
	holds, isDecided := in.decide(p.when)
	return !holds || !isDecided
}

// note records that p reads some parts, if a sought one is among them.
func (in *inquiry) note(p *policy, parts *expr.Parts, isEnforced bool) {
	if !parts.Overlaps(&in.sought) {
		return
	}
	formats := in.r.Rules.FormatsOf(parts)
	if !isEnforced {
		in.isShadowed = true
		in.shadowFormats &= formats
		return
	}
	in.isEnforced = true
	in.dimensions |= parts.Dimensions
	in.formats |= formats
	if in.collects && !slices.Contains(in.readers, p) {
		in.readers = append(in.readers, p)
	}
}
