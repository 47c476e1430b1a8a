package billing

import (
	"slices"

	"weir/usage/report"
)

// wholeFleet stands for the gateway in a gap that every gateway finds, so that it makes one alert.
const wholeFleet = "the fleet"

// concerns are what an operator is told without asking for an invoice.
type concerns struct {
	warnings []string
	gaps     []report.Gap // each is also a warning
}

func (c *concerns) warn(text string) { c.warnings = append(c.warnings, "invoices: "+text) }

func (c *concerns) addGap(f finding) {
	g := report.Gap{Gateway: wholeFleet, Kind: f.Kind, Detail: f.Detail, Fix: f.fix}
	c.gaps = append(c.gaps, g)
	c.warnings = append(c.warnings, Describe(g))
}

// Warnings returns what makes an open month's sum wrong, and what is amiss with the closed ones. It does not wait.
func (b *Biller) Warnings() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Concat(b.doubts.warnings, b.troubles.warnings)
}

// Gaps returns the warnings that mean a wrong sum. It does not wait.
func (b *Biller) Gaps() []report.Gap {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Concat(b.doubts.gaps, b.troubles.gaps)
}

// Describe returns any gap in the words of its warning. An alert that uses them is shown in place of the warning.
func Describe(g report.Gap) string {
	if g.Gateway != wholeFleet {
		return g.String()
	}
	return g.Detail + ": " + g.Fix
}
