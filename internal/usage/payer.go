package usage

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// Payer is the names and values of the dimensions that say who pays: "name=value" pairs, sorted by name and separated by tabs.
// Empty values are left out. A Meter's payers are valid UTF-8, and their values have no control characters.
type Payer string

// Overflow is the value of each dimension for requests whose payer found no room in the Meter.
const Overflow = "weir:overflow"

// NewPayer returns the payer with these dimensions. The values must be in their stored form.
func NewPayer(dimensions map[string]string) Payer {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(dimensions)) {
		if value := dimensions[name]; value != "" {
			pairs = append(pairs, name+"="+value)
		}
	}
	return Payer(strings.Join(pairs, "\t"))
}

// OverflowPayer returns the payer that has the value Overflow in each of the dimensions.
func OverflowPayer(dimensions iter.Seq[string]) Payer {
	values := map[string]string{}
	for name := range dimensions {
		values[name] = Overflow
	}
	return NewPayer(values)
}

// All yields the names and values, sorted by name.
func (p Payer) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for pair := range strings.SplitSeq(string(p), "\t") {
			if name, value, ok := strings.Cut(pair, "="); ok && !yield(name, value) {
				return
			}
		}
	}
}

// Get returns the value of a dimension, or "".
func (p Payer) Get(dimension string) string {
	for name, value := range p.All() {
		if name == dimension {
			return value
		}
	}
	return ""
}

// Includes reports whether p has all of o's dimensions, with the same values.
func (p Payer) Includes(o Payer) bool {
	for name, value := range o.All() {
		if p.Get(name) != value {
			return false
		}
	}
	return true
}

// Only returns the payer without the dimensions that by does not name. ByPayer names them all.
func (p Payer) Only(by []string) Payer {
	if slices.Contains(by, ByPayer) {
		return p
	}
	kept := maps.Collect(p.All())
	maps.DeleteFunc(kept, func(name, _ string) bool { return !slices.Contains(by, name) })
	return NewPayer(kept)
}
