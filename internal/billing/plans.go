package billing

import (
	"maps"
	"slices"

	"weir/config"
	"weir/internal/billing/subscription"
	"weir/internal/customer"
	"weir/usage"
	"weir/usage/invoice"
	"weir/usage/report"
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

// subscriptions returns the plans that customers have in q's month, or nil if no plan costs anything.
// A route that is gone keeps the default plan that it had.
func (b *Biller) subscriptions(history []version, q usage.Query) (*subscription.List, []finding) {
	if !history[len(history)-1].billsPlans() {
		return nil, nil
	}
	list := &subscription.List{Periods: b.periodsIn(q), Defaults: map[string]string{}}
	for _, v := range history {
		for _, route := range v.Routes {
			delete(list.Defaults, route)
		}
		maps.Copy(list.Defaults, v.Defaults)
	}
	return list, dropLaterCustomers(list, history, q)
}

// dropLaterCustomers removes the customers without dates that came into the file after q's month.
func dropLaterCustomers(list *subscription.List, history []version, q usage.Query) []finding {
	var later []string
	for name, periods := range list.Periods {
		hadIt := func(v version) bool { return v.start().Before(q.To) && v.Customers[name] != "" }
		if periods[0].From.IsZero() && !slices.ContainsFunc(history, hadIt) {
			later = append(later, name)
			delete(list.Periods, name)
		}
	}
	if len(later) == 0 {
		return nil
	}
	slices.Sort(later)
	f := notice(kindPlan, "no file is known to have had %s in this month, so no plan is billed to them", some(later))
	f.fix = "give since to any that was a customer then"
	return []finding{f}
}

// onlyKnownCustomers reports whether all usage that names a customer comes from one that the directory had.
func onlyKnownCustomers(conf *config.Config) bool {
	hasAuth := slices.ContainsFunc(conf.Routes, func(r config.Route) bool { return r.Auth != nil })
	return hasAuth && !conf.AdmitsUnknownCustomers() && slices.Contains(conf.CallerDimensions(), subscription.Dimension)
}

// lostCustomers finds usage of customers that the directory has lost, as it does by a restore.
func (b *Biller) lostCustomers(conf *config.Config, s *invoice.Statement) []finding {
	if !conf.BillsPlans() || !onlyKnownCustomers(conf) {
		return nil
	}
	lost := map[string]bool{}
	for _, in := range s.Invoices {
		lost[in.Payer[subscription.Dimension]] = true
	}
	for _, u := range s.Unpriced {
		lost[u.Payer[subscription.Dimension]] = true
	}
	delete(lost, "")
	delete(lost, usage.Overflow)
	stored := b.Schema().Stored
	for c := range b.Customers.Billable() {
		delete(lost, stored(subscription.Dimension, c.Name))
	}
	if len(lost) == 0 {
		return nil
	}
	return []finding{wrongSum(kindPlan, "restore the control store, or list them in the file with since, and close the month",
		"there is usage of customers that this gateway doesn't know, so their plans are not billed: %s", some(slices.Sorted(maps.Keys(lost))))}
}

// periodsIn returns the periods of the customers that have a plan in q's month, by their names in the usage store.
func (b *Biller) periodsIn(q usage.Query) map[string][]customer.Period {
	all := map[string][]customer.Period{}
	stored := b.Schema().Stored
	wanted, filtered := q.Where[subscription.Dimension]
	for c := range b.Customers.Billable() {
		name := stored(subscription.Dimension, c.Name)
		if filtered && name != wanted {
			continue
		}
		periods := customer.During(c.Periods(), q.From, q.To)
		if slices.ContainsFunc(periods, func(p customer.Period) bool { return p.Plan != "" }) {
			all[name] = periods
		}
	}
	return all
}

// planFindings says why the customers' plans can't be billed as they are.
func (b *Biller) planFindings(history []version, conf *config.Config, q usage.Query) (findings []finding) {
	if !slices.ContainsFunc(history, func(v version) bool { return v.billsPlans() }) {
		return nil
	}
	if why := b.DoubtCustomers(q.To); why != "" {
		findings = append(findings, wrongSum(kindPlan, "see weir status, mend the cause, and ask again",
			"this gateway may not know the customers' plans: %s", why))
	}
	defined := map[string]bool{}
	for _, plan := range conf.Plans {
		defined[plan.Name] = true
	}
	return append(findings, missingPlans(b.periodsIn(q), defined)...)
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
		findings = append(findings, wrongSum(kindPlan, "keep the plan in the file until its last month is closed",
			"this gateway's file has no plan %s, so its fee and prices are not billed to %s", plan, some(slices.Compact(missing[plan]))))
	}
	return findings
}

// notePlans adds the file's customers and the routes' default plans to the terms.
func (t *terms) notePlans(conf *config.Config, s report.Schema) {
	if !conf.BillsPlans() {
		return
	}
	t.Customers = map[string]string{}
	for _, c := range conf.Customers {
		if c.Plan != "" {
			t.Customers[s.Stored(subscription.Dimension, c.Name)] = c.Plan
		}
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
	return []finding{notice(kindRepriced, "default_plan has changed on %s, and the new one prices the whole month", some(slices.Compact(changed)))}
}

// forgottenPlans finds the customers that an earlier file gave a plan in q's month, and that now seem never to have had it.
func (b *Biller) forgottenPlans(history []version, q usage.Query) []finding {
	wanted, filtered := q.Where[subscription.Dimension]
	forgotten := map[string]bool{} // "NAME on PLAN"
	for _, v := range earlierVersions(history, q) {
		for name, plan := range v.Customers {
			if !filtered || name == wanted {
				forgotten[name+" on "+plan] = true
			}
		}
	}
	if len(forgotten) == 0 {
		return nil
	}
	stored := b.Schema().Stored
	for c := range b.Customers.Billable() {
		for _, p := range c.Periods() {
			delete(forgotten, stored(subscription.Dimension, c.Name)+" on "+p.Plan)
		}
	}
	if len(forgotten) == 0 {
		return nil
	}
	f := notice(kindRepriced, "an earlier file had %s, and the month is billed as if it never had",
		some(slices.Sorted(maps.Keys(forgotten))))
	f.fix = "unless that was a mistake, give each customer since and former_plans"
	return []finding{f}
}
