package robustness

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/billing/billtest"
)

// undoesPlan is the undo of the last change of plan. The event's text names the customer.
const undoesPlan eventKind = "undo the plan of"

// modelPlans are the plans of sellingFile, without the top-level prices.
var modelPlans = map[string]billtest.Plan{"gold": {Fee: 100 * goldFee, Included: 100, Price: 200, Beyond: 200}}

// judgePlans compares what b charges each customer for the plan gold with the model. A run lies within one day.
func (h *history) judgePlans(b bill) (violations []string) {
	var names []string
	for _, e := range h.during(mayApply, span{0, b.from}) {
		names = append(names, e.plan.find(soldPolicy).members...)
	}
	for _, i := range b.Invoices {
		names = append(names, i.Payer.Customer)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		cents, requests := b.underGold(name)
		month := h.monthOf(name, b)
		month.Calls = map[string]int64{"gold": requests}
		if due := month.Total(modelPlans); cents != due {
			violations = append(violations, fmt.Sprintf("%v\n\tbreaks %q: %s pays %d cents, and owes %d", b, "invoices equal the model", name, cents, due))
		}
		for plan, billed := range map[string]int64{"gold": requests, "free": b.billed(name, "requests") - requests} {
			if most := h.sentUnder(name, plan); name != "" && billed > most {
				violations = append(violations, fmt.Sprintf("%v\n\tbreaks %q: %s pays for %d requests under %s, and sent at most %d",
					b, "requests are priced by their own plan", name, billed, plan, most))
			}
		}
	}
	return violations
}

// underGold returns the amount and the requests of a customer's lines for the plan gold.
func (b bill) underGold(name string) (cents, requests int64) {
	for _, i := range b.Invoices {
		for _, l := range i.Lines {
			if i.Payer.Customer != name || l.Plan != "gold" {
				continue
			}
			amount, _ := strconv.ParseInt(strings.Replace(l.Amount, ".", "", 1), 10, 64)
			cents += amount
			if l.Measure == "requests" {
				requests += l.Quantity
			}
		}
	}
	return cents, requests
}

// monthOf returns a customer's changes of plan before b.
func (h *history) monthOf(name string, b bill) billtest.Month {
	year, month, _ := h.start.UTC().Date()
	m := billtest.Month{Start: time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)}
	for _, e := range h.events {
		last := len(m.Changes) - 1
		switch {
		case e.from > b.from:
		case e.kind == undoesPlan && e.text == name:
			m.Changes[last].Undone = true
		case e.kind == mayApply:
			if plan := planOf(e.plan.find(soldPolicy), name); last < 0 || m.Changes[last].Plan != plan {
				m.Changes = append(m.Changes, billtest.Change{At: h.start.Add(e.from), Plan: plan})
			}
		}
	}
	return m
}

// sentUnder counts a customer's requests that may have been served under a plan.
func (h *history) sentUnder(name, plan string) (n int64) {
	hasPlan := func(e *event) bool { return planOf(e.plan.find(soldPolicy), name) == plan }
	for counter, calls := range h.calls {
		if counter.tenant != name {
			continue
		}
		for _, c := range calls {
			if c.outcome == unknown || c.outcome == granted && slices.ContainsFunc(h.during(mayApply, span{c.from - newsTime, c.to}), hasPlan) {
				n++
			}
		}
	}
	return n
}
