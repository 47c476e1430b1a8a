package billing

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
	"weir/internal/usage/subscription"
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
	later   map[string]bool                  // These came into the file after the month, without a date.
	redated map[string]bool                  // An edit after the month has changed the plans that these had in it.
	unread  error

	older    map[string]string // A file of release 1fe6e86 gave these a plan during the month.
	previous *version          // This is the last version that follow has taken.
	upgraded time.Time         // The first version of a later release is from this time.
}

func (b *Biller) storedCustomers(q usage.Query) *customers {
	all := &customers{
		q:       q,
		stored:  map[string]*customer.Customer{},
		listed:  map[string]*subscription.History{},
		details: map[string]map[string]string{},
		older:   map[string]string{},
		redated: map[string]bool{},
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
	defer func() { all.previous = v }()
	at := v.start().In(all.q.From.Location())
	if v.By == nil { // release 1fe6e86 has recorded no dates
		if at.Before(all.q.To) {
			maps.Copy(all.older, v.Customers)
		}
		return
	}
	all.upgraded = cmp.Or(all.upgraded, at)
	for name, entry := range v.Listed {
		if !all.selects(name) {
			continue
		}
		all.details[name] = entry.Details
		if all.listed[name] == nil {
			all.listed[name] = all.newHistory(name, entry.Periods, at)
		}
	}
	for name, h := range all.listed {
		before := h.Periods
		h.Follow(v.Listed[name].Periods, at)
		if !at.Before(all.q.To) && !samePlansIn(all.q, before, h.Periods) {
			all.redated[name] = true
		}
	}
}

// newHistory returns a customer's history up to the first version that lists it, which is from a time.
func (all *customers) newHistory(name string, entry []customer.Period, at time.Time) *subscription.History {
	h := subscription.NewHistory(all.periodsOf(name))
	undated := entry[0].From.IsZero()
	switch {
	case undated && all.older[name] == "" && !at.Before(all.q.To):
		all.later[name] = entry[0].Plan != ""
		h.Periods = append([]customer.Period{{}}, h.Periods...) // the entry counts only from its own time
	case all.previous == nil:
		h.Begin(entry)
	case all.previous.By == nil && all.previous.Customers[name] != "":
		h.Begin(entryBefore(entry, all.previous.Customers[name], all.previous.since))
	}
	return h
}

// entryBefore returns the entry that release 1fe6e86 had since a time, of which only the plan is on record.
func entryBefore(entry []customer.Period, plan string, since time.Time) []customer.Period {
	last := len(entry) - 1
	switch {
	case slices.ContainsFunc(entry, func(p customer.Period) bool { return p.Plan == plan }):
		return entry
	case entry[last].From.After(since): // the date is new too
		return []customer.Period{{Plan: plan}}
	}
	return append(entry[:last:last], customer.Period{From: entry[last].From, Plan: plan})
}

// samePlansIn reports whether two histories agree on q's month.
func samePlansIn(q usage.Query, a, b []customer.Period) bool {
	return slices.EqualFunc(customer.During(a, q.From, q.To), customer.During(b, q.From, q.To), func(a, b customer.Period) bool {
		return a.Plan == b.Plan && (a.From.Equal(b.From) || !a.From.After(q.From) && !b.From.After(q.From))
	})
}

// changedSinceUpgrade returns subscription.List.Changed.
func (all *customers) changedSinceUpgrade(billed map[string][]customer.Period) map[string]bool {
	now := time.Now()
	isNew := func(p customer.Period) bool { return !p.From.Before(all.upgraded) && !p.From.After(now) }
	changed := map[string]bool{}
	for name, periods := range billed {
		if slices.ContainsFunc(periods[1:], isNew) {
			changed[name] = true
		}
	}
	return changed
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
	add(kindPlan, later, "no known version of the configuration file listed %s during this month, so no plan is billed to them; "+
		"if they were customers at the time, set each customer's `since` date")
	add(kindPlan, left, "these customers were removed from the configuration file and are billed up to the day of removal: %s. "+
		"To stop a fee earlier, list the customer with a `since` date, `suspended: true` and no plan")
	add(kindRepriced, slices.Collect(maps.Keys(all.redated)), "plan dates were edited after the month ended, which changed that month's plans for %s")
	add(kindRepriced, forgotten, "an earlier configuration file listed %s, but the month is billed without those entries: "+
		"if the entries were correct, set `since` and `former_plans` on each customer")
	if all.unread != nil {
		findings = append(findings, wrongSum(kindPlan, "pass --allow-incomplete if the earlier configuration file did not change any customers",
			"cannot read the customers from an earlier configuration file: %v", all.unread))
	}
	return findings
}
