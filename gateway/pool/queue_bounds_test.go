package pool

import (
	"testing"
	"time"
)

func TestQueueDefaults(t *testing.T) {
	f := func(pool, top string, length int, short, long time.Duration) {
		t.Helper()
		got := routedVisit(t, pool, "", top).Pool.gateConf
		if got.MaxLength != length || got.MaxWait != short || got.LongWait != long {
			t.Errorf("%q, %q: %d requests wait for %v or %v, want %d for %v or %v",
				pool, top, got.MaxLength, got.MaxWait, got.LongWait, length, short, long)
		}
	}
	const s, half = time.Second, 500 * time.Millisecond
	f("", "", 10_000, 30*s, 0)
	f("connections: {queue: 20000}", "", 20_000, 30*s, 0)
	f("connections: {max: 5000}", "", 10_000, 30*s, 0)
	f("connections: {max: 20}", "", 10_000, half, 10*s)
	f("connections: {queue: 100}", "", 100, half, 10*s)
	f("", "backpressure: {queue: {by: ip}}", 10_000, half, 10*s)
	f("connections: {queue_timeout: 1m}", "", 10_000, 60*s, 0)
	f("", "backpressure: {queue: {max_wait: 500ms, max_length: 1024}}", 1024, half, 0)
}
