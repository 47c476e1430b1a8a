package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
)

// wrongCount fails the test for a count that no slowness can explain. The runner never retries a test that prints this prefix.
// A test that has already failed gets no prefix, because the first failure, such as a timeout, may explain the count.
func wrongCount(t testing.TB, format string, args ...any) {
	t.Helper()
	message := fmt.Sprintf(format, args...)
	if !t.Failed() {
		message = "wrong count: " + message
	}
	t.Error(message)
}

// leeway returns the delay that a busy machine may add to a tight time limit. Long tests get none.
// A test that calls leeway belongs in TestLongTimeLimits.
func leeway(t testing.TB) time.Duration {
	if strings.HasPrefix(t.Name(), "TestLong") {
		return 0
	}
	return 2 * time.Second
}

// TestLongTimeLimits repeats the tests that have tight time limits, one at a time and without leeway.
func TestLongTimeLimits(t *testing.T) {
	need.Long(t)
	for name, test := range map[string]func(*testing.T){
		"AllKilled":                   TestAllKilled,
		"Mirror":                      TestMirror,
		"NeverAnswers":                TestNeverAnswers,
		"Queue":                       TestQueue,
		"QuotaFrozenDisk":             TestQuotaFrozenDisk,
		"QuotaFrozenReload":           TestQuotaFrozenReload,
		"QuotaFrozenStart":            TestQuotaFrozenStart,
		"QuotaGrantsAtStop":           TestQuotaGrantsAtStop,
		"QuotaSurvivesKill":           TestQuotaSurvivesKill,
		"RestartAtShutdownTimeout":    TestRestartAtShutdownTimeout,
		"RestartUnderLoad":            TestRestartUnderLoad,
		"ResumableStreams":            TestResumableStreamsDontHoldUpTheStop,
		"SeatsWaiterGone":             TestSeatsWaiterGone,
		"Shutdown":                    TestShutdown,
		"UsageSurvivesKillAndOverlap": TestUsageSurvivesKillAndOverlap,
	} {
		// The outer subtest waits for the inner one, even if that calls t.Parallel.
		t.Run(name, func(t *testing.T) { t.Run("alone", test) })
	}
}
