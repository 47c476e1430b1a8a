package invoice

import (
	"slices"

	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/usage"
)

// This file is about prices that take a part of a customer's usage, such as that of one model. Their conditions read dimensions
// that don't say who gets the invoice.

// Dimensions returns by, followed by the other dimensions that the prices' conditions read.
func Dimensions(by []string, prices []config.Price) ([]string, error) {
	env, err := expr.NewEnv(by)
	if err != nil {
		return nil, err
	}
	all := slices.Clone(by)
	for i := range prices {
		when := prices[i].When
		if when == "" {
			continue
		}
		for _, name := range env.Variables(when) {
			if !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all, nil
}

// choosesItems reports whether a condition, which may be nil, reads such a dimension.
func (l *priceList) choosesItems(c *condition) bool {
	return c != nil && slices.ContainsFunc(c.program.Uses(), func(dimension int) bool { return dimension >= len(l.By) })
}

// item stands for all usage that meets the same of those conditions. It has a byte for each price, or none if no price has one.
type item string

const (
	excluded = 1 + iota // the price's condition does not hold
	failed              // it can't be evaluated, so no price takes the usage
)

// itemOf returns the item of the usage that has these dimensions.
func (l *priceList) itemOf(dimensions usage.Payer) item {
	values := payerValues{values: l.valuesOf(dimensions)}
	marks := make([]byte, len(l.prices))
	for position, c := range l.items {
		if holds, err := c.program.Bool(values); err != nil {
			marks[position] = failed
		} else if !holds {
			marks[position] = excluded
		}
	}
	return item(marks)
}

func (it item) is(mark byte, r *rate) bool { return it != "" && it[r.position] == mark }

// routeItem is what a calculation numbers as a route. So usage that no price takes is listed, even if the route has other usage.
type routeItem struct {
	route string
	item  item
}
