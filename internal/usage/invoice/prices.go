package invoice

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/big"
	"slices"
	"sync"
	"time"

	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/usage"
	"weir/internal/usage/report"
)

// priceList is the validated prices, with their conditions and times compiled.
type priceList struct {
	report.Schema
	prices     []config.Price
	dimensions []string                  // By, and then those that only items read
	items      map[int]*condition        // by position: the conditions that choose a part of a payer's usage
	groups     map[string]*priceGroup    // by plan; "" has the top-level prices
	overrides  []conditionIndex          // of each price's overrides
	times      map[string]time.Time      // by text
	clear      map[dimensionValue]string // the values that conditions name, by stored value
	tariffs    map[string]*tariff        // by the positions of their prices and overrides
	tariffsMu  sync.Mutex                // It guards tariffs, which the calls of a Quoter share.
}

// priceGroup is the prices of one plan, or the top-level ones.
type priceGroup struct {
	positions  []int // in priceList.prices
	conditions []*condition
	index      conditionIndex
	hasTokens  bool // Some price counts tokens.
}

func compile(ctx context.Context, prices []config.Price, s report.Schema, dimensions []string) (*priceList, error) {
	l := &priceList{
		Schema:     s,
		prices:     prices,
		dimensions: dimensions,
		items:      map[int]*condition{},
		groups:     map[string]*priceGroup{},
		times:      map[string]time.Time{"": {}},
		clear:      map[dimensionValue]string{},
		tariffs:    map[string]*tariff{},
	}
	env, err := expr.NewEnv(dimensions)
	if err != nil {
		return nil, err
	}
	compiled := map[string]*condition{"": nil}
	for i, p := range prices {
		var conditions []*condition
		for _, o := range append([]config.PriceOverride{{When: p.When}}, p.Overrides...) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			l.addTime(o.From)
			l.addTime(o.Until)
			c, known := compiled[o.When]
			if !known {
				if c, err = compileCondition(env, dimensions, o.When); err != nil {
					return nil, fmt.Errorf("price %s: %w", p.Name, err)
				}
				compiled[o.When] = c
				l.addValues(c)
			}
			conditions = append(conditions, c)
		}
		if l.choosesItems(conditions[0]) {
			l.items[i] = conditions[0]
			conditions[0] = nil
		}
		group := cmp.Or(l.groups[p.Plan], new(priceGroup))
		group.positions = append(group.positions, i)
		group.conditions = append(group.conditions, conditions[0])
		group.hasTokens = group.hasTokens || p.CountsTokens()
		l.groups[p.Plan] = group
		l.overrides = append(l.overrides, indexConditions(conditions[1:]))
	}
	for _, group := range l.groups {
		group.index = indexConditions(group.conditions)
	}
	return l, nil
}

func (l *priceList) addTime(text string) {
	if _, known := l.times[text]; !known {
		l.times[text], _ = config.ParseTime(text, l.Zone) // it passed validation
	}
}

func (l *priceList) addValues(c *condition) {
	for dimension, values := range c.named {
		for _, value := range values {
			l.clear[dimensionValue{dimension, l.Stored(l.dimensions[dimension], value)}] = value
		}
	}
}

// cuts returns from, the times between at which a price changes, and to.
func (l *priceList) cuts(from, to time.Time) []time.Time {
	cuts := []time.Time{from, to}
	for _, t := range l.times {
		if t.After(from) && t.Before(to) {
			cuts = append(cuts, t)
		}
	}
	slices.SortFunc(cuts, time.Time.Compare)
	return slices.CompactFunc(cuts, time.Time.Equal)
}

// policies returns the policies whose sums the prices need. The first is "", for the totals.
func (l *priceList) policies() []string {
	all := []string{""}
	for i := range l.prices {
		all = append(all, countedBy(&l.prices[i])...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// countedBy returns the policies whose sums a price takes. "" stands for the totals.
func countedBy(p *config.Price) []string {
	if p.CountsTokens() {
		return []string{allTokenRows}
	}
	if p.Policy == "" && len(p.FormerPolicies) > 0 {
		return p.FormerPolicies
	}
	return append([]string{p.Policy}, p.FormerPolicies...)
}

// termsAt returns a payer's price with the overrides that hold at t.
func (l *priceList) termsAt(p *config.Price, t time.Time) config.Price {
	terms := *p
	for _, o := range slices.Backward(p.Overrides) {
		if t.Before(l.times[o.From]) || o.Until != "" && !t.Before(l.times[o.Until]) {
			continue
		}
		if o.Included != nil {
			terms.Included = *o.Included
		}
		if o.Price != "" || len(o.Tiers) > 0 {
			terms.Price, terms.Tiers = o.Price, o.Tiers
		}
	}
	return terms
}

// tiers returns the tiers of a payer's price at t. Tier 0 is what is included, and the last has no end.
func (l *priceList) tiers(p *config.Price, t time.Time) []config.Tier {
	terms := l.termsAt(p, t)
	if terms.Price != "" {
		terms.Tiers = []config.Tier{{Price: terms.Price}}
	}
	tiers := append([]config.Tier{{UpTo: terms.Included, Price: "0"}}, terms.Tiers...)
	tiers[len(tiers)-1].UpTo = math.MaxInt64
	return tiers
}

func quantity(c usage.Counts, measure string) int64 {
	switch measure {
	case "requests":
		return c.Requests
	case "successes":
		return c.Requests - c.Errors
	case "bytes_in":
		return c.BytesIn
	case "bytes_out":
		return c.BytesOut
	}
	return c.Units
}

func decimal(text string) *big.Rat {
	r, ok := new(big.Rat).SetString(cmp.Or(text, "0"))
	if !ok {
		panic("BUG: the price " + text + " passed validation")
	}
	return r
}

// round writes an amount in the minor units of its currency. Halves round up.
func round(amount *big.Rat, currency string) string {
	return amount.FloatString(config.MinorUnits(currency))
}
