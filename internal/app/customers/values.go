package customers

import (
	"math"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config"
)

// values are the entries that an edit writes.
type values = map[string]string

func hasEnded(until, now time.Time) bool { return !until.IsZero() && !now.Before(until) }

// finite returns a limit as a number that can be compared with others.
func finite(limit int64) int64 {
	if limit == config.Unlimited {
		return math.MaxInt64
	}
	return limit
}

// some lists the first few names.
func some(names []string) string { return printable.List(names, 5) }
