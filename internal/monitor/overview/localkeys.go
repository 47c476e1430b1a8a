package overview

import (
	"slices"
	"time"

	"weir/gateway/policy"
)

// maxLocalKeys bounds the keys with scope: local that a gateway tells its peers. The most refused come first.
const maxLocalKeys = 200

// KeysOfFleet is Keys with the other gateways' keys of the policies with scope: local. Such a key is one item. Its counts and
// rates are sums, and the rest is that of the gateway where it is refused most.
func (b *Board) KeysOfFleet(name string, fullest bool, limit int) (keys []*Key, unreachable []string) {
	others := b.traffic.gather()
	return selectKeys(b.withLocalKeys(others), name, fullest, limit), others.unreachable
}

func (b *Board) withLocalKeys(others answers[traffic]) []Key {
	var theirs []policy.Activity
	for _, t := range others.current {
		theirs = append(theirs, t.Local...)
	}
	if len(theirs) == 0 {
		return b.fleetKeys(others)
	}
	return foldGateways(slices.Concat(b.fleetKeys(others), judgeKeys(theirs, b.from.Quotas(), time.Now())))
}

// foldGateways makes one item of the buckets that gateways keep for the same key. It reorders all.
func foldGateways(all []Key) (folded []Key) {
	slices.SortFunc(all, mostRefusedFirst)
	type identity struct { // not the bucket, which each gateway hashes in its own way
		policy, key string
		limit       int64
	}
	index := map[identity]int{}
	for _, k := range all {
		if k.Bucket.Node == "" {
			folded = append(folded, k)
			continue
		}
		id := identity{k.Policy, k.Key, k.Limit}
		i, known := index[id]
		if !known {
			index[id] = len(folded)
			k.Gateways = 1
			folded = append(folded, k)
			continue
		}
		sum := &folded[i]
		sum.Allowed += k.Allowed
		sum.Refused += k.Refused
		sum.Spent1m += k.Spent1m
		sum.Rate1m = plus(sum.Rate1m, k.Rate1m)
		sum.Rate1h = plus(sum.Rate1h, k.Rate1h)
		sum.Recent = sum.Recent.Plus(k.Recent)
		sum.Gateways++
		if k.Severity > sum.Severity { // The key has moved to this gateway.
			sum.Severity = k.Severity
			sum.Advice = k.Advice
			sum.LimitedSince = k.LimitedSince
		}
	}
	slices.SortFunc(folded, mostRefusedFirst)
	return folded
}
