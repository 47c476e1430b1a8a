package policy

import (
	"errors"
	"fmt"
	"slices"

	"weir/gateway/request"
	"weir/internal/match/expr"
)

// BodyNeeds is what some policies read of a request's body. It is immutable.
type BodyNeeds struct {
	Any        bool   // some policy reads it
	Enforced   bool   // one of those is not in shadow mode
	AtSettle   bool   // a settle expression reads it
	Dimensions uint64 // a bit for each dimension of the body that an enforced policy reads
	Shadowed   uint64 // the same for the policies in shadow mode

	set       *Set
	route     *Route    // nil for the policies that a check names
	evaluated []*policy // the enforced policies that have an expression which the body can make fail

	formats request.Formats // all restrictions of the enforced policies

	shadowReads     bool      // whether the body may matter to a policy in shadow mode
	shadowSettles   bool      // whether a policy in shadow mode can't settle a batch
	shadowEvaluated []*policy // like evaluated, for the policies in shadow mode
	trial           *trial
}

// BodyDemand is what the policies that may apply to one request need of its body.
type BodyDemand struct {
	Any      bool            // Some policy reads the body.
	Enforced bool            // One of those is not in shadow mode.
	Formats  request.Formats // If Enforced, each enforced policy can read a body of this format. Otherwise some policy can.
}

// BodyReaders is the policies of a set that read the body or would refuse a batch if they were enforced, or whose ancestors do.
type BodyReaders struct {
	set      *Set
	policies []*policy
}

// FindBodyReaders returns those policies of s.
func FindBodyReaders(s *Set) BodyReaders {
	readers := BodyReaders{set: s}
	for _, p := range s.policies {
		needs := BodyNeeds{set: s}
		needs.add(p)
		if needs.Any || needs.shadowSettles {
			readers.policies = append(readers.policies, p)
		}
	}
	return readers
}

// OfRoute returns the needs of a route. With onlyNamed, the policies for all routes don't count.
func (b BodyReaders) OfRoute(route string, onlyNamed bool) BodyNeeds {
	needs := b.needs(func(p *policy) bool { return p.covers(route) && (!onlyNamed || len(p.Routes) > 0) })
	needs.route = b.set.ForRoute(route)
	if onlyNamed {
		needs.route = needs.route.Named()
	}
	return needs
}

// OfPolicies returns the needs of the policies that a check names.
func (b BodyReaders) OfPolicies(names []string) BodyNeeds {
	return b.needs(func(p *policy) bool { return slices.Contains(names, p.Name) })
}

func (b BodyReaders) needs(applies func(*policy) bool) BodyNeeds {
	needs := BodyNeeds{set: b.set}
	for _, p := range b.policies {
		if applies(p) {
			needs.add(p)
		}
	}
	return needs
}

// add adds a policy and its ancestors. An ancestor that is off still chooses its children's shares.
func (n *BodyNeeds) add(child *policy) {
	rules := n.set.rules
	enforced := child.enforces()
	mayBeInShadow := false
	for p := child; p != nil; p = p.parent {
		mayBeInShadow = mayBeInShadow || p.mayBeInShadow()
		n.shadowSettles = n.shadowSettles || (p.mayBeInShadow() && p.refusesBatches())
	}
	for p := child; p != nil; p = p.parent {
		dims := rules.FromBody(p.used...)
		readsJSON := slices.ContainsFunc(p.reads, func(r expr.Reads) bool { return r.Body })
		if dims == 0 && !readsJSON {
			continue
		}
		n.Any = true
		n.AtSettle = n.AtSettle || p.settle != nil && p.settle.Reads().Body || p.resetWhen != nil && p.resetWhen.Reads().Body
		n.shadowReads = n.shadowReads || mayBeInShadow
		isEvaluated := readsJSON || costsByBody(p, rules)
		if !enforced {
			n.Shadowed |= dims
			if isEvaluated && !slices.Contains(n.shadowEvaluated, p) {
				n.shadowEvaluated = append(n.shadowEvaluated, p)
			}
			continue
		}
		n.Enforced = true
		n.Dimensions |= dims
		n.formats |= rules.FormatsOf(&p.parts)
		if isEvaluated && !slices.Contains(n.evaluated, p) {
			n.evaluated = append(n.evaluated, p)
		}
	}
}

// refusesBatches reports whether p reads each call's cost from the response.
func (p *policy) refusesBatches() bool { return p.settle != nil && !p.settlesBatches }

func costsByBody(p *policy, rules *request.Rules) bool {
	return p.cost != nil && (p.cost.Reads().Body || rules.FromBody(p.cost.Uses()...) != 0)
}

// Demand returns what the policies need of r's body, judging by its head and its caller. q is nil unless the request is a check's.
func (n *BodyNeeds) Demand(r *request.Request, q *CheckQuestion) BodyDemand {
	if !n.Any {
		return BodyDemand{}
	}
	body := r.Rules.BodyParts()
	in := inquiry{r: r, sought: body, unknown: body, enough: n.formats, withShadow: true, trial: n.trial}
	in.shadowFormats = request.OnlyJSON | request.OnlyForm
	in.run(n.set, n.route, q)
	if in.isEnforced {
		return BodyDemand{Any: true, Enforced: true, Formats: in.formats}
	}
	if in.shadowFormats != request.OnlyJSON { // Shadow policies that differ get what they can read.
		in.shadowFormats = 0
	}
	return BodyDemand{Any: in.isShadowed, Formats: in.shadowFormats}
}

// Needed returns some of the unreadable dimensions if an enforced policy that may apply to the call needs any, and otherwise 0.
func (n *BodyNeeds) Needed(r *request.Request, unreadable uint64, q *CheckQuestion) uint64 {
	if !n.Any {
		return 0
	}
	parts := expr.Parts{Dimensions: unreadable}
	in := inquiry{r: r, sought: parts, unknown: parts, trial: n.trial}
	in.run(n.set, n.route, q)
	return in.dimensions & unreadable
}

var errSettledBatch = errors.New("batches are not supported because this route reads each call's cost from its response: send the calls one by one")

// Vet returns why the policies can't charge a call as its body demands, or nil. q is nil unless the call is a check's.
func (n *BodyNeeds) Vet(r *request.Request, inBatch bool, q *CheckQuestion) error {
	if len(n.evaluated) == 0 && !inBatch {
		return nil
	}
	var uses []use
	if q != nil && len(q.Policies) > 0 {
		uses, _ = n.set.planNamed(r, q.Policies, r.Route != "")
	} else {
		uses = n.set.ForRoute(r.Route).plan(make([]use, 0, 8), r)
	}
	isEnforced := func(u *use) bool { return !u.v.shadow || n.trial.enforces(u.p) }
	var err error
	for i := range uses { // A trial must meet each policy, so a refusal doesn't end the loop.
		if inBatch && uses[i].p.refusesBatches() && isEnforced(&uses[i]) {
			err = errSettledBatch
		}
	}
	if err != nil {
		return err
	}

	body := r.JSON()
	doubtful := body.Fault != nil // a policy in shadow mode may have caused that
	body.Fault = nil
	if doubtful {
		n.reevaluate(r, uses, q)
	}
	for _, p := range n.evaluated {
		if i := p.indexIn(uses); i < 0 || !isEnforced(&uses[i]) || (q != nil && !q.ByCost) {
			continue
		}
		if p.settle != nil {
			p.settle.Vet(body)
		}
		if !costsByBody(p, r.Rules) {
			continue
		}
		if cost, err := p.cost.Int(r); err != nil || cost > maxHitUnits {
			body.Fail(fmt.Errorf("policy %s cannot compute the cost: a number is missing, negative, too large or sent as a string", p.Name))
		}
	}
	return body.Fault
}

// reevaluate repeats the conditions that enforced policies need the JSON for, so that only their faults are noted in the body.
func (n *BodyNeeds) reevaluate(r *request.Request, uses []use, q *CheckQuestion) {
	json := expr.Parts{Reads: expr.Reads{Body: true}}
	in := inquiry{r: r, sought: json, unknown: json, collects: true, trial: n.trial}
	in.run(n.set, n.route, q)
	for _, p := range in.readers {
		p.apply(nil, r, p.when)
		if p.indexIn(uses) >= 0 { // It may apply only through a child, or to another spelling of the path.
			p.pick(r)
			p.inShadowFor(r)
		}
	}
}
