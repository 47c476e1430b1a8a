package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/keyowner"
)

func TestOwnersUseTheSameSpecialDurations(t *testing.T) {
	if keyowner.Never != Never || keyowner.Unknown != Unknown || keyowner.Soon != Soon {
		t.Error("a keyowner.Decision can't be converted to a Decision")
	}
}

func TestReservedUnitsGiveAShortRetry(t *testing.T) {
	for _, algorithm := range []Algorithm{TokenBucket, LeakyBucket, Adaptive, SlidingWindow, FixedWindow} {
		l, err := New("logins", Spec{Algorithm: algorithm, Rate: Rate{N: 3, Per: 50 * time.Second, Burst: 3}, Parts: 60}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		var estimate Charge
		estimate.Add(l, Key{}, 2)
		estimate.Estimate()
		estimate.Take(0)
		l.Take(Key{}, 1, 0)
		if d := l.Take(Key{}, 2, 0); d.Retry != Soon || l.Peek(Key{}, 2, 0).Retry != Soon {
			t.Errorf("%v: a request that only an estimate keeps out must retry after %v", algorithm, d.Retry)
		}
		if d := l.Take(Key{}, 3, 0); d.Retry <= Soon {
			t.Errorf("%v: a request that would not fit without the estimate must retry after %v", algorithm, d.Retry)
		}
		estimate.Correct(0, 1, 0)
		if d := l.Take(Key{}, 2, 0); d.Retry <= Soon {
			t.Errorf("%v: after the correction, a request must retry after %v", algorithm, d.Retry)
		}
	}
}

// loneOwner returns a limiter whose node owns all keys.
func loneOwner(t testing.TB, s Spec, budget *Budget) (*Limiter, *keyowner.Node) {
	node := NewOwners(budget, 0, 1)
	node.Join("a", nil, 0)
	l, err := New("limit", s, Options{Fleet: NewFleet(FleetOptions{Self: 1, Interval: time.Second})})
	if err == nil {
		err = l.UseOwners(node, false, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l, node
}

func TestOwnersKeepToTheMemoryBudget(t *testing.T) {
	const most = 64 << 10
	budget := NewBudget(most)
	l, node := loneOwner(t, Spec{Rate: Rate{N: 1, Per: time.Minute, Burst: 1}}, budget)
	passed := 0
	for k := range uint64(20_000) {
		for range 2 {
			if l.Take(Key{Lo: k}, 1, 0).OK {
				passed++
			}
		}
	}
	if st := l.Stats(); budget.Used() > most || st.Overflow == 0 || int64(passed) > st.Keys+ledgerShards {
		t.Errorf("%d requests passed with %d bytes and %+v", passed, budget.Used(), st)
	}

	l.Retire()
	for now := mono.Time(0); now < mono.Time(2*time.Minute); now = now.Add(time.Second) {
		node.Step(now)
	}
	if budget.Used() != 0 {
		t.Errorf("%d bytes are in use after the limit was removed and its buckets have refilled", budget.Used())
	}
}

// FuzzOwnerMessages checks that no message of a peer can crash a gateway.
func FuzzOwnerMessages(f *testing.F) {
	spec := Spec{Algorithm: SlidingWindow, Rate: Rate{N: 8, Per: time.Second, Burst: 8}, Parts: 60}

	// The seeds are what one of two gateways tells the other as they meet and share some keys.
	l, a := loneOwner(f, spec, nil)
	b := NewOwners(nil, 0, 2)
	b.Join("b", nil, 0)
	toB, toA := a.Connect("b", 0), b.Connect("a", 0)
	for i := range 12 {
		now := mono.Time(i) * mono.Time(5*time.Millisecond)
		l.Take(Key{Lo: uint64(i / 2)}, 3, now)
		a.Step(now)
		b.Step(now)
		if message := a.Flush(toB, nil, now); message != nil {
			f.Add(message)
			b.Receive(toA, message, now)
		}
		if message := b.Flush(toA, nil, now); message != nil {
			f.Add(message)
			a.Receive(toB, message, now)
		}
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		l, node := loneOwner(t, spec, nil)
		link := node.Connect("b", 0)
		if node.Receive(link, message, 1) != nil {
			node.Closed(link, 1)
		}
		node.Step(mono.Time(time.Second))
		l.Take(Key{}, 1, mono.Time(time.Second))
	})
}
