package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/telemetry/outcome"
	"weir/limiter"
)

// Key is an item of GET /api/v1/keys.
type Key struct {
	policy.Activity
	Used     float64    `json:"used" doc:"The fraction of the limit that is used, where 1 is the full limit. For a bucket with a window of over a minute, it is a fraction of the burst."`
	UsedUp   bool       `json:"used_up,omitempty" doc:"Whether the key has used up a rate limit of a minute or longer, so that its next request would be over the limit."`
	Severity int        `json:"severity" doc:"The severity of the key's state: 0 (healthy), 1 (needs attention) or 2 (serious)."`
	Advice   string     `json:"advice" doc:"An explanation of the key's state. Empty if there is nothing to report."`
	RunsOut  *time.Time `json:"runs_out,omitempty" doc:"When the quota is expected to run out, if that is within the forecast period."`
	Gateways int        `json:"gateways,omitempty" doc:"The number of gateways that limit this key separately. Present only with fleet=true, if other gateways track the key."`

	forecast *outlook.Followed
}

// Keys returns at most limit keys of a policy, or of all if name is empty. The most refused come first, or else the fullest.
func (b *Board) Keys(name string, fullest bool, limit int) (keys []*Key, unreachable []string) {
	others := b.traffic.gather()
	return selectKeys(b.fleetKeys(others), name, fullest, limit), others.unreachable
}

func selectKeys(all []Key, name string, fullest bool, limit int) []*Key {
	keys := []*Key{}
	for i := range all {
		if name == "" || all[i].Policy == name {
			keys = append(keys, &all[i])
		}
	}
	if fullest {
		slices.SortStableFunc(keys, func(a, b *Key) int { return cmp.Compare(b.Used, a.Used) })
	}
	return keys[:min(limit, len(keys))]
}

func (b *Board) fleetKeys(others answers[traffic]) []Key {
	return b.keys.get(others.version, func() []Key {
		lists := [][]policy.Activity{b.ownKeys()}
		for _, t := range others.current {
			lists = append(lists, t.Keys)
		}
		var idle []policy.Activity // a quota matters even while its key is quiet
		quotas, set := b.from.Quotas(), b.from.Policies()
		for _, q := range quotas {
			if a, ok := set.Idle(q.Policy, q.Bucket, q.Key); ok && q.Current(time.Now()) {
				a.Variant, a.Caller = q.Variant, q.Caller
				a.Watched, a.Seen = q.Noticed, q.Seen
				idle = append(idle, a)
			}
		}
		return judgeKeys(set.Refresh(mergeActivity(lists, idle), mono.Now()), quotas, time.Now())
	})
}

// mergeActivity adds up each bucket of the gateways' lists, in a way that does not depend on their order. Of the idle buckets, it
// adds those that no gateway lists.
func mergeActivity(lists [][]policy.Activity, idle []policy.Activity) (all []policy.Activity) {
	index := make(map[quota.Bucket]int, len(lists[0]))
	for _, list := range lists {
		for _, a := range list {
			if i, ok := index[a.Bucket]; ok {
				add(&all[i], a)
			} else {
				index[a.Bucket], all = len(all), append(all, a)
			}
		}
	}
	for _, a := range idle {
		if i, ok := index[a.Bucket]; ok {
			all[i].IsIdle = false // Refresh would drop it.
		} else {
			all = append(all, a)
		}
	}
	return all
}

// judgeKeys judges each bucket, and puts the most refused first.
func judgeKeys(all []policy.Activity, quotas []outlook.Followed, now time.Time) []Key {
	keys, index := make([]Key, len(all)), make(map[quota.Bucket]int, len(all))
	for i, a := range all {
		keys[i].Activity, index[a.Bucket] = a, i
	}
	for j, q := range quotas {
		if i, ok := index[q.Bucket]; ok && q.Current(now) {
			keys[i].forecast = &quotas[j]
		}
	}
	for i := range keys {
		keys[i].judge(now)
	}
	slices.SortFunc(keys, mostRefusedFirst)
	return keys
}

func mostRefusedFirst(a, b Key) int {
	return cmp.Or(cmp.Compare(b.Rate1m.Refused, a.Rate1m.Refused), b.Severity-a.Severity, cmp.Compare(b.Used, a.Used),
		cmp.Compare(a.Policy, b.Policy), cmp.Compare(a.Key, b.Key))
}

// add adds another gateway's part of a bucket to k.
func add(k *policy.Activity, a policy.Activity) {
	k.Key = min(k.Key, a.Key) // each gateway hashes a secret in its own way
	if a.Seen.After(k.Seen) { // the latest request says which limit applies
		k.Variant, k.Seen = a.Variant, a.Seen
		k.Caller = a.Caller
	}
	k.Allowed, k.Refused, k.Spent1m = k.Allowed+a.Allowed, k.Refused+a.Refused, k.Spent1m+a.Spent1m
	k.Demand += a.Demand
	k.Recent = k.Recent.Plus(a.Recent)
	k.IsIdle = k.IsIdle && a.IsIdle
	if a.LastRefused.After(k.LastRefused) {
		k.LastRefused = a.LastRefused
	}
	k.UntrustedProxy = k.UntrustedProxy || a.UntrustedProxy
	k.Rate1m, k.Rate1h = plus(k.Rate1m, a.Rate1m), plus(k.Rate1h, a.Rate1h)
	k.LimitedSince, k.Watched = earlier(k.LimitedSince, a.LimitedSince), earlier(k.Watched, a.Watched)
	if k.Remaining < 0 || a.Remaining >= 0 && a.Remaining < k.Remaining {
		k.Remaining, k.ResetAfterMS = a.Remaining, a.ResetAfterMS
	}
}

// earlier ignores a zero time.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// limitedFor is how long a key counts as limited after its last refusal.
const limitedFor = 15 * time.Second

func (k *Key) judge(now time.Time) {
	if q := k.forecast; q != nil && k.Remaining < 0 {
		k.Remaining, k.ResetAfterMS = policy.Remainder(max(0, k.Limit-q.Used)), q.Resets.Sub(now).Milliseconds()
		if q.Resets.IsZero() {
			k.ResetAfterMS = policy.Millis(limiter.Never)
		}
	}
	k.Used = round(k.used())
	k.UsedUp = k.PerSecond > 0 && k.period() >= time.Minute && k.IsUsedUp()
	hasLeft := !k.LastRefused.IsZero() && now.Sub(k.LastRefused) > limitedFor
	if k.isShutOut() {
		k.Severity, k.Advice = Notable, "The limit for this key is 0, so all its requests are limited."
	} else if k.Algorithm == "quota" {
		k.Severity, k.Advice = k.judgeQuota()
	} else if hasLeft {
		k.LimitedSince = time.Time{}
		k.Advice = "The key was last limited " + span(now.Sub(k.LastRefused)) + " ago."
	} else if k.Rate1m.Refused > 0 {
		k.Severity, k.Advice = Notable, k.advise(now)
	}
	if k.UsedUp && k.Severity == Well {
		k.Advice = sentences("The limit is used up, and is fully available again in "+span(time.Duration(k.ResetAfterMS)*time.Millisecond), k.Advice)
	}
	if k.UntrustedProxy {
		k.Advice = sentences("This address sends most of a listener's requests, and forwards them for many clients", outcome.ProxyAdvice)
	}
	if k.Mode != "enforce" || k.Action == "tag" {
		k.Severity = Well
	}
}

// used returns the share of its limit that a key has used. It never extends a rate to a longer time than it was measured for.
func (k *Key) used() float64 {
	isRate := k.PerSecond > 0
	switch {
	case isRate && k.longWindow() == 0 && k.period() <= time.Minute:
		if k.Recent.Allowed > 0 && k.Recent.Seconds < k.period().Seconds() && !k.CountsMessages {
			return float64(k.Recent.Allowed) * k.Cost / float64(k.Limit)
		}
		return k.Spent1m / k.PerSecond
	case k.Remaining < 0:
		return 0
	case isRate && k.longWindow() == 0: // A bucket holds its burst.
		return 1 - float64(k.Remaining)/float64(max(1, cmp.Or(k.Burst, k.Limit)))
	}
	return 1 - float64(k.Remaining)/float64(max(1, k.Limit))
}

func (k *Key) judgeQuota() (severity int, advice string) {
	q := k.forecast
	switch {
	case k.Remaining == 0 && k.Window == "never":
		return Serious, "The quota is used up and never renews."
	case k.Remaining == 0:
		return Serious, "The quota is used up and resets in " + span(time.Duration(k.ResetAfterMS)*time.Millisecond) + "."
	case q == nil || q.Exhausted || q.Limit != k.Limit: // no forecast, or an outdated one
		return Well, ""
	case q.AtRisk:
		severity = Notable
	}
	k.RunsOut = q.RunsOut
	return severity, "It " + q.Outlook + "."
}

// longWindow returns the length of a fixed or sliding window of a minute or more, or else 0.
func (k *Key) longWindow() time.Duration {
	if !strings.HasSuffix(k.Algorithm, "_window") || k.PerSecond == 0 {
		return 0
	}
	if window := k.period(); window >= time.Minute {
		return window
	}
	return 0
}

// period returns the time that a rate's limit applies to.
func (k *Key) period() time.Duration {
	return time.Duration(float64(k.Limit) / k.PerSecond * float64(time.Second)).Round(time.Millisecond)
}

// tooEarlyToTell is how long a burst and a lasting excess look alike.
const tooEarlyToTell = 5 * time.Second

// advise says whether a key that is limited should be.
func (k *Key) advise(now time.Time) string {
	if k.WrongCredentials {
		return k.adviseOnSuspect()
	}
	if k.PerSecond == 0 {
		return fmt.Sprintf("Demand exceeds the concurrency limit of %d.", k.Limit)
	}
	if k.CountsMessages { // A paused sender's demand is unknown.
		return "The key's messages use up the limit."
	}
	times := (k.Spent1m + k.Rate1m.Refused*k.Cost) / k.PerSecond
	total := float64(k.Allowed+k.Refused) * k.Cost / float64(k.Limit)
	observed := min(now.Sub(k.Watched), time.Minute)
	if k.longWindow() > 0 && observed < time.Minute { // a rate of a few seconds says little about such a window
		times = total
	} else if k.period() > observed && k.Refused > 0 { // A burst that is shorter than the period may not last.
		times = min(times, total)
	}
	if lasting := k.Demand * k.Cost / k.PerSecond; lasting > 1 && k.longWindow() == 0 { // The last minute may include a quiet time.
		times = max(times, lasting)
	}
	age := now.Sub(k.LimitedSince)
	asks := "Demand is " + number(times) + "× the limit"
	switch {
	case times > 10:
		return asks + ", which suggests a loop or an attack."
	case times < 1 && age < tooEarlyToTell:
		return "The key has just reached its limit."
	case times < 1 && k.Algorithm == "adaptive":
		return "Average demand is within the configured limit. Either the traffic is bursty, or high load has lowered the limit."
	case times < 1 && strings.HasSuffix(k.Algorithm, "_bucket"):
		return "Average demand is within the limit, but bursts exceed it. Consider a larger burst."
	case times < 1:
		return "Average demand is within the limit, but some windows exceed it."
	case age >= 30*time.Minute:
		return asks + ", and the key has been limited for " + span(age) + ". The limit is too low for this key."
	case k.LimitedSince.Sub(k.Watched) > time.Minute:
		return asks + ", and the key has been limited for " + span(age) + ". Before then, the key was within the limit."
	}
	return asks + ", and the key has been limited for " + span(age) + "."
}
