package printable

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]string{
		"0s":         "0 seconds",
		"12ms":       "12 ms",
		"1s":         "1 second",
		"1m30s":      "90 seconds",
		"4m40s":      "5 minutes",
		"1h":         "1 hour",
		"36h":        "36 hours",
		"127h39m24s": "5 days",
	} {
		d, err := time.ParseDuration(text)
		if got := Duration(d); err != nil || got != want {
			t.Errorf("%s reads as %q (%v), want %q", text, got, err, want)
		}
	}
}
