package usedup

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
)

var (
	bucket  = Limit{Rate: limiter.Rate{N: 10, Per: 10 * time.Second, Burst: 10}, Refills: true}
	monthly = Limit{Rate: limiter.Rate{N: 10, Burst: 10}, Period: "month"}
)

func ms(n int) mono.Time { return mono.Time(time.Duration(n) * time.Millisecond) }

func TestJustRefused(t *testing.T) {
	for _, c := range []struct {
		name  string
		retry time.Duration
		next  Request
		at    int
		want  bool
	}{
		{"the same cost", time.Second, Request{Limit: bucket, Units: 3}, 50, true},
		{"a higher cost", time.Second, Request{Limit: bucket, Units: 4}, 50, true},
		{"a lower cost", time.Second, Request{Limit: bucket, Units: 2}, 50, false},
		{"another limit", time.Second, Request{Limit: monthly, Units: 3}, 50, false},
		{"another policy", time.Second, Request{Key: Key{Count: 1}, Limit: bucket, Units: 3}, 50, false},
		{"when it could pass", 20 * time.Millisecond, Request{Limit: bucket, Units: 3}, 20, false},
		{"beside estimates", limiter.Soon, Request{Limit: bucket, Units: 3}, 2, false},
	} {
		var table Table
		table.Note(&Request{Limit: bucket, Units: 3}, limiter.Decision{Left: 2, Retry: c.retry, Reset: 8 * time.Second}, 0, ms(1))
		if _, got := table.JustRefused(&c.next, ms(c.at)); got != c.want {
			t.Errorf("%s: refused is %v, want %v", c.name, got, c.want)
		}
	}
}

func TestOneRequestRenewsARefusal(t *testing.T) {
	var table Table
	r := &Request{Limit: monthly, Units: 1}
	table.Note(r, limiter.Decision{Retry: limiter.Never, Reset: limiter.Never}, 0, 0)
	for _, step := range []struct {
		at   int
		want bool
	}{{74, true}, {75, false}, {76, true}, {99, true}, {100, false}, {101, false}} {
		if _, got := table.JustRefused(r, ms(step.at)); got != step.want {
			t.Errorf("after %d ms: refused is %v, want %v", step.at, got, step.want)
		}
	}
}

func TestOutageAdmitsOnlyWhatHasRefilled(t *testing.T) {
	const tries = 20
	type round struct{ at, admitted int }
	lastUnit := limiter.Decision{OK: true, Reset: 10 * time.Second}
	for name, c := range map[string]struct {
		limit  Limit
		units  int64
		last   limiter.Decision
		rounds []round
	}{
		"bucket":         {bucket, 1, lastUnit, []round{{900, 0}, {1000, 1}, {4000, 3}, {14_000, tries}}},
		"quota":          {monthly, 1, lastUnit, []round{{9999, 0}, {10_000, tries}}},
		"sliding window": {Limit{Rate: bucket.Rate}, 1, limiter.Decision{Retry: time.Second, Reset: time.Hour}, []round{{999, 0}, {1000, tries}}},
		"cheaper":        {monthly, 5, limiter.Decision{Left: 2, Retry: time.Hour, Reset: time.Hour}, []round{{1, 2}}},
		"not used up":    {monthly, 1, limiter.Decision{OK: true, Left: 2, Reset: time.Hour}, []round{{1, tries}}},
	} {
		var table Table
		table.Note(&Request{Limit: c.limit, Units: c.units}, c.last, 0, 0)
		for _, want := range c.rounds {
			r, admitted := &Request{Limit: c.limit, Units: 1}, 0
			for range tries {
				if _, isRefused := table.StillUsedUp(r, ms(want.at)); !isRefused {
					table.Spend(r, ms(want.at))
					admitted++
				}
			}
			if admitted != want.admitted {
				t.Errorf("%s: %d passed after %d ms, want %d", name, admitted, want.at, want.admitted)
			}
		}
	}
}

func TestFloodOfKeysKeepsAUsedUpQuota(t *testing.T) {
	var table Table
	customer := &Request{Limit: monthly, Units: 1}
	table.Note(customer, limiter.Decision{Retry: time.Hour, Reset: time.Hour}, 0, 0)
	for i := range uint64(10 * maxPerShard) {
		table.Note(&Request{Key: Key{Count: i + 1}, Limit: bucket, Units: 1}, limiter.Decision{Retry: 1, Reset: time.Second}, 0, 0)
	}
	if _, isRefused := table.StillUsedUp(customer, 0); !isRefused || len(table.shards[0].entries) != maxPerShard {
		t.Errorf("refused is %v with %d keys, want true with %d", isRefused, len(table.shards[0].entries), maxPerShard)
	}
}

func TestRefundReturnsOnlyItsUnits(t *testing.T) {
	var table Table
	one, two := &Request{Limit: monthly, Units: 1}, &Request{Limit: monthly, Units: 2}
	table.Note(one, limiter.Decision{OK: true, Reset: time.Hour}, 0, ms(1))
	table.Note(one, limiter.Decision{OK: true, Left: 1, Reset: time.Hour}, 0, ms(2)) // This earlier reply was overtaken.
	table.Refund(Key{}, 1)
	_, refusesOne := table.StillUsedUp(one, ms(3))
	if _, refusesTwo := table.StillUsedUp(two, ms(3)); refusesOne || !refusesTwo {
		t.Errorf("after a refund of 1, refused is %v for 1 unit and %v for 2; want false and true", refusesOne, refusesTwo)
	}
}

func TestEditInAnOutageKeepsTheUsage(t *testing.T) {
	for _, limit := range []Limit{monthly, bucket} {
		for edited, want := range map[int64]bool{9: true, 11: true, 13: false} {
			var table Table
			r := &Request{Limit: limit, Units: 2}
			table.Note(r, limiter.Decision{OK: true, Reset: 10 * time.Second}, 0, 0)
			r.Limit.Rate.N, r.Limit.Rate.Burst = edited, edited
			if _, got := table.StillUsedUp(r, 0); got != want {
				t.Errorf("with 10 used of %+v, refused is %v for 2 units, want %v", r.Limit, got, want)
			}
		}
	}
}
