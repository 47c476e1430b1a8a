package metering

import (
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/usage/books"
)

func TestDaysThatSplitInvoices(t *testing.T) {
	zone := time.FixedZone("east", 2*3600)
	prices := []config.Price{{Overrides: []config.PriceOverride{
		{From: "2026-12-10", Until: "2026-12-12T09:00"},
		{From: "2026-12-15T09:00"},
	}}}
	for name, c := range map[string]struct {
		day      int
		storedIn *time.Location
		want     bool
	}{
		"a price changes at its end":          {9, zone, false},
		"a price changes at its start":        {10, zone, false},
		"an override ends during it":          {12, zone, true},
		"an override starts during it":        {15, zone, true},
		"it is the month's last":              {31, zone, false},
		"it is from another zone":             {20, time.UTC, false},
		"a price changes at the new midnight": {9, time.UTC, true},
		"the month ends at the new midnight":  {31, time.UTC, true},
	} {
		day := books.DayOf(time.Date(2026, 12, c.day, 12, 0, 0, 0, c.storedIn), c.storedIn)
		if got := splitsInvoices(day, prices, zone); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
