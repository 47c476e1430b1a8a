package policy

import (
	"fmt"
	"slices"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/telemetry"
)

// This file finds the mode that a policy has for a request. The first override that sets a mode and whose condition holds decides,
// whichever override sets the limit. Under such a policy each variant has a twin in the other mode, which shares its state.

// modes is the overrides that set a policy's mode.
type modes struct {
	index     index // its items refer to overrides
	overrides []modeOverride
	cell      *telemetry.PolicyCell // of the mode that is not the policy's own; set by Install
}

type modeOverride struct {
	when   *expr.Program
	shadow bool
}

// compileModes returns nil if c has the same mode for all requests.
func compileModes(c *config.Policy, rules *request.Rules) (*modes, error) {
	if !c.HasBothModes() {
		return nil, nil
	}
	m := new(modes)
	for i, o := range c.Overrides {
		if o.Mode == "" {
			continue
		}
		when, err := rules.Env.Compile(o.When, expr.Bool)
		if err != nil {
			return nil, fmt.Errorf("overrides[%d].when: %w", i, err)
		}
		m.index.add(len(m.overrides), when, rules)
		m.overrides = append(m.overrides, modeOverride{when: when, shadow: o.Mode == "shadow"})
	}
	return m, nil
}

// conditions returns the conditions of the overrides. m may be nil.
func (m *modes) conditions() (all []*expr.Program) {
	if m != nil {
		for _, o := range m.overrides {
			all = append(all, o.when)
		}
	}
	return all
}

// installModes gives each policy with both modes the metrics of the second one.
func (g *Registry) installModes(s *Set) {
	for _, p := range s.policies {
		if p.modes != nil && p.modes.cell == nil {
			p.modes.cell = g.hub.Policy(p.Name, modeName(!p.shadowByDefault()))
		}
	}
}

func modeName(shadow bool) string {
	if shadow {
		return "shadow"
	}
	return "enforce"
}

// shadowByDefault reports whether p is in shadow mode where no override sets the mode.
func (p *policy) shadowByDefault() bool { return p.Mode == "shadow" }

// mayBeInShadow reports whether p is in shadow mode for some requests.
func (p *policy) mayBeInShadow() bool { return p.shadow || p.modes != nil }

// inShadowFor reports whether p is in shadow mode for r. As for a limit, a condition that fails counts as false.
func (p *policy) inShadowFor(r *request.Request) bool {
	return p.inShadowWhere(r, func(c candidate) bool { return c.when == nil || holds(c.when, r, false) })
}

// inShadowByKey is inShadowFor for a request of which only dims are known. It ignores the overrides that read more.
func (p *policy) inShadowByKey(r *request.Request, dims []int) bool {
	return p.inShadowWhere(r, func(c candidate) bool {
		when := p.modes.overrides[c.item].when
		if !readsOnly(when, dims) {
			return false
		}
		isTrue, _ := when.Bool(r)
		return isTrue
	})
}

// inShadowWhere returns the mode of the first candidate for r that passes a test.
func (p *policy) inShadowWhere(r *request.Request, passes func(candidate) bool) bool {
	if p.modes == nil {
		return p.shadow
	}
	first := len(p.modes.overrides)
	p.modes.index.each(r, func(c candidate) {
		if c.item < first && passes(c) {
			first = c.item
		}
	})
	return p.inShadowUnder(first)
}

// inShadowUnder returns the mode under one of p.modes.overrides. The index after the last one stands for no override.
func (p *policy) inShadowUnder(i int) bool {
	if i < len(p.modes.overrides) {
		return p.modes.overrides[i].shadow
	}
	return p.shadowByDefault()
}

// cellIn returns p's metrics for a mode.
func (p *policy) cellIn(shadow bool) *telemetry.PolicyCell {
	if p.modes != nil && shadow != p.shadowByDefault() {
		return p.modes.cell
	}
	return p.cell
}

// pair gives v its twin, if its policy has both modes. v must have its state.
func (v *variant) pair() {
	if v.policy.modes == nil {
		return
	}
	twin := *v
	twin.setMode(!v.shadow)
	twin.twin, v.twin = v, &twin
}

func (v *variant) setMode(shadow bool) {
	v.shadow = shadow
	v.soft = shadow || v.policy.tag || v.exempt
}

// inMode returns v, or its twin if that has the mode.
func (v *variant) inMode(shadow bool) *variant {
	if v.twin != nil && v.shadow != shadow {
		return v.twin
	}
	return v
}

// mode returns v's mode as views show it.
func (v *variant) mode() string { return modeName(v.shadow) }

// inModeOfKey returns v in the mode of the key with those values, which may be unknown.
func (s *Set) inModeOfKey(v *variant, values []string) *variant {
	p := v.policy
	if p.modes == nil || len(values) != len(p.dims) {
		return v
	}
	return v.inMode(p.inShadowByKey(s.requestOfKey(p, values), p.dims))
}

// inShadow reports whether the policy is in shadow mode for this request. A limit that Envoy sends is enforced in any mode.
func (u *use) inShadow() bool { return u.v.shadow && u.v.soft }

// onlyReports reports whether the request passes even if it is over the limit, because of shadow mode or action: tag.
func (u *use) onlyReports() bool { return u.v.shadow || u.p.tag }

// tags reports whether the endpoint is told if the request is over the limit.
func (u *use) tags() bool { return u.p.tag && !u.v.shadow }

// cell returns the policy's metrics for this request's mode.
func (u *use) cell() *telemetry.PolicyCell { return u.p.cellIn(u.v.shadow) }

// isEnforcedAt reports whether p may be enforced for the request, judging by its known parts.
func (in *inquiry) isEnforcedAt(p *policy) bool {
	mayEnforce := !p.shadow
	if p.modes != nil {
		decided, open := in.possibleModes(p)
		mayEnforce = !p.inShadowUnder(decided) || slices.ContainsFunc(open, func(i int) bool { return !p.inShadowUnder(i) })
	}
	return mayEnforce || in.trial.enforces(p)
}

// possibleModes returns the first of p.modes.overrides that is sure to hold, and the earlier ones that may hold.
func (in *inquiry) possibleModes(p *policy) (decided int, open []int) {
	decided = len(p.modes.overrides)
	visit := func(i int, holds bool) {
		isDecided := holds
		if !isDecided && i < decided {
			holds, isDecided = in.decideMode(p.modes.overrides[i].when)
		}
		if !isDecided {
			open = append(open, i)
		} else if holds {
			decided = min(decided, i)
		}
	}
	if in.respelledBy == "" {
		in.eachPossible(&p.modes.index, visit)
	} else { // The index would look up another spelling of the path.
		for i := range p.modes.overrides {
			visit(i, false)
		}
	}
	return decided, slices.DeleteFunc(open, func(i int) bool { return i > decided })
}

// decideMode is decide for the condition of a mode. One that fails without reading an unknown part is false.
func (in *inquiry) decideMode(when *expr.Program) (holds, isDecided bool) {
	mayReadPath := when.ReadsRequest() || slices.Contains(when.Uses(), in.r.Rules.Index("path"))
	if in.respelledBy != "" && mayReadPath { // An ancestor's conditions see the path as it was sent.
		return false, false
	}
	holds, isDecided = in.decide(when)
	return holds, isDecided || !when.Parts().Overlaps(&in.unknown)
}

// followModes notes what the conditions read that leave p's mode open.
func (in *inquiry) followModes(p *policy, isEnforced bool) {
	if p.modes == nil {
		return
	}
	_, open := in.possibleModes(p)
	for _, i := range open {
		in.note(p, p.modes.overrides[i].when.Parts(), isEnforced)
	}
}
