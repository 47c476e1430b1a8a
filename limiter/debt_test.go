package limiter

import (
	"testing"
	"time"
)

func TestDebtsOutlastARestart(t *testing.T) {
	daily := Rate{N: 24, Per: 24 * time.Hour, Burst: 24}
	minutely := Rate{N: 24, Per: time.Minute, Burst: 24}
	tests := []struct {
		name          string
		before, after Rate
		tier          *Tier
		down          time.Duration
		left          int64 // after 20 units were spent
	}{
		{name: "at once", before: daily, after: daily, down: time.Second, left: 4},
		{name: "it refills meanwhile", before: daily, after: daily, down: 150 * time.Minute, left: 6},
		{name: "a higher limit", before: daily, after: Rate{N: 100, Per: daily.Per, Burst: 100}, down: time.Second, left: 80},
		{name: "a fast bucket", before: minutely, after: minutely, left: 24},
		{name: "a slow tier", before: minutely, after: minutely, tier: NewTier(Spec{Rate: minutely}, 1, 60), down: time.Second, left: 40},
	}
	start, k := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), Key{Lo: 1}
	for _, test := range tests {
		old, _ := New("p", Spec{Rate: test.before}, Options{Epoch: start.UnixNano()})
		var c Charge
		c.Add(old, k, 20)
		c.Under(test.tier)
		c.Take(0)
		next, _ := New("p", Spec{Rate: test.after}, Options{})
		var debts []Debt
		old.EachDebts(0, func(list []Debt) { debts = append(debts, list...) })
		for _, d := range debts {
			next.RestoreDebt(d, start.Add(test.down), 0)
		}
		if left := next.PeekUnder(test.tier, k, 0, 0).Left; left != test.left {
			t.Errorf("%s: %d left, want %d", test.name, left, test.left)
		}
	}
}

func TestYearAndNever(t *testing.T) {
	zone := time.FixedZone("east", 3600)
	leapYear := time.Date(2028, 1, 1, 0, 0, 0, 0, zone)
	for period, retry := range map[string]time.Duration{"year": 366 * 24 * time.Hour, "never": Never} {
		spec := Spec{Algorithm: Quota, Rate: Rate{N: 1}, Calendar: Calendar{Period: period, Location: zone}}
		l, err := New("p", spec, Options{Epoch: leapYear.UnixNano()})
		if err != nil {
			t.Fatal(err)
		}
		l.Take(Key{}, 1, 0)
		if d := l.Take(Key{}, 1, 0); d != (Decision{Retry: retry, Reset: retry}) {
			t.Errorf("%s: got %+v, want a retry after %v", period, d, retry)
		}
	}
}
