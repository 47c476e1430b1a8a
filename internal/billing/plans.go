package billing

import (
	"maps"
	"slices"
	"time"

	"weir/config"
	"weir/internal/customer"
	"weir/internal/subscription"
	"weir/usage"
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

// subscriptions returns the plans that customers have in q's month, or nil if no plan costs anything.
func (b *Biller) subscriptions(conf *config.Config, q usage.Query) *subscription.List {
	if !conf.BillsPlans() {
		return nil
	}
	list := b.customersIn(q)
	for i := range conf.Routes {
		if r := &conf.Routes[i]; r.Auth != nil && r.Auth.DefaultPlan != "" {
			list.Defaults[r.Name] = r.Auth.DefaultPlan
		}
	}
	return list
}

func (b *Biller) customersIn(q usage.Query) *subscription.List {
	list := &subscription.List{Periods: map[string][]customer.Period{}, Defaults: map[string]string{}}
	stored := b.Schema().Stored
	wanted, filtered := q.Where[subscription.Dimension]
	for c := range b.Customers.Billable() {
		name := stored(subscription.Dimension, c.Name)
		if filtered && name != wanted {
			continue
		}
		periods := customer.During(c.Periods(), q.From, q.To)
		if slices.ContainsFunc(periods, func(p customer.Period) bool { return p.Plan != "" }) {
			list.Periods[name] = periods
		}
	}
	return list
}

// subscriptionsOf returns the plans of a closed month as they were billed. If it was closed early, later changes count too,
// from the day after the closing at the earliest. So no usage that was billed moves to another plan.
func (b *Biller) subscriptionsOf(h *header, q usage.Query) *subscription.List {
	if !h.mayGainFees() {
		return h.Subscriptions
	}
	closed := h.Statement.Closing.At.In(q.From.Location())
	nextDay := subscription.DayStart(subscription.DayStart(closed).Add(36 * time.Hour))
	list := &subscription.List{Periods: maps.Clone(h.Subscriptions.Periods), Defaults: h.Subscriptions.Defaults}
	for name, periods := range b.customersIn(q).Periods {
		billed := list.Periods[name]
		if billed == nil {
			if periods[0].From.After(closed) {
				list.Periods[name] = periods
			}
			continue
		}
		merged := slices.Clone(customer.During(billed, q.From, nextDay))
		for _, p := range customer.During(periods, nextDay, q.To) {
			if p.From.Before(nextDay) {
				p.From = nextDay
			}
			merged = append(merged, p)
		}
		list.Periods[name] = merged
	}
	return list
}

// mayGainFees reports whether the month was closed early, so that customers may have come, gone or changed their plans in it since.
func (h *header) mayGainFees() bool {
	return h.Subscriptions != nil && h.Statement.Closing.At.Before(h.Statement.To)
}

// planFindings says why the customers' plans can't be billed as they are.
func (b *Biller) planFindings(conf *config.Config, list *subscription.List) (findings []finding) {
	if list == nil {
		return nil
	}
	if b.Customers.Incomplete() {
		findings = append(findings, wrongSum(kindPlan, "see weir status, and ask again when the control store answers",
			"this gateway lacks the control store's customers, so their plans are not billed"))
	}
	missing := map[string][]string{} // the customers, by plan
	for name, periods := range list.Periods {
		for _, p := range periods {
			defined := slices.ContainsFunc(conf.Plans, func(plan config.Plan) bool { return plan.Name == p.Plan })
			if p.Plan != "" && !defined {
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

// filePlans returns the plans of the file's customers, by their names in the usage store.
func filePlans(conf *config.Config, s report.Schema) map[string]string {
	if !conf.BillsPlans() || len(conf.Customers) == 0 {
		return nil
	}
	plans := map[string]string{}
	for _, c := range conf.Customers {
		if c.Plan != "" {
			plans[s.Stored(subscription.Dimension, c.Name)] = c.Plan
		}
	}
	return plans
}

// forgottenPlans finds the customers that an earlier file gave a plan in q's month, and that now seem never to have had it.
func (b *Biller) forgottenPlans(history []version, q usage.Query) []finding {
	forgotten := map[string]string{} // the customers, by "NAME on PLAN"
	for i, v := range history[:len(history)-1] {
		if v.since.Before(q.To) && history[i+1].start().After(q.From) {
			for name, plan := range v.Customers {
				forgotten[name+" on "+plan] = name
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
	wanted, filtered := q.Where[subscription.Dimension]
	maps.DeleteFunc(forgotten, func(_, name string) bool { return filtered && name != wanted })
	if len(forgotten) == 0 {
		return nil
	}
	f := notice(kindRepriced, "an earlier file had %s, and the month is billed as if it never had",
		some(slices.Sorted(maps.Keys(forgotten))))
	f.fix = "unless that was a mistake, give each customer since and former_plans"
	return []finding{f}
}
