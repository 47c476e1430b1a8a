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
	"weir/limiter"
	"weir/simulate/traffic"
)

const (
	keysShown   = 20
	chartPoints = 360
)

// ErrNoTraffic means that there is nothing to replay.
var ErrNoTraffic = errors.New("no requests were recorded for this policy in that period")

// WhatIf compares a policy's limit with another on recorded traffic. docs/simulate.md describes the fields.
type WhatIf struct {
	Policy   string      `json:"policy"`
	Requests int64       `json:"requests"`
	Observed Refusals    `json:"observed"`
	Now      Refusals    `json:"now"`
	Then     Refusals    `json:"then"`
	MorePerS float64     `json:"more_per_s"`
	Pool     *PoolEffect `json:"pool,omitempty"`
	Covered  Coverage    `json:"covered"`
	StepS    int64       `json:"step_s"`
	Keys     []KeyEffect `json:"keys"`
}

// Refusals counts requests over a limit.
type Refusals struct {
	Refused int64 `json:"refused"`
}

// PoolEffect is what another limit does to the pool behind it.
type PoolEffect struct {
	Name     string  `json:"name"`
	MorePerS float64 `json:"more_per_s"`
	Full     bool    `json:"full"`
}

// Coverage says which traffic a WhatIf is about.
type Coverage struct {
	Seconds  int64    `json:"seconds"`
	Gateways int      `json:"gateways"`
	Keys     int      `json:"keys"`
	KeyShare float64  `json:"key_share"`
	Exact    bool     `json:"exact"`
	Notes    []string `json:"notes"`
}

// Lacks notes why the replay is not exact.
func (c *Coverage) Lacks(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(c.Notes, note) {
		c.Exact, c.Notes = false, append(c.Notes, note)
	}
}

// KeyEffect is what another limit does to one key.
type KeyEffect struct {
	Key         string    `json:"key"`
	Limit       float64   `json:"limit"` // units a second; 0 for quotas and concurrency
	Requests    int64     `json:"requests"`
	RefusedNow  int64     `json:"refused_now"`
	RefusedThen int64     `json:"refused_then"`
	Asked       []float64 `json:"asked"` // units in each step
	Passed      []float64 `json:"passed"`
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
		w.Covered.Lacks("The replay keeps the adaptive limit at its configured value.")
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
