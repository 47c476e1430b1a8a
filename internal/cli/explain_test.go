package cli

import (
	"errors"
	"testing"

	"weir/gateway/pool"
)

func TestQueueLine(t *testing.T) {
	f := func(q pool.ExplainedQueue, want string) {
		t.Helper()
		if got := queueLine(&q); got != want {
			t.Errorf("%+v: %q, want %q", q, got, want)
		}
	}
	f(pool.ExplainedQueue{AtOnce: true}, "")
	f(pool.ExplainedQueue{AtOnce: true, Shed: 0.25}, "25% of requests at this priority are shed")
	f(pool.ExplainedQueue{Before: 3, WaitMS: 41}, "would wait about 41 ms: 3 ahead in the queue")
	f(pool.ExplainedQueue{Before: 3, WaitMS: -1, Shed: 1}, "would wait: 3 ahead in the queue; 100% of requests at this priority are shed")
	f(pool.ExplainedQueue{Before: 9, Refused: "queue_full"}, "would be refused: queue_full, 9 ahead in the queue")
}

func TestExplainRefusesOverridesWithAdmin(t *testing.T) {
	_, err := weir("explain", "--admin", "127.0.0.1:0", "--cache.enabled=false", "GET", "http://localhost/")
	if !errors.As(err, new(usageError)) {
		t.Errorf("got %v, want a usage error", err)
	}
}
