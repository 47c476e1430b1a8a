package duration

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0":       0,
		"250ms":   250 * time.Millisecond,
		"1h30m":   90 * time.Minute,
		"0d":      0,
		"1d":      day,
		"1d12h":   36 * time.Hour,
		"12h1d":   36 * time.Hour,
		"1.5d":    36 * time.Hour,
		"0.7d":    16*time.Hour + 48*time.Minute,
		"-2d1h":   -49 * time.Hour,
		"106751d": 106751 * day,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", ".d", "1", "1d5", "1 d", "1D", "1dd", "1day", "1.2.3d", "1d-5h", "1e3d", "1w", "106752d"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", text, got)
		}
	}
}
