package invoice

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"weir/internal/config"
)

// ListPrice is a price as it applies to a customer without special terms.
type ListPrice struct {
	price config.Price
	list  *priceList
}

// ListPriceOf returns a validated price without the overrides that have a condition. Their dates are read in zone.
func ListPriceOf(p config.Price, zone *time.Location) ListPrice {
	list := &priceList{times: map[string]time.Time{"": {}}}
	list.Zone = zone
	p.Overrides = slices.DeleteFunc(slices.Clone(p.Overrides), func(o config.PriceOverride) bool { return o.When != "" })
	for _, o := range p.Overrides {
		list.addTime(o.From)
		list.addTime(o.Until)
	}
	return ListPrice{price: p, list: list}
}

// At returns the terms that apply at t. They have no overrides.
func (p ListPrice) At(t time.Time) config.Price {
	terms := p.list.termsAt(&p.price, t)
	terms.Overrides = nil
	return terms
}

// NextChange returns the first time after t at which the terms are different.
func (p ListPrice) NextChange(t time.Time) (time.Time, bool) {
	current := p.At(t)
	for _, later := range slices.SortedFunc(maps.Values(p.list.times), time.Time.Compare) {
		if later.After(t) && !reflect.DeepEqual(p.At(later), current) {
			return later, true
		}
	}
	return time.Time{}, false
}
