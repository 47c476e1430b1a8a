package turns

import "weir/internal/base/mono"

// This file charges tenants what their requests have really cost.

// memory is the weight that the earlier requests keep in an accuracy when another one ends.
const memory = 7.0 / 8

// accuracy compares recent costs with their estimates. The zero value expects them to be equal.
type accuracy struct {
	estimated, used float64 // decaying sums of units
}

func (a *accuracy) note(estimate, cost int64) {
	if a.estimated == 0 { // One request, which may have failed, doesn't decide alone.
		a.estimated = float64(estimate)
		a.used = float64(estimate)
	}
	a.estimated = a.estimated*memory + float64(estimate)
	a.used = a.used*memory + float64(cost)
}

// ratio returns the expected cost of one estimated unit. It is above 0.
func (a *accuracy) ratio() float64 {
	if a.estimated == 0 {
		return 1
	}
	return a.used / a.estimated
}

// maxDebt returns how many units a tenant can owe the others.
func (t *Terms) maxDebt() float64 { return float64(max(t.Lends, t.Rate.N)) }

// Settle charges w's tenant for cost units, in place of what it was charged before. It may be repeated until Finish.
func (w *Waiter) Settle(cost int64) {
	w.line.run(func(l *line, _ mono.Time) { l.settle(w, cost) })
}

func (l *line) settle(w *Waiter, cost int64) {
	if w.state != Called {
		return
	}
	w.cost = max(1, cost) // like Units, so that free requests take turns too
	b, t := l.order.bands[w.Class.Band], w.tenant

	// Credit would hold up the tenants that come later, and debt would lock this one out.
	least := min(t.start, b.virtual-float64(w.Units)/t.weight)
	most := max(t.start, b.virtual+l.terms.maxDebt()/t.weight)
	t.start += (float64(w.cost) - w.charge.units) / t.weight
	t.start = min(max(t.start, least), most)
	w.charge.units = float64(w.cost)
	b.byStart.fix(t)
}

// learnCost follows the end of a request.
func (l *line) learnCost(w *Waiter) {
	if w.cost > 0 {
		w.tenant.accuracy.note(w.Units, w.cost)
		l.accuracy.note(w.Units, w.cost)
	}
}

// expectedCost returns what w's tenant is charged until w settles. If that were the estimate, a tenant with low estimates would
// take many turns in a row, and run up more debt than a line remembers.
func (w *Waiter) expectedCost(terms *Terms) float64 {
	units := float64(w.Units)
	return min(units*w.tenant.accuracy.ratio(), max(units, terms.maxDebt()))
}
