package cli

import (
	"testing"
	"time"
)

func TestTimeWithoutADateIsInThePast(t *testing.T) {
	now := time.Date(2027, 1, 8, 14, 3, 20, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"14:03":                "2027-01-08T14:03:00+01:00",
		"14:03:59":             "2027-01-08T14:03:00+01:00",
		"9:05":                 "2027-01-08T09:05:00+01:00",
		"14:04":                "2027-01-07T14:04:00+01:00",
		"2027-01-02T03:04:00Z": "2027-01-02T03:04:00Z",
	} {
		if got, err := parsePastMinute(text, now); err != nil || got.Format(time.RFC3339) != want {
			t.Errorf("%s: got %v and %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"2027-01-02", "25:00", "noon", ""} {
		if got, err := parsePastMinute(text, now); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
