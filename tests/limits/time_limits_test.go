package limits

import (
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongTimeLimits repeats the tests that have tight time limits, one at a time and without leeway.
func TestLongTimeLimits(t *testing.T) {
	need.Long(t)
	harness.RunAlone(t, map[string]func(*testing.T){
		"Queue":             TestQueue,
		"QuotaFrozenDisk":   TestQuotaFrozenDisk,
		"QuotaFrozenReload": TestQuotaFrozenReload,
		"QuotaFrozenStart":  TestQuotaFrozenStart,
		"QuotaGrantsAtStop": TestQuotaGrantsAtStop,
		"QuotaSurvivesKill": TestQuotaSurvivesKill,
	})
}
