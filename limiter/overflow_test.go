package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestFullLimiterAdmitsNewKeysAndKeepsUsedUpOnes(t *testing.T) {
	rate := Rate{N: 100, Per: 240 * time.Hour, Burst: 100}
	for _, spec := range []Spec{{Rate: rate}, {Algorithm: FixedWindow, Rate: rate}, {Algorithm: SlidingWindow, Rate: rate, Parts: 60}} {
		local, err := New("local", spec, Options{MaxBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		shared, _ := loneOwner(t, spec, NewBudget(1<<20))
		for _, l := range []*Limiter{local, shared} {
			const keys = 60_000 // over three times as many as fit
			isHeavy := func(i uint64) bool { return i%500 == 0 }
			var now mono.Time
			for i := range uint64(keys) {
				now = now.Add(time.Microsecond)
				if d := l.Take(Key{Lo: i}, 1, now); !d.OK || d.Left < 90 {
					t.Fatalf("%v: new key %d gets %+v", spec.Algorithm, i, d)
				}
				for left := isHeavy(i); left; {
					left = l.Take(Key{Lo: i}, 1, now).OK
				}
			}
			for i := range uint64(keys) {
				if left := l.Peek(Key{Lo: i}, 0, now).Left; isHeavy(i) && left > 0 {
					t.Fatalf("%v: key %d has %d left", spec.Algorithm, i, left)
				}
			}
			if st := l.Stats(); st.Keys > keys/3 || st.Overflow == 0 {
				t.Errorf("%v: the limiter is not full: %+v", spec.Algorithm, st)
			}
		}
	}
}

func TestLimiterLeavesItsReserve(t *testing.T) {
	budget := NewBudget(1 << 20)
	l, _ := loneOwner(t, Spec{Rate: Rate{N: 100, Per: time.Hour, Burst: 100}}, budget)
	l.SetReserve(1 << 19)
	for i := range uint64(30_000) {
		l.Take(Key{Lo: i}, 1, 0)
	}
	if used := budget.Used(); used > 1<<19 || used < 1<<18 {
		t.Errorf("the limiter takes %d bytes", used)
	}
}
