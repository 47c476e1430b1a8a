package billing

import (
	"maps"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/report"
	"weir/internal/usage/subscription"
)

// schema describes the payers of invoices, which may have fewer dimensions than those of reports.
func (b *Biller) schema() report.Schema {
	s := b.Schema()
	if conf := b.Config(); conf.BillsPlans() {
		s.By = conf.InvoiceBy()
	}
	return s
}

func (t *terms) billsPlans() bool {
	return slices.ContainsFunc(t.Prices, func(p config.Price) bool { return p.Plan != "" })
}

// pricedPlans returns the plans that the prices have.
func (t *terms) pricedPlans() map[string]bool {
	plans := map[string]bool{}
	for i := range t.Prices {
		plans[t.Prices[i].Plan] = true
	}
	return plans
}

// defaultPlans returns the routes' default plans. A route that is gone keeps the one that it had.
func defaultPlans(history []version) map[string]string {
	defaults := map[string]string{}
	for _, v := range history {
		for _, route := range v.Routes {
			delete(defaults, route)
		}
		maps.Copy(defaults, v.Defaults)
	}
	return defaults
}

// onlyKnownCustomers reports whether all usage that names a customer comes from one that the directory had.
func onlyKnownCustomers(conf *config.Config) bool {
	hasAuth := slices.ContainsFunc(conf.Routes, func(r config.Route) bool { return r.Auth != nil })
	return hasAuth && !conf.AdmitsUnknownCustomers() && slices.Contains(conf.CallerDimensions(), subscription.Dimension)
}

// planFindings says why the customers' plans can't be billed as they are.
func (m *basis) planFindings(q usage.Query) []finding {
	if m.plans == nil { // the only plan that cost something may have left the file
		defined := map[string]bool{}
		for _, plan := range slices.Concat(m.terms().Plans, m.history[0].Plans, m.current.Plans) {
			defined[plan] = true
		}
		return missingPlans(m.customers.during(q), defined)
	}
	return slices.Concat(missingPlans(m.plans.Periods, m.terms().pricedPlans()), m.strandedCustomers(q))
}

// doubtedCustomers says why this gateway may lack a customer's plan. Only invoices say so, because the cause has its own warning.
func (b *Biller) doubtedCustomers(m *basis, q usage.Query) []finding {
	why := b.DoubtCustomers(q.To)
	if m.plans == nil || why == "" {
		return nil
	}
	return []finding{wrongSum(kindPlan, "check weir status, fix the cause, and try again",
		"this gateway may not know the customers' plans: %s", why)}
}

// strandedCustomers finds the customers that would pay for the rest of the month, although their plan has left the file.
func (m *basis) strandedCustomers(q usage.Query) []finding {
	if !time.Now().Before(q.To) {
		return nil
	}
	gone := m.terms().pricedPlans()
	delete(gone, "")
	for _, plan := range m.conf.Plans {
		delete(gone, plan.Name)
	}
	var names []string
	for name, periods := range m.plans.Periods {
		if plan := periods[len(periods)-1].Plan; gone[plan] {
			names = append(names, name+" on "+plan)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []finding{wrongSum(kindPlan, "restore the plan, or run weir customers move",
		"customers are billed for a plan that is no longer in the configuration file: %s", some(names))}
}

// missingPlans finds the plans that customers have and that are not defined.
func missingPlans(customers map[string][]customer.Period, defined map[string]bool) (findings []finding) {
	missing := map[string][]string{} // the customers, by plan
	for name, periods := range customers {
		for _, p := range periods {
			if p.Plan != "" && !defined[p.Plan] {
				missing[p.Plan] = append(missing[p.Plan], name)
			}
		}
	}
	for _, plan := range slices.Sorted(maps.Keys(missing)) {
		slices.Sort(missing[plan])
		findings = append(findings, wrongSum(kindPlan, "keep the plan in the configuration file until its last month is closed",
			"this gateway's configuration file has no plan %s, so its fee and prices are not billed to %s", plan, some(slices.Compact(missing[plan]))))
	}
	return findings
}

// notePlans adds the plans, the file's customers and the routes' default plans to the terms.
func (t *terms) notePlans(conf *config.Config, s report.Schema) {
	t.By = s.By
	for _, plan := range conf.Plans {
		t.Plans = append(t.Plans, plan.Name)
	}
	if slices.Contains(s.By, subscription.Dimension) {
		t.noteCustomers(conf, s)
	}
	if !conf.BillsPlans() {
		return
	}
	t.Defaults = map[string]string{}
	for i := range conf.Routes {
		if r := &conf.Routes[i]; r.Auth != nil && r.Auth.DefaultPlan != "" {
			t.Defaults[r.Name] = r.Auth.DefaultPlan
		}
	}
}

// earlierVersions returns the versions before the current one that held at some time of q's month.
func earlierVersions(history []version, q usage.Query) (earlier []version) {
	for i, v := range history[:len(history)-1] {
		if v.since.Before(q.To) && history[i+1].start().After(q.From) {
			earlier = append(earlier, v)
		}
	}
	return earlier
}

// changedDefaults finds the routes whose default plan was another earlier in q's month.
func changedDefaults(history []version, q usage.Query) []finding {
	current := &history[len(history)-1]
	var changed []string
	for _, v := range earlierVersions(history, q) {
		for route, plan := range v.Defaults {
			if current.Defaults[route] != plan && slices.Contains(current.Routes, route) {
				changed = append(changed, route)
			}
		}
	}
	if len(changed) == 0 {
		return nil
	}
	slices.Sort(changed)
	return []finding{notice(kindRepriced,
		"default_plan changed on %s, and usage with no recorded plan is priced with the new default", some(slices.Compact(changed)))}
}
