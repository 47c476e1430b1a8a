package policy

import (
	"slices"

	"weir/gateway/request"
	"weir/internal/match/expr"
)

// This file finds the policies in shadow mode that would refuse an admitted request as unreadable or ambiguous if they were enforced.
// It repeats the checks that the request has passed, and treats those policies as enforced.

// trial says which policies in shadow mode a check treats as enforced. A nil trial has none.
type trial struct {
	only *policy   // nil: all
	met  []*policy // those that the check has asked about, if only is nil
}

// enforces reports whether the trial includes p, which is in shadow mode for the request.
func (t *trial) enforces(p *policy) bool {
	if t == nil {
		return false
	}
	if t.only != nil {
		return t.only == p
	}
	if !slices.Contains(t.met, p) {
		t.met = append(t.met, p)
	}
	return true
}

// Objections remembers the policies in shadow mode that would have refused one request, so that each counts once.
// The zero value is empty.
type Objections struct{ by *[]*policy }

// try notes each policy under which a check refuses r. If the check passes under all of them together, it runs only once.
func (o *Objections) try(s *Set, r *request.Request, refuses func(*trial) bool) {
	var all trial
	if !refuses(&all) {
		return
	}
	if o.by == nil {
		o.by = new([]*policy)
	}
	for _, p := range all.met {
		if !slices.Contains(*o.by, p) && refuses(&trial{only: p}) {
			*o.by = append(*o.by, p)
			s.noteShadowBadRequest(r, p)
		}
	}
}

// TryAmbiguous notes the policies in shadow mode that would read one of the ambiguous parts of an admitted request.
// unknown is as for MayRead.
func (o *Objections) TryAmbiguous(rt *Route, r *request.Request, ambiguous, unknown *expr.Parts) {
	o.try(rt.set, r, func(t *trial) bool {
		in := inquiry{r: r, sought: *ambiguous, unknown: *unknown, trial: t}
		in.run(rt.set, rt, nil)
		return in.isEnforced
	})
}

// TryBody notes the policies in shadow mode that would refuse the body of an admitted request. refuses repeats the reading of the
// body for other needs.
func (o *Objections) TryBody(n *BodyNeeds, r *request.Request, refuses func(*BodyNeeds) bool) {
	isBatch := r.Batch() != nil
	if !n.shadowReads && !(isBatch && n.shadowSettles) {
		return
	}
	o.try(n.set, r, func(t *trial) bool {
		tried := *n
		tried.trial = t
		tried.Dimensions |= n.Shadowed
		tried.evaluated = slices.Concat(n.evaluated, n.shadowEvaluated)
		tried.Demand(r, nil)
		isUnchanged := t.only == nil && len(t.met) == 0 && !isBatch
		return !isUnchanged && refuses(&tried)
	})
}
