package subscription

import (
	"testing"
	"time"
)

func TestMonthsFollowTheZone(t *testing.T) {
	for _, c := range []struct {
		zone, from string
		days       int
		day        int
		start      string
	}{
		{"UTC", "2028-02-01T00:00:00Z", 29, 28, "2028-02-29T00:00:00Z"},
		{"Europe/Berlin", "2026-10-01T00:00:00+02:00", 31, 25, "2026-10-26T00:00:00+01:00"},
		{"America/Santiago", "2026-09-01T00:00:00-04:00", 30, 5, "2026-09-06T01:00:00-03:00"}, // the clocks skip midnight
		{"America/New_York", "2026-12-01T00:00:00Z", 31, 0, "2026-12-01T00:00:00-05:00"},      // the month before was closed in UTC
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		from, _ := time.Parse(time.RFC3339, c.from)
		m := MonthOf(from, zone)
		if start := m[c.day].Format(time.RFC3339); m.Days() != c.days || start != c.start {
			t.Errorf("%s: %d days, and day %d starts at %s", c.zone, m.Days(), c.day, start)
		}
		if at, before := m.DayOf(m[c.day]), m.DayOf(m[c.day].Add(-1)); at != c.day || before != max(0, c.day-1) {
			t.Errorf("%s: the start of day %d is on day %d, and the moment before it on day %d", c.zone, c.day, at, before)
		}
	}
}
