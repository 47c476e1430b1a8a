package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestCredit(t *testing.T) {
	rate := Rate{N: 10, Per: time.Hour, Burst: 10}
	for _, spec := range []Spec{
		{Algorithm: TokenBucket, Rate: rate},
		{Algorithm: FixedWindow, Rate: rate},
		{Algorithm: SlidingWindow, Rate: rate, Parts: 60},
	} {
		l, err := New("p", spec, Options{})
		if err != nil {
			t.Fatal(err)
		}
		k, now := Key{Hi: 1, Lo: 2}, mono.Time(time.Second)
		l.Credit(k, 5, now) // a key that was never seen
		for range 3 {       // in three sub-windows
			now = now.Add(time.Minute)
			l.Take(k, 3, now)
		}
		for _, step := range []struct{ credit, left int64 }{{0, 1}, {7, 8}, {100, 10}} {
			l.Credit(k, step.credit, now)
			if left := l.Peek(k, 0, now).Left; left != step.left {
				t.Errorf("%v: %d left after a credit of %d, want %d", spec.Algorithm, left, step.credit, step.left)
			}
		}
		if !l.Take(k, 10, now).OK || l.Take(k, 1, now).OK {
			t.Errorf("%v: the key does not have exactly its limit", spec.Algorithm)
		}
	}
}
