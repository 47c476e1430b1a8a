package loadgen

import (
	"testing"
	"time"
)

func TestQuantiles(t *testing.T) {
	for _, step := range []time.Duration{time.Microsecond, time.Millisecond, time.Second} {
		var h Histogram
		for i := range time.Duration(1000) {
			h.add((i + 1) * step)
		}
		for q, n := range map[float64]time.Duration{0.1: 100, 0.5: 500, 0.99: 990, 1: 1000} {
			if got, want := h.Quantile(q), n*step; got < want || got > want+want/64 {
				t.Errorf("quantile %v is %v, want %v", q, got, want)
			}
		}
	}
}

func TestShares(t *testing.T) {
	p := newPopulation(&Options{Tenants: []Tenant{{"a", 3}, {Name: "b"}}, Keys: 2, Skew: 1})
	got := map[string]int{}
	for n := range uint64(1200) {
		got[p.pick(n).key]++
	}
	for key, want := range map[string]int{"a-user-1": 600, "a-user-2": 300, "b-user-1": 200, "b-user-2": 100} {
		if got[key] < want-3 || got[key] > want+3 {
			t.Errorf("%s has %d requests, want %d", key, got[key], want)
		}
	}
}

func TestModel(t *testing.T) {
	start := time.Unix(100, 500e6)
	for algorithm, want := range map[string]int{"token_bucket": 11, "fixed_window": 12, "sliding_window": 7, "quota": 2, "concurrency": 200} {
		b := newBucket(Limit{Algorithm: algorithm, Limit: 10, Burst: 10, Remaining: 4, Window: time.Second}, new(PolicyAllowance), start)
		roomy := newBucket(Limit{Algorithm: "quota", Remaining: 1000}, new(PolicyAllowance), start)
		m := model{buckets: map[flow][]charge{{}: {{&roomy, 1}, {&b, 2}}}}
		for i := range time.Duration(200) {
			m.decide(flow{}, start.Add(i*10*time.Millisecond))
		}
		if m.Allowed != want || b.policy.OverLimit != 200-want || int(roomy.left) != 1000-want {
			t.Errorf("%s allows %d, want %d; the other bucket has %v", algorithm, m.Allowed, want, roomy.left)
		}
	}
}
