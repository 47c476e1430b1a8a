package translate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
	"weir/controller/internal/policyapi"
	"weir/controller/internal/weirconf"
	"weir/internal/config"
)

// target is an object, or a section of one, that policies can attach to.
type target struct {
	kind    string
	key     types.NamespacedName
	section string
}

func targetOf(namespace string, ref gatewayv1.LocalPolicyTargetReferenceWithSectionName) target {
	return target{kind: string(ref.Kind), key: referenced(namespace, nil, ref.Name), section: string(ptr.Deref(ref.SectionName, ""))}
}

func (t target) whole() target { return target{kind: t.kind, key: t.key} }

// andWhole returns a section, and then its whole object.
func (t target) andWhole() []target { return slices.Compact([]target{t, t.whole()}) }

func (t target) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s, section %s", t.kind, t.key.Name, t.section), ", section ")
}

// policy is a Policy in weir's terms.
type policy struct {
	*policyapi.Policy
	limits    []weirconf.Limit // They have no routes yet.
	routeKeys values
	poolKeys  values
	caps      values
	refusal   *problem // It makes the Policy invalid on every Gateway.
}

// policies finds Policies by their targets.
type policies struct {
	all      []*policy // The oldest comes first, also in byTarget.
	byName   map[types.NamespacedName]*policy
	byTarget map[target][]*policy
	sections map[target][]target // It has the sections that Policies name in each object.
	isUsed   map[target]bool     // It has the targets that some Gateway of this controller uses.
}

func readPolicies(objects []*policyapi.Policy, check func([]byte) config.Faults) *policies {
	ps := &policies{
		byName:   map[types.NamespacedName]*policy{},
		byTarget: map[target][]*policy{},
		sections: map[target][]target{},
		isUsed:   map[target]bool{},
	}
	for _, object := range oldestFirst(objects) {
		p := &policy{Policy: object}
		if err := p.read(check); err != nil {
			p.refusal = problemf(gatewayv1.PolicyReasonInvalid, "%v", err)
		}
		ps.all = append(ps.all, p)
		ps.byName[keyOf(p)] = p
		for _, ref := range object.Spec.TargetRefs {
			at := targetOf(p.Namespace, ref)
			ps.byTarget[at] = append(ps.byTarget[at], p)
			if at.section != "" {
				ps.sections[at.whole()] = append(ps.sections[at.whole()], at)
			}
		}
	}
	return ps
}

// on returns the Policies of a section, and then those of its whole object. It notes that both targets are in use.
func (ps *policies) on(section target) []*policy {
	var found []*policy
	for _, at := range section.andWhole() {
		ps.isUsed[at] = true
		for _, p := range ps.byTarget[at] {
			if !slices.Contains(found, p) {
				found = append(found, p)
			}
		}
	}
	return found
}

// lostOn returns a problem if a Policy names a rule that the route doesn't have, as after a rename.
func (ps *policies) lostOn(kind string, route types.NamespacedName) *problem {
	for _, at := range ps.sections[target{kind: kind, key: route}] {
		if !ps.isUsed[at] {
			return problemf(gatewayv1.PolicyReasonTargetNotFound, "the Policy %s names the rule %s, which does not exist", ps.byTarget[at][0].Name, at.section)
		}
	}
	return nil
}

// problemOf returns why a Policy is invalid on this Gateway, or nil.
func (g *gateway) problemOf(p *policy) *problem { return cmp.Or(p.refusal, g.brokenPolicies[p]) }

// valid returns those of some Policies that are valid on this Gateway, each one once.
func (g *gateway) valid(ps []*policy) (found []*policy) {
	for _, p := range ps {
		if g.problemOf(p) == nil && !slices.Contains(found, p) {
			found = append(found, p)
		}
	}
	return found
}

// policiesOf returns the Policies of some listeners and of their Gateway. It may repeat one.
func policiesOf(listeners []*listener) (all []*policy) {
	for _, l := range listeners {
		all = append(all, l.policies...)
	}
	return all
}

// firstBroken names the first of some Policies that is invalid and fails closed, or returns nil.
func (g *gateway) firstBroken(ps []*policy) *problem {
	for _, p := range ps {
		// The message stays in the Policy's status, since the Policy may belong to another team.
		if g.problemOf(p) != nil && p.failsClosed() {
			return problemf(gatewayv1.PolicyReasonInvalid, "the Policy %s is invalid: see its status", keyOf(p))
		}
	}
	return nil
}

// usedPolicies returns each Policy that applies on the Gateway, in any order.
func (g *gateway) usedPolicies() map[*policy]bool {
	used := map[*policy]bool{}
	add := func(ps []*policy) {
		for _, p := range ps {
			used[p] = true
		}
	}
	add(policiesOf(g.listeners))
	for _, b := range g.bindings {
		for _, r := range b.rules {
			add(r.policies)
		}
	}
	for pool := range g.pools() {
		add(pool.policies)
	}
	return used
}

// explainInvalid is problemOf with the effect on requests.
func (g *gateway) explainInvalid(p *policy) *problem {
	invalid := g.problemOf(p)
	switch {
	case invalid == nil:
		return nil
	case p.failsClosed():
		return problemf(invalid.reason, "the targets answer 500: %s", invalid.message)
	}
	return problemf(invalid.reason, "the Policy is ignored: %s", invalid.message)
}

func (t *translation) reportPolicies(gateways []*gateway) {
	ancestors := map[*policy][]ancestor{}
	for _, g := range gateways {
		unusable := g.unusableSettings()
		for p := range g.usedPolicies() {
			condition := outcome(accepted, cmp.Or(g.explainInvalid(p), unusable[p]))
			// A guard must not look active while the pods can't get it.
			if g.isStuck() && condition.Status == metav1.ConditionTrue {
				pending := problemf(gatewayv1.GatewayReasonPending, "the Gateway can't apply changes: see its status")
				condition = pending.condition(accepted, metav1.ConditionUnknown)
			}
			conditions := []metav1.Condition{condition, outcome(resolvedRefs, t.policies.missingTargets(p))}
			conditions = append(conditions, g.warnings.conditionsOf(p)...)
			ancestors[p] = append(ancestors[p], ancestor{ref: referenceTo(g.Gateway), conditions: conditions})
		}
	}
	for _, p := range t.policies.all {
		if ancestors[p] == nil {
			// There is no Gateway to name, so the status names the Policy itself.
			itself := gatewayv1.ParentReference{Group: new(gatewayv1.Group(names.Group)), Kind: new(gatewayv1.Kind(kindPolicy)), Name: gatewayv1.ObjectName(p.Name)}
			unused := problemf(gatewayv1.PolicyReasonTargetNotFound, "no route or Gateway of weir uses this Policy")
			ancestors[p] = []ancestor{{ref: itself, conditions: []metav1.Condition{outcome(accepted, cmp.Or(t.policies.missingTargets(p), unused))}}}
		}
		status := t.policyStatus(p, p.Status, ancestors[p])
		setStatus(t, p.Policy, func(o *policyapi.Policy) *gatewayv1.PolicyStatus { return &o.Status }, status)
	}
}

func (ps *policies) missingTargets(p *policy) *problem {
	var missing []string
	for _, ref := range p.Spec.TargetRefs {
		if at := targetOf(p.Namespace, ref); !ps.isUsed[at] {
			missing = append(missing, at.String())
		}
	}
	if missing == nil {
		return nil
	}
	return problemf(gatewayv1.PolicyReasonTargetNotFound, "these targets don't exist, or no Gateway of weir uses them: %s", strings.Join(missing, "; "))
}
