package billing

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/report"
	"weir/internal/usage/subscription"
)

// basis is all that prices an open month, except its usage.
type basis struct {
	conf      *config.Config
	current   *version  // These are the terms of conf.
	history   []version // These are the month's terms, oldest first. The last of them prices it.
	frozen    bool      // The month has ended, and the edits since then don't apply.
	schema    report.Schema
	customers *customers
	plans     *subscription.List // It is nil if no plan costs anything.
	findings  []finding
}

func (m *basis) terms() *version { return &m.history[len(m.history)-1] }

// basisOf finds the terms and the customers of q's month. A month that has ended keeps the last prices that it had, unless
// currentPrices is set. If none are on record from that time, it gets the earliest that are.
func (b *Biller) basisOf(ctx context.Context, c *catalog, q usage.Query, currentPrices bool) (*basis, error) {
	m := &basis{conf: b.Config(), schema: b.schema()}
	current, err := b.versionOf(m.conf)
	if err != nil {
		return nil, err
	}
	m.current = current
	all := c.withCurrent(current, q.From)
	entries := all
	if !currentPrices && !time.Now().Before(q.To) {
		entries = recordedBefore(all, q.To)
	}
	if _, err := c.readVersion(ctx, current, entries[len(entries)-1]); err != nil {
		entries = all
		m.findings = append(m.findings, wrongSum(kindRepriced, "pass --current-prices if today's prices are correct for that month",
			"cannot read the prices that applied during the month: %v", err))
	}
	history, unread := c.readVersions(ctx, current, entries)
	if len(history) == 0 {
		return nil, errors.New(unread[0].Detail)
	}
	m.history = history
	m.findings = append(m.findings, unread...)
	if len(entries) < len(all) {
		m.freeze(current, q)
	}

	m.customers = b.storedCustomers(q)
	others := planPrices{}
	for i, e := range all {
		v, err := c.readVersion(ctx, current, e)
		if err != nil {
			m.customers.unread = err
			continue
		}
		m.customers.follow(&v)
		if inMonth := i < len(entries); inMonth || m.terms().billsPlans() {
			others.note(&v, inMonth)
		}
	}
	for i := range m.history {
		others.complete(&m.history[i].terms)
	}
	if m.terms().billsPlans() {
		m.schema.By = []string{subscription.Dimension}
		m.plans = &subscription.List{Periods: m.customers.during(q), Defaults: defaultPlans(m.history), Pooled: true}
		m.plans.Changed = m.customers.changedSinceUpgrade(m.plans.Periods)
		m.findings = append(m.findings, m.customers.findings(m.plans)...)
	}
	m.schema = forStoredPrices(m.schema)
	return m, nil
}

// recordedBefore returns the first entry, and the others that were recorded before a time.
func recordedBefore(entries []entry, t time.Time) []entry {
	n := 1
	for n < len(entries) && !entries[n].at.IsZero() && entries[n].at.Before(t) {
		n++
	}
	return entries[:n]
}

// freeze keeps later edits out of the month, except that former_routes and former_policies still repair its renames.
func (m *basis) freeze(current *version, q usage.Query) {
	m.frozen = true
	v := m.terms()
	if v.By != nil {
		m.schema.By = v.By
	}
	if !reflect.DeepEqual(asOf(v.Prices, q.To), asOf(current.Prices, q.To)) {
		v.Prices = followRenames(v, current.Prices)
		m.findings = append(m.findings, notice(kindRepriced,
			"prices were edited after the month ended, so the month keeps its original prices: pass --current-prices to apply today's prices"))
	}
}

// planPrices has the fee and prices of each plan that some version defines. They price a month whose own terms lack the plan.
type planPrices map[string][]config.Price

// note takes a version's plans. Unless replace is set, it takes only those that are new.
func (all planPrices) note(v *version, replace bool) {
	own := planPrices{}
	for _, name := range v.Plans {
		own[name] = nil
	}
	for _, p := range v.Prices {
		own[p.Plan] = append(own[p.Plan], p)
	}
	delete(own, "")
	for name, prices := range own {
		if _, known := all[name]; replace || !known {
			all[name] = prices
		}
	}
}

// complete adds the plans that t lacks. So a plan that has left the file keeps its last prices.
func (all planPrices) complete(t *terms) {
	priced := t.pricedPlans()
	var added []config.Price
	costs := t.billsPlans()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case priced[name]:
		case all[name] == nil || slices.Contains(t.Plans, name): // no plan cost anything in its file
			added = append(added, config.Price{Name: name + " plan", Plan: name, Measure: config.FeeMeasure})
		default:
			added = append(added, all[name]...)
			costs = true
		}
	}
	if costs {
		t.Prices = slices.Concat(added, t.Prices)
	}
}
