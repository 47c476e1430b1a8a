package invoice

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/usage"
)

// tariff is the prices and overrides whose conditions hold for some payers under one plan. The top-level prices come last.
type tariff struct {
	rates  []*rate
	fee    *rate // It is nil unless the price list has the plan.
	priced bool  // The plan has prices for usage.
	claims map[label][]*rate
}

// rate is a price with the overrides that hold for some payers.
type rate struct {
	config.Price
	position int // in priceList.prices
}

// sharesWith reports whether two plans' prices have one name and measure, and so one count.
func (r *rate) sharesWith(other *rate) bool {
	return r.Plan != "" && other.Plan != "" && r.Measure == other.Measure && r.ownName() == other.ownName()
}

// ownName returns the name without that of the plan.
func (r *rate) ownName() string { return strings.TrimPrefix(r.Name, r.Plan) }

// covers reports whether the price applies to a route.
func (r *rate) covers(route string) bool {
	allRoutes := len(r.Routes)+len(r.FormerRoutes) == 0
	return allRoutes || slices.Contains(r.Routes, route) || slices.Contains(r.FormerRoutes, route)
}

// label is a route, by its number in a calculation, and a policy.
type label struct {
	route  int
	policy string
}

// tariffOf returns a payer's tariff under a plan, which may be "". It fails if a condition does.
func (l *priceList) tariffOf(payer usage.Payer, plan string) (*tariff, error) {
	values := l.valuesOf(payer)
	prices, err := l.holding(values, plan)
	if err != nil {
		return nil, err
	}
	var key []byte
	overrides := make([][]int, len(prices))
	for n, i := range prices {
		if overrides[n], err = l.overrides[i].holding(values); err != nil {
			return nil, err
		}
		key = binary.AppendVarint(key, int64(-1-i))
		for _, j := range overrides[n] {
			key = binary.AppendVarint(key, int64(j))
		}
	}

	l.tariffsMu.Lock()
	defer l.tariffsMu.Unlock()
	if known := l.tariffs[string(key)]; known != nil {
		return known, nil
	}
	made := &tariff{claims: map[label][]*rate{}}
	for n, i := range prices {
		r := &rate{Price: l.prices[i], position: i}
		r.Overrides = nil
		for _, j := range overrides[n] {
			r.Overrides = append(r.Overrides, l.prices[i].Overrides[j])
		}
		if r.Measure == config.FeeMeasure {
			made.fee = r
			continue
		}
		made.rates = append(made.rates, r)
		made.priced = made.priced || r.Plan != ""
	}
	l.tariffs[string(key)] = made
	return made, nil
}

// valuesOf returns a payer's values as conditions read them.
func (l *priceList) valuesOf(payer usage.Payer) []string {
	values := make([]string, len(l.dimensions))
	for i, name := range l.dimensions {
		stored := payer.Get(name)
		values[i] = cmp.Or(l.clear[dimensionValue{i, stored}], stored)
	}
	return values
}

// holding returns the positions of the prices whose conditions hold: first the plan's, and then the top-level ones.
func (l *priceList) holding(values []string, plan string) (positions []int, err error) {
	for _, name := range slices.Compact([]string{plan, ""}) {
		group := l.groups[name]
		if group == nil {
			continue
		}
		found, err := group.index.holding(values)
		if err != nil {
			return nil, err
		}
		for _, i := range found {
			positions = append(positions, group.positions[i])
		}
	}
	return positions, nil
}

// claim returns the first price of each measure that takes the sums of a label.
func (t *tariff) claim(l label, route string, it item) []*rate {
	claims, known := t.claims[l]
	if known {
		return claims
	}
	for _, r := range t.rates {
		if it.is(failed, r) {
			claims = nil
			break
		}
		if it.is(excluded, r) {
			continue
		}
		taken := slices.ContainsFunc(claims, func(other *rate) bool { return other.Measure == r.Measure })
		if r.covers(route) && !taken && slices.Contains(countedBy(&r.Price), l.policy) {
			claims = append(claims, r)
		}
	}
	t.claims[l] = claims
	return claims
}

// counterpart returns the tariff's price that shares its count with r, or nil.
func (t *tariff) counterpart(r *rate) *rate {
	if i := slices.IndexFunc(t.rates, r.sharesWith); i >= 0 {
		return t.rates[i]
	}
	return nil
}
