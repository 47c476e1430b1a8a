package billing

import (
	"slices"

	"weir/internal/usage/report"
)

// wholeFleet stands for the gateway in a gap that every gateway finds, so that it makes one alert.
const wholeFleet = "the fleet"

// concerns are what an operator is told without asking for an invoice.
type concerns struct {
	warnings []string
	gaps     []report.Gap
}

func (c *concerns) warn(text string) { c.warnings = append(c.warnings, "invoices: "+text) }

func (c *concerns) addGap(f finding) {
	g := report.Gap{Gateway: wholeFleet, Kind: f.Kind, Detail: f.Detail, Fix: f.fix}
	c.gaps = append(c.gaps, g)
}

// GapWarnings describes the Gaps.
func (b *Biller) GapWarnings() (all []string) {
	for _, g := range b.Gaps() {
		all = append(all, Describe(g))
	}
	return all
}

// Warnings returns what else is wrong with the open and the closed months. It does not wait.
func (b *Biller) Warnings() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Concat(b.doubts.warnings, b.troubles.warnings)
}

// Gaps returns what makes a sum wrong. It does not wait.
func (b *Biller) Gaps() []report.Gap {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Concat(b.doubts.gaps, b.troubles.gaps)
}

// Describe returns any gap in words.
func Describe(g report.Gap) string {
	if g.Gateway != wholeFleet {
		return g.String()
	}
	return g.Detail + ": " + g.Fix
}
