// Package htb divides a link's bandwidth among classes of flows, as Linux's hierarchical token bucket does.
//
// Each busy flow first gets its guarantee. The rest goes by weight, up to each flow's ceiling. Busy flows without a guarantee
// together keep 5 % of the total, and guarantees that don't fit the remainder all shrink in proportion.
package htb

import "math"

// reserve is the share of the total that the flows without a guarantee keep.
const reserve = 0.05

// Class is some flows with the same settings. Rates are in bytes per second.
type Class struct {
	Guarantee, Weight, Ceiling float64 // of each flow; the weight is positive

	Flows float64 // number of flows that want more, which may be a fraction
	Taken float64 // rate of the other flows together

	Rate float64 // result for each of Flows
}

// Divide sets the rate of each class that has flows. It returns the share of the guarantees that fits, from 0 to 1.
func Divide(total float64, classes []Class) (kept float64) {
	rest, reserved := total, reserve*total
	for i := range classes {
		rest -= classes[i].Taken
		if isPlain(&classes[i]) {
			reserved -= classes[i].Taken
		}
	}
	level := fill(rest, classes, func(*Class) bool { return true })
	plainLevel := max(level, fill(reserved, classes, isPlain))

	promised := 0.0
	for i := range classes {
		c := &classes[i]
		promised += c.Flows * c.Guarantee
		if isPlain(c) {
			c.Rate = c.rateAt(plainLevel)
			rest -= c.Flows * c.Rate
		}
	}
	kept = 1
	if promised > 0 {
		kept = min(1, max(0, rest)/promised)
	}
	level = fill(rest, classes, hasGuarantee)
	for i := range classes {
		if c := &classes[i]; hasGuarantee(c) {
			c.Rate = kept * c.rateAt(level)
		}
	}
	return kept
}

func hasGuarantee(c *Class) bool { return c.Guarantee > 0 }

func isPlain(c *Class) bool { return !hasGuarantee(c) }

// rateAt returns a flow's rate if each unit of weight gets level on top of the guarantee.
func (c *Class) rateAt(level float64) float64 { return min(c.Ceiling, c.Guarantee+c.Weight*level) }

// fill returns the level at which the chosen classes use up an amount. That is 0 if their guarantees do, and infinite if their
// ceilings don't. Each round but the last takes at least one class to its ceiling.
func fill(amount float64, classes []Class, isChosen func(*Class) bool) (level float64) {
	for {
		rest, weight := amount, 0.0
		for i := range classes {
			switch c := &classes[i]; {
			case !isChosen(c):
			case c.rateAt(level) == c.Ceiling:
				rest -= c.Flows * c.Ceiling
			default:
				rest -= c.Flows * c.Guarantee
				weight += c.Flows * c.Weight
			}
		}
		if rest <= 0 {
			return level
		}
		if weight == 0 {
			return math.Inf(1)
		}
		if rest/weight <= level {
			return level
		}
		level = rest / weight
	}
}
