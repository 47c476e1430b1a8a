package busiest

import (
	"testing"
	"time"

	"weir/gateway/policy/quota"
	"weir/limiter"
)

func bucket(n int64) quota.Bucket { return quota.Bucket{Hash: limiter.Key{Hi: uint64(n)}} }

func TestSpenders(t *testing.T) {
	var sp Spenders
	s := Spending{Bucket: bucket(1), Variant: 8, At: start, Units: 2, Used: 7, Limit: 10}
	expect(t, "known at first", sp.Knows(1, 8), false)
	expect(t, "a new bucket is updated", sp.Update(&s), false)
	sp.Add(&s, "monthly", "acme")
	expect(t, "known after Add", sp.Knows(1, 8), true)
	expect(t, "known under another variant", sp.Knows(1, 16), false)

	s.Variant = 16
	s.At = start.Add(time.Second)
	s.Caller.Plan = "gold"
	sp.Add(&s, "monthly", "a request that lost the race")
	want := Spender{
		Name: "acme", Policy: "monthly", Caller: s.Caller, Variant: 16, First: start, Seen: s.At, Before: 5, fullness: fullness(7, 10),
	}
	expect(t, "the spender", sp.Drain()[bucket(1)], want)
	expect(t, "known after Drain", sp.Knows(1, 16), false)
	expect(t, "spenders after Drain", len(sp.Drain()), 0)
}

func TestFullestSpendersAreKept(t *testing.T) {
	const keys = 2 * quota.MaxFollowed
	var sp Spenders
	for used := int64(1); used <= keys; used++ {
		sp.Add(&Spending{Bucket: bucket(used), Used: used, Limit: keys}, "p", "key")
	}
	expect(t, "an emptier bucket is admitted", sp.Admits(1, 4), false)
	expect(t, "a fuller bucket is admitted", sp.Admits(3, 4), true)
	all := sp.Drain()
	expect(t, "spenders", len(all), quota.MaxFollowed)
	expect(t, "the fullest", all[bucket(keys)].Before, keys)
	expect(t, "an empty bucket is admitted after Drain", sp.Admits(0, 4), true)
}

func TestFollowedAreFoundByName(t *testing.T) {
	var sp Spenders
	sp.Remember([]quota.Reading{{Key: "acme:#0123456789abcdef01234567"}, {Key: ""}})
	expect(t, "by the short hash", len(sp.Named("acme:#0123456789ab")), 1)
	expect(t, "by a part of the name", len(sp.Named("acme")), 0)
	expect(t, "by no name", len(sp.Named("")), 0)
}
