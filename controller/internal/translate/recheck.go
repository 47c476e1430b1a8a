package translate

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/internal/config"
)

// recheckInvalidRoutes validates the routes whose status has an error, without the others. A route may stay invalid for months,
// and finding its error in the whole configuration would make every other team's change wait for a second validation.
func (g *gateway) recheckInvalidRoutes(check func([]byte) config.Faults) (hasBlamed bool) {
	invalid := slices.DeleteFunc(slices.Clone(g.bindings), func(b *binding) bool { return !b.hasInvalidStatus() })
	if len(invalid) == 0 {
		return false
	}
	d := g.render(invalid)
	faults := check(d.Text())
	// An error in a Policy may depend on the routes that are left out. It would go unreported if its rule failed first.
	if slices.ContainsFunc(faults, func(fault config.Fault) bool { return !d.isInRule(fault, check) }) {
		return false
	}
	for _, fault := range faults {
		d.blame(fault, check)
	}
	return len(faults) > 0
}

// hasInvalidStatus reports whether the route's stored status says that a rule is invalid.
func (r *route) hasInvalidStatus() bool {
	for _, parent := range *parentsOf(r.Object) {
		for _, c := range parent.Conditions {
			isAboutRules := c.Type == accepted || c.Type == string(gatewayv1.RouteConditionPartiallyInvalid)
			if isAboutRules && c.Reason == string(gatewayv1.RouteReasonUnsupportedValue) {
				return true
			}
		}
	}
	return false
}

// isInRule reports whether an error is in what a rule says itself, rather than in its Policies.
func (d *draft) isInRule(fault config.Fault, check func([]byte) config.Faults) bool {
	list, index := itemOf(fault)
	if list != "routes" || index >= len(d.entries) || d.entries[index].rule == nil {
		return false
	}
	written := d.Routes[index]
	return len(written.Use) == 0 || len(check(withoutPolicies(written).Text())) > 0
}
