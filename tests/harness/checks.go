package harness

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Patience is how long to wait for what should take d: longer for a binary with the race detector, which is several times
// slower.
func Patience(d time.Duration) time.Duration {
	if Raced {
		return 4 * d
	}
	return d
}

// Eventually polls until ok holds, or fails the test after d.
func Eventually(t testing.TB, d time.Duration, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(Patience(d)); ; time.Sleep(10 * time.Millisecond) {
		if ok() {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("not within %v: %s", d, what)
		}
	}
}

// WrongCount fails the test for a count that no slowness can explain. The runner never retries a test that prints this prefix.
// A test that has already failed gets no prefix, because the first failure, such as a timeout, may explain the count.
func WrongCount(t testing.TB, format string, args ...any) {
	t.Helper()
	message := fmt.Sprintf(format, args...)
	if !t.Failed() {
		message = "wrong count: " + message
	}
	t.Error(message)
}

// Leeway returns the delay that a busy machine may add to a tight time limit. Long tests get none.
// A test that calls Leeway belongs in its package's TestLongTimeLimits.
func Leeway(t testing.TB) time.Duration {
	if strings.HasPrefix(t.Name(), "TestLong") {
		return 0
	}
	return 2 * time.Second
}

// RunAlone runs the tests one at a time.
func RunAlone(t *testing.T, tests map[string]func(*testing.T)) {
	for name, test := range tests {
		// The outer subtest waits for the inner one, even if that calls t.Parallel.
		t.Run(name, func(t *testing.T) { t.Run("alone", test) })
	}
}

// RenewedWithin is how soon a changed file must take effect.
const RenewedWithin = 15 * time.Second
