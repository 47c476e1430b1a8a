package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/gateway/policy/traffic"
	"weir/limiter"
)

const (
	keysShown   = 20
	chartPoints = 360
)

// ErrNoTraffic means that there is nothing to replay.
var ErrNoTraffic = errors.New("no requests were recorded for this policy in that period")

// WhatIf compares a policy's limit with another on recorded traffic. docs/simulate.md describes the fields.
type WhatIf struct {
	Policy   string      `json:"policy" doc:"The policy's name."`
	Requests int64       `json:"requests" doc:"The number of requests that the result covers."`
	Observed Refusals    `json:"observed" doc:"The requests that actually exceeded the limit."`
	Now      Refusals    `json:"now" doc:"The result of the replay with the current settings."`
	Then     Refusals    `json:"then" doc:"The result of the replay with the proposed settings."`
	MorePerS float64     `json:"more_per_s" doc:"The largest change in allowed requests per second. A negative value means fewer requests."`
	Pool     *PoolEffect `json:"pool,omitempty" doc:"The effect on the pool. Present only if the policy is enforced, its routes use one pool, and all keys were recorded."`
	Covered  Coverage    `json:"covered" doc:"The traffic that the replay covers."`
	StepS    int64       `json:"step_s" doc:"The length of each time step, in seconds."`
	Keys     []KeyEffect `json:"keys" doc:"Up to 20 keys with the most rejections."`
}

// Refusals counts requests over a limit.
type Refusals struct {
	Refused int64 `json:"refused" doc:"The number of requests over the limit."`
}

// PoolEffect is what another limit does to the pool behind it.
type PoolEffect struct {
	Name     string  `json:"name" doc:"The pool's name."`
	MorePerS float64 `json:"more_per_s" doc:"The largest change in allowed requests per second. A negative value means fewer requests."`
	Full     bool    `json:"full" doc:"Whether the pool currently has queued requests."`
}

// Coverage says which traffic a WhatIf is about.
type Coverage struct {
	Seconds  int64    `json:"seconds" doc:"The length of the replayed period, in seconds."`
	Gateways int      `json:"gateways" doc:"The number of gateways whose traffic was replayed."`
	Keys     int      `json:"keys" doc:"The number of keys that were replayed."`
	KeyShare float64  `json:"key_share" doc:"The fraction of all keys that the traffic recording covers, from 0 to 1."`
	Exact    bool     `json:"exact" doc:"Whether the replay is exact rather than an estimate."`
	Notes    []string `json:"notes" doc:"The reasons why the replay is not exact."`
}

// Lacks notes why the replay is not exact.
func (c *Coverage) Lacks(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(c.Notes, note) {
		c.Exact, c.Notes = false, append(c.Notes, note)
	}
}

// KeyEffect is what another limit does to one key.
type KeyEffect struct {
	Key         string    `json:"key" doc:"The key, with secret values hashed."`
	Limit       float64   `json:"limit" doc:"The proposed limit, in units per second. 0 for quotas and concurrency limits."`
	Requests    int64     `json:"requests" doc:"The number of requests made with this key."`
	RefusedNow  int64     `json:"refused_now" doc:"The number of requests that the replay rejects with the current settings."`
	RefusedThen int64     `json:"refused_then" doc:"The number of requests that the replay rejects with the proposed settings."`
	Asked       []float64 `json:"asked" doc:"The units requested in each time step."`
	Passed      []float64 `json:"passed" doc:"The units allowed in each time step with the proposed settings."`
}

// Try replays the excerpts of all gateways under p's numbers, and under limit and burst; 0 leaves a number out.
func Try(p policy.Recorded, excerpts []traffic.Excerpt, limit, burst int64, until time.Time) (*WhatIf, error) {
	tried, err := withNumbers(p, limit, burst)
	if err != nil {
		return nil, err
	}
	w := &WhatIf{Policy: p.Limits[0].Policy, Covered: Coverage{Gateways: len(excerpts), Exact: true, Notes: []string{}}}
	keys, from := join(p, excerpts, &w.Covered)
	if len(keys) == 0 {
		return nil, ErrNoTraffic
	}
	if p.Limits[0].Spec.Algorithm == limiter.Adaptive {
		w.Covered.Lacks("The replay keeps the adaptive rate limit at its configured value.")
	}
	s := newScript(keys, until.UnixNano())
	now, err := s.refusals(p.Limits)
	if err != nil {
		return nil, err
	}
	then, err := s.refusals(tried)
	if err != nil {
		return nil, err
	}

	// Count.
	w.Covered.Seconds = max(1, int64(until.Sub(time.Unix(0, from)).Round(time.Second).Seconds()))
	w.Covered.Seconds = min(w.Covered.Seconds, int64(traffic.Length.Seconds())) // a gateway's clock may be wrong
	w.StepS = (w.Covered.Seconds + chartPoints - 1) / chartPoints
	more := make([]float64, max(2, (w.Covered.Seconds+w.StepS-1)/w.StepS))
	step := func(r Request) int { return min(max(0, int((r.At-from)/1e9/w.StepS)), len(more)-1) }
	for r, k := range s.requests {
		if now[r.Ask] {
			k.now, more[step(r)] = k.now+k.weight, more[step(r)]+k.weight
		}
		if then[r.Ask] {
			k.then, more[step(r)] = k.then+k.weight, more[step(r)]-k.weight
		}
	}
	if w.MorePerS = slices.Max(more); w.MorePerS <= -slices.Min(more) {
		w.MorePerS = slices.Min(more)
	}
	w.MorePerS = math.Round(10*w.MorePerS/float64(w.StepS)) / 10
	for _, k := range keys {
		k.RefusedNow, k.RefusedThen = int64(math.Round(k.now)), int64(math.Round(k.then))
		w.Requests += k.Requests
		w.Observed.Refused += k.observed
		w.Now.Refused += k.RefusedNow
		w.Then.Refused += k.RefusedThen
	}

	// Chart the keys that are refused most.
	top := slices.SortedStableFunc(slices.Values(keys), func(a, b *recordedKey) int {
		return cmp.Or(cmp.Compare(b.RefusedNow, a.RefusedNow), cmp.Compare(b.RefusedThen, a.RefusedThen), cmp.Compare(b.Requests, a.Requests), strings.Compare(a.Key, b.Key))
	})[:min(keysShown, len(keys))]
	for _, k := range top {
		k.Asked, k.Passed = make([]float64, len(more)), make([]float64, len(more))
		if spec := tried[k.variant].Spec; hasRate(spec) {
			k.Limit = float64(spec.Rate.N) / spec.Rate.Per.Seconds()
		}
		w.Keys = append(w.Keys, k.KeyEffect)
	}
	for r, k := range s.requests {
		if k.Asked != nil {
			units := float64(s.Asks[r.Ask].Steps[0].Settled) * float64(k.every)
			if k.Asked[step(r)] += units; !then[r.Ask] {
				k.Passed[step(r)] += units
			}
		}
	}
	return w, nil
}

// withNumbers returns p's limits with other numbers. Overrides keep theirs, and shares of a parent's overrides change in proportion.
func withNumbers(p policy.Recorded, limit, burst int64) ([]policy.Limit, error) {
	limits, was := slices.Clone(p.Limits), p.Limits[0].Spec.Rate
	limit = cmp.Or(limit, was.N)
	if !hasBurst(limits[0].Spec) || burst == 0 && was.Burst == was.N {
		burst = limit
	}
	resize := func(n, from, to int64) int64 {
		return max(1, int64(min(float64(n)/float64(from)*float64(to)+0.5, maxUnits)))
	}
	for i := range limits[:p.Own] {
		r := &limits[i].Spec.Rate
		r.N, r.Burst = resize(r.N, was.N, limit), resize(r.Burst, was.Burst, cmp.Or(burst, was.Burst))
		if err := limits[i].Spec.Validate(); err != nil {
			return nil, err
		}
	}
	return limits, nil
}

func hasRate(s limiter.Spec) bool {
	return s.Algorithm != limiter.Quota && s.Algorithm != limiter.Concurrency
}
