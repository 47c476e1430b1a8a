package backoff

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelaysDoubleUpToMax(t *testing.T) {
	b := Backoff{Min: time.Second, Max: 5 * time.Second}
	for range 2 {
		for i, seconds := range []int{1, 2, 4, 5, 5} {
			bound := time.Duration(seconds) * time.Second
			if d := b.Next(); d < bound/2 || d > bound {
				t.Errorf("delay %d is %v, want %v to %v", i, d, bound/2, bound)
			}
		}
		b.Reset()
	}
}

func TestOddBounds(t *testing.T) {
	for _, b := range []Backoff{{}, {Min: 1, Max: 1}, {Min: time.Hour, Max: time.Second}, {Min: time.Hour, Max: math.MaxInt64}} {
		for range 100 {
			if d := b.Next(); d < min(b.Min, b.Max)/2 || d > b.Max {
				t.Fatalf("%+v gave %v", b, d)
			}
		}
	}
}

func TestDelaysHaveJitter(t *testing.T) {
	b := Backoff{Min: time.Second, Max: time.Second}
	seen := map[time.Duration]bool{}
	for range 20 {
		seen[b.Next()] = true
	}
	if len(seen) < 10 {
		t.Errorf("20 delays have only %d values", len(seen))
	}
}

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		start := time.Now()
		check := func(got, want bool, elapsed time.Duration) {
			t.Helper()
			if got != want || time.Since(start) != elapsed {
				t.Errorf("%v after %v, want %v after %v", got, time.Since(start), want, elapsed)
			}
		}
		wake := make(chan struct{})
		close(wake)
		check(Sleep(ctx, time.Second), true, time.Second)
		check(SleepOrWake(ctx, time.Hour, wake), true, time.Second)
		check(Sleep(ctx, time.Hour), false, 3*time.Second)
		check(Sleep(ctx, 0), false, 3*time.Second)
	})
}

func TestBeatsCoincide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		time.Sleep(130 * time.Millisecond)
		for _, want := range []int64{300, 500, 800} {
			Beat(t.Context(), 250*time.Millisecond)
			if got := time.Since(began); got.Microseconds() != 1000*want {
				t.Errorf("a beat came after %v, want %d ms", got, want)
			}
		}
	})
}

func TestTicksFallOnBeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		time.Sleep(130 * time.Millisecond)
		ticks := Tick(time.Second)
		for _, want := range []int64{1200, 2200} {
			if got := (<-ticks).Sub(began); got.Microseconds() != 1000*want {
				t.Errorf("a tick came after %v, want %d ms", got, want)
			}
		}
	})
}
