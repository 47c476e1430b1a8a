package policy

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"weir/gateway/quota"
	"weir/internal/mono"
	"weir/strict"
)

const (
	maxActive     = 2000 // buckets that Activity returns
	maxStorePeeks = 50   // of those, how many it looks up in the store
	storePeeksFor = 50 * time.Millisecond
)

// Activity is the recent traffic of one key at one policy.
type Activity struct {
	Key          string    `json:"key"` // with secrets hashed
	Policy       string    `json:"policy"`
	Level        int       `json:"level"`
	Mode         string    `json:"mode"`
	Action       string    `json:"action"`
	Algorithm    string    `json:"algorithm"`
	Scope        string    `json:"scope"`
	Limit        int64     `json:"limit"`
	Window       string    `json:"window,omitempty"`
	Burst        int64     `json:"burst"`
	Remaining    Remainder `json:"remaining"`
	ResetAfterMS int64     `json:"reset_after_ms"`
	Allowed      uint64    `json:"allowed"`
	Refused      uint64    `json:"refused"`
	Rate1m       Rates     `json:"rate_1m"`
	Rate1h       Rates     `json:"rate_1h"`  // a moving average
	Spent1m      float64   `json:"spent_1m"` // units a second
	LimitedSince time.Time `json:"limited_since,omitzero"`

	Bucket    quota.Bucket `json:"-"`
	Cost      float64      `json:"-"` // of a request, on average
	PerSecond float64      `json:"-"` // the limit; 0 for quotas and seats
	Watched   time.Time    `json:"-"` // since when
}

// Remainder is the units that a bucket has left. It is negative, and null in JSON, if that is unknown.
type Remainder int64

// MarshalJSON implements json.Marshaler.
func (r Remainder) MarshalJSON() ([]byte, error) {
	if r < 0 {
		return []byte("null"), nil
	}
	return strconv.AppendInt(nil, int64(r), 10), nil
}

// trend is what a bucket remembers beyond its samples.
type trend struct {
	decisions             Rates   // sums that fade within about an hour
	seconds               float64 // likewise
	first, limited, until mono.Time
}

// advance takes the next sample, z, which follows a. A minute without a refusal ends a stretch of being limited.
func (t *trend) advance(a, z sample) {
	passed := z.at.Sub(a.at).Seconds()
	keep := max(0, 1-passed/3600)
	t.decisions = Rates{t.decisions.Allowed*keep + float64(z.allowed-a.allowed), t.decisions.Refused*keep + float64(z.refused-a.refused)}
	t.seconds, t.first = t.seconds*keep+passed, cmp.Or(t.first, a.at)
	if z.refused > a.refused {
		if z.at > t.until {
			t.limited = a.at
		}
		t.until = z.at.Add(listedFor)
	}
}

// active is a copy of a bucket without its samples.
type active struct {
	bucket
	rate Rates
	last sample
}

// active returns the watched buckets that had a request in the last minute.
func (c *callers) active() []active {
	all := make([]active, 0, maxCallers) // before the lock, which requests take too
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.list {
		for _, b := range w.buckets {
			if r := b.over(rateSamples - 1); r != nil && b.name != "" && (*r != Rates{} || w.idle <= listedFor) {
				last := b.samples[len(b.samples)-1]
				part := min(1, last.at.Sub(b.samples[0].at).Seconds()) // a first burst is spread over a whole second
				all = append(all, active{*b, Rates{r.Allowed * part, r.Refused * part}, last})
				all[len(all)-1].samples = nil
			}
		}
	}
	return all
}

// Activity returns the buckets of this gateway's busiest keys, the most refused first. It may ask the store of strict policies.
func (s *Set) Activity(now mono.Time) (all []Activity) {
	buckets := s.registry.callers.active()
	slices.SortFunc(buckets, func(a, b active) int {
		return cmp.Or(cmp.Compare(b.rate.Refused, a.rate.Refused), cmp.Compare(b.rate.Allowed, a.rate.Allowed))
	})
	seen, peeks, began := map[quota.Bucket]bool{}, 0, time.Now()
	if s.store != nil && s.store.Stats().Up {
		peeks = maxStorePeeks
	}
	for _, b := range buckets {
		id := s.bucketOf(b.v, b.key)
		if seen[id] || len(all) == maxActive { // several callers of a check may share a bucket
			continue
		}
		seen[id] = true
		a, t := b.v.activity(id, b.name), b.trend
		a.Allowed, a.Refused, a.Cost, a.Watched = uint64(b.last.allowed), uint64(b.last.refused), b.cost, t.first.Wall()
		a.Rate1m, a.Spent1m = b.rate, b.rate.Allowed*b.cost
		a.Rate1h = Rates{t.decisions.Allowed / max(t.seconds, 1), t.decisions.Refused / max(t.seconds, 1)}
		if b.rate.Refused > 0 {
			a.LimitedSince = t.limited.Wall().UTC().Truncate(time.Second)
		}
		if b.v.strict == nil {
			d := b.v.limiter.Peek(b.key, 0, now)
			a.Remaining, a.ResetAfterMS = Remainder(d.Left), Millis(d.Reset)
		} else if peeks--; peeks >= 0 && time.Since(began) < storePeeksFor {
			answers := []strict.Answer{{}}
			if _, err := s.store.Peek(context.Background(), []strict.Ask{{Policy: b.v.strict, Key: b.key}}, answers); err == nil {
				a.Remaining, a.ResetAfterMS = Remainder(answers[0].Left), Millis(answers[0].Reset)
			}
		}
		all = append(all, a)
	}
	return all
}

func (v *variant) activity(id quota.Bucket, key string) Activity {
	p := v.policy
	a := Activity{Bucket: id, Key: key, Policy: p.Name, Level: p.Depth, Mode: p.Mode, Action: p.Action, Algorithm: p.Algorithm, Scope: p.Scope,
		Limit: v.Limit, Window: p.window, Burst: v.Burst, Remaining: notAsked}
	if r := v.spec.Rate; !p.seats && p.Algorithm != "quota" {
		a.PerSecond = float64(r.N) / r.Per.Seconds()
	}
	return a
}

// Idle describes a bucket without traffic. It returns false if the policy has no such bucket at this gateway.
func (s *Set) Idle(policy string, id quota.Bucket, key string) (Activity, bool) {
	if p := s.byName[policy]; p != nil && !p.off {
		for _, v := range p.variants {
			if s.bucketOf(v, id.Hash) == id {
				return v.activity(id, key), true
			}
		}
	}
	return Activity{}, false
}

// Tally is a policy's decisions at this gateway.
type Tally struct {
	Policy, Mode     string
	Shared, Refuses  bool
	Allowed, Refused uint64
}

// Tallies returns the counters of each policy, without taking a lock.
func (s *Set) Tallies() []Tally {
	all := make([]Tally, len(s.policies))
	for i, p := range s.policies {
		allowed, refused := p.cell.Counts()
		all[i] = Tally{p.Name, p.Mode, p.Scope != "local", !p.soft, allowed, refused}
	}
	return all
}
