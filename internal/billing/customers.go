package billing

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"time"

	"weir/config"
	"weir/internal/billing/subscription"
	"weir/internal/customer"
	"weir/usage"
	"weir/usage/invoice"
	"weir/usage/report"
)

// listing is what the terms record of a customer in the file.
type listing struct {
	Periods []customer.Period `json:"periods"`
	Details map[string]string `json:"details,omitempty"`
}

// noteCustomers adds the file's customers to the terms.
func (t *terms) noteCustomers(conf *config.Config, s report.Schema) {
	t.Customers = map[string]string{}
	t.Listed = map[string]listing{}
	listed, _ := conf.FileCustomers()
	for i, c := range listed {
		name := s.Stored(subscription.Dimension, c.Name)
		t.Listed[name] = listing{Periods: c.Periods(), Details: c.Details}
		if plan := conf.Customers[i].Plan; plan != "" && conf.BillsPlans() {
			t.Customers[name] = plan
		}
	}
}

// customers puts the customers that a query selects together, from the control store and from each version of the file.
// Their names are those of the usage store.
type customers struct {
	q       usage.Query
	stored  map[string]*customer.Customer
	listed  map[string]*subscription.History // Some version of the file had these.
	details map[string]map[string]string     // These are from the last file that had the customer.
	older   map[string]string                // A file of release 1fe6e86 gave these a plan during the month.
	later   map[string]bool                  // These came into the file after the month, without a date.
	unread  error
}

func (b *Biller) storedCustomers(q usage.Query) *customers {
	all := &customers{
		q:       q,
		stored:  map[string]*customer.Customer{},
		listed:  map[string]*subscription.History{},
		details: map[string]map[string]string{},
		older:   map[string]string{},
		later:   map[string]bool{},
	}
	stored := b.Schema().Stored
	for _, c := range b.Customers.Stored() {
		if name := stored(subscription.Dimension, c.Name); all.selects(name) {
			all.stored[name] = c
		}
	}
	return all
}

// customersOf returns the customers that q selects, with their plans from q's start on.
func (b *Biller) customersOf(ctx context.Context, c *catalog, q usage.Query) (*customers, error) {
	m, err := b.basisOf(ctx, c, q, true)
	if err != nil {
		return nil, err
	}
	return m.customers, nil
}

// History returns a customer's plans as invoices have them. It knows the edits of the file since the start of the last month.
func (b *Biller) History(ctx context.Context, name string) ([]customer.Period, error) {
	q, err := invoice.Parse(b.schema(), url.Values{"month": {"last"}, subscription.Dimension: {name}}, time.Now())
	if err != nil {
		return nil, err
	}
	all, err := b.customersOf(ctx, b.look(ctx), q)
	if err != nil {
		return nil, err
	}
	return all.periodsOf(q.Where[subscription.Dimension]), nil
}

func (all *customers) selects(name string) bool {
	wanted, filtered := all.q.Where[subscription.Dimension]
	return !filtered || name == wanted
}

// follow takes the next version of the file.
func (all *customers) follow(v *version) {
	at := v.start().In(all.q.From.Location())
	if v.By == nil { // release 1fe6e86 has recorded no dates
		if at.Before(all.q.To) {
			maps.Copy(all.older, v.Customers)
		}
		return
	}
	for name, entry := range v.Listed {
		if !all.selects(name) {
			continue
		}
		all.details[name] = entry.Details
		if all.listed[name] != nil {
			continue
		}
		h := subscription.NewHistory(all.periodsOf(name))
		all.listed[name] = h
		isNew := h.Periods == nil && entry.Periods[0].From.IsZero() && all.older[name] == ""
		if isNew && !at.Before(all.q.To) {
			all.later[name] = entry.Periods[0].Plan != ""
			h.Periods = []customer.Period{{}} // it has had no plan until now
		}
	}
	for name, h := range all.listed {
		h.Follow(v.Listed[name].Periods, at)
	}
}

// periodsOf returns all plans of a customer, or nil if it is not known.
func (all *customers) periodsOf(name string) []customer.Period {
	if h := all.listed[name]; h != nil {
		return h.Periods
	}
	if c := all.stored[name]; c != nil {
		return c.Periods()
	}
	return nil
}

// during returns the periods of the customers that have a plan in q's month.
func (all *customers) during(q usage.Query) map[string][]customer.Period {
	found := map[string][]customer.Period{}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(all.stored)), maps.Keys(all.listed)) {
		periods := customer.During(all.periodsOf(name), q.From, q.To)
		if slices.ContainsFunc(periods, func(p customer.Period) bool { return p.Plan != "" }) {
			found[name] = periods
		}
	}
	return found
}

// detailsOf returns a customer's latest details. One that has left the file keeps those that it had, unless the store has some.
func (all *customers) detailsOf(name string) map[string]string {
	inFile := all.listed[name] != nil && all.listed[name].Listed()
	if c := all.stored[name]; c != nil && !inFile && len(c.Details) > 0 {
		return c.Details
	}
	return all.details[name]
}

// hasHad reports whether a customer's history has a plan.
func (all *customers) hasHad(name, plan string) bool {
	return slices.ContainsFunc(all.periodsOf(name), func(p customer.Period) bool { return p.Plan == plan })
}

// findings says what edits of the file's customers mean for the month.
func (all *customers) findings(billed *subscription.List) (findings []finding) {
	var later, left, forgotten []string
	for name, h := range all.listed {
		switch hasPlan := billed.Periods[name] != nil; {
		case !hasPlan && all.later[name]:
			later = append(later, name)
		case hasPlan && !h.Listed() && all.stored[name] == nil:
			left = append(left, name)
		}
	}
	for name, plan := range all.older {
		if all.selects(name) && !all.hasHad(name, plan) {
			forgotten = append(forgotten, name+" on "+plan)
		}
	}
	add := func(kind string, names []string, format string) {
		if names != nil {
			slices.Sort(names)
			findings = append(findings, notice(kind, format, some(names)))
		}
	}
	add(kindPlan, later, "no file is known to have had %s in this month, so no plan is billed to them: "+
		"give since to any that was a customer then")
	add(kindPlan, left, "these customers have left the file, and are billed until that day: %s. "+
		"To end a fee earlier, list the customer with since and suspended: true, and without a plan")
	add(kindRepriced, forgotten, "an earlier file had %s, and the month is billed as if it never had: "+
		"unless that was a mistake, give each customer since and former_plans")
	if all.unread != nil {
		findings = append(findings, wrongSum(kindPlan, "pass --allow-incomplete if that file changed no customer",
			"an earlier file's customers can't be read: %v", all.unread))
	}
	return findings
}
