package usage

import "strings"

// ByPlan is the dimension that holds the plan under which usage was made. It does not say who pays, and only invoices group by it.
// No configured dimension can have this name, and it sorts after all of them.
const ByPlan = "~plan"

// Plan is the plan under which usage was made. The zero value means that none was recorded.
type Plan struct {
	Name string
	// Default means that the customer had no plan of its own. Name is then the route's default plan, or empty.
	Default bool
}

// defaultPrefix begins the stored value of a Default plan. A plan's name has no colon.
const defaultPrefix = "default:"

// WithPlan returns the payer as rows store it for usage under a plan.
func (p Payer) WithPlan(plan Plan) Payer {
	if p == "" || plan == (Plan{}) {
		return p
	}
	value := plan.Name
	if plan.Default {
		value = defaultPrefix + value
	}
	return p + "\t" + ByPlan + "=" + Payer(value)
}

// CutPlan is the reverse of WithPlan.
func (p Payer) CutPlan() (Payer, Plan) {
	payer, value, _ := strings.Cut(string(p), "\t"+ByPlan+"=")
	name, isDefault := strings.CutPrefix(value, defaultPrefix)
	return Payer(payer), Plan{Name: name, Default: isDefault}
}
