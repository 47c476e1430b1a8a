package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
)

// This file finds the keys and policies that limit clients.

// A policy's queue is listed from fewDepartures clients that leave it, and is worth a look from this share of its requests.
const (
	fewDepartures   = 5
	manyDepartures  = 0.25
	departuresSteps = minute / 2
)

func aboutKey(k *Key) finding.Labels {
	return finding.Labels{"key": k.Key, "policy": k.Policy, "rate": number(k.Rate1m.Refused)}
}

// judgeProxies adds the most refused key that seems to be a load balancer.
func (f *facts) judgeProxies() {
	if i := slices.IndexFunc(f.keys, func(k Key) bool { return k.UntrustedProxy && k.Severity != Well }); i >= 0 {
		k := &f.keys[i]
		f.add(finding.UntrustedProxy, aboutKey(k), k.LimitedSince, k.Advice, "The policy is "+k.Policy)
	}
}

// isShutOut reports whether the operator has set the key's limit to 0, as at the end of a trial.
func (k *Key) isShutOut() bool { return k.Limit == 0 && k.PerSecond == 0 }

// isConstrained reports whether a key is a client that is being refused, or whose quota is running low. Proxies and addresses with
// wrong credentials have their own notices.
func (k *Key) isConstrained() bool {
	isClient := !k.WrongCredentials && !k.UntrustedProxy
	return isClient && !k.isShutOut() && k.Severity != Well
}

// isOverLimit defines the finding limit_exceeded.
func (k *Key) isOverLimit() bool { return k.isConstrained() && k.Algorithm != "quota" }

// OverLimit returns the keys that this gateway is refusing, the most refused first. It does not use the network.
func (b *Board) OverLimit() []Key {
	return slices.DeleteFunc(judgeKeys(b.ownKeys(), nil, time.Now()), func(k Key) bool { return !k.isOverLimit() })
}

// judgeLimits adds the most refused key, the most urgent quota, and the policy that refuses most without a known key.
func (f *facts) judgeLimits() {
	var over, quotas []*Key
	explained := map[string]bool{}
	for i := range f.keys {
		k := &f.keys[i]
		if k.isOverLimit() {
			over = append(over, k)
		} else if k.isConstrained() {
			quotas = append(quotas, k)
		}
		// A quota's refusals are past once a key has units again.
		if k.Rate1m.Refused > 0 || k.Severity != Well || k.Algorithm == "quota" {
			explained[k.Policy] = true
		}
	}
	if len(over) > 0 {
		k := over[0]
		f.add(finding.LimitExceeded, aboutKey(k), k.LimitedSince, k.Advice, "The policy is "+k.Policy,
			printable.Clause(len(over)-1, "more key is limited", "more keys are limited"))
	}
	f.judgeQuotas(quotas)
	rest := slices.DeleteFunc(f.policies, func(p policyRate) bool { return !p.Refuses || p.rate.Refused == 0 || explained[p.Policy] })
	if len(rest) > 0 {
		p := slices.MaxFunc(rest, func(a, b policyRate) int { return cmp.Compare(a.rate.Refused, b.rate.Refused) })
		e := f.add(finding.PolicyLimiting, finding.Labels{"policy": p.Policy, "rate": number(p.rate.Refused)}, time.Time{},
			printable.Clause(len(rest)-1, "more policy is limiting requests", "more policies are limiting requests"))
		if p.NeedsStore {
			e.related = map[string][]string{finding.Store: {"redis"}}
		}
	}
}

// departures is a policy's requests of the last 30 seconds, and those whose clients left its queue.
type departures struct{ Left, All uint64 }

// departures returns this gateway's policies whose queues clients have left.
func (b *Board) departures() map[string]departures {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string]departures{}
	if len(b.left) == 0 {
		return all
	}
	for key := range b.left[len(b.left)-1].counters {
		if rise, _ := b.left.rise(departuresSteps, key); rise[0] > 0 {
			all[key[0]] = departures{Left: rise[0], All: rise[1]}
		}
	}
	return all
}

// judgeDepartures adds the policies whose clients give up while they wait for their turn.
func (f *facts) judgeDepartures() {
	all := map[string]departures{}
	maps.Copy(all, f.departures)
	for _, other := range f.others {
		for policy, d := range other.Departures {
			all[policy] = departures{Left: all[policy].Left + d.Left, All: all[policy].All + d.All}
		}
	}
	maps.DeleteFunc(all, func(_ string, d departures) bool { return d.Left < fewDepartures })
	policies := slices.Sorted(maps.Keys(all))
	for _, policy := range policies[:min(len(policies), maxPerKind)] {
		d := all[policy]
		e := f.add(finding.QueueAbandoned, finding.Labels{"policy": policy}, time.Time{},
			"In the last 30 seconds, "+number(float64(d.Left))+" requests were abandoned before their turn",
			"Raise the limit, or lower max_wait so that clients get a 429 before they time out")
		e.Routine = float64(d.Left) < manyDepartures*float64(d.All)
	}
}
