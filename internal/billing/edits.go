package billing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// maxCompared bounds the edits whose effect one statement works out, each by pricing the month twice. The oldest count as one.
const maxCompared = 5

// review says what edits of the configuration did to an open month.
func (m *basis) review(ctx context.Context, view Usage, q usage.Query) ([]finding, error) {
	history := m.history
	lost, err := m.lostPrices(ctx, func() (Usage, error) { return view, nil }, q)
	if err != nil {
		return nil, err
	}
	unknown, err := unknownRoutes(ctx, view, history, q)
	if err != nil {
		return nil, err
	}
	findings := slices.Concat(lost, unknown, unitChanges(history, q), changedDefaults(history, q))
	for _, e := range priceEdits(history, q) {
		f, err := m.effectOf(ctx, view, e, q)
		if err != nil {
			return nil, err
		}
		findings = append(findings, f...)
	}
	return findings, nil
}

// edit is a change of prices that may concern earlier usage.
type edit struct {
	before, after []config.Price
	what          string
	until         time.Time // the end of the hour in which it was made, or of the month
}

// editOf describes the edit that brought a version.
func editOf(v *version, zone *time.Location) string {
	switch {
	case v.since.IsZero():
		return "this gateway's configuration, which differs from the fleet's latest version,"
	case v.skipped > 0:
		return fmt.Sprintf("%d edits up to %s", v.skipped+1, v.since.In(zone).Format(time.RFC3339))
	}
	return "the edit at " + v.since.In(zone).Format(time.RFC3339)
}

func (v *version) start() time.Time {
	if v.since.IsZero() {
		return time.Now()
	}
	return v.since
}

// priceEdits returns the edits that may have repriced q's month. It leaves out those that were undone, or only follow a rename.
func priceEdits(history []version, q usage.Query) (edits []edit) {
	zone := q.From.Location()
	current := history[len(history)-1].Prices
	prices := followRenames(&history[0], current)
	for i := 1; i < len(history); i++ {
		v := &history[i]
		e := edit{before: prices, after: followRenames(v, current), what: editOf(v, zone)}
		e.until = time.Unix(min(books.HourOf(v.start(), zone).End, q.To.Unix()), 0).In(zone)
		prices = e.after
		if !e.until.After(q.From) {
			continue
		}
		edits = append(edits, e)
		result := asOf(e.after, e.until)
		isRestored := func(earlier edit) bool { return reflect.DeepEqual(asOf(earlier.before, e.until), result) }
		if undone := slices.IndexFunc(edits, isRestored); undone >= 0 {
			edits = edits[:undone]
		}
	}
	if merged := len(edits) - maxCompared; merged > 0 {
		edits[merged].before = edits[0].before
		edits[merged].what += fmt.Sprintf(", together with %d before it,", merged)
		edits = edits[merged:]
	}
	return edits
}

// stalePrices keeps a gateway that lags behind an edit of the month's prices or customers from making its own final.
func (c *catalog) stalePrices(ctx context.Context, own *version, q usage.Query) []finding {
	if len(c.prices) == 0 {
		return nil
	}
	fleet, err := c.readVersion(ctx, own, c.prices[len(c.prices)-1])
	if err != nil {
		return nil // refresh warns of it
	}
	same := reflect.DeepEqual(asOf(own.Prices, q.To), asOf(fleet.Prices, q.To))
	if own.billsPlans() && fleet.By != nil {
		for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(own.Listed)), maps.Keys(fleet.Listed)) {
			same = same && samePlansIn(q, own.Listed[name].Periods, fleet.Listed[name].Periods)
		}
	}
	if same {
		return nil
	}
	return []finding{wrongSum(kindRepriced, "deploy the newer configuration file to this gateway, "+
		"or restart the gateway if its current file is correct",
		"this gateway's prices or customers differ from the fleet's latest configuration, edited at %s", fleet.since.In(q.From.Location()).Format(time.RFC3339))}
}

// asOf returns prices without what they say about t and later.
func asOf(prices []config.Price, t time.Time) (earlier []config.Price) {
	isLater := func(text string) bool {
		if text == "" {
			return false
		}
		at, _ := config.ParseTime(text, t.Location()) // it passed validation
		return !at.Before(t)
	}
	for _, p := range prices {
		overrides := p.Overrides
		p.Overrides = nil
		for _, o := range overrides {
			if isLater(o.Until) {
				o.Until = ""
			}
			if !isLater(o.From) {
				p.Overrides = append(p.Overrides, o)
			}
		}
		earlier = append(earlier, p)
	}
	return earlier
}

// effectOf prices the usage from before an edit with and without it.
func (m *basis) effectOf(ctx context.Context, view Usage, e edit, q usage.Query) ([]finding, error) {
	schema := m.schema
	customers := m.plans
	usedBefore := usage.Query{From: q.From, To: e.until, Where: q.Where}
	before, err := invoice.MakeWithPlans(ctx, view, e.before, customers, schema, usedBefore, time.Now())
	if errors.As(err, new(report.Invalid)) { // its hours are folded
		usedBefore.To = time.Unix(books.DayOf(e.until.Add(-time.Second), schema.Zone).End, 0)
		before, err = invoice.MakeWithPlans(ctx, view, e.before, customers, schema, usedBefore, time.Now())
	}
	var after *invoice.Statement
	if err == nil {
		after, err = invoice.MakeWithPlans(ctx, view, e.after, customers, schema, usedBefore, time.Now())
	}
	if err != nil {
		return []finding{notice(kindRepriced, "%s may have repriced the month: %v", e.what, err)}, ctx.Err()
	}
	changed := changedInvoices(before, after)
	if changed == 0 {
		return nil, nil
	}
	what := "usage"
	if customers != nil {
		what = "usage and daily fees"
	}
	return []finding{notice(kindRepriced,
		"%s repriced the %s before %s from %s to %s (invoices changed: %d); to change only later usage, use an override with a `from` date",
		e.what, what, usedBefore.To.In(schema.Zone).Format(time.RFC3339), amounts(before), amounts(after), changed)}, nil
}

func changedInvoices(before, after *invoice.Statement) (changed int) {
	totals := map[invoiceKey]string{}
	for _, in := range before.Invoices {
		totals[invoiceKeyOf(&in)] = in.Total
	}
	for _, in := range after.Invoices {
		key := invoiceKeyOf(&in)
		if totals[key] != in.Total {
			changed++
		}
		delete(totals, key)
	}
	return changed + len(totals)
}

func amounts(s *invoice.Statement) string {
	if len(s.Totals) == 0 {
		return "nothing"
	}
	var list []string
	for _, currency := range slices.Sorted(maps.Keys(s.Totals)) {
		list = append(list, s.Totals[currency]+" "+currency)
	}
	return some(list)
}

// unitChanges repeats the warnings that held during the month, and names the edits that changed what a request counts for.
func unitChanges(history []version, q usage.Query) (findings []finding) {
	zone := q.From.Location()
	warnings := map[string]string{} // with the time until which each held
	for i := range history {
		v := &history[i]
		if i > 0 && !v.start().Before(q.To) {
			break
		}
		for _, text := range v.Warnings {
			warnings[text] = ""
			if i+1 < len(history) && !slices.Contains(history[i+1].Warnings, text) {
				warnings[text] = "until " + history[i+1].start().In(zone).Format(time.RFC3339) + ": "
			}
		}
		if i == 0 || v.start().Before(q.From) || len(v.Prices) == 0 || len(history[i-1].Prices) == 0 {
			continue
		}
		if names := changedPolicies(&history[i-1].terms, &v.terms); len(names) > 0 {
			findings = append(findings, notice(kindUnits,
				"%s changed how later requests are counted: see %s", editOf(v, zone), some(names)))
		}
	}
	for _, text := range slices.Sorted(maps.Keys(warnings)) {
		findings = append(findings, notice(kindUnits, "%s%s", warnings[text], text))
	}
	return findings
}

// changedPolicies names the billed policies that count differently. A new name alone changes nothing.
func changedPolicies(before, after *terms) (names []string) {
	sameCounts := slices.Equal(slices.Sorted(maps.Values(before.Policies)), slices.Sorted(maps.Values(after.Policies)))
	if before.Policies[before.Units] != after.Policies[after.Units] {
		names = append(names, "usage.units")
	} else if sameCounts {
		return nil
	}
	all := slices.AppendSeq(slices.Collect(maps.Keys(before.Policies)), maps.Keys(after.Policies))
	slices.Sort(all)
	for _, name := range slices.Compact(all) {
		if before.Policies[name] != after.Policies[name] {
			names = append(names, "the policy "+name)
		}
	}
	return names
}
